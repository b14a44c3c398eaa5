"""Export the Hermitian eigensolver as a Verilog module, with files for other tools.

verilog/eigensolver_tb.v is a testbench for this module.
"""

from pathlib import Path

from tmesh_hw.catalogue import block
from tmesh_hw.ip import block_design, write

# The smallest solver of 4×4 matrices. "eigensolver f=16 n=4 cordics=4" is a fast one.
specification = "eigensolver f=16 n=4 cordics=1 iterative=true"
solver = block(specification)
for file in write(block_design(solver, specification, "solver", beat=32), Path("build/solver")):
    print(file)
print(f"it takes a matrix every {solver.interval:g} cycles, and answers after {solver.latency}")
