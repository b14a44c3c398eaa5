"""The interlock: proven not to let a read pass a write; the engine's tests hold its results.

Proven in two parts: that `LastWriterTable` sees every conflict, and that no bundle is issued too
early by anything that it may then say."""

import functools
import itertools
from typing import Any

import numpy as np
import pytest
from amaranth import Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnyConst, AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import wiring
from amaranth.sim import Simulator

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.vendor import Ecp5
from tmesh_legacy.hw.resident import (
    DoubleSplitter,
    Interlock,
    LastWriterTable,
    double_splitter,
    interlock,
    last_writer_table,
)
from tmesh_sim.solver import proven


class Watched:
    """Any row of any bank, and the effect of a slot on it."""

    def __init__(self, row: int) -> None:
        self.row, self.bank = AnyConst(row), AnyConst(2)

    def own(self, slot: Any, lane: int) -> Any:
        return slot.valid & (slot.own == self.row) & (self.bank == lane)

    def reads(self, slot: Any, lane: int) -> Any:
        other = slot.valid & (slot.other == self.row) & (slot.bank == self.bank)
        return (self.own(slot, lane) | other) & ~slot.repeat

    def read_by(self, bundle: Any) -> Any:
        return Cat(self.reads(slot, lane) for lane, slot in enumerate(bundle)).any()

    def written_by(self, bundle: Any) -> Any:
        return Cat(self.own(slot, lane) for lane, slot in enumerate(bundle)).any()


def true_between(m: Module, watched: Watched, bundle: Any, moves: Any, span: int) -> Any:
    """How many bundles are between `bundle` and the last one before it that writes what it reads:
    `span` at most, and of the watched row alone."""
    written = Signal(span)
    with m.If(moves):
        m.d.sync += written.eq(Cat(watched.written_by(bundle), written))
    between = Signal(range(span + 1), init=span)
    m.d.comb += between.eq(span)
    for distance in reversed(range(span)):
        with m.If(watched.read_by(bundle) & written[distance]):
            m.d.comb += between.eq(distance)
    return between


class OneRow(wiring.Component):
    """A `BlockMemory` of which the word at `row` is known; any other is anything, and so is what is
    read while it is written. It may forget what is written."""

    def __init__(self, row: Any, forgets: bool, *, width: int, depth: int) -> None:
        super().__init__(dict(BlockMemory(width=width, depth=depth).signature.members.items()))
        self._row, self._forgets = row, forgets

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        word, read, value = (Signal(self.value.shape()) for _ in range(3))
        writes = self.write.valid & (self.write.address == self._row)
        with m.If(writes & ~(self._forgets & AnySeq(1))):
            m.d.sync += word.eq(self.write.value)
        known = (self.address == self._row) & ~writes
        with m.If(self.enable):
            m.d.sync += [read.eq(Mux(known, word, AnySeq(len(word)))), value.eq(read)]
        m.d.comb += self.value.eq(value)
        return m


class Looking(Elaboratable):
    """Asserts of `LastWriterTable`, for any bundles that may come, in any timing: it gives each as
    it came, never says that there are more between than there are, and is busy while it has one.
    forgets: so does its memory."""

    def __init__(self, lanes: int, span: int, *, forgets: bool = False) -> None:
        self.dut = LastWriterTable(lanes=lanes, row=1, span=span, stamp=span.bit_length())
        self.forgets = forgets

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        watched, dut = Watched(self.dut.row), self.dut
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(
                last_writer_table,
                "BlockMemory",
                functools.partial(OneRow, watched.row, self.forgets),
            )
            m.submodules.dut = dut.elaborate(None)
        still = Signal()
        m.d.sync += still.eq(dut.holding)
        m.d.comb += [dut.i.eq(AnySeq(dut.i.as_value().shape().width)), dut.holding.eq(AnySeq(1))]
        between, bundle = true_between(m, watched, dut.i, ~still, dut.span), dut.i
        for _ in range(dut.latency):
            between_later, bundle_later = Signal.like(between), Signal.like(bundle)
            with m.If(~still):
                m.d.sync += [between_later.eq(between), bundle_later.eq(bundle)]
            between, bundle = between_later, bundle_later
            m.d.comb += Assert(dut.busy | ~Cat(slot.valid for slot in bundle).any())
        m.d.comb += [Assert(dut.o == bundle), Assert(dut.between <= between)]
        return m


class Claimed(wiring.Component):
    """A `LastWriterTable` that takes no time, and says any number that is not more than the true
    one."""

    def __init__(self, watched: Watched, **parameters: int) -> None:
        real = LastWriterTable(**parameters)
        self._watched, self.span = watched, real.span
        super().__init__(dict(real.signature.members.items()))

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        still = Signal()
        m.d.sync += still.eq(self.holding)
        true = true_between(m, self._watched, self.i, ~still, self.span)
        any_number = AnySeq(len(true))
        with m.If(~still):
            m.d.sync += [
                self.o.eq(self.i),
                self.between.eq(Mux(any_number < true, any_number, true)),
            ]
        m.d.comb += self.busy.eq(Cat(slot.valid for slot in self.o).any())
        return m


class Issuing(Elaboratable):
    """Asserts, for any bundles that may come, of every bundle that is issued and any row: it does
    not read the row if it was issued to be written less than `claimed` cycles ago. While it is
    idle, it was not."""

    def __init__(self, lanes: int, distance: int, claimed: int) -> None:
        self.lanes, self.distance, self.claimed = lanes, distance, claimed

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        watched, dut = Watched(1), Interlock(lanes=self.lanes, row=1, distance=self.distance)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(interlock, "LastWriterTable", functools.partial(Claimed, watched))
            m.submodules.dut = dut.elaborate(platform)
        bundle, issues = dut.o.payload, dut.o.valid
        m.d.comb += [
            dut.i.payload.eq(AnySeq(dut.i.payload.as_value().shape().width)),
            dut.i.valid.eq(AnySeq(1)),
        ]
        written = Signal(self.claimed - 1)
        m.d.sync += written.eq(Cat(issues & watched.written_by(bundle), written))
        m.d.comb += [
            Assert(~(issues & watched.read_by(bundle) & written.any())),
            Assert(~(dut.idle & written.any())),
        ]
        return m


class Splitting(Elaboratable):
    """Asserts about `DoubleSplitter`, where doubles wait for their second writes.

    They hold for any bundle, whatever comes before and after it in any timing. The bundle leaves
    once, in its turn, with the slots that it came with. If a slot is a double, its second write
    follows as a repeat. No later bundle that reads or writes that row leaves before.
    """

    def __init__(self, lanes: int) -> None:
        self.lanes = lanes

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        dut = m.submodules.dut = DoubleSplitter(lanes=self.lanes, row=1)
        held, leaving = Signal(), dut.o
        m.d.sync += held.eq(dut.holding)
        m.d.comb += [dut.holding.eq(AnySeq(1)), dut.i.valid.eq(AnySeq(1))]
        for lane, slot in enumerate(dut.i.payload):
            m.d.comb += [slot[name].eq(AnySeq(len(slot[name]))) for name, _ in slot.shape()]
            with m.If(slot.double):
                m.d.comb += slot.bank.eq(lane)  # both agents of a double are in one bank

        entered = dut.i.payload
        enters = dut.i.valid & dut.i.ready & Cat(slot.valid for slot in entered).any()
        new = [slot.valid & ~slot.repeat for slot in leaving]
        leaves = ~held & Cat(new).any()
        # Bundles that are inside: up to the chosen one, once there is one.
        inside, chosen, gone = Signal(3), Signal(), Signal()
        kept = Signal.like(entered)
        with m.If(enters & ~chosen):
            m.d.sync += [chosen.eq(AnySeq(1)), kept.eq(entered)]
        m.d.sync += inside.eq(inside + (enters & ~chosen) - (leaves & ~gone))
        turn = chosen & ~gone & (inside == 1) & leaves
        with m.If(turn):
            m.d.sync += gone.eq(1)
        m.d.comb += Assert(~leaves | gone | (inside != 0))
        for lane, (slot, was) in enumerate(zip(leaving, kept, strict=True)):
            same = Cat(slot[name] == was[name] for name, _ in was.shape()).all()
            m.d.comb += Assert(~turn | Mux(was.valid, new[lane] & same, ~new[lane]))
            due, repeats = Signal(), ~held & slot.valid & slot.repeat
            with m.If(turn):
                m.d.sync += due.eq(was.valid & was.double)
            with m.Elif(repeats):
                m.d.sync += due.eq(0)
            uses = [
                is_new & self._uses(one, at, lane, was.other)
                for at, (one, is_new) in enumerate(zip(leaving, new, strict=True))
            ]
            m.d.comb += [
                Assert(~(due & ~held & Cat(uses).any())),
                Assert(~(due & repeats) | (slot.own == was.other)),
            ]
        return m

    @staticmethod
    def _uses(slot: Any, lane: int, bank: int, row: Any) -> Any:
        """Whether a slot in `lane` reads or writes a row of a bank."""
        own = (slot.own == row) if lane == bank else 0
        return own | (slot.other == row) & (slot.bank == bank)


@pytest.mark.long_cases(lanes=[2])
@pytest.mark.parametrize("lanes", [1, 2])
def test_bundles_leave_in_order_and_none_passes_the_second_write_of_a_double(lanes: int) -> None:
    assert proven(Splitting(lanes))


@pytest.mark.long_cases(number=range(1, 8))
@pytest.mark.parametrize("number", range(8))
def test_the_proof_of_order_notices_each_comparison_that_is_left_out(
    number: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The rows of an entering bundle are compared with those of doubles before it."""
    compare, made = double_splitter._halves_same, itertools.count()

    def halves_same(one: Any, other: Any) -> tuple[Any, Any]:
        return (0, 0) if next(made) == number else compare(one, other)

    monkeypatch.setattr(double_splitter, "_halves_same", halves_same)
    assert not proven(Splitting(1))
    assert next(made) == 8  # there are no others


@pytest.mark.long
@pytest.mark.parametrize(("lanes", "span"), [(1, 7), (2, 3)])
def test_no_conflict_is_overlooked(lanes: int, span: int) -> None:
    assert proven(Looking(lanes, span))
    # The proof would notice a number that is not kept.
    assert not proven(Looking(lanes, span, forgets=True))


@pytest.mark.long_cases(lanes=[1, 3])
@pytest.mark.parametrize(("lanes", "distance"), [(1, 8), (2, 4), (3, 6)])
def test_no_read_passes_a_write(lanes: int, distance: int) -> None:
    assert proven(Issuing(lanes, distance, distance))
    # The circuit for ECP5 has copies of some registers.
    assert proven(Issuing(lanes, distance, distance), Ecp5())
    # The proof would notice results that come a cycle later.
    assert not proven(Issuing(lanes, distance, distance + 1))


@pytest.mark.long_cases(lanes=[3])
@pytest.mark.parametrize("lanes", [1, 2, 3])
def test_nothing_waits_for_nothing(lanes: int) -> None:
    """`LastWriterTable` agrees with a list of the last writers, for random bundles with gaps and
    holds."""
    dut = LastWriterTable(lanes=lanes, row=2, span=9)
    rng = np.random.default_rng(lanes)
    names = ("own", "other", "bank", "second", "double", "valid", "repeat")
    most = {"own": 4, "other": 4, "bank": lanes}
    last: dict[tuple[int, int], int] = {}
    expected, found = [], []
    bundles = []
    for number in range(400):
        slots = [
            {name: int(rng.integers(most.get(name, 2))) for name in names} for _ in range(lanes)
        ]
        bundles.append(slots)
        reads = [
            last.get(place, -dut.span - 1)
            for lane, slot in enumerate(slots)
            if slot["valid"] and not slot["repeat"]
            for place in ((lane, slot["own"]), (slot["bank"], slot["other"]))
        ]
        expected.append(min([number - 1 - at for at in reads] + [dut.span]))
        last |= {(lane, slot["own"]): number for lane, slot in enumerate(slots) if slot["valid"]}

    async def bench(ctx: Any) -> None:
        still, sent, moves = False, 0, 0
        # A row that was never written looks written at first.
        await ctx.tick().repeat(2 * dut.span)
        while len(found) < len(bundles):
            holding = bool(rng.integers(2))
            ctx.set(dut.holding, holding)
            ctx.set(dut.i, bundles[sent] if sent < len(bundles) else [{}] * lanes)
            if not still:
                if moves >= dut.latency:
                    found.append(ctx.get(dut.between))
                sent, moves = sent + 1, moves + 1
            still = holding
            await ctx.tick()

    simulator = Simulator(dut)
    simulator.add_clock(1e-8)
    simulator.add_testbench(bench)
    simulator.run()
    assert found == expected
    assert len(set(found)) == dut.span + 1
