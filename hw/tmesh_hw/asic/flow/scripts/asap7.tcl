# The predictive process ASAP7, with its cells of the regular threshold voltage.

set time_unit ps
set site asap7sc7p5t
set utilisation 55
set density 0.7
set core_margin 1.08
set placement_options {}
set pin_layers {-hor_layers M4 -ver_layers M5}
set signal_layers M2-M7
set clock_layers M4-M7
set lowest_layers {M2 M3}
set track_reserve 0.25
set lowest_track_reserve 0.5

set port_driver BUFx2_ASAP7_75t_R
set port_slew 20
set port_load 1
set clock_buffer BUFx8_ASAP7_75t_R
set cluster_diameter 12
set hold_margin 12
# The process has no rules for antennas.
set diode ""
set ties {TIEHIx1_ASAP7_75t_R/H TIELOx1_ASAP7_75t_R/L}
set fillers {FILLER_ASAP7_75t_R FILLERxp5_ASAP7_75t_R}
set unused_cells {ICG*}

proc add_tracks {} {
  # In nm: the offset and the pitch in x, and then in y. M2 has seven tracks in each row of cells.
  set grids {
    M1 9 36 9 36
    M3 9 36 9 36
    M4 9 36 12 48
    M5 12 48 12 48
    M6 12 48 16 64
    M7 16 64 16 64
    M8 116 80 116 80
    M9 116 80 116 80
    Pad 116 80 116 80
  }
  foreach y {45 81 117 153 189 225 270} {
    lappend grids M2 9 36 $y 270
  }
  foreach {layer x x_pitch y y_pitch} $grids {
    make_tracks $layer -x_offset ${x}e-3 -x_pitch ${x_pitch}e-3 \
      -y_offset ${y}e-3 -y_pitch ${y_pitch}e-3
  }
}

proc add_taps {} {
  tapcell -distance 25 -tapcell_master TAPCELL_ASAP7_75t_R
}

proc define_power_grid {} {
  define_pdn_grid -name grid -pins M6
  add_pdn_stripe -layer M1 -width 0.018 -followpins
  add_pdn_stripe -layer M2 -width 0.018 -followpins
  add_pdn_stripe -layer M5 -width 0.12 -spacing 0.072 -pitch 5.4 -offset 0.3
  add_pdn_stripe -layer M6 -width 0.288 -spacing 0.096 -pitch 5.4 -offset 0.513
  add_pdn_connect -layers {M1 M2}
  add_pdn_connect -layers {M2 M5}
  add_pdn_connect -layers {M5 M6}
}

# The kΩ and fF of a µm of wire, and the kΩ of a via, until the wires can be extracted.
proc describe_wires {} {
  foreach {layer resistance} {M1 0.07 M2 0.03 M3 0.031 M4 0.018 M5 0.019 M6 0.012 M7 0.0125} {
    set_layer_rc -layer $layer -resistance $resistance -capacitance 0.17
  }
  foreach {via resistance} {V1 0.017 V2 0.017 V3 0.017 V4 0.012 V5 0.012 V6 0.008} {
    set_layer_rc -via $via -resistance $resistance
  }
  set_wire_rc -signal -resistance 0.027 -capacitance 0.17
  set_wire_rc -clock -resistance 0.021 -capacitance 0.15
}
