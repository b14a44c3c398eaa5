"""The mapping of generic gates to the cells of SG13G2 or ASAP7, by Yosys and ABC."""

import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh_hw import yosys
from tmesh_hw.export import TOP
from tmesh_hw.vendor import Sg13g2
from tmesh_hw.vendor.sg13g2 import CLOCK_GATE

#: The command that tells Yosys the pins of the SRAMs and of the clock gate.
READ_MACROS = f'read_verilog -lib "{Sg13g2.models}"'


class SpecialCells(NamedTuple):
    """The cells of a library that synthesis must be told about.

    clock_gate: an instance of that cell in Verilog, on the nets CLK, GATE and GCLK.
    high, low: the cells that tie a net to a constant, each with its output pin.
    buffer: a small buffer, with its output pin.
    driver: a cell that is about as strong as a register's output.
    load: the fF that ABC assumes for a register's input with its wire.
    """

    clock_gate: str
    high: tuple[str, str]
    low: tuple[str, str]
    buffer: tuple[str, str]
    driver: str
    load: float


SG13G2_CELLS = SpecialCells(
    clock_gate=f"{CLOCK_GATE} _TECHMAP_REPLACE_ (.CLK(CLK), .GATE(GATE), .GCLK(GCLK));",
    high=("sg13g2_tiehi", "L_HI"),
    low=("sg13g2_tielo", "L_LO"),
    buffer=("sg13g2_buf_1", "X"),
    driver="sg13g2_buf_1",
    load=5.0,
)

ASAP7_CELLS = SpecialCells(
    clock_gate=(
        "ICGx1_ASAP7_75t_R _TECHMAP_REPLACE_ (.CLK(CLK), .ENA(GATE), .SE(1'b0), .GCLK(GCLK));"
    ),
    high=("TIEHIx1_ASAP7_75t_R", "H"),
    low=("TIELOx1_ASAP7_75t_R", "L"),
    buffer=("BUFx2_ASAP7_75t_R", "Y"),
    driver="INVx1_ASAP7_75t_R",
    load=1.0,
)

#: Replaces a clock gate by the library's own, or by a wire if it is always open. Behind an open
#: gate of ASAP7, OpenSTA finds no rising clock, and skips the registers without a warning.
_GATE_RULE = """
(* techmap_celltype = "{generic}" *)
module rule (input CLK, GATE, output GCLK);
  parameter _TECHMAP_CONSTVAL_GATE_ = 1'bx;
  generate
    if (_TECHMAP_CONSTVAL_GATE_ === 1'b1) assign GCLK = CLK;
    else {instance}
  endgenerate
endmodule
"""


def map_to_library(
    rtlil: str,
    cells: SpecialCells,
    library: Path,
    script: str,
    write: str,
    *,
    unused: Sequence[str] = (),
) -> str:
    """Map a flat design of generic gates, with the clock gates of `insert_gates`, to a `library`.

    `script` has ABC's commands, and `write` is the command of Yosys whose output is returned.
    ABC chooses no cell that matches a pattern in `unused`.
    """
    with tempfile.TemporaryDirectory() as folder:
        rule = Path(folder, "gates.v")
        rule.write_text(
            _GATE_RULE.format(generic=CLOCK_GATE, instance=cells.clock_gate), encoding="utf-8"
        )
        drive = Path(folder, "drive.txt")
        drive.write_text(
            f"set_driving_cell {cells.driver}\nset_load {cells.load}\n", encoding="utf-8"
        )
        linked = Path(folder, "cells.lib")  # Yosys would split a path at its spaces
        linked.symlink_to(library.resolve())
        options = f"-constr {drive}"
        options += "".join(f" -dont_use {pattern}" for pattern in unused)
        return yosys.run(
            rtlil,
            READ_MACROS,
            f"read_liberty -lib -overwrite {linked}",
            f"dfflibmap -liberty {linked}",
            f"abc -liberty {linked} {options} -script {script}",
            "opt_clean",
            f"techmap -max_iter 1 -map {rule}",
            f"hilomap -singleton -hicell {' '.join(cells.high)} -locell {' '.join(cells.low)}",
            f"opt_clean -purge; select {TOP}",
            write,
        )
