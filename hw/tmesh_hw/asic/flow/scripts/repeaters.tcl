# Buffer all long wires and slow edges in one pass. The stage setup repairs one path at a time,
# which is too slow for the thousands of such wires in a large block.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
repair_design -max_wire_length 60 -slew_margin 60 -verbose
legalise_cells
write_db $output
