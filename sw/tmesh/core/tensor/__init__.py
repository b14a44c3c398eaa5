"""The tensor unit as the host sees it: Kronecker product, MAC, partial trace and eigensolver.

`commands` has its formats, `golden` its NumPy model, and `tuned` the same bits from compiled
kernels. A call such as `TensorEngine.evolve_pairs` takes this way::

    engine ─▶ matrices ─▶ driver ─▶ channel ─▶ client
    shapes    rounding │  commands  packets    headers
                       └─▶ host: the golden model or the tuned kernels, for `model`

The single calls, such as `kron`, enter through `calls`. On `model`, `passes` takes a short cut for
them. `shadow` has all calls in float64, for the check of their results.
"""
