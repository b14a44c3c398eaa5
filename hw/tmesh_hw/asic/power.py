"""The power of a placed block, from the switching activity of its nets in a simulation."""

import dataclasses
import math
import re
import shutil
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import SimulationError, ToolError
from tmesh_hw.asic.library import SUPPLY, library
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.asic.operands import Stimulus
from tmesh_hw.asic.timing import CAPACITANCE
from tmesh_hw.export import TOP, simulation_verilog
from tmesh_hw.vendor import Sg13g2
from tmesh_sim.harness import VerilatedCore
from tmesh_sim.payload_rows import fields, pack, ports

#: Cycles before the first operand, and the fewest that are traced.
START, WINDOW = 10, 64


@dataclasses.dataclass(frozen=True)
class Power:
    """The power that an ASIC block draws at full throughput.

    `dynamic` is its switching energy in pJ per clock cycle, and `leakage` its static power in µW.
    """

    dynamic: float
    leakage: float

    def milliwatts(self, mhz: float) -> float:
        """Return the total power in mW at a clock of `mhz`."""
        return (self.dynamic * mhz + self.leakage) / 1e3


def find_simulator() -> None:
    """Check that the simulator Icarus Verilog is installed, and raise `ToolError` if not."""
    if not shutil.which("iverilog"):
        raise ToolError("iverilog is missing (Debian: apt-get install iverilog)")


def measure(component: Any, netlist: Netlist, lengths: FloatArray, work: Stimulus) -> Power:
    """Estimate an ASIC block's power at full throughput, by simulating its gate-level `netlist`.

    `work` has the inputs to apply, and `lengths` the length of each net in µm. `component` is the
    Amaranth design from which the netlist was synthesised. Raises `SimulationError` if the two give
    different outputs.
    """
    window = round(work.interval * math.ceil(WINDOW / work.interval))
    begin = START + work.latency
    layouts = [fields(layout) for layout in ports(component)]
    i, o = (-(-sum(field.width for field in layout) // 8) * 8 for layout in layouts)
    with VerilatedCore(ports(component), simulation_verilog(component)) as core:
        replies, _ = core.run(work.rows, work.operations)
    wanted = [pack(row, layouts[1]) for row in replies]
    macros = {"I": i, "O": o, "COUNT": len(work.rows), "TOP": TOP}
    macros |= {"BEGIN": begin, "END": begin + window, "SETUP": work.setup}
    with tempfile.TemporaryDirectory() as folder:
        place = Path(folder)
        words = (f"{pack(row, layouts[0]):x}" for row in work.rows)
        (place / "operands.hex").write_text("\n".join(words), encoding="ascii")
        # Registers begin with zeros, as in the proof.
        models = re.sub(r"\breg (\w+);", r"reg \1 = 0;", Sg13g2().cell_models())
        (place / "block.v").write_text(netlist.verilog + models, encoding="utf-8")
        bench = Path(__file__).with_name("activity.v")
        defined = [f"-D{name}={value}" for name, value in macros.items()]
        for command in (
            ["iverilog", "-g2005", *defined, "-o", "run", str(bench), "block.v"],
            ["vvp", "-n", "run"],
        ):
            done = subprocess.run(command, cwd=place, capture_output=True, text=True)
            if done.returncode:
                raise ToolError(f"{command[0]}: {done.stderr.strip()[-300:]}")
        changed = changes(place / "run.vcd")
    results = [int(line, 16) for line in re.findall(r"^[0-9a-f]+$", done.stdout, re.MULTILINE)]
    expected = (wanted * (len(results) // len(wanted) + 1))[: len(results)]
    if not results or results != expected:
        raise SimulationError("the netlist gives other bits than its source")
    dynamic = leakage = 0.0
    for cell in netlist.cells.values():
        kind = library()[cell.kind]
        leakage += kind.leakage
        dynamic += sum(kind.pins[pin].energy * changed[net] for pin, net in cell.pins.items())
    for net, length in zip(netlist.nets, lengths.tolist(), strict=True):
        loads = (pin.split(":") for pin in net.pins[1:])
        pins = sum(library()[netlist.cells[cell].kind].pins[pin].capacitance for cell, pin in loads)
        dynamic += (pins + CAPACITANCE * length) * SUPPLY**2 / 2 * changed[net.name]
    return Power(dynamic / window, leakage)


def changes(trace: Path) -> Counter[str]:
    """Count the transitions of each bit of the top module in a VCD file (IEEE 1364, 18.2)."""
    names, last, toggles = dict[str, list[str]](), dict[str, str](), Counter[str]()
    with trace.open(encoding="ascii") as file:
        for code, bits in _read_declarations(file):
            names.setdefault(code, []).extend(bits)
            last[code] = ""
        counts, begun = dict.fromkeys(names, 0), 0
        for line in file:
            if line[0] in "01":
                counts[line[1:-1]] += begun
            elif line[0] == "b":
                value, code = line[1:].split()
                width = len(names[code])
                value, before = value.zfill(width), last[code] or "0" * width
                last[code] = value
                for place in range(begun * width):
                    toggles[names[code][place]] += value[-1 - place] != before[-1 - place]
            elif line[0] == "$":  # the values up to the last `$end` are those of the start
                begun = int(line == "$end\n")
    for code, count in counts.items():
        if count:
            toggles.update(dict.fromkeys(names[code], count))
    return toggles


def _read_declarations(file: Any) -> Iterator[tuple[str, list[str]]]:
    """Read the header of a VCD waveform file, and yield a pair for each signal that it declares.

    The pair has the signal's short identifier in the file, and the names of its bits.
    """
    for line in file:
        words = line.split()
        if words[:1] == ["$var"]:
            width, code, name = int(words[2]), words[3], words[4]
            yield code, [f"{name}[{n}]" for n in range(width)] if width > 1 else [name]
        elif words[:1] == ["$enddefinitions"]:
            return
