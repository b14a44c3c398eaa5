"""RELAX, the unit for trails, as the host sees it.

`commands` and `records` have its formats, `golden` its NumPy model, and `tuned` the same bits from
compiled kernels. `driver` runs a call on any of these, or on the chip through `client`.
"""
