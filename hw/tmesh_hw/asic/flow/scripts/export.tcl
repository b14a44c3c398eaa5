# Write the layout and its netlist, and measure its size without the cells that only fill gaps.

read_db $input
write_def layout.def
write_verilog -remove_cells $fillers layout.v

set block [ord::get_db_block]
set square_micron [expr {[$block getDbUnitsPerMicron] ** 2.0}]
set cells 0
set area 0
foreach cell [$block getInsts] {
  set master [$cell getMaster]
  if {[$master getName] ni $fillers} {
    incr cells
    incr area [expr {[$master getWidth] * [$master getHeight]}]
  }
}
set die [$block getDieArea]
write_figures size.json [dict create \
  cells $cells \
  cell_um2 [expr {$area / $square_micron}] \
  die_um2 [expr {[$die dx] * [$die dy] / $square_micron}]]
