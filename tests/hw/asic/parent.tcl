# Places the hard macro in parent.v, connects its power, routes its pins, and times both its paths.
# It follows common.tcl and sg13g2.tcl, and reads nothing of the layout but its LEF and its model.

read_liberty layout-$corner.lib
foreach lef [list {*}$lefs layout.lef] {
  read_lef $lef
}
read_verilog $parent
link_design parent

initialize_floorplan -die_area {0 0 480 480} -core_area {9.6 11.34 470.4 468.72} -site $site
add_tracks
place_inst -name block -location {96 84} -status FIRM
cut_rows -halo_width_x 10 -halo_width_y 10

add_global_connection -net VDD -pin_pattern {^VDD$} -power
add_global_connection -net VSS -pin_pattern {^VSS$} -ground
global_connect
set_voltage_domain -power VDD -ground VSS
define_pdn_grid -name chip -pins TopMetal2
add_pdn_stripe -layer Metal1 -width 0.44 -followpins
add_pdn_stripe -layer TopMetal1 -width 2.2 -spacing 4 -pitch 37.8 -offset 13.6
add_pdn_stripe -layer TopMetal2 -width 2.2 -spacing 4 -pitch 37.8 -offset 13.6
add_pdn_connect -layers {Metal1 TopMetal1}
add_pdn_connect -layers {TopMetal1 TopMetal2}
define_pdn_grid -name macro -macro -default -halo 5
add_pdn_connect -layers {TopMetal1 TopMetal2}
pdngen

place_inst -name first -location {48 240}
place_inst -name last -location {48 260}
detailed_placement
place_pins {*}$pin_layers
check_power_grid -net VDD
check_power_grid -net VSS

set_routing_layers -signal $signal_layers
global_route
detailed_route -output_drc parent-violations.txt
extract_parasitics -ext_model_file $rules
write_spef parent.spef

create_clock -name clock -period $period [get_ports clock]
set_propagated_clock clock
read_spef parent.spef
report_checks -to block/s_axis_tvalid -digits 3 > parent-in.txt
report_checks -through block/m_axis_tvalid -fields {capacitance} -digits 3 > parent-out.txt
