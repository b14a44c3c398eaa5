# Rebuild each tree of buffers from the positions of its loads. Synthesis knows no positions, so its
# trees cross a large block several times.

read_db $input
constrain_design
describe_wires
pad_cells

estimate_placed_wires
# OpenROAD's timing-driven placement has this step, but no public command runs it alone.
rsz::fully_rebuffer NULL
detailed_placement -use_diamond_legalizer
write_db $output
