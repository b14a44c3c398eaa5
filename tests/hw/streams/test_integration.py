"""The documented blocks work with Amaranth's own tools, and refuse or flag a misuse."""

import re
import subprocess
import sys

import numpy as np
import pytest
from amaranth import Cat, ClockDomain, Elaboratable, Module, Signal, Value
from amaranth.back import rtlil
from amaranth.build import Clock, Pins, Resource
from amaranth.lib import io, wiring
from amaranth.lib.fifo import SyncFIFO
from amaranth.sim import Simulator
from amaranth.vendor import LatticeECP5Platform, LatticeICE40Platform

from tests.hw.ip.test_parameter_limits import REQUIRED, spell_block
from tmesh.cli import main
from tmesh.support.errors import InvalidInput
from tmesh_hw import catalogue, streams, tensor, yosys
from tmesh_hw.export import convert
from tmesh_hw.export.bare_top import BareTop
from tmesh_hw.export.word_packets import WordPackets
from tmesh_hw.vendor import Portable

#: The smallest form of each block.
BLOCKS = {
    "Step": lambda: streams.Step(interval=16, f=10),
    "Kronecker": lambda: streams.Kronecker(interval=16, f=10),
    "Mac": lambda: streams.Mac(interval=16, f=10),
    "PartialTrace": lambda: streams.PartialTrace(f=10),
    "Jacobi": lambda: streams.Jacobi(n=2, f=8),
    "ParallelJacobi": lambda: streams.ParallelJacobi(n=2),
    "TensorJacobi": lambda: tensor.TensorJacobi(lanes=1),
}

#: A wire with a name on which Yosys stops, or with one that tells a waveform's reader nothing.
UNFIT_NAME = re.compile(r"^ *wire .*(?:\]|\\\$(?:signal|like|signature).*)$", re.MULTILINE)

PACED = tensor.TensorKronecker, tensor.TensorMac, tensor.TensorStep


def list_resources(clock, rx, tx):
    return [
        Resource("clk", 0, Pins(clock, dir="i"), Clock(25e6)),
        Resource("rx", 0, Pins(rx, dir="i")),
        Resource("tx", 0, Pins(tx, dir="o")),
    ]


class Ecp5Board(LatticeECP5Platform):
    device, package, speed, default_clk = "LFE5U-45F", "BG381", "6", "clk"
    resources, connectors = list_resources("G2", "M1", "L4"), ()


class Ice40Board(LatticeICE40Platform):
    device, package, default_clk = "iCE40HX8K", "CT256", "clk"
    resources, connectors = list_resources("J3", "B10", "B12"), ()


class TwoPinTop(Elaboratable):
    """Shifts all inputs of a `block` in from one pin, and folds its outputs onto another."""

    def __init__(self, block):
        self.block = block

    def elaborate(self, platform):
        m = Module()
        m.submodules.block = self.block
        m.submodules.rx = rx = io.Buffer("i", platform.request("rx", dir="-"))
        m.submodules.tx = tx = io.Buffer("o", platform.request("tx", dir="-"))
        ports = {wiring.In: [], wiring.Out: []}
        for _, member, value in self.block.signature.flatten(self.block):
            ports[member.flow].append(Value.cast(value))
        chain = Signal(len(Cat(ports[wiring.In])))
        m.d.comb += Cat(ports[wiring.In]).eq(chain)
        m.d.sync += [chain.eq(Cat(rx.i, chain)), tx.o.eq(Cat(ports[wiring.Out]).xor())]
        return m


def simulate(block, bench):
    """Run ``bench(ctx, reset)`` on `block`."""
    m = Module()
    m.domains.sync = domain = ClockDomain("sync")
    m.submodules.block = block

    async def run(ctx):
        await bench(ctx, domain.rst)

    simulator = Simulator(m)
    simulator.add_clock(1e-8)
    simulator.add_testbench(run)
    simulator.run()


async def pulse(ctx, signal, cycles=1):
    """Raise `signal` for one cycle, and return after `cycles`."""
    ctx.set(signal, 1)
    await ctx.tick()
    ctx.set(signal, 0)
    for _ in range(cycles - 1):
        await ctx.tick()


@pytest.mark.slow
@pytest.mark.parametrize("name", BLOCKS)
def test_amaranth_converts_a_block_without_an_unfit_name(name):
    text = rtlil.convert(BLOCKS[name](), emit_src=False)
    assert re.search(r"^ *wire .*\\o__valid$", text, re.MULTILINE)
    assert not UNFIT_NAME.findall(text)


@pytest.mark.slow
@pytest.mark.long_cases(name=["gossip", "registration", "relax"])
@pytest.mark.parametrize("name", REQUIRED)
def test_a_further_block_has_fit_names_too(name):
    block = catalogue.block(spell_block(name, REQUIRED[name]))
    assert not UNFIT_NAME.findall(convert(block, Portable()))


@pytest.mark.slow
def test_a_solver_demands_lut_memory_only_of_a_family_that_has_it():
    for board, has_lut_memory in (Ecp5Board, True), (Ice40Board, False):
        text = rtlil.convert(BLOCKS["Jacobi"](), platform=board(), emit_src=False)
        assert ('"distributed"' in text) == has_lut_memory


@pytest.mark.long
def test_yosys_maps_the_memories_of_a_solver_that_is_exported_for_an_ice40(tmp_path):
    options = "--vendor=ice40", "--name=mine", f"--folder={tmp_path}"
    assert main(["verilog", "tensor-jacobi n=2 f=8 vectors=false", *options]) == 0
    passes = f"read_verilog {tmp_path / 'mine.v'}", "synth_ice40 -run :map_ffram"
    assert "SB_RAM40_4K" in yosys.run("", *passes, "tee -q -o {out} stat")


@pytest.mark.long
@pytest.mark.parametrize("board", [Ecp5Board, Ice40Board])
@pytest.mark.parametrize("name", BLOCKS)
def test_a_block_passes_the_stock_script(name, board, tmp_path):
    board().prepare(TwoPinTop(BLOCKS[name]())).extract(tmp_path)
    subprocess.run([sys.executable, "-m", "tmesh_hw.yosys", "top.ys"], cwd=tmp_path, check=True)
    assert (tmp_path / "top.json").stat().st_size


@pytest.mark.slow
def test_the_library_changes_nothing_in_amaranth():
    program = """
import sys
import amaranth.back.verilog, amaranth.build, amaranth.lib.fifo, amaranth.lib.stream
modules = [module for name, module in sys.modules.items() if name.startswith("amaranth.")]
before = [(module, name, value) for module in modules for name, value in vars(module).items()]
from tmesh_hw import export, streams
class Checked(streams.PartialTrace):
    def elaborate(self, platform):
        assert all(vars(module)[name] is value for module, name, value in before)
        return super().elaborate(platform)
export.convert(Checked())
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def test_a_block_leaves_its_platform_as_it_was():
    board = Ecp5Board()
    before = dict(vars(board))
    streams.Kronecker(interval=16).elaborate(board)
    assert vars(board) == before


@pytest.mark.parametrize("kind", PACED)
def test_an_inner_block_refuses_a_fifo_on_both_sides(kind):
    block = kind(interval=16)
    source, sink = (SyncFIFO(width=x.payload.shape().size, depth=2) for x in (block.i, block.o))
    for ports in (source.r_stream, block.i), (block.o, sink.w_stream):
        with pytest.raises(wiring.ConnectionError, match="ready"):
            wiring.connect(Module(), *ports)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "interval"), [(PACED[0], 2), (PACED[0], 4), *((kind, 16) for kind in PACED)]
)
def test_an_early_operand_raises_a_flag_until_the_reset(kind, interval):
    block = kind(interval=interval, f=10)

    async def bench(ctx, reset):
        for gap in 1, interval - 1:
            for cycles in interval, gap:
                await pulse(ctx, block.i.valid, cycles)
            assert not ctx.get(block.overrun)
            await pulse(ctx, block.i.valid, interval + 1)
            assert ctx.get(block.overrun)
            await pulse(ctx, reset)

    simulate(block, bench)


@pytest.mark.slow
def test_the_inner_solver_flags_an_early_quad_an_early_task_and_a_flood():
    block = tensor.TensorJacobi(lanes=1)

    async def bench(ctx, reset):
        await pulse(ctx, block.i.valid, 3)
        await pulse(ctx, block.i.valid, 2)
        assert not ctx.get(block.overrun)
        await pulse(ctx, block.i.valid)
        assert ctx.get(block.overrun)

        for wait, is_early in (3, True), (4, False):
            ctx.set(block.task.small, not ctx.get(block.task.small))
            await pulse(ctx, reset)
            ctx.set(block.task.vectors, not ctx.get(block.task.vectors))
            await ctx.tick().repeat(wait)
            await pulse(ctx, block.i.valid)
            assert ctx.get(block.overrun) == is_early

        ctx.set(block.task.small, 1)
        await pulse(ctx, reset)
        for _ in range(200):  # more matrices than the lane has slots, and no result is read
            await pulse(ctx, block.i.valid, 3)
        assert ctx.get(block.overrun)

    simulate(block, bench)


def test_a_bare_top_counts_only_enabled_clocks_towards_the_interval():
    block = tensor.TensorKronecker(interval=4, f=10)
    top = BareTop(block, {"i": block.i.payload.shape(), "o": block.o.payload.shape()})
    port, flags = top.ports, []

    async def bench(ctx):
        for valid, enable in zip("1000100001", "1111100011", strict=True):
            ctx.set(port["i_valid"], int(valid))
            ctx.set(port["ce"], int(enable))
            ctx.set(port["clk"], 1)
            ctx.set(port["clk"], 0)
            flags.append(ctx.get(port["o_overrun"]))

    simulator = Simulator(top)
    simulator.add_testbench(bench)
    simulator.run()
    assert flags == [0] * 9 + [1]


@pytest.mark.slow
def test_the_flag_of_a_clipped_matrix_does_not_survive_a_reset():
    packets = WordPackets(streams.Jacobi(n=2, f=8, vectors=False))

    async def send(ctx, words):
        for word in words:
            ctx.set(packets.i.payload.data, word)
            ctx.set(packets.i.valid, 1)
            await ctx.tick().until(packets.i.ready)
        ctx.set(packets.i.valid, 0)

    async def bench(ctx, reset):
        await send(ctx, [1 << 20])
        await ctx.tick().repeat(8)
        await pulse(ctx, reset)
        await send(ctx, [64, 0, 0, 128])
        ctx.set(packets.o.ready, 1)
        for _ in range(3):
            (flags,) = await ctx.tick().sample(packets.o.payload.data).until(packets.o.valid)
        assert flags == 0

    simulate(packets, bench)


@pytest.mark.parametrize("kind", [streams.Step, streams.Mac])
@pytest.mark.parametrize(
    ("u", "error"),
    [
        (np.full((4, 4, 2), 0.5), "u must be integers"),
        (np.eye(4, dtype=int), r"u must be integers \(\.\.\., 4, 4, 2\)"),
        (np.zeros((2, 4, 4, 2), int), "u must be one operator"),
        (np.full((4, 4, 2), 2048), "u must have numbers from -2048 to 2047, not 2048"),
    ],
)
def test_a_gate_that_does_not_fit_is_refused(kind, u, error):
    with pytest.raises(InvalidInput, match=error):
        kind(f=10, u=u)


GATE, QUBIT = np.zeros((4, 4, 2), int), [512, 512, 0, 0]


@pytest.mark.parametrize(
    ("name", "operands", "error"),
    [
        ("Step", (GATE, QUBIT, [2048, 0, 0, 0]), "b must have numbers from -2048 to 2047"),
        ("Kronecker", ([-2049, 0, 0, 0], QUBIT), "a must have numbers from -2048 to 2047"),
        ("Mac", (GATE, GATE + 2048), "x must have numbers from -2048 to 2047"),
        ("PartialTrace", ([2**26] * 12,), "y must have numbers from -67108864 to 67108863"),
        ("Jacobi", ([[0.5, 0, 0, 0.5]],), "operands must be integers"),
        ("Jacobi", ([[64]],), r"operands must be integers \(\.\.\., 4\)"),
        ("Jacobi", ([64, 0, 0, 64],), "operands must have one row for each matrix"),
    ],
)
def test_a_model_refuses_operands_that_its_port_cannot_carry(name, operands, error):
    with pytest.raises(InvalidInput, match=error):
        BLOCKS[name]().model(*operands)
