"""The tensor unit as the host sees it: Kronecker product, MAC, partial trace and eigensolver.

`commands` has its formats, `golden` its NumPy model, and `tuned` the same bits from compiled
kernels. A call such as `TensorEngine.evolve_pairs` takes this way::

    engine ─▶ matrices ─▶ driver ─▶ channel ─▶ client
    shapes    rounding │  commands  packets    headers
                       └─▶ host: the golden model or the tuned kernels, for `model`
"""
