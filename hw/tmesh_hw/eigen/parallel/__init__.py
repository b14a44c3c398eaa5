"""The parts of `parallel-jacobi`, the eigensolver that spends multipliers on a short latency.

`ParallelLane` iterates on one matrix by its `StepSchedule`. `AngleUnit` chooses the rotations,
`BlockRotator` applies them, and `BlockStore` keeps the results.
"""
