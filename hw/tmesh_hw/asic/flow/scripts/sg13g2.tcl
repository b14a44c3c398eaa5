# IHP's SG13G2: five thin layers of metal for signals, and a thick one for power.

set time_unit ns
set site CoreSite
# After placement, each register gets a tie cell, and many get a buffer for their hold time.
set utilisation 45
set density 0.6
set core_margin 7.56
set placement_options {}
set pin_layers {-hor_layers Metal3 -ver_layers Metal2}
set signal_layers Metal2-Metal5
set clock_layers Metal2-Metal5
set lowest_layers {Metal2 Metal3}
set track_reserve 0.1
set lowest_track_reserve 0.5

set port_driver sg13g2_buf_4
set port_slew 0.15
set port_load 0.006
set clock_buffer sg13g2_buf_8
set cluster_diameter 120
set hold_margin 0.1
set diode sg13g2_antennanp
set ties {sg13g2_tiehi/L_HI sg13g2_tielo/L_LO}
set fillers {sg13g2_decap_8 sg13g2_decap_4 sg13g2_fill_2 sg13g2_fill_1}
set unused_cells {sg13g2_lgcp_1 sg13g2_slgcp_1 sg13g2_sighold sg13g2_sdfbbp_1 sg13g2_dfrbp_*}

# IHP's check of antennas also counts the metal of a cell's own pin, which adds up to 4 to a ratio.
# The option -ratio_margin has no effect on a cumulative ratio, so the limit itself is lowered.
proc choose_layer_rules {lef} {
  set file [open $lef]
  set rules [string map {
    "ANTENNACUMAREARATIO 200 " "ANTENNACUMAREARATIO 196 "
    "( 0 200 ) ( 0.159 200 )" "( 0 196 ) ( 0.159 196 )"
  } [read $file]]
  close $file
  set file [open layers.lef w]
  puts $file $rules
  close $file
  return layers.lef
}

proc add_tracks {} {
  foreach layer {Metal1 Metal2 Metal3 Metal4 Metal5} {
    make_tracks $layer -x_offset 0 -x_pitch 0.48 -y_offset 0 -y_pitch 0.42
  }
  make_tracks TopMetal1 -x_offset 1.64 -x_pitch 3.28 -y_offset 1.64 -y_pitch 3.28
  make_tracks TopMetal2 -x_offset 2 -x_pitch 4 -y_offset 2 -y_pitch 4
}

# Each cell has its own taps.
proc add_taps {} {}

# TopMetal2 stays free, so that a parent's stripes can cross the block and reach its power pins.
proc define_power_grid {} {
  define_pdn_grid -name grid -pins TopMetal1
  add_pdn_stripe -layer Metal1 -width 0.44 -followpins
  add_pdn_stripe -layer TopMetal1 -width 2.2 -pitch 75.6 -offset 13.6
  add_pdn_connect -layers {Metal1 TopMetal1}
}

# The kΩ and pF of a µm of wire, until the wires can be extracted.
proc describe_wires {} {
  foreach layer {Metal1 Metal2 Metal3 Metal4 Metal5} {
    set_layer_rc -layer $layer -resistance 5e-4 -capacitance 1.6e-4
  }
  # A signal's resistance includes its vias. They matter little in the clock's long wires.
  set_wire_rc -signal -resistance 2e-3 -capacitance 1.6e-4
  set_wire_rc -clock -resistance 6e-4 -capacitance 1.6e-4
}
