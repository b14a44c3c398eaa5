"""Mutants of gateware blocks: circuits with one fault each, drawn by Yosys.

A bit of a cell is inverted, stuck, or mixed with another. One Verilated model has all faults. The
variable `TMESH_MUTANT` selects one of them, so a mutant costs a run and no build.
"""

import contextlib
import functools
import inspect
import math
import os
import re
import runpy
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from amaranth import Cat, ClockSignal, Instance, Module, Signal
from amaranth.asserts import AnySeq
from amaranth.back import rtlil
from amaranth.hdl import Assert
from equivalent import judged

from tmesh.core.link import LinkError
from tmesh.support.errors import SimulationError, ToolError
from tmesh_hw import ip, yosys
from tmesh_hw.export import TOP, StreamTop, convert, to_rtlil
from tmesh_hw.ip.parallel_jacobi import ParallelJacobiBlock
from tmesh_sim.bad_wire import KNOWN, carry
from tmesh_sim.batches import check, check_clocks, transactions
from tmesh_sim.benches import runner
from tmesh_sim.benches.simulator import tested
from tmesh_sim.board import VerilatedBytes
from tmesh_sim.ethernet_board import VerilatedDatagrams
from tmesh_sim.fuzz import fuzz
from tmesh_sim.harness import Source, VerilatedCore
from tmesh_sim.loopback import DatagramLoopback, Loopback
from tmesh_sim.payload_rows import ports
from tmesh_sim.solver import holds
from tmesh_sim.solver_batches import check_batch, draw_operands
from tmesh_sim.vectors import BLOCKS as WITH_VECTORS
from tmesh_sim.vectors import build, vectors

#: The signal that selects a mutant, 0 for none, and its bits.
SELECTED, BITS = "tmesh_mutant", 16

#: The start of a fault's command has its number: this one is none.
NONE = f"mutate -ctrl {SELECTED} {BITS} 0"

#: Seeds of the transactions that a block is tested with.
SEEDS = 1, 2

#: Counters that a bench sets. They must be registers, so nothing changes their outputs.
PRESET = "(commands|replies|waited|blocked)"
#: RELAX's unit without the pipelines that have their own vectors. Most of the rest only carries
#: numbers, so `relax_control` draws from the parts that decide.
OUTSIDE_PIPELINES = r"(?!.*\b(mac|kronecker|motions|forces|mover\d)\.)"
#: The tensor engine: its blocks without their wrappers, and the rest of its unit.
#: The exported step is left out, since these vectors cannot load its U.
TENSOR = [name for name in WITH_VECTORS if name.startswith("tensor_") and name != "tensor_step"]
TENSOR += [name for name in WITH_VECTORS if name.startswith("narrow_")]
TENSOR += ["tensor_wide", "tensor_tiles"]
TENSOR_PATHS = (
    r"kronecker|mac|partial_trace|normalise|jacobi"
    r"|accumulator|purifier\.\\?purify|weigher\.\\?weigh"
)
NARROW_PATHS = rf"{TENSOR_PATHS}|pipeline\.\\?({TENSOR_PATHS}|rounder)"
#: Blocks of which a part alone is measured, by the names in it. Parts with vectors of their own are
#: left out, since their faults are drawn there.
PARTS = {
    **dict.fromkeys(("relax_unit", "relax_clusters"), ("relax_unit", OUTSIDE_PIPELINES)),
    "relax_control": ("relax_unit", r"(?!.*\bentry\.).*\b(sequencer|scheduler|losses)\."),
    **{name: (name, r".*-cell \S*\bblock\.") for name in TENSOR},
    **{
        name: (name, r".*-cell \S*\b(block|accumulator)\.")
        for name in ("tensor_purify", "tensor_weigh")
    },
    "tensor_engine": ("tensor_engine", rf".*-cell \S*\bunit\.(?!\\?({NARROW_PATHS})\.)"),
    "tensor_wide": ("tensor_engine", rf".*-cell \S*\bunit\.(?!\\?({TENSOR_PATHS}|tiler)\.)"),
    "tensor_tiles": ("tensor_engine", r".*-cell \S*\bunit\.\\?tiler\."),
    "spectra_port": ("spectra_port", r".*\bport\."),
    **{name: (name, r"(?!.*\bcordic\.)") for name in ("align", "folded_align")},
    "geometry_port": (
        "folded_geometry",
        r"(?=.*\bgeometry\.)(?!.*\b(align|compose|sweeps|records|owed|queue|results)\.)",
    ),
    "axi_top": ("tensor_engine", rf"(?!.*\bengine\.|.*-port Q .*-wire {PRESET} )"),
    "real_jacobi": ("real_jacobi", r"(?!.*\.\\?(entropy|cordic)\w*\.)"),
}

#: The lanes of the blocks that are not measured with one. They select the wide unit, or all of Y.
LANES = {"relax_clusters": 8, "tensor_wide": 4, "tensor_tiles": 4, "narrow_mac": 2}

#: Faults of a block, of which those in a part are used. Yosys never ends if a block has fewer.
SEARCHED = 2000

#: The board's ends of the links, with a loop in place of the engine.
LINKS = {"gateware_link": functools.partial(Loopback, depth=32), "datagram_link": DatagramLoopback}

#: Everything that can be measured. Of the engines for maps, only `geometry_port` is not a block.
BLOCKS = (
    *(
        name
        for name, own in WITH_VECTORS.items()
        if own.formats and not name.endswith(("geometry", "tensor_step"))
    ),
    *("geometry_port", "relax_clusters", "relax_control", *LINKS, "axi_top"),
    "parallel_jacobi",
    "tensor_wide",
    "tensor_tiles",
)

#: The tests of `datagram_link`. Each takes a Verilated board.
DATAGRAM_TESTS = Path(__file__).parents[1] / "hw" / "ethernet" / "test_datagram_link.py"

#: Cycles without an answer after which a mutant is noticed.
PATIENCE = 20_000

#: Seconds in which a fault that no vector notices may be proven to change nothing.
SECONDS = 30

#: The longest circuit, in characters of RTLIL, for which a proof is tried.
LONGEST = 400_000

#: Cells that a proof leaves out, and the parameters whose product is the width of each port.
LEFT_OUT = {
    "mul": {"A": "A_WIDTH", "B": "B_WIDTH", "Y": "Y_WIDTH"},
    "mem_v2": {
        "RD_ADDR": "RD_PORTS ABITS",
        "RD_CLK": "RD_PORTS",
        "RD_EN": "RD_PORTS",
        "RD_ARST": "RD_PORTS",
        "RD_SRST": "RD_PORTS",
        "RD_DATA": "RD_PORTS WIDTH",
        "WR_ADDR": "WR_PORTS ABITS",
        "WR_DATA": "WR_PORTS WIDTH",
        "WR_EN": "WR_PORTS WIDTH",
        "WR_CLK": "WR_PORTS",
    },
}

#: The ports of these cells that are results.
RESULTS = "Y", "RD_DATA"

#: One of these cells in RTLIL text, its parameters and its connections.
CELL = re.compile(rf"  cell \$({'|'.join(LEFT_OUT)}) \S+\n(.*?)^  end\n", re.S | re.M)
PARAMETER = re.compile(r"parameter \\(\w+) (\d+)\n")
CONNECTION = re.compile(r"connect \\(\w+) (.*)\n")

#: Commands before a fault. Bits that nothing uses are no part of the circuit, so they have none.
PREPARE = (
    "proc",
    "flatten",
    "memory_collect",
    "opt -full",
    "wreduce",
    "splitcells t:$*dff*",
    "opt_clean -purge",
)


def drawn(text: str, sample: int, seed: int, part: str = "") -> tuple[str, list[str]]:
    """Verilog that has some faults of a prepared circuit, and these as Yosys commands. part: a
    pattern for the names of the cells and signals that they are in."""
    count = SEARCHED if part else sample
    choice = f"mutate -list {count} -seed {seed} -ctrl {SELECTED} {BITS} 1 -o {{out}}"
    faults = [one for one in yosys.run(text, choice).splitlines() if re.match(part, one)][:sample]
    text = yosys.run(text, *faults, "write_verilog -norename -noattr {out}")
    # An undriven input of the top becomes a number from the environment.
    port = f"  input [{BITS - 1}:0] {SELECTED};\n  wire [{BITS - 1}:0] {SELECTED};\n"
    head, found, top = text.rpartition(f"module {TOP}(")
    if not found or port not in top:
        raise ToolError("Yosys: the circuit has no input that selects a mutant")
    number = '$c32("std::atoi(std::getenv(\\"TMESH_MUTANT\\"))")'
    register = f"  reg [{BITS - 1}:0] {SELECTED};\n  initial {SELECTED} = {number};\n"
    top = re.sub(rf", {SELECTED}\b|\b{SELECTED}, ", "", top, count=1).replace(port, register, 1)
    return head + found + top, faults


def differs(name: str, dut: Any, batches: list[Any], text: str) -> bool:
    """Whether a batch has wrong replies, or the clocks are others than expected."""
    with VerilatedCore(ports(dut), text) as core:
        try:
            for batch in batches:
                check(core, name, dut, batch, PATIENCE)
            check_clocks(core, name, dut, PATIENCE)
        except AssertionError, SimulationError:
            return True
    return False


def misses_spectra(dut: Any, operands: Any, results: Any, text: str) -> bool:
    """Whether an eigensolver gives other `results`, or has another latency."""
    with VerilatedCore(ports(dut), text) as core:
        try:
            check_batch(core, dut, operands, results)
        except AssertionError, SimulationError:
            return True
    return False


def garbles(text: str) -> bool:
    """Whether a link loses, changes or repeats words, or sends other bytes than it should."""
    source = Source(lambda: text, text)
    try:
        for (payload, rate), known in KNOWN.items():
            if carry(VerilatedBytes(source), 64, payload, rate, seed=1) != known:
                return True
        _, _, wrong = fuzz(VerilatedBytes(source), 4000, seed=1)
    except AssertionError, LinkError:
        return True
    return wrong > 0


def fails_datagram_tests(text: str) -> bool:
    """Run `DATAGRAM_TESTS` on a link of 64-bit words, and tell whether one of them fails."""
    module = runpy.run_path(str(DATAGRAM_TESTS))
    arguments = {"link": 64, "rate": 0.2}
    for test in (value for name, value in module.items() if name.startswith("test_")):
        needed = arguments.keys() & inspect.signature(test).parameters
        with contextlib.closing(VerilatedDatagrams(text, module["HERTZ"])) as board:
            try:
                test(board, **{name: arguments[name] for name in needed})
            except AssertionError, LinkError, TypeError, ValueError, pytest.fail.Exception:
                return True
    return False


def opened(text: str) -> tuple[str, dict[str, int], dict[str, int]]:
    """A circuit without multipliers and memories: their results become inputs, their operands
    outputs. Returns RTLIL text, and the widths of these inputs and outputs."""
    into, out_of = dict[str, int](), dict[str, int]()

    def replaced(cell: re.Match[str]) -> str:
        kind, body = cell.groups()
        parameters = {name: int(value) for name, value in PARAMETER.findall(body)}
        connections, lines = dict(CONNECTION.findall(body)), list[str]()
        for port, product in LEFT_OUT[kind].items():
            width = math.prod(parameters[one] for one in product.split())
            if width:
                result = port in RESULTS
                name = f"left_out{len(into) + len(out_of)}"
                (into if result else out_of)[name] = width
                way, number = "input" if result else "output", 1000 + len(into) + len(out_of)
                pair = (connections[port], f"\\{name}")[:: 1 if result else -1]
                lines.append(f"  wire width {width} {way} {number} \\{name}")
                lines.append(f"  connect {' '.join(pair)}")
        return "\n".join([*lines, ""])

    return CELL.sub(replaced, text), into, out_of


class Pair(StreamTop):
    """A circuit without and with its fault number 1, for the same free inputs: both are ready and
    valid at the same times, and valid payloads are equal. So is what goes into cells that are left
    out."""

    def __init__(self, dut: Any, into: dict[str, int], out_of: dict[str, int]) -> None:
        super().__init__(dut)
        self._into, self._out_of = into, out_of

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, o = self.streams["i"], self.streams["o"]
        widths = {one.name: len(one) for one in (i["payload"], i["valid"], o["ready"])}
        inputs = {f"i_{name}": AnySeq(width) for name, width in (widths | self._into).items()}
        clock, reset = Signal(), AnySeq(1)
        m.d.comb += clock.eq(ClockSignal())
        seen = []
        for number in range(2):
            outputs = {one.name: Signal.like(one) for one in (i["ready"], o["valid"], o["payload"])}
            ready, valid, payload = outputs.values()
            outputs |= {name: Signal(width, name=name) for name, width in self._out_of.items()}
            left_out = [outputs[name] for name in self._out_of]
            seen.append(Cat(ready, valid, payload & valid.replicate(len(payload)), *left_out))
            m.submodules += Instance(
                TOP,
                i_aclk=clock,
                i_aresetn=reset,
                **inputs,
                **{f"o_{name}": one for name, one in outputs.items()},
                **{f"i_{SELECTED}": number},
            )
        m.d.comb += Assert(seen[0] == seen[1])
        return m


def changes_nothing(name: str, dut: Any, text: str, fault: str) -> bool:
    """Whether a fault of a prepared circuit is proven, or was judged, to change no reply."""
    if judged(name, fault):
        return True
    # A bit that is constant may be set to its own value.
    applied = re.sub(rf"-ctrl {SELECTED} {BITS} \d+ ", "", fault)
    with_fault, without = (
        yosys.run(text, *passes, "write_rtlil -readable {out}") for passes in ([applied], [])
    )
    if with_fault == without:
        return True
    if len(text) > LONGEST or name in ("axi_top", "datagram_link"):  # `Pair` lacks their ports
        return False
    first = re.sub(rf"({SELECTED} {BITS}) \d+ ", r"\1 1 ", fault)
    text, *ports = opened(yosys.run(text, first, "write_rtlil -readable {out}"))
    pair = rtlil.convert(Pair(dut, *ports), name="pair", ports=[], emit_src=False)
    try:
        return holds(text + pair, SECONDS, top="pair") is True
    except ToolError:  # some faults make initial values that Yosys refuses
        return False


def bus_test(name: str, dut: Any, text: str) -> Callable[[str], bool]:
    """Build the bench of an engine with AXI ports. Returns whether one of its tests fails."""
    folder = Path("build", "mutants", "axi_top").resolve()
    variables = runner.stimuli(name, dut, folder, transactions=8, seed=1)
    variables["TMESH_SHAPE"] = f"{name} 16 1"
    built = runner.built(text, folder, runner.ip_signals(dut.config), runner.quick())

    def fails(_: str) -> bool:
        selected = {"TMESH_MUTANT": os.environ["TMESH_MUTANT"]}
        try:
            tested(built, "tmesh_sim.benches.ip_bench", folder, variables | selected)
        except AssertionError, RuntimeError, SystemExit:
            return True
        return False

    return fails


def measure(name: str, sample: int, seed: int) -> list[tuple[str, bool]]:
    """Drawn faults of a block that change something, and whether its test notices each."""
    whole, part = PARTS.get(name, (name, ""))
    lanes = LANES.get(name, 1)
    if name == "parallel_jacobi":
        dut = ParallelJacobiBlock(n=6)
    else:
        dut = LINKS[name](link=64) if name in LINKS else build(whole, f=14, lanes=lanes)
    converters = {"axi_top": ip.package.to_rtlil, "datagram_link": convert}
    # Yosys 0.70 finds conflicting initial values on the unused wires of these two.
    needs_purge = whole in ("tensor_engine", "parallel_jacobi")
    purge = ("proc", "flatten", "opt_clean -purge") if needs_purge else ()
    circuit = yosys.run(
        converters.get(name, to_rtlil)(dut), *purge, *PREPARE, "write_rtlil -readable {out}"
    )
    text, faults = drawn(circuit, sample, seed, part)
    if name == "gateware_link":
        fails = garbles
    elif name == "datagram_link":
        fails = fails_datagram_tests
    elif name == "parallel_jacobi":
        operands = draw_operands(np.random.default_rng(seed), 300, dut.form.n, dut.form.f)
        fails = functools.partial(misses_spectra, dut, operands, dut.model(operands))
    elif name == "axi_top":
        fails = bus_test(whole, dut, text)
    else:
        batches = [vectors(whole, dut, transactions(whole), one) for one in SEEDS]
        fails = functools.partial(differs, whole, dut, batches)
    found = []
    for fault in (NONE, *faults):
        os.environ["TMESH_MUTANT"] = fault.split()[4]
        found.append((fault, fails(text)))
        if found[0][1]:
            raise ToolError(f"{name}: its test fails without a fault, too")
    return [one for one in found[1:] if one[1] or not changes_nothing(name, dut, circuit, one[0])]
