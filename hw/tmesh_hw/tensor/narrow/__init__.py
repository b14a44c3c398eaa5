"""The tensor unit of the small engine, which moves one number in each cycle.

Read `bursts` first, then the four blocks: `kronecker`, `mac`, `partial_trace` and `jacobi`.
`pipeline` chains the first three behind the memory, and `unit` gives it the commands.
"""
