# Runs a block-design script without Vivado. Prints each command of Vivado, with tabs between words.
set argv [lassign $argv script part slack]
set argc [llength $argv]

proc unknown {args} {puts [join [string map {\n " "} $args] \t]}
foreach query {get_bd_cells get_bd_pins get_bd_intf_pins get_board_parts} {
    proc $query {args} {lindex $args end}
}
proc get_property {key object} "
    dict get {PART_NAME $part PROGRESS 100% STATS.WNS $slack STATS.WHS 0.02} \$key"

source $script
