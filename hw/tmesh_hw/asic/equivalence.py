"""A formal proof that a block's standard cells are equivalent to its source."""

import re
import subprocess
import tempfile
from pathlib import Path

from tmesh.support.errors import SimulationError, ToolError
from tmesh_hw import yosys
from tmesh_hw.asic.flow.processes import SG13G2
from tmesh_hw.export import TOP

#: Processor seconds after which ABC is stopped.
PATIENCE = 1200

#: Yosys commands that leave AND gates, inverters and registers, which begin with zeros.
_GATES = (
    "setattr -unset init w:*",
    "async2sync",
    "opt_clean",
    "dffunmap",
    "simplemap",
    "aigmap",
    "opt_clean",
)

#: Yosys commands for the source. Synthesis replaces a register with a constant input by the
#: constant. The source must do the same, or both differ in the first clock and induction fails.
_SOURCE = (
    f"hierarchy -top {TOP}",
    "proc",
    "flatten",
    "memory_map",
    "setundef -undriven -zero",  # words beyond a memory's end, which would become inputs
    "setattr -unset init w:*",
    "opt_clean",
    "opt -nodffe -nosdff",
    "techmap",
    "opt -fast -nodffe -nosdff",  # constants that pass several registers and multiplexers
)

#: The proof's time has whole cycles, so a clock becomes a bit that is high if it has an edge.
_CLOCKS = r"""
module sg13g2_lgcp_1 (input CLK, GATE, output GCLK); assign GCLK = CLK & GATE; endmodule
module sg13g2_dfrbpq_1 (input CLK, D, RESET_B, output Q);
  \$_FF_ register (.D(RESET_B & (CLK ? D : Q)), .Q(Q));
endmodule
"""

#: Only the ports keep their names. ABC pairs them by name, since their order may differ.
_WRITE = "rename -hide w:* x:* %d; write_aiger -symbols {}"

#: Induction merges equal nets (van Eijk 2000), and `dprove` decides the rest. `-c` selects the
#: clause solver, because the circuit solver gives up on multipliers.
_PROOF = "&get; &scl; &scorr -c -C 100000; &put; dprove"


def prove_equivalence(source: str, cells: str) -> int | None:
    """Prove that the standard-cell netlist `cells` behaves like `source`; both are RTLIL text.

    ABC proves sequential equivalence: all outputs agree at all times and for all inputs. Registers
    start at zero, but a register with a constant input is replaced by that constant. Undefined bits
    of the source count as zeros, as does a read beyond the end of a memory.

    Returns the netlist's size, as register bits plus output bits, or None if ABC finds no proof.
    Raises `SimulationError` if an output differs.
    """
    with tempfile.TemporaryDirectory() as folder:
        before, after, mapped = (Path(folder, name) for name in ("a.aig", "b.aig", "cells.il"))
        mapped.write_text(re.sub(r"(connect \\CLK) \\aclk\n", r"\1 1'1\n", cells), encoding="utf-8")
        Path(folder, "clocks.v").write_text(_CLOCKS, encoding="utf-8")
        defined = (*_SOURCE, *_GATES, "setundef -zero")
        yosys.run(source, *defined, _WRITE.format(before), "tee -q -o {out} stat")
        library = Path(folder, "cells.lib")  # Yosys would split a path at its spaces
        library.symlink_to(SG13G2.find_liberty())
        models = (f"read_liberty -ignore_miss_func {library}", "proc", f"read_rtlil {mapped}")
        flat = (
            f"techmap -map {folder}/clocks.v",
            f"hierarchy -top {TOP}",
            "flatten",
            "opt_clean",
            "opt -fast",
        )
        yosys.run("", *models, *flat, *_GATES, _WRITE.format(after), "tee -q -o {out} stat")
        _, _, _, registers, outputs, _ = after.read_bytes().split(b"\n", 1)[0].split()
        try:
            # A miter has one output: whether any output of both differs.
            said = yosys.abc(f"miter {before} {after}; zero; strash; {_PROOF}", PATIENCE)
        except subprocess.TimeoutExpired:
            return None
    if re.search(r"\bUNSATISFIABLE|Networks are equivalent", said):
        return int(registers) + int(outputs)
    if re.search(r"\bSATISFIABLE|not equivalent|NOT EQUIVALENT", said):
        raise SimulationError("the standard cells do not follow their source")
    if "UNDECIDED" not in said:
        raise ToolError(f"ABC: {said.strip()[-300:]}")
    return None
