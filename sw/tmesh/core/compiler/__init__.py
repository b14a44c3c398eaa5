"""Turns the tuned kernels of all units into vector code for the processor."""
