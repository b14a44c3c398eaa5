"""Hardware simulation: test vectors, cocotb benches, and the library of the `verilator` device."""

import tmesh  # noqa: F401 (it serves the old names of this package, too)
