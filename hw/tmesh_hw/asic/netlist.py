"""A block after synthesis: standard cells, and the nets between them."""

import dataclasses
import json
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from amaranth.lib import wiring

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_hw import yosys
from tmesh_hw.asic.library import library
from tmesh_hw.export import TOP, to_rtlil
from tmesh_hw.vendor import Sg13g2


class StandardCell(NamedTuple):
    """A standard cell in a netlist: its library type `kind`, and the net's name at each pin."""

    kind: str
    pins: Mapping[str, str]


class Net(NamedTuple):
    """A wire of a netlist, which connects one cell's output to the inputs that it drives.

    `pins` names the connected pins as ``CELL:PIN``, the driving output first. `cells` has the index
    of each pin's cell in the netlist.
    """

    name: str
    pins: tuple[str, ...]
    cells: IntArray


@dataclasses.dataclass(frozen=True)
class Netlist:
    """A hardware block after synthesis for an ASIC: its ports and its standard cells.

    `ports` maps each port's name to its direction and its width in bits. `copies` maps a bit of
    a port to its net, if that has the name of another bit, as in a sign extension.
    """

    ports: Mapping[str, tuple[str, int]]
    cells: Mapping[str, StandardCell]
    copies: Mapping[str, str] = dataclasses.field(default_factory=dict)

    @cached_property
    def areas(self) -> FloatArray:
        """The area of each cell, (cells,) in µm²."""
        return np.array([library()[cell.kind].area for cell in self.cells.values()])

    @cached_property
    def nets(self) -> tuple[Net, ...]:
        """The nets between cells."""
        drivers, loads = dict[str, tuple[str, int]](), dict[str, list[tuple[str, int]]]()
        for number, (name, cell) in enumerate(self.cells.items()):
            pins = library()[cell.kind].pins
            for pin, net in cell.pins.items():
                if pins[pin].output:
                    drivers[net] = f"{name}:{pin}", number
                else:
                    loads.setdefault(net, []).append((f"{name}:{pin}", number))
        nets = []
        for net, driver in drivers.items():
            if net in loads:
                ends, cells = zip(driver, *loads[net], strict=True)
                nets.append(Net(net, ends, np.array(cells)))
        return tuple(nets)

    @cached_property
    def verilog(self) -> str:
        """The netlist as structural Verilog, for simulation and for OpenSTA."""
        lines = [f"module {TOP} ({', '.join(self.ports)});"]
        for name, (direction, bits) in self.ports.items():
            width = f"[{bits - 1}:0] " if bits > 1 else ""
            lines.append(f"{direction} {width}{name};")
        nets = {net for cell in self.cells.values() for net in cell.pins.values()}
        lines += [f"wire {net};" for net in sorted(nets) if net.partition("[")[0] not in self.ports]
        for name, cell in self.cells.items():
            pins = ", ".join(f".{pin}({net})" for pin, net in cell.pins.items())
            lines.append(f"{cell.kind} {name} ({pins});")
        lines += [f"assign {bit} = {net};" for bit, net in self.copies.items()]
        return "\n".join([*lines, "endmodule", ""])


#: Drives the clock's tree, and the nets with many loads.
BUFFER = "sg13g2_buf_4"


def gates(component: wiring.Component) -> str:
    """Synthesise `component` into standard cells of the ASIC process SG13G2; return Yosys RTLIL."""
    vendor = Sg13g2()
    return yosys.run(to_rtlil(component, vendor), *vendor.passes(), "write_rtlil {out}")


def read(rtlil: str) -> Netlist:
    """Convert a synthesised design from Yosys's RTLIL text into a `Netlist` of standard cells.

    A buffer is added between the clock port and the cells that it clocks.
    """
    short = ("splitnets", "opt_clean -purge", "rename -hide", "rename -enumerate -pattern n%")
    text = yosys.run(rtlil, *short, "write_json {out}")
    module = json.loads(text)["modules"][TOP]
    names = dict[int, str]()  # a port's name takes precedence
    for bit, name in (*_name_bits(module["ports"]), *_name_bits(module["netnames"])):
        names.setdefault(bit, name)
    copies = {name: names[bit] for bit, name in _name_bits(module["ports"]) if names[bit] != name}
    names[module["ports"]["aclk"]["bits"][0]] = "clock"
    cells = {
        name: StandardCell(
            cell["type"], {pin: names[bit] for pin, (bit,) in cell["connections"].items()}
        )
        for name, cell in module["cells"].items()
    }
    cells["clock_root"] = StandardCell(BUFFER, {"A": "aclk", "X": "clock"})
    ports = {name: (port["direction"], len(port["bits"])) for name, port in module["ports"].items()}
    return Netlist(ports, cells, copies)


def _name_bits(nets: Mapping[str, Any]) -> Iterator[tuple[int, str]]:
    """Yield Yosys's number and the Verilog name of each bit of `nets`, from a JSON netlist."""
    for name, net in nets.items():
        for place, bit in enumerate(net["bits"]):
            yield bit, name if len(net["bits"]) == 1 else f"{name}[{place}]"
