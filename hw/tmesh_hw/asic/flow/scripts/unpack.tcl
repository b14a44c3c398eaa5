# Write the routed layout as text, so that the next stage can read it with other rules.

read_db $input
write_def routed.def
write_guides routed.guide
