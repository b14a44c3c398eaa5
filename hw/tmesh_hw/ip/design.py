"""Writes an exported Verilog module, and the files that describe it to a user's design tools."""

import dataclasses
import hashlib
import os
from collections.abc import Callable, Container, Iterator, Sequence
from pathlib import Path

from tmesh.core.config import CoreConfig
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named, write_text
from tmesh_hw.export import Packets
from tmesh_hw.export.packets import WORD
from tmesh_hw.ip.c_numbers import declare_formats, describe_member, group_numbers
from tmesh_hw.ip.data_sheet import describe_block
from tmesh_hw.ip.instructions import declare_commands, describe_commands
from tmesh_hw.ip.names import flatten_description, name_python_class, spell_in_vhdl
from tmesh_hw.ip.registers import Register
from tmesh_hw.vendor.ecp5.export import Ecp5Export

#: The port of the second clock, which an engine for a SoC has.
RELAX_CLOCK = "relax_clk"

_AXI_RULES = """\
`aresetn` may fall at any time, and rises with the clock. No VALID is high until then.
An offered beat stays until it is taken. No output depends on an input of the same clock."""

_DMA_FRAMING = """\
One transfer of the DMA carries many packets. Put a length word before each packet: a whole word
of TDATA, with the number of that packet's words. The C header adds no such word. TLAST marks only
the transfer's last word. All replies return in one transfer, without lengths.
A transfer must fit the DMA's length register. The block design widens that to 26 bits, for just
under 64 MiB. AMD's default of 14 bits would allow only 16,383 bytes."""

_CELLS = """\
## Cells of the ECP5

The module instantiates the ECP5's multipliers or block RAMs, with their registers.
`{name}.cells.sv` has T-MESH's models of them, after Lattice's documents, for simulation only.
They are SystemVerilog, so Icarus needs the option `-g2012`.
nextpnr does not time the inside of a multiplier. Without a test on a board, stay below 150 MHz at
speed grade 6, and 200 MHz at grade 8. Yosys's abc9 can crash on these cells, so synthesise with:

    {script}

This export is for Yosys and nextpnr, and no tool of Lattice has read it. It leaves unused pins
open, and gives a block RAM's contents as numbers, where Lattice's library declares strings.
**For Diamond, take the portable export**, without `--vendor`."""


@dataclasses.dataclass(frozen=True)
class Port:
    """A port of an exported module, with its width in bits and its description."""

    name: str
    width: int
    output: bool
    meaning: str


@dataclasses.dataclass(frozen=True)
class Design:
    """An exported Verilog module, and the facts needed to document and integrate it.

    `made_of` names the block or engine configuration in the module. `hertz` is the clock rate for
    its timing constraints. `packets` describes the packet format of a single block, and is None for
    an engine. `caveat` is a warning about the constraints, for their file and for the data sheet.
    An engine for a SoC also has the rate of its second clock, and a script for Vivado. `bench` is a
    Verilog testbench, and `config` the configuration of an engine. `cells` has simulation models of
    the `vendor`'s cells, if the module instantiates any. A block without AXI ports has a
    `bare_sheet`, which follows the ports in its data sheet.
    """

    name: str
    made_of: str
    verilog: str
    ports: Sequence[Port]
    hertz: float
    registers: Sequence[Register] = ()
    packets: Packets | None = None
    caveat: str = ""
    relax_hertz: float = 0
    script: str = ""
    bench: str = ""
    config: CoreConfig | None = None
    vendor: str = "portable"
    cells: str = ""
    bare_sheet: str = ""

    @property
    def has_mailbox(self) -> bool:
        """Whether packets travel through registers, instead of streams."""
        return any(register.is_queue for register in self.registers)

    @property
    def digest(self) -> str:
        """The first 128 bits of the Verilog's SHA-256, in hexadecimal."""
        return hashlib.sha256(self.verilog.encode()).hexdigest()[:32]


def write(design: Design, folder: str | Path, force: bool = False) -> list[Path]:
    """Write the module and its companion files into `folder`. Return their paths, Verilog first.

    Without `force`, it raises `InvalidInput` if that would replace other files than an earlier
    export, or an export whose Verilog was edited. It also does if a file that describes the earlier
    module would remain, such as a C header beside a bare block. No file is ever deleted.
    """
    design = dataclasses.replace(design, made_of=flatten_description(design.made_of))
    texts = {
        Path(folder, f"{design.name}.{suffix}"): text
        for suffix, describe in FILES.items()
        if (text := describe(design))
    }
    source = Path(folder, f"{design.name}.v")
    taken = next(filter(os.path.isfile, texts), None)
    if taken and not force and not _is_unedited(source):
        raise InvalidInput(
            f"{taken}: it exists, and is not part of an unedited export; give another --name or "
            "--folder, or --force"
        )
    if taken and not force and (stale := _find_stale_files(source, texts)):
        raise InvalidInput(
            f"{', '.join(map(str, stale))}: left by an earlier export, and wrong for this one; "
            "delete that export, give another --name or --folder, or keep them with --force"
        )
    for path, text in texts.items():
        write_text(path, text)
    return list(texts)


def _find_stale_files(source: Path, replaced: Container[Path]) -> list[Path]:
    """List the files that describe the exported module in `source`, and are not `replaced`.

    Such a file quotes the description in the module's first line, which a user's own file does not.
    """
    with named(source):
        made_of = source.read_bytes().splitlines()[0].partition(b": ")[2]
    stale = []
    for path in (source.with_suffix(f".{suffix}") for suffix in FILES):
        with named(path):
            if made_of and path not in replaced and path.is_file() and made_of in path.read_bytes():
                stale.append(path)
    return stale


def _is_unedited(path: Path) -> bool:
    """Tell whether a file is exported Verilog that still has the digest in its third line."""
    with named(path):
        lines = path.read_bytes().replace(b"\r\n", b"\n").split(b"\n", 3) if path.is_file() else []
    return len(lines) == 4 and lines[2][-32:] == hashlib.sha256(lines[3]).hexdigest()[:32].encode()


def _verilog(design: Design) -> str:
    head = [
        # Verilator would read a comment that starts with its own name as a directive.
        f"Module {design.name}: {design.made_of}",
        "Copyright T-MESH contributors. SPDX-License-Identifier: Apache-2.0",
        f"SHA-256 of the text below, its first half: {design.digest}",
    ]
    return "".join(f"// {line}\n" for line in head) + design.verilog


def _core(design: Design) -> str:
    files = f"  bench:\n    files:\n      - {design.name}.tb.v: {{file_type: verilogSource}}\n"
    cells = options = ""
    if design.cells:
        models = f"{design.name}.cells.sv: {{file_type: systemVerilogSource}}"
        cells = f"  cells:\n    files:\n      - {models}\n"
        options = '    tools:\n      icarus:\n        iverilog_options: ["-g2012"]\n'
    simulated = "cells, rtl" if design.cells else "rtl"
    target = f"""  sim:
    filesets: [{simulated}, bench]
    toplevel: "{design.name}_tb"
    default_tool: icarus
{options}"""
    return f"""CAPI=2:
name: "tmesh:accelerator:{design.name}:0.1.0"
description: "{design.made_of}"

filesets:
  rtl:
    files:
      - {design.name}.v: {{file_type: verilogSource}}
  constraints:
    files:
      - {design.name}.sdc: {{file_type: SDC}}
{cells}{files if design.bench else ""}
targets:
  default: &default
    filesets: [rtl, "is_toplevel? (constraints)"]
    toplevel: "{design.name}"
  lint:
    <<: *default
    filesets: [{simulated}]
    default_tool: verilator
    tools:
      verilator:
        mode: lint-only
        verilator_options: ["-Wall"]
{target if design.bench else ""}"""


def _constraints(design: Design) -> str:
    caveat = f"# {design.caveat}\n" if design.caveat else ""
    clock = "clk" if design.bare_sheet else "aclk"
    clocks = "".join(
        f"create_clock -name {port} -period {1e9 / hertz:.3f} [get_ports {port}]\n"
        for port, hertz in ((clock, design.hertz), (RELAX_CLOCK, design.relax_hertz))
        if hertz
    )
    reset = """\
# Its fall is taken at once, its rise by the clock.
set_false_path -fall_from [get_ports aresetn]
"""
    head = f"# {design.name}. Vivado reads this file as XDC.\n"
    return head + caveat + clocks + ("" if design.bare_sheet else reset)


def _vhdl(design: Design) -> str:
    ports = [
        f"      {port.name} : {'out' if port.output else 'in'} "
        + ("std_logic" if port.width == 1 else f"std_logic_vector({port.width - 1} downto 0)")
        for port in design.ports
    ]
    joined = ";\n".join(ports)
    return f"""-- {design.name}: {design.made_of}
library ieee;
use ieee.std_logic_1164.all;

package {spell_in_vhdl(f"{design.name}_component")} is
  component {spell_in_vhdl(design.name)} is
    port (
{joined}
    );
  end component;
end package;
"""


def _litex(design: Design) -> str:
    if design.bare_sheet:
        return ""
    lines = [f"class {name_python_class(design.name)}(Module):"]
    summary = "sink, source: packets; bus: registers, if any"
    if design.has_mailbox:
        summary = "bus: registers; ev: the interrupt, for `soc.irq.add`"
    lines += [f'    """{design.made_of}. {summary}."""', ""]
    lines += ["    def __init__(self, platform):"]
    connected = ["i_aclk=ClockSignal()", "i_aresetn=~ResetSignal()"]
    if design.relax_hertz:
        connected.append(f'i_{RELAX_CLOCK}=ClockSignal("relax")')
    if design.has_mailbox:
        # The register `interrupt` is the only enable, so an `EventManager` would add nothing.
        lines.append('        self.ev = stream.Record([("irq", 1)])')
        connected.append("o_irq=self.ev.irq")
    for side, name in (("s_axis", "sink"), ("m_axis", "source"), ("s_axis_u", "sink_u")):
        members = {
            port.name.removeprefix(f"{side}_t"): port.width
            for port in design.ports
            if port.name.startswith(f"{side}_t")
        }
        if not members:
            continue
        layout = [(key, members[key]) for key in ("data", "user", "keep") if key in members]
        lines.append(f"        self.{name} = stream.Endpoint({layout})")
        for key in members:
            way = "i" if (key == "ready") != (name != "source") else "o"
            connected.append(f"{way}_{side}_t{key}=self.{name}.{key}")
    channels = [port for port in design.ports if port.name.startswith("s_axil_")]
    if channels:
        # LiteX's bridges need the address width of the SoC's bus. The module takes the low bits.
        lines.append("        self.bus = axi.AXILiteInterface(data_width=32, address_width=32)")
    for port in channels:
        key = port.name.removeprefix("s_axil_")
        channel = key[: 1 if key[0] in "wbr" else 2]
        member = key.removeprefix(channel)
        way = "o" if port.output else "i"
        bits = f"[:{port.width}]" if member == "addr" else ""
        connected.append(f"{way}_{port.name}=self.bus.{channel}.{member}{bits}")
    joined = ",\n            ".join(connected)
    lines += [
        f'        self.specials += Instance("{design.name}",\n            {joined})',
        f'        platform.add_source(str(Path(__file__).with_name("{design.name}.v")))',
    ]
    head = [
        f'"""A LiteX module around {design.name}.v."""',
        "from pathlib import Path",
        "from litex.soc.interconnect import axi, stream",
        "from migen import ClockSignal, Instance, Module, ResetSignal",
        "",
    ]
    return "\n".join([*head, *lines, ""])


def _c_header(design: Design) -> str:
    if design.bare_sheet:
        return ""
    name = design.name.upper()
    lines = [f"/* {design.name}: {design.made_of} */", f"#ifndef {name}_H", f"#define {name}_H"]
    lines += ["#include <stdint.h>", "", f"/* {design.name}.md has the formats and the timing. */"]
    if design.relax_hertz:
        lines.append(f"/* {_DMA_FRAMING} */")
    for register in design.registers:
        lines.append(f"#define {name}_{register.name.upper()} 0x{register.address:02X}")
    if design.config:
        lines += declare_commands(design.name, design.config, design.has_mailbox)
    if design.packets:
        for command in getattr(design.packets.component, "commands", ()):
            lines.append(f"#define {name}_{command.name} 0x{command:02X}")
        lines += declare_formats(design.name, design.packets)
        for side, what in (("i", "command"), ("o", "reply")):
            for bit, flag in enumerate(design.packets.flags(side)):
                lines.append(f"#define {name}_{what.upper()}_{flag.name.upper()} {1 << bit}u")
            lines.append("typedef struct {")
            lines += _declare_members(design.packets, side)
            lines += [f"}} {design.name}_{what};", ""]
        if design.packets.operator_reader:
            lines += _declare_operator(design.name, design.packets.operator_reader.format.f)
    return "\n".join([*lines, "#endif", ""])


def _declare_operator(name: str, f: int) -> Iterator[str]:
    yield "/* The number 1. A qubit is rho00, rho11, Re rho01 and Im rho01. */"
    yield f"#define {name.upper()}_ONE {1 << f}"
    yield "/* The packet for s_axis_u: U by row and column, with the real part first. */"
    yield f"typedef struct {{\n  int32_t u[4][4][2];\n}} {name}_operator;\n"


def _declare_members(packets: Packets, side: str) -> Iterator[str]:
    """Declare the words of an operand (`side` "i") or of a result ("o"), with its padding."""
    for key, numbers in group_numbers(packets, side).items():
        yield describe_member(packets, key, numbers)
        yield _declare(packets, key, sum(number.words for number in numbers))
    if packets.has_flag_word(side):
        yield "  /* The flags above, a bit for each. */"
        yield _declare(packets, "flags", 1)
    if rest := _padding(packets, side):
        yield _declare(packets, "padding", rest)


def _declare(packets: Packets, key: str, count: int) -> str:
    """Declare a member of `count` words in C. A record may also have a view for each command."""
    words, block = f"int32_t {key}[{count}];", packets.component
    if key != "record" or not hasattr(block, "list_fields"):
        return f"  {words}"
    views = [words]
    for command in block.commands:
        sizes = ((name, size) for name, (size, _) in block.list_fields(command).items())
        names = ", ".join(f"{name}[{size}]" if size > 1 else name for name, size in sizes)
        views.append(f"struct {{ int32_t {names}; }} {command.name.lower()};")
    return "\n".join(["  union {", *(f"    {view}" for view in views), "  };"])


def _padding(packets: Packets, side: str) -> int:
    """Count the 32-bit words that pad an exported block's payload to whole AXI-Stream beats.

    `side` is "i" for one input payload, or "o" for one output payload.
    """
    beats = packets.beats[side] * len(getattr(packets, side).payload.data)
    return beats // WORD - packets.count_words(side)


def _system_rdl(design: Design) -> str:
    if not design.registers:
        return ""
    lines = [f"addrmap {design.name} {{", f'  desc = "{design.made_of}";']
    lines += ["  default regwidth = 32;", "  default hw = rw;"]
    for register in design.registers:
        access = "r" * register.readable + "w" * register.writable
        meaning = register.meaning.replace('"', "'")
        start = " = 0" if register.writable else ""
        field = f'field {{ desc = "{meaning}"; sw = {access}; }} value[31:0]{start};'
        lines.append(f"  reg {{ {field} }} {register.name} @ 0x{register.address:02X};")
    return "\n".join([*lines, "};", ""])


def tabulate_registers(registers: Sequence[Register]) -> Iterator[str]:
    """Yield the lines of a Markdown table of AXI4-Lite `registers`."""
    yield "| address | register | access | meaning |"
    yield "|--:|---|---|---|"
    for register in registers:
        access = ", ".join(["read"] * register.readable + ["write"] * register.writable)
        yield f"| 0x{register.address:02X} | `{register.name}` | {access} | {register.meaning} |"


def _page(design: Design) -> str:
    """Return the Markdown data sheet of a design: ports, packet words and timing."""
    clocks = "two clocks" if design.relax_hertz else "one clock"
    bus = "Plain" if design.bare_sheet else "AXI4-Lite" if design.has_mailbox else "AXI4-Stream"
    lines = [f"# {design.name}", "", f"{design.made_of}. {bus} ports, {clocks}.", ""]
    lines += ["| port | bits | direction | meaning |", "|---|--:|---|---|"]
    for port in design.ports:
        way = "out" if port.output else "in"
        lines.append(f"| `{port.name}` | {port.width} | {way} | {port.meaning} |")
    lines += ["", design.bare_sheet or _AXI_RULES]
    if design.caveat:
        lines += ["", design.caveat]
    if design.registers:
        lines += ["", "## Registers", "", *tabulate_registers(design.registers)]
    if design.relax_hertz:
        lines += ["", "## Transfers", "", _DMA_FRAMING]
    if design.config:
        lines += describe_commands(design.config, design.has_mailbox)
    if design.packets:
        lines.append("One clock of reset suffices. It drops all operations in progress.")
        lines += describe_block(design.packets, design.vendor)
    if design.cells:
        lines += ["", _CELLS.format(name=design.name, script="; ".join(Ecp5Export.synthesis))]
    return "\n".join([*lines, ""])


#: The generator of each exported file, by suffix. A file with empty text is not written.
FILES: dict[str, Callable[[Design], str]] = {
    "v": _verilog,
    "core": _core,
    "sdc": _constraints,
    "vhd": _vhdl,
    "py": _litex,
    "h": _c_header,
    "rdl": _system_rdl,
    "md": _page,
    "tcl": lambda design: design.script,
    "tb.v": lambda design: design.bench,
    "cells.sv": lambda design: design.cells,
}
