"""The tensor unit as the host sees it: Kronecker product, MAC, partial trace and eigensolver.

Each part imports only those below it, and `tmesh.core.devices` lies above them all::

    exact      `States`, and each call in float64, for the check of results
    chip       the unit of a real engine: commands, packets and memories
    twin       the unit of `model`: compiled kernels
    calls      the protocol of a unit, the golden unit, and the stages of each call
    operands   reading, checking and rounding; results; prepared programs
    golden     the bits, in plain NumPy
    commands   the formats that host and gateware share
"""
