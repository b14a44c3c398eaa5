# Write the layout, and its netlist without power pins and fillers.

read_db $input
write_def layout.def
write_verilog -remove_cells $fillers layout.v
