"""The geometry unit as the host sees it: ALIGN, COMPOSE, SPECTRA and the gossip of maps.

`commands` has its formats, `golden` its NumPy model, and `tuned` the same bits from compiled
kernels. `host` runs a call on either, and `driver` on the chip through `client`.
"""
