# Plan the die and its power grid, and place the pins and the cells.

read_netlist
constrain_design
describe_wires

initialize_floorplan -utilization $utilisation -core_space $core_margin -site $site
add_tracks
add_taps
add_global_connection -net VDD -pin_pattern {^VDD$} -power
add_global_connection -net VSS -pin_pattern {^VSS$} -ground
global_connect
set_voltage_domain -power VDD -ground VSS
define_power_grid
pdngen

# The first placement tells where the pins should lie.
global_placement -density $density -skip_io
place_pins {*}$pin_layers
show_progress "the pins are placed"
buffer_ports
add_early_cells
global_placement -density $density -pad_right 1 {*}$placement_options
foreach tie $ties {
  repair_tie_fanout $tie
}
pad_cells
detailed_placement
improve_placement
optimize_mirroring
write_db $output
