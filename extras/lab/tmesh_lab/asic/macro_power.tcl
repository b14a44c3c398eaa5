# LibreLane's default grid joins only its own straps, on TopMetal1 and TopMetal2.
source $::env(SCRIPTS_DIR)/openroad/common/pdn_cfg.tcl

# A macro's supply pins are vertical bars on Metal4, parallel to TopMetal1. Horizontal straps on
# Metal5 cross both. The shortest bars have 47 um, so each meets at least two straps of its net.
add_pdn_stripe -grid macro -layer Metal5 -width 4 -spacing 4 -pitch 16 -offset 4 -starts_with POWER
add_pdn_connect -grid macro -layers {Metal4 Metal5}
add_pdn_connect -grid macro -layers {Metal5 TopMetal1}
