# What differs for a large block in ASAP7.
#
# Lanes that share an operand are placed into each other, so their wires cross the same area. The
# cells therefore lie further apart, and the router also gets the two highest layers.

set utilisation 35
set density 0.5
# Synthesis knows no positions, so its trees of buffers cross a large block several times. This
# placement rebuilds them from the positions of their loads.
set placement_options {-timing_driven -keep_resize_below_overflow 0.3}
set signal_layers M2-M9
set clock_layers M4-M9

rename choose_layers reserve_tracks

# The two layers' resistances come from the rules for extraction. Their vias have that of V6.
proc choose_layers {} {
  foreach {layer resistance} {M8 0.0084 M9 0.0089} {
    set_layer_rc -layer $layer -resistance $resistance -capacitance 0.17
  }
  foreach via {V7 V8} {
    set_layer_rc -via $via -resistance 0.008
  }
  reserve_tracks
}
