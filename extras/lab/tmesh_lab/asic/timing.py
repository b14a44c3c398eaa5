"""The setup and hold times of a netlist, by OpenSTA."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import ToolError
from tmesh_hw.asic.netlist import Net, Netlist
from tmesh_hw.export import TOP
from tmesh_hw.vendor.sg13g2 import CORNERS, SRAM, liberty
from tmesh_lab.asic.fan_out import delay_pins
from tmesh_lab.asic.placement import CAPACITANCE, RESISTANCE, lengths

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


class Timing(NamedTuple):
    """A netlist's highest clock rate, and the hold slack in ns of each pin that misses it."""

    mhz: float
    early: dict[str, float]


def find_timer() -> None:
    """Check that the timing analyser OpenSTA is installed, and raise `ToolError` if not."""
    if not shutil.which("sta"):
        raise ToolError("sta is missing (Debian: apt-get install opensta)")


def repair_hold(
    netlist: Netlist, places: FloatArray
) -> tuple[Netlist, FloatArray, dict[str, float]]:
    """Delay early pins until no corner has one. Return the netlist, its places, and the MHz."""
    for _ in range(12):
        wires, rates = lengths(netlist, places), {}
        for corner in reversed(CORNERS):  # the slow corner has the larger skew
            rates[corner], early = analyse(netlist, wires, corner)
            if early:
                netlist, places = delay_pins(netlist, places, early)
                break
        else:
            return netlist, places, {corner: rates[corner] for corner in CORNERS}
    raise ToolError(f"buffers do not repair the hold times of {len(early):,} pins")


def analyse(
    netlist: Netlist, lengths: FloatArray | None, corner: str = "typical", cells: Path | None = None
) -> Timing:
    """Time the paths between registers and macros, at `corner`, or with the Liberty file `cells`.

    `lengths` has each net's length in µm. Without them there are no wires, and the clock is ideal.
    Raises `ToolError` even if OpenSTA only warns, because it may then have skipped part of an input
    file.
    """
    with tempfile.TemporaryDirectory() as place:
        verilog, wires, script = (Path(place, f"block.{kind}") for kind in ("v", "spef", "tcl"))
        verilog.write_text(netlist.verilog, encoding="utf-8")
        commands = [
            f"read_liberty {cells or liberty(corner)}",
            f"read_liberty {liberty(corner, SRAM)}" if SRAM in netlist.verilog else "",
            "set_cmd_units -time ns",
            f"read_verilog {verilog}",
            f"link_design {TOP}",
            f"create_clock -period {PERIOD} aclk",
        ]
        if lengths is not None:
            described = map(_wire, netlist.nets, lengths.tolist())
            wires.write_text(_HEAD.format(TOP) + "".join(described), encoding="utf-8")
            commands += ["set_propagated_clock aclk", f"read_spef {wires}"]
        else:
            # An ideal clock has no pessimism to remove. Debian's OpenSTA would still credit a path
            # with the delay of a clock gate that its two registers share.
            commands.append("set sta_crpr_enabled 0")
        commands += [
            "report_worst_slack -digits 4",
            "report_checks -path_delay min -slack_max 0 -group_count 1000000 -format end -digits 4",
        ]
        script.write_text("\n".join(commands), encoding="utf-8")
        done = subprocess.run(
            ["sta", "-no_splash", "-exit", str(script)], capture_output=True, text=True
        )
    said = done.stdout + done.stderr
    slack = re.search(r"worst slack (-?[\d.]+)", said)
    if done.returncode or re.search("rror|arning", said) or slack is None:
        raise ToolError(f"OpenSTA: {said.strip()[-300:]}")
    early = re.findall(r"^(\w+)/(\S+) .* (\S+) \(VIOLATED\)", said, re.MULTILINE)
    return Timing(1e3 / (PERIOD - float(slack[1])), {f"{c}:{p}": float(x) for c, p, x in early})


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
