"""The compiled kernels of the geometry unit. Each has the bits of the golden model."""
