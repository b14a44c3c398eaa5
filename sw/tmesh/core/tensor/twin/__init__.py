"""The twin, which is the unit of `model`: the golden model's bits from compiled kernels.

`unit` chooses among the kernels. `call_plans` lists the passes, which each run a whole call.
"""
