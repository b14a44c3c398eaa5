"""The Hermitian eigensolver as a Verilog module, with files for other tools."""

from pathlib import Path

from tmesh_hw.catalogue import block
from tmesh_hw.ip import block_design, write

text = "eigensolver f=16 n=4 cordics=4"  # 4×4 matrices; 2 and 8 are possible, too
solver = block(text)
design = block_design(solver, text, "eigensolver", beat=64)
for file in write(design, Path("build/eigensolver")):
    print(file)
print(f"a matrix every {solver.interval} cycles, done after {solver.latency}")
