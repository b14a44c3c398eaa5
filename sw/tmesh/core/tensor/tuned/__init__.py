"""The compiled kernels of the tensor unit. Each has the bits of a model in `golden`."""
