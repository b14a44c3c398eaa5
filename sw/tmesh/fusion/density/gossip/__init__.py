"""The gossip: neighbours mix density matrices on the core, until one common frame survives.

`qubits` encodes frames as states, and `sweeps` mixes those. `interference` reweights the links
between gossips. The `smoother` is the short gossip that serves as a step of multigrid.
"""
