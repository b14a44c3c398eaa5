# Find the route guides of each net, and estimate the wires from these.

read_db $input
constrain_design
describe_wires
choose_layers

estimate_placed_wires
global_route -congestion_iterations 30 -allow_congestion -verbose
if {$diode ne ""} {
  # The cells get no padding here, or each diode would push hundreds of them aside.
  repair_antennas $diode -iterations 3 -ratio_margin 20 -allow_congestion
}
estimate_parasitics -global_routing -spef_file estimated.spef
propagate_clock
show_slacks "with estimated wires"
write_db $output
