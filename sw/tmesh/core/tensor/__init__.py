"""The tensor unit as the host sees it: Kronecker product, MAC, partial trace and eigensolver.

`commands` has its formats, `golden` its NumPy model, and `tuned` the same bits from compiled
kernels. A call such as `Device.evolve_pairs` takes this way::

    operands ─▶ matrices, rounding ─▶ driver ─▶ sweeper or streamer ─▶ channel ─▶ packets
     checks     floats to integers       └─▶ host: golden or tuned
"""
