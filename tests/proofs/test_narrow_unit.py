"""The narrow unit writes each step's results in time, and loses no number of a read or a reply.

Its scheduler is that of the wide unit; see test_tensor_hazards.py.
"""

from typing import Any

import pytest
from amaranth import C, Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import data

from tests.proofs.hazards import choose_constant, plant_fault
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.narrow.memory import NumberMemory, QuadReader
from tmesh_hw.tensor.narrow.pipeline import NarrowPipeline
from tmesh_hw.tensor.narrow.records import Replier
from tmesh_hw.vendor import StandardCells
from tmesh_sim.solver import proven

#: This vendor's queues are registers, and no deeper than they must be.
CELLS = StandardCells()


@pytest.fixture
def short_queues_of_bits(monkeypatch: pytest.MonkeyPatch) -> None:
    """The reader and the replier never look at a number."""
    monkeypatch.setattr("tmesh_hw.tensor.narrow.records.RECORDS", 2)
    for module in "memory", "records":
        monkeypatch.setattr(f"tmesh_hw.tensor.narrow.{module}.NUMBER", 1)
    monkeypatch.setattr("tmesh_hw.tensor.narrow.records.QUAD", data.ArrayLayout(1, 4))


def start_module(dut: Any) -> Module:
    m = Module()
    m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
    m.submodules.dut = dut
    return m


class Writes(Elaboratable):
    """Counts the writes of each step, with one step at a time on any two states.

    The arithmetic is cut out, and a step's result starts in any later cycle.
    """

    def __init__(self, pipeline: Any = NarrowPipeline) -> None:
        self.dut = pipeline(quads=2)
        self.result = self.dut.normalise.o.signature.create()
        self.dut._chain_blocks = lambda _: [(C(1), self.result)]

    def elaborate(self, platform: object) -> Module:
        m, dut = start_module(self.dut), self.dut
        states, busy, written = Signal(2), Signal(), Signal(range(9))
        job, computes = dut.i.payload, Signal()
        m.d.sync += computes.eq(
            delay_pulse(m, dut.i.valid, 1)[-1] | (computes & ~self.result.starts)
        )
        m.d.comb += [
            self.result.starts.eq(AnySeq(1) & computes),
            dut.kind.STEP.eq(1),
            dut.discards.eq(choose_constant(m, 2)),
            Cat(job.first, job.second).eq(AnySeq(2)),
            job.target.eq(job.first),
            dut.i.valid.eq(AnySeq(1) & ~busy),
        ]
        with m.If(dut.i.valid):
            m.d.sync += [states.eq(Cat(job.first, job.second)), busy.eq(1), written.eq(0)]
        with m.If(dut.write.valid):
            state = Mux(written[2], states[1], states[0])
            m.d.comb += Assert(busy & (dut.write.payload.address == Cat(written[:2], state)))
            m.d.sync += written.eq(written + 1)
        with m.If(dut.o.valid):
            m.d.comb += Assert(busy & (written + dut.write.valid == Mux(dut.discards, 0, 8)))
            m.d.sync += busy.eq(0)
        return m


class Reads(Elaboratable):
    """Reads quads under any stalls, from a memory whose numbers alternate."""

    def __init__(self, reader: Any = QuadReader) -> None:
        self.dut = reader(quads=2)

    def elaborate(self, platform: object) -> Module:
        m, dut = start_module(self.dut), self.dut
        expected = Signal()
        served = dut.address[0] ^ ~dut.is_free
        m.d.comb += [
            dut.quads.eq(1),
            dut.i.valid.eq(AnySeq(1) & dut.accepts),
            dut.is_free.eq(AnySeq(1)),
            dut.o.ready.eq(AnySeq(1)),
            dut.number.eq(add_delays(m, served, NumberMemory.latency)[-1]),
            Assert(~dut.o.valid | (dut.o.payload == expected)),
            Assert(~dut.idle | (expected == 0)),
        ]
        m.d.sync += expected.eq(expected + (dut.o.valid & dut.o.ready))
        return m


class Replies(Elaboratable):
    """Answers records of one quad under any stalls. Each record's first note is its parity."""

    def __init__(self, replier: Any = Replier) -> None:
        self.dut = replier()

    def elaborate(self, platform: object) -> Module:
        m, dut = start_module(self.dut), self.dut
        unnoted, noted, answered = Signal(3), Signal(), Signal()
        sent = Signal(3)
        has_sent = delay_pulse(m, dut.i.valid & dut.i.ready, 1)[-1]
        m.d.comb += [
            dut.quads.eq(1),
            dut.has_notes.eq(1),
            dut.ordered.eq(AnySeq(1) & dut.accepts),
            dut.notes.valid.eq(AnySeq(1) & (unnoted != 0)),
            dut.notes.payload.eq(noted),
            dut.i.valid.eq(AnySeq(1) & ~has_sent),
            dut.i.payload.eq(1),
            dut.o.ready.eq(AnySeq(1)),
        ]
        m.d.sync += [
            unnoted.eq(unnoted + dut.ordered - dut.notes.valid),
            noted.eq(noted ^ dut.notes.valid),
        ]
        with m.If(dut.o.valid & dut.o.ready):
            m.d.comb += Assert(dut.o.payload == Mux(sent[2], Mux(sent[:2], 0, answered), 1))
            m.d.sync += Cat(sent, answered).eq(Cat(sent, answered) + 1)
        return m


@pytest.mark.slow
def test_a_step_ends_with_the_last_write_to_its_own_states(monkeypatch) -> None:
    monkeypatch.setattr("tmesh_hw.tensor.narrow.pipeline.WINDOW", 1)
    assert proven(Writes(), CELLS)
    # The faults write to the wrong state, and write discarded results.
    for fault in (("Mux(spot.is_second, second, first)", "first"), (" & ~self.discards", "")):
        assert not proven(Writes(plant_fault(NarrowPipeline, *fault)), CELLS)


@pytest.mark.slow
@pytest.mark.usefixtures("short_queues_of_bits")
def test_every_number_of_a_run_is_read_once_and_in_order() -> None:
    assert proven(Reads(), CELLS)
    # The faults read while the pipeline does, and without room for the number.
    for fault in ((" & self.is_free", ""), (" & (owed != self._AHEAD)", "")):
        assert not proven(Reads(plant_fault(QuadReader, *fault)), CELLS)


@pytest.mark.slow
@pytest.mark.usefixtures("short_queues_of_bits")
def test_every_record_gets_its_quads_and_then_its_own_notes() -> None:
    assert proven(Replies(), CELLS)
    # The faults accept records without room for their notes, and keep notes that were sent.
    for fault in (
        ("unanswered != RECORDS", "1"),
        ("notes.o.ready.eq(ends)", "notes.o.ready.eq(0)"),
    ):
        assert not proven(Replies(plant_fault(Replier, *fault)), CELLS)
