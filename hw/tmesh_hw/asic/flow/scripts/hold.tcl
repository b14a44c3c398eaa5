# Delay the paths that are too short at one corner. The margin covers the error of estimated wires.

read_db $input
# The slow corner misses the clock anyway, and that must not stop the repair.
constrain_design [expr {$corner eq "slow" ? 2 : 1}]
describe_wires
pad_cells

estimate_placed_wires
repair_timing -hold -hold_margin $hold_margin -allow_setup_violations -max_buffer_percent 50
detailed_placement -use_diamond_legalizer
write_db $output
