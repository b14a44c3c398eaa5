# Write the views by which a parent design places the layout, and checks its connections.

read_db $input
write_abstract_lef -bloat_occupied_layers layout.lef
write_verilog -include_pwr_gnd layout-powered.v
