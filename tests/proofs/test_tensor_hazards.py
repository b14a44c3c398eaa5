"""No step of the tensor engine reads a state before it is written, and every step is launched."""

from typing import Any

import pytest
from amaranth import Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import data

from tests.proofs.hazards import choose_constant, plant_fault
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.shared.scheduler import StepScheduler
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_sim.solver import proven

#: The scheduler only compares addresses, so one state is watched, and one stands for all others.
STATES, WINDOW = 2, 3


@pytest.fixture(autouse=True)
def _split_the_window(monkeypatch: pytest.MonkeyPatch) -> None:
    """A real window spans several groups of comparators."""
    monkeypatch.setattr("tmesh_hw.tensor.shared.scheduler._GROUP", 2)


class Steps(Elaboratable):
    """A scheduler that is offered any steps in any cycles, and whose steps take any time."""

    def __init__(self, scheduler: Any = StepScheduler) -> None:
        layout = struct(states=data.ArrayLayout(range(STATES), 2))
        self.dut = scheduler(layout=layout, interval=2, window=WINDOW, depth=4)
        self.waiting, self.unfinished = Signal(2), Signal(3)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        is_early = add_delays(m, dut.i.valid, 1)[-1]
        m.d.sync += [
            self.waiting.eq(self.waiting + dut.i.valid - dut.o.valid),
            self.unfinished.eq(self.unfinished + dut.o.valid - dut.finished),
        ]
        m.d.comb += [
            dut.i.payload.eq(AnySeq(dut.i.payload.shape().size)),
            dut.i.valid.eq(AnySeq(1) & ~is_early & (self.waiting < 3)),  # all that it can hold
            dut.finished.eq(AnySeq(1) & (self.unfinished != 0)),
        ]
        return m


class Exclusion(Steps):
    """Counts the steps that must still finish before any one state is free."""

    def elaborate(self, platform: object) -> Module:
        m, dut = super().elaborate(platform), self.dut
        watched, blocking = choose_constant(m, STATES), Signal(3)
        with m.If(dut.o.valid & Cat(state == watched for state in dut.o.payload.states).any()):
            m.d.comb += Assert(blocking == 0)
            m.d.sync += blocking.eq(self.unfinished + 1 - dut.finished)
        with m.Elif(dut.finished & (blocking != 0)):
            m.d.sync += blocking.eq(blocking - 1)
        return m


class Progress(Steps):
    """Counts the cycles in which a step waits although none is unfinished."""

    def elaborate(self, platform: object) -> Module:
        m, dut, silence = super().elaborate(platform), self.dut, Signal(4)
        m.d.comb += dut.discards.eq(choose_constant(m, 2))
        m.d.sync += silence.eq(Mux((self.waiting != 0) & (self.unfinished == 0), silence + 1, 0))
        m.d.comb += [
            Assert((silence <= 10) & (self.unfinished <= WINDOW + 1)),
            Assert(~dut.o.valid | (self.waiting != 0)),
            Assert(~delay_pulse(m, dut.o.valid, 1).all()),
        ]
        return m


class Accesses(Elaboratable):
    """Watches any one state of a memory, which steps use only once its last step has finished."""

    def __init__(self, memory: Any = StateMemory) -> None:
        self.dut = memory(shape=1, depth=2, in_flight=4)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)
        m.submodules.dut = dut = self.dut
        watched, value, busy, ends = choose_constant(m, 2), Signal(), Signal(), Signal(2)
        m.d.comb += [
            dut.steps.payload.eq(AnySeq(2)),
            dut.steps.valid.eq(AnySeq(1) & ~busy),
            dut.results.payload.eq(AnySeq(2)),
            dut.results.valid.eq(dut.operands.valid),
        ]
        with m.If(~busy):  # as for WEIGH, any step may discard its results
            m.d.sync += dut.discards.eq(AnySeq(1))
        with m.If(dut.steps.valid | dut.finished):
            m.d.sync += busy.eq(dut.steps.valid)
        with m.If(dut.steps.valid):
            m.d.sync += ends.eq(Cat(state == watched for state in dut.steps.payload))
        for is_watched, read, written in zip(
            ends, dut.operands.payload, dut.results.payload, strict=True
        ):
            with m.If(dut.operands.valid & is_watched):
                m.d.comb += Assert(read == value)
                m.d.sync += value.eq(Mux(dut.discards, value, written))
        return m


@pytest.mark.slow
def test_no_step_shares_a_state_with_an_unfinished_one() -> None:
    assert proven(Exclusion())
    # The faults overlook a step's first state, or an earlier step's second one, or the oldest step.
    for fault in (
        (" | (bit & is_second)", ""),
        ("for state in earlier)", "for state in list(earlier)[:1])"),
        ("unfinished <= due.leeway", "unfinished <= due.leeway + 1"),
    ):
        assert not proven(Exclusion(plant_fault(StepScheduler, *fault)))


@pytest.mark.slow
def test_a_step_reads_what_the_last_finished_step_wrote() -> None:
    assert proven(Accesses())
    # The faults report a step a cycle too early, write its first result to both states, and write
    # discarded results.
    for fault in (
        ("eq(returns[2])", "eq(returns[1])"),
        ("states[1 + k][k]", "states[1 + k][0]"),
        (" & ~self.discards", ""),
    ):
        assert not proven(Accesses(plant_fault(StateMemory, *fault)))


@pytest.mark.slow
def test_every_step_is_launched_once_and_in_time() -> None:
    assert proven(Progress())
    # The faults wait for one step too many, and launch a step twice.
    for fault in (("<= due.leeway", "< due.leeway"), ("launches | ~is_due", "~is_due")):
        assert not proven(Progress(plant_fault(StepScheduler, *fault)))
