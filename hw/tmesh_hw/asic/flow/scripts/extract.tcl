# Check the routed layout, extract its wires, and fill the gaps between its cells.

read_db $input
choose_layers

set figures [dict create is_routed [design_is_routed]]
if {$diode ne ""} {
  dict set figures antennas [check_antennas -report_file antennas.txt]
}
set_extraction_rules_file $rules
extract_parasitics
write_spef extracted.spef

filler_placement $fillers
check_placement
global_connect
check_power_grid -net VDD
check_power_grid -net VSS
write_figures extract.json $figures
write_db $output
