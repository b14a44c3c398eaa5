# Speed up the long paths on which the repair of hold times has put delay cells. Most of these become
# plain buffers. New buffers are left to the last repair, since here they can form long chains.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
repair_timing -setup -setup_margin [expr {$period * 0.06}] -sequence sizeup -skip_last_gasp
show_slacks "after the repair"
legalise_cells
write_db $output
