# Speed up the few long paths that the last delays for hold times have slowed. These delays stay.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
set delays [get_cells -quiet hold*]
set_dont_touch $delays
foreach moves {sizeup,swap,clone buffer} {
  repair_timing -setup -setup_margin [expr {$period * 0.06}] -sequence $moves -skip_last_gasp
}
unset_dont_touch $delays
show_slacks "after the repair"
legalise_cells
write_db $output
