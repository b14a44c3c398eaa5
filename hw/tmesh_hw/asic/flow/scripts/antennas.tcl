# Protect the gates that only just pass OpenROAD's check of antennas. IHP's deck also counts the
# metal of a cell's own pin, which adds up to 4 to the limit of 200. The option -ratio_margin has no
# effect on a cumulative ratio, so this stage reads the layers with a lower limit.

set file [open [lindex $lefs 0]]
set layers [string map {
  "ANTENNACUMAREARATIO 200 " "ANTENNACUMAREARATIO 196 "
  "( 0 200 ) ( 0.159 200 )" "( 0 196 ) ( 0.159 196 )"
} [read $file]]
close $file
set file [open strict.lef w]
puts $file $layers
close $file

read_lef strict.lef
read_lef [lindex $lefs 1]
read_def routed.def
choose_layers
add_global_connection -net VDD -pin_pattern {^VDD$} -power
add_global_connection -net VSS -pin_pattern {^VSS$} -ground

set report violations.txt
for {set round 0} {$round < 5 && [set antennas [check_antennas]]} {incr round} {
  show_progress "$antennas antennas get diodes"
  if {!$round} {
    read_guides routed.guide
  }
  repair_antennas $diode -allow_congestion
  set report violations-after-diodes.txt
  detailed_route -output_drc $report -droute_end_iter 40 -verbose 1
}
write_figures antennas.json [dict create violations [count_in_file $report "violation type"]]
if {$round} {
  write_db $output
} else {
  file copy -force $input $output
}
