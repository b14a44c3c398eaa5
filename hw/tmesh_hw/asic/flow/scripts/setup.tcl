# Resize and buffer the paths that miss the clock at the typical corner.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
show_slacks "before the repair"
# The margin covers the error of estimated wires. The default sequence first removes buffers, and
# then gives up on chains of weak ones.
repair_timing -setup -setup_margin [expr {$period * 0.03}] -sequence sizeup,buffer \
  -skip_last_gasp -verbose
# The default legaliser would move thousands of cells for a few new ones.
detailed_placement -use_diamond_legalizer
estimate_placed_wires
show_slacks "after it"
write_db $output
