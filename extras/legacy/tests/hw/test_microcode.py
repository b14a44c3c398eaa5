"""The microcoded engine's assembler, memory and cells; its packets are in `test_blocks`."""

import collections
import dataclasses
import re
from typing import Any

import numpy as np
import pytest
from amaranth import Module, Signal, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out
from amaranth.sim import Simulator

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.numeric import IntArray
from tmesh_hw import yosys
from tmesh_hw.export import to_rtlil
from tmesh_hw.vendor import Ice40
from tmesh_legacy.hw.microcode import MicrocodedEngine
from tmesh_legacy.hw.microcode.assembler import Assembler
from tmesh_legacy.hw.microcode.instruction import DEPTH, LAYOUT, Flow, Operand, Operation
from tmesh_legacy.hw.microcode.layout import Layout, Page, table
from tmesh_legacy.hw.microcode.memory import SinglePortMemory
from tmesh_legacy.hw.microcode.program import Program
from tmesh_legacy.resident import fractions
from tmesh_legacy.sim.engine_packets import engine_config
from tmesh_sim.batches import verilated
from tmesh_sim.engine_packets import DIGEST, packet
from tmesh_sim.vectors import build

#: Registers of an ``SB_MAC16`` that has one, between 8×8 products and their sum, and that sum as
#: its output. `tmesh_hw.boards.build.UNTIMED` assumes this.
ONE_REGISTER = {
    "A_REG": 0,
    "B_REG": 0,
    "TOP_8x8_MULT_REG": 1,
    "BOT_8x8_MULT_REG": 1,
    "PIPELINE_16x16_MULT_REG1": 1,
    "PIPELINE_16x16_MULT_REG2": 0,
    "TOPOUTPUT_SELECT": 3,
    "BOTOUTPUT_SELECT": 3,
}


def multipliers(netlist: str) -> list[dict[str, int]]:
    """The registers of each ``SB_MAC16``."""
    cells = re.findall(r"^  SB_MAC16 #\((.*?)^  \)", netlist, re.MULTILINE | re.DOTALL)
    return [
        {
            name: int(digits, 16 if base == "h" else 2)
            for name, base, digits in re.findall(r"\.(\w+)\(\d+'([hb])(\w+)\)", cell)
            if name in ONE_REGISTER
        }
        for cell in cells
    ]


class Multiply(wiring.Component):
    """A product with registers before or behind it."""

    def __init__(self, *, before: int, behind: int) -> None:
        self.before, self.behind = before, behind
        factors, product = data.ArrayLayout(signed(16), 2), signed(32)
        super().__init__({"i": In(stream.Signature(factors)), "o": Out(stream.Signature(product))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        a, b = self.i.payload
        for _ in range(self.before):
            x, y = Signal(signed(16), reset_less=True), Signal(signed(16), reset_less=True)
            m.d.sync += [x.eq(a), y.eq(b)]
            a, b = x, y
        product = a * b
        for _ in range(self.behind):
            z = Signal(signed(32), reset_less=True)
            m.d.sync += z.eq(product)
            product = z
        m.d.comb += self.o.payload.eq(product)
        return m


@pytest.mark.parametrize(("before", "behind"), [(0, 1), (1, 1), (0, 0)])
def test_only_one_register_behind_a_multiplier_is_taken_for_that(before: int, behind: int) -> None:
    netlist = yosys.run(
        to_rtlil(Multiply(before=before, behind=behind), Ice40()),
        *Ice40.synthesis,
        "write_verilog -noattr -simple-lhs {out}",
    )
    (found,) = multipliers(netlist)
    assert (found == ONE_REGISTER) == ((before, behind) == (0, 1))


@pytest.mark.long
def test_an_up5k_has_one_multiplier_with_one_register() -> None:
    """After synthesis, as cells of iCE40. test_resident.py compares the netlist's
    bits."""
    config = dataclasses.replace(engine_config(14, 1), microcoded=True)
    netlist = yosys.run(
        to_rtlil(MicrocodedEngine(config=config, digest=DIGEST), Ice40()),
        *Ice40.synthesis,
        "write_verilog -noattr -simple-lhs {out}",
    )
    cells = collections.Counter(re.findall(r"^  (SB_[A-Z0-9_]+)", netlist, re.MULTILINE))
    assert (cells["SB_MAC16"], cells["SB_SPRAM256KA"]) == (1, 1)
    assert multipliers(netlist) == [ONE_REGISTER]
    assert 500 < cells["SB_LUT4"] < 2000


def test_bad_words_are_named() -> None:
    assembler = Assembler()
    with pytest.raises(ValueError, match="operand 2048 is beyond 12 bits"):
        assembler.set(2048)
    with pytest.raises(ValueError, match=r"one word cannot have the immediates \['x', 3\]"):
        assembler.set(3, flow=Flow.JUMP, to="x")
    assembler.label("here")
    with pytest.raises(ValueError, match="label 'here' exists twice"):
        assembler.label("here")
    assembler.branch(Flow.JUMP, "nowhere")
    with pytest.raises(ValueError, match="there is no label 'nowhere'"):
        assembler.words()


def test_a_jump_goes_to_its_label() -> None:
    assembler = Assembler()
    assembler.do(Operation.KEEP, Operation.KEEP)
    assembler.label("here")
    assembler.set(Operand.LOW, flow=Flow.IF_ODD, to="here")
    immediate = assembler.words()[-1] >> 20
    assert immediate == 2


def test_program_and_table_fit_their_places() -> None:
    """Jumps reach all of the program; the page's places do not overlap the list of 256."""
    config = CONFIGS["icebreaker"]
    assert len(Program(config).words()) <= 1 << 11
    assert all(-(1 << 15) <= word < 1 << 15 for word in table(config, (1 << 128) - 1))
    assert min(page for page in Page if page) == 256
    layout = Layout(config)
    assert layout.depth == 1 << 16
    assert layout.page(0) >= layout.used


def test_a_memory_reads_what_was_written() -> None:
    memory = SinglePortMemory(depth=16)

    async def bench(ctx: Any) -> None:
        async def access(address: int, data: int | None = None) -> int:
            ctx.set(memory.address, address)
            ctx.set(memory.enable, 1)
            ctx.set(memory.write, data is not None)
            ctx.set(memory.data, data or 0)
            await ctx.tick()
            ctx.set(memory.enable, 0)
            return int(ctx.get(memory.q))

        for address in range(16):
            await access(address, 0x1234 * address & 0xFFFF)
        for address in (3, 15, 0):
            assert await access(address) == 0x1234 * address & 0xFFFF
            await ctx.tick()
            assert ctx.get(memory.q) == 0x1234 * address & 0xFFFF

    simulator = Simulator(memory)
    simulator.add_clock(1e-6)
    simulator.add_testbench(bench)
    simulator.run()
    with pytest.raises(ValueError, match="depth must be a power of two, not 12"):
        SinglePortMemory(depth=12)


@pytest.mark.parametrize("config", [one for one in CONFIGS.values() if one.microcoded])
def test_calls_nest_as_deep_as_the_sequencer_remembers(config: CoreConfig) -> None:
    """On every path, wherever its jumps go. Each packet forgets the calls before it."""
    assembler = Program(config)._p
    words, receive = assembler.words(), assembler._scheduled()[1]["receive"]
    left, seen, deepest = [(0, ())], set[tuple[int, tuple[int, ...]]](), 0
    while left:
        place, calls = left.pop()
        calls = () if place == receive else calls
        if (place, calls) in seen:
            continue
        seen.add((place, calls))
        deepest = max(deepest, len(calls))
        assert deepest <= DEPTH
        word = LAYOUT.from_bits(words[place])
        target = word.immediate % (1 << (len(words) - 1).bit_length())
        match Flow(word.flow):
            case Flow.JUMP:
                left.append((target, calls))
            case Flow.CALL:
                left.append((target, (place + 1, *calls)))
            case Flow.RETURN:
                left.append((calls[0], calls[1:]))
            case Flow.NEXT | Flow.GET | Flow.PUT | Flow.PUT_LAST:
                left.append((place + 1, calls))
            case _:
                left += [(target, calls), (place + 1, calls)]
    assert deepest == DEPTH


def test_only_a_microcoded_configuration_will_do() -> None:
    with pytest.raises(ValueError, match="config must be microcoded"):
        MicrocodedEngine(config=CONFIGS["sim-gossip"])
    with pytest.raises(ValueError, match="a microcoded core has f = 14"):
        CoreConfig(lanes=0, gossip_lanes=1, cordics=0, microcoded=True)


def test_the_program_is_of_one_format(monkeypatch: pytest.MonkeyPatch) -> None:
    """Another one, and another least weight than the program's, are refused."""
    with pytest.raises(ValueError, match="f must be 14 in microcode, not 16"):
        Program(CONFIGS["sim-gossip"])
    config = CONFIGS["icebreaker"]
    Program(config)
    monkeypatch.setattr(fractions, "WEIGHT_BITS", fractions.WEIGHT_BITS + 1)
    with pytest.raises(ValueError, match="the least weight must be 2097152 in microcode, not 10"):
        Program(config)


@pytest.mark.long
def test_a_microcoded_engine_keeps_its_states_in_a_reset() -> None:
    """It clears its memory at power-up only."""
    dut = build("microcoded_engine", 14, 1)

    def words(command: Command, *body: list[int]) -> IntArray:
        sent = packet(dut.config, command, 1, *body).astype(np.int64)
        return np.column_stack([sent, np.arange(len(sent)) == len(sent) - 1])

    with verilated(dut) as core:
        core.run(words(Command.WRITE_STATE, [5, 6, 7, 0]), 6)
        core.reset()
        reply, _ = core.run(words(Command.READ_STATE), 6)
    np.testing.assert_array_equal(reply[2:5, 0], [5, 6, 7])
