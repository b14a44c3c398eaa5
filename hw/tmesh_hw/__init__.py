"""The T-MESH tensor core in Amaranth. Start with its four blocks:

- `tensor.TensorKronecker` joins two 2×2 matrices into their Kronecker product.
- `tensor.TensorMac`, the 4×4 multiply-accumulate unit, applies an operator to a matrix.
- `tensor.TensorPartialTrace` reduces a 4×4 matrix to its two 2×2 parts.
- `tensor.TensorJacobi` finds eigenvalues and eigenvectors.

`tensor.TensorStep` chains the first three into one gate on two qubits. docs/library.md shows it in
a user's design.

The other packages are:

- `numbers` and `blocks` hold the arithmetic, queues and memories that they are built from.
- `eigen` schedules the eigensolver's programs, and has its parallel form.
- `engine` feeds them from command packets.
- `link` and `ethernet` carry those packets between host and board.
- `vendor`, `boards`, `synthesis` and `asic` build for an FPGA or an ASIC process.
- `catalogue`, `export` and `ip` write Verilog for other designs.

Other packages add units, blocks and boards; see docs/extending.md.
"""
