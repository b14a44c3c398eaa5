"""The compiled kernels of the device `model`. Each has the bits of a model in `golden`."""
