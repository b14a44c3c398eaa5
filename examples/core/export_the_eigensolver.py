"""Export the tensor engine's eigensolver as a Verilog module, with files for other tools.

verilog/eigensolver_tb.v is a testbench for this module.
"""

from pathlib import Path

from tmesh_hw.catalogue import block
from tmesh_hw.ip import block_design, write

# The smallest solver of 4×4 matrices. "tensor-jacobi" has four lanes.
specification = "tensor-jacobi lanes=1"
solver = block(specification)
for file in write(block_design(solver, specification, "solver", beat=32), Path("build/solver")):
    print(file)
print(f"it takes a matrix every {solver.interval:g} cycles, and answers in about {solver.latency}")
