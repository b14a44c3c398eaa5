"""Hardware simulation: test vectors, cocotb benches, and the library of the `verilator` device."""
