"""The compiled kernels of RELAX. Each has the bits of the golden model."""
