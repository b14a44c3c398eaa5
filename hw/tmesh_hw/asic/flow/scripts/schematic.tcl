# Write the netlist that the LVS compares with the GDS. The file `schematics` orders the cells' pins.

read_db $input
write_cdl -include_fillers -masters [list $schematics] layout.cdl
