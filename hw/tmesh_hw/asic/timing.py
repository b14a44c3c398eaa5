"""The highest clock rate of a placed block, by OpenSTA."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import ToolError
from tmesh_hw.asic.netlist import Net, Netlist
from tmesh_hw.export import TOP
from tmesh_hw.vendor.sg13g2 import liberty

#: pF and Ω of a µm of wire: Metal2 and Metal3 of the process's LEF file, 0.2 µm wide.
CAPACITANCE, RESISTANCE = 9.2e-5, 0.52

#: Wires in the form of IEEE 1481.
_HEAD = """*SPEF "IEEE 1481-1998"
*DESIGN "{}"
*DATE "" *VENDOR "" *PROGRAM "" *VERSION "" *DESIGN_FLOW ""
*DIVIDER /
*DELIMITER :
*BUS_DELIMITER [ ]
*T_UNIT 1 NS
*C_UNIT 1 PF
*R_UNIT 1 OHM
*L_UNIT 1 HENRY
"""

#: Nanoseconds of the clock that the report is about.
PERIOD = 10.0


def find_timer() -> None:
    """Check that the timing analyser OpenSTA is installed, and raise `ToolError` if not."""
    if not shutil.which("sta"):
        raise ToolError("sta is missing (Debian: apt-get install opensta)")


def rate(netlist: Netlist, lengths: FloatArray, corner: str) -> float:
    """Return a placed block's highest clock rate in MHz, from timing analysis with OpenSTA.

    The analysis covers the paths between registers, and includes clock skew. `lengths` has each
    net's length in µm. `corner` names the process corner, a key of `CORNERS`.

    Raises `ToolError` even if OpenSTA only warns, because it may then have skipped part of an input
    file.
    """
    with tempfile.TemporaryDirectory() as place:
        verilog, wires, script = (Path(place, f"block.{kind}") for kind in ("v", "spef", "tcl"))
        verilog.write_text(netlist.verilog, encoding="utf-8")
        described = map(_wire, netlist.nets, lengths.tolist())
        wires.write_text(_HEAD.format(TOP) + "".join(described), encoding="utf-8")
        commands = (
            f"read_liberty {liberty(corner)}",
            f"read_verilog {verilog}",
            f"link_design {TOP}",
            f"create_clock -period {PERIOD} aclk",
            "set_propagated_clock aclk",
            f"read_spef {wires}",
            "report_worst_slack",
        )
        script.write_text("\n".join(commands), encoding="utf-8")
        done = subprocess.run(
            ["sta", "-no_splash", "-exit", str(script)], capture_output=True, text=True
        )
    said = done.stdout + done.stderr
    slack = re.search(r"worst slack (-?[\d.]+)", said)
    if done.returncode or re.search("rror|arning", said) or slack is None:
        raise ToolError(f"OpenSTA: {said.strip()[-300:]}")
    return 1e3 / (PERIOD - float(slack[1]))


def _wire(net: Net, length: float) -> str:
    """Describe a net's resistance and capacitance in SPEF, the format that OpenSTA reads.

    The model puts every load at `length` µm from the net's driver. Half of the capacitance is at
    the driver, and the loads share the rest.
    """
    driver, *loads = net.pins
    whole = CAPACITANCE * length
    lines = [f"*D_NET {net.name} {whole:.3g}", "*CONN", f"*I {driver} O"]
    lines += [f"*I {load} I" for load in loads]
    lines += ["*CAP", f"1 {driver} {whole / 2:.3g}"]
    lines += [f"{n} {load} {whole / 2 / len(loads):.3g}" for n, load in enumerate(loads, 2)]
    ohm = max(RESISTANCE * length, 0.1)
    lines += ["*RES", *(f"{n} {driver} {load} {ohm:.3g}" for n, load in enumerate(loads, 1))]
    return "\n".join([*lines, "*END", ""])
