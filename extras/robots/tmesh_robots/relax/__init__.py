"""RELAX, the unit for trails, as the host sees it.

`commands` has its formats, `golden` its NumPy model, and `tuned` the same bits from compiled
kernels. `host` runs a call on either, and `driver` on the chip through `client`.
"""
