# Draw the wires by the process's rules, and protect the gates from long ones.

read_db $input
choose_layers

proc route_in_detail {} {
  detailed_route -output_drc violations.txt -droute_end_iter 40 -verbose 1
}

route_in_detail
if {$diode ne ""} {
  # A new diode changes some wires, which may then become antennas themselves.
  for {set round 0} {$round < 10 && [set antennas [check_antennas]]} {incr round} {
    show_progress "$antennas antennas get diodes"
    repair_antennas $diode -allow_congestion
    route_in_detail
  }
}
write_figures detail.json [dict create violations [count_in_file violations.txt "violation type"]]
write_db $output
