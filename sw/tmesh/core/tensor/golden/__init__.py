"""The golden models: the core's arithmetic in integer NumPy, equal to the gateware bit for bit.

A block's model has the name of its file in `tmesh_hw.tensor`, but that of the step is `fixed`.
`operations`, `passes` and `unit` execute commands. `reference` is the mathematics in float64.
"""
