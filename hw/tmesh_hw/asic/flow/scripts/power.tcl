# Compute the power from the toggles that the simulation has counted.

read_db $input
constrain_design
set_propagated_clock aclk
read_spef $wires
read_saif -scope tmesh activity.saif
report_activity_annotation
report_power -digits 5 > power.txt
