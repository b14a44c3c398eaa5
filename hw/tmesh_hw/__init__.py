"""The T-MESH tensor core in Amaranth. Start with `streams`, which docs/library.md teaches:

- `streams.Step` applies a gate to two qubits. It chains the next three blocks.
- `streams.Kronecker` joins two 2×2 matrices into their Kronecker product.
- `streams.Mac`, the 4×4 multiply-accumulate unit, applies an operator to a matrix.
- `streams.PartialTrace` reduces a 4×4 matrix to its two 2×2 parts.
- `streams.Jacobi` and `streams.ParallelJacobi` find eigenvalues and eigenvectors.

The other packages are:

- `tensor` has the inner blocks, which never stall, and wires them into the engine's unit.
- `numbers` and `blocks` hold the arithmetic, queues and memories that they are built from.
- `eigen` schedules the eigensolver's programs, and has its parallel form.
- `engine` feeds them from command packets.
- `link` and `ethernet` carry those packets between host and board.
- `vendor`, `boards`, `synthesis` and `asic` build for an FPGA or an ASIC process.
- `catalogue`, `export` and `ip` write Verilog for other designs.

Other packages add units, blocks and boards; see docs/extending.md.
"""
