"""A block after synthesis: standard cells, and the nets between them."""

import dataclasses
import graphlib
import gzip
import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from amaranth.lib import wiring

from tmesh.core.config import CoreConfig
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.builds import cached_build
from tmesh_hw import yosys
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.mapping import ASAP7_CELLS, SG13G2_CELLS, map_to_library
from tmesh_hw.digest import build_digest
from tmesh_hw.engine import Engine
from tmesh_hw.export import TOP, to_rtlil
from tmesh_hw.vendor import Sg13g2
from tmesh_hw.vendor.clock_gates import insert_gates
from tmesh_hw.vendor.sg13g2 import MAP, SRAM, liberty


class StandardCell(NamedTuple):
    """A cell or macro in a netlist: its library type `kind`, and the net's name at each pin.

    `path` is the place of a register or a macro in the source's hierarchy.
    """

    kind: str
    pins: dict[str, str]
    path: str = ""

    @property
    def is_clocked(self) -> bool:
        """Whether the cell is a register or a macro."""
        return self.kind == SRAM or ("CLK" in self.pins and "GCLK" not in self.pins)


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
        return np.array([find_cell(cell.kind).area for cell in self.cells.values()])

    @cached_property
    def nets(self) -> tuple[Net, ...]:
        """The nets between cells."""
        drivers, loads = dict[str, tuple[str, int]](), dict[str, list[tuple[str, int]]]()
        for number, (name, cell) in enumerate(self.cells.items()):
            pins = find_cell(cell.kind).pins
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
    def order(self) -> list[int]:
        """The indices of all cells. Each logic cell precedes the cells that it drives."""
        sorter = graphlib.TopologicalSorter[int](dict.fromkeys(range(len(self.cells)), ()))
        cells = list(self.cells.values())
        for driver, *loads in (net.cells.tolist() for net in self.nets):
            for load in [] if cells[driver].is_clocked else loads:
                sorter.add(load, driver)
        return list(sorter.static_order())

    @cached_property
    def clocks(self) -> set[str]:
        """The names of the nets of the clock tree."""
        clocks, cells = {"aclk"}, list(self.cells.values())
        for pins in (cells[n].pins for n in self.order if not cells[n].is_clocked):
            if pins.get("CLK", pins.get("A")) in clocks:
                clocks.update(pins[pin] for pin in pins.keys() & {"GCLK", "X", "Y"})
        return clocks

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
        """The netlist as structural Verilog, for OpenSTA and for LibreLane."""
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


_WRITE = "write_rtlil -readable -selected {out}"


def synthesise(component: wiring.Component, *, compares: bool = False) -> str:
    """Return `component` as RTLIL of generic gates and macros. `insert_gates` gates its clocks."""
    plain = "dfflegalize -cell $_DFF_P_ x -cell $_DFFE_PP_ x; opt_merge; opt_clean -purge"
    source = to_rtlil(component, Sg13g2())
    text = yosys.run(source, *Sg13g2.synthesis, plain, f"select {TOP}", _WRITE)
    return insert_gates(re.sub(r" *attribute .*\n", "", text), compares=compares)


def map_cells(rtlil: str, asap7: Path | None = None) -> str:
    """Map the result of `synthesise` to the cells of SG13G2, or to those in the file `asap7`."""
    if asap7:
        script = f"{MAP};topo;buffer,-p;upsize;dnsize"
        return map_to_library(rtlil, ASAP7_CELLS, asap7, script, _WRITE)
    return map_to_library(rtlil, SG13G2_CELLS, liberty(), MAP, _WRITE, is_driven=False)


def gates(component: wiring.Component) -> str:
    """Synthesise `component` into standard cells of the ASIC process SG13G2; return Yosys RTLIL."""
    return map_cells(synthesise(component))


def map_engine(config: CoreConfig, asap7: Path | None = None) -> Netlist:
    """Return the netlist of a tensor engine, as in `map_cells`. Both slow stages are cached."""
    digest = build_digest(config)

    def recall(stage: object, make: Callable[[], str]) -> str:
        def pack(folder: Path) -> Path:
            (path := folder / "netlist").write_bytes(gzip.compress(make().encode(), 1))
            return path

        packed = cached_build("netlist.gz", (digest, stage), pack)
        return gzip.decompress(packed.read_bytes()).decode()

    library = (asap7 or liberty()).read_bytes()
    logic = recall("logic", lambda: synthesise(Engine(config=config, digest=digest), compares=True))
    return read(recall(library, lambda: map_cells(logic, asap7)))


def read(rtlil: str) -> Netlist:
    """Convert a synthesised design from Yosys's RTLIL text into a `Netlist` of standard cells.

    A buffer is added between the clock port and the cells that it clocks.
    """
    netlist = parse_json(yosys.run(rtlil, "write_json {out}"), clock="clock")
    buffer, output = ("BUFx2_ASAP7_75t_R", "Y") if "_ASAP7_" in rtlil else ("sg13g2_buf_4", "X")
    root = StandardCell(buffer, {"A": "aclk", output: "clock"})
    return dataclasses.replace(netlist, cells={"clock_root": root, **netlist.cells})


def parse_json(text: str, clock: str = "aclk") -> Netlist:
    """Convert Yosys's JSON into a `Netlist`, whose cells take their clock from the net `clock`."""
    module = json.loads(text)["modules"][TOP]
    names = dict[int, str]()
    for bit, name in _name_bits(module["ports"]):
        names.setdefault(bit, name)
    copies = {name: names[bit] for bit, name in _name_bits(module["ports"]) if names[bit] != name}
    names[module["ports"]["aclk"]["bits"][0]] = clock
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
