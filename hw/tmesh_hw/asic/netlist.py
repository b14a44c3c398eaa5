"""A design after synthesis: standard cells and macros, and the nets between them."""

import dataclasses
import json
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, NamedTuple

from tmesh_hw.export import TOP
from tmesh_hw.vendor import sram


class StandardCell(NamedTuple):
    """A cell or macro in a netlist: its library type `kind`, and the net's name at each pin.

    `path` is the place of a register or a macro in the source's hierarchy.
    """

    kind: str
    pins: dict[str, str]
    path: str = ""

    @property
    def is_clocked(self) -> bool:
        """Whether the cell is a register."""
        return "CLK" in self.pins and "GCLK" not in self.pins

    @property
    def is_macro(self) -> bool:
        """Whether the cell is an SRAM."""
        return self.kind.startswith(sram.PREFIX)


@dataclasses.dataclass(frozen=True)
class Netlist:
    """A design after synthesis for an ASIC: its ports and its standard cells.

    `ports` maps each port's name to its direction and its width in bits. `copies` maps a bit of
    a port to its net, if that has the name of another bit, as in a sign extension.
    """

    ports: Mapping[str, tuple[str, int]]
    cells: Mapping[str, StandardCell]
    copies: Mapping[str, str] = dataclasses.field(default_factory=dict)

    def list_bits(self, port: str) -> list[str]:
        """Return the nets of a port's bits, the lowest first. A missing port has none."""
        _, width = self.ports.get(port, ("", 0))
        bits = [port] if width == 1 else [f"{port}[{bit}]" for bit in range(width)]
        return [self.copies.get(bit, bit) for bit in bits]

    def buffer_copies(self, buffer: str, output: str) -> "Netlist":
        """Drive each copy of a port's bit by a cell `buffer`, whose output pin is `output`.

        The Verilog then has no ``assign``, which a layout cannot build.
        """
        buffers = {
            f"copy{number}": StandardCell(buffer, {"A": net, output: bit})
            for number, (bit, net) in enumerate(self.copies.items())
        }
        return Netlist(self.ports, {**self.cells, **buffers})

    @cached_property
    def verilog(self) -> str:
        """The netlist as structural Verilog."""
        lines = [f"module {TOP} ({', '.join(self.ports)});"]
        for name, (direction, bits) in self.ports.items():
            width = f"[{bits - 1}:0] " if bits > 1 else ""
            lines.append(f"{direction} {width}{name};")
        nets = {net for cell in self.cells.values() for net in cell.pins.values()}
        lines += [f"wire {net};" for net in sorted(nets) if net.partition("[")[0] not in self.ports]
        for name, cell in self.cells.items():
            buses = dict[str, list[str]]()
            for pin, net in cell.pins.items():
                buses.setdefault(pin.partition("[")[0], []).insert(0, net)
            pins = ", ".join(f".{pin}({{{', '.join(bus)}}})" for pin, bus in buses.items())
            lines.append(f"{cell.kind} {name} ({pins});")
        lines += [f"assign {bit} = {net};" for bit, net in self.copies.items()]
        return "\n".join([*lines, "endmodule", ""])


def parse_json(text: str) -> Netlist:
    """Convert Yosys's JSON into a `Netlist`."""
    module = json.loads(text)["modules"][TOP]
    names = dict[int, str]()
    for bit, name in _name_bits(module["ports"]):
        names.setdefault(bit, name)
    copies = {name: names[bit] for bit, name in _name_bits(module["ports"]) if names[bit] != name}
    cells = {}
    for number, (path, cell) in enumerate(module["cells"].items(), 1):
        buses = {pin: {"bits": bits} for pin, bits in cell["connections"].items()}
        pins = {pin: names.get(bit, f"n{bit}") for bit, pin in _name_bits(buses)}
        cells[f"c{number}"] = StandardCell(cell["type"], pins, "" if path[0] == "$" else path)
    ports = {name: (port["direction"], len(port["bits"])) for name, port in module["ports"].items()}
    return Netlist(ports, cells, copies)


def _name_bits(nets: Mapping[str, Any]) -> Iterator[tuple[int, str]]:
    """Yield Yosys's number and the Verilog name of each bit of `nets`, from a JSON netlist."""
    for name, net in nets.items():
        for place, bit in enumerate(net["bits"]):
            yield bit, name if len(net["bits"]) == 1 else f"{name}[{place}]"
