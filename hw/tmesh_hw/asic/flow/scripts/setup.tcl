# Resize and buffer the paths that miss the clock at the typical corner.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
show_slacks "before the repair"
# The margin covers the error of estimated wires. Only the worst paths limit the clock.
repair_timing -setup -setup_margin [expr {$period * 0.03}] -repair_tns 25 -skip_last_gasp -verbose
detailed_placement
estimate_placed_wires
show_slacks "after it"
write_db $output
