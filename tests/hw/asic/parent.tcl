# Places a hard macro in parent.v, connects its power, routes its pins, and times both its paths.
# In the folder of a routed layout, with PDK_ROOT set, run: openroad -exit /path/to/parent.tcl
# Two registers need no clock tree. A real parent builds one, and then repairs its hold times.

set process $env(PDK_ROOT)/ihp-sg13g2
set cells $process/libs.ref/sg13g2_stdcell
read_liberty $cells/lib/sg13g2_stdcell_typ_1p20V_25C.lib
read_liberty layout-typical.lib
read_lef $cells/lef/sg13g2_tech.lef
read_lef $cells/lef/sg13g2_stdcell.lef
read_lef layout.lef
read_verilog [file dirname [info script]]/parent.v
link_design parent

# The macro is a square, and gets about 80 µm of room on each side.
set file [open layout.lef]
regexp {SIZE ([0-9.]+)} [read $file] _ width
close $file
set side [expr {int($width) + 170}]
initialize_floorplan -die_area [list 0 0 $side $side] \
  -core_area [list 9.6 11.34 [expr {$side - 10}] [expr {$side - 10}]] -site CoreSite
foreach layer {Metal1 Metal2 Metal3 Metal4 Metal5} {
  make_tracks $layer -x_offset 0 -x_pitch 0.48 -y_offset 0 -y_pitch 0.42
}
make_tracks TopMetal1
make_tracks TopMetal2
# This place puts the macro's pins on the parent's tracks.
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

place_inst -name first -location {48 100}
place_inst -name last -location {48 120}
detailed_placement
place_pins -hor_layers Metal3 -ver_layers Metal2
check_power_grid -net VDD
check_power_grid -net VSS

set_routing_layers -signal Metal2-Metal5
global_route
detailed_route -output_drc parent-violations.txt
extract_parasitics -ext_model_file $process/libs.tech/librelane/openrcx/IHP_rcx_patterns.rules
write_spef parent.spef

create_clock -name clock -period 5 [get_ports clock]
set_propagated_clock clock
read_spef parent.spef
report_checks -to block/s_axis_tvalid -path_delay min_max -digits 3 > parent-in.txt
report_checks -through block/m_axis_tvalid -fields {capacitance} -digits 3 > parent-out.txt
