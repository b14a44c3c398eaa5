"""The links of a Pauli sweep have the effect of one after another, and a sweep always ends."""

import inspect
from typing import Any

import pytest
from amaranth import Cat, ClockDomain, Module, Mux, Signal, Value
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable

from tmesh_hw.geometry.axes_memory import AxesMemory
from tmesh_hw.geometry.link_scheduler import LinkScheduler
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_sim.solver import proven

#: Enough agents and links to fill a pipeline of this latency.
AGENTS, LINKS, LATENCY = 8, 8, 3


def plant_fault(block: type, right: str, wrong: str) -> Any:
    """Return a copy of the class `block`, with one change in its source."""
    source, names = inspect.getsource(block), dict(vars(inspect.getmodule(block)))
    assert source.count(right) == 1
    exec(source.replace(right, wrong), names)
    return names[block.__name__]


def choose_constant(m: Module, count: int) -> Value:
    """Return any number below the power of two `count`, which then never changes."""
    started, kept = Signal(), Signal(range(count))
    chosen = Mux(started, kept, AnySeq(len(kept)))
    m.d.sync += [started.eq(1), kept.eq(chosen)]
    return chosen


class Sweeps(Elaboratable):
    """A scheduler that stores any links and starts any sweeps, whenever it is not busy."""

    def __init__(self, scheduler: Any = LinkScheduler) -> None:
        self.dut = scheduler(f=0, agents=AGENTS, links=LINKS, latency=LATENCY)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        for port in (dut.write, dut.start):
            m.d.comb += port.payload.eq(AnySeq(len(Value.cast(port.payload))))
            m.d.comb += port.valid.eq(AnySeq(1) & ~dut.busy)
        m.d.comb += dut.retired.eq(delay_pulse(m, dut.o.valid, LATENCY)[-1])
        return m


class Exclusion(Sweeps):
    """Watches the links of any one agent."""

    def elaborate(self, platform: object) -> Module:
        m, dut = super().elaborate(platform), self.dut
        watched = choose_constant(m, AGENTS)
        launches = dut.o.valid & Cat(agent == watched for agent in dut.o.payload.agents).any()
        # `AxesMemory` stores the results a cycle after they retire.
        ages = delay_pulse(m, launches, LATENCY + 1)
        m.d.comb += [Assert(~(launches & ages[1:].any())), Assert(dut.busy | ~ages[:-1].any())]
        return m


class Progress(Sweeps):
    """Counts the links that a sweep has left, and the cycles since it last launched one."""

    def elaborate(self, platform: object) -> Module:
        m, dut = super().elaborate(platform), self.dut
        left, silence = Signal(range(LINKS + 1)), Signal(range(LATENCY + 3))
        m.d.sync += [
            left.eq(Mux(dut.start.valid, dut.start.payload + 1, left - dut.o.valid)),
            silence.eq(Mux(dut.busy & ~dut.o.valid, silence + 1, 0)),
        ]
        m.d.comb += [
            Assert(silence <= LATENCY + 1),
            Assert(~dut.o.valid | (left != 0)),
            Assert(dut.busy | (left == 0)),
        ]
        return m


@pytest.mark.slow
def test_no_link_shares_an_agent_with_an_unfinished_one() -> None:
    assert proven(Exclusion())
    # The faults overlook an earlier link's second agent, and the oldest unfinished link.
    for fault in (("for b in old)", "for b in old[:1])"), ("Cat(matches)", "Cat(matches)[:-1]")):
        assert not proven(Exclusion(plant_fault(LinkScheduler, *fault)))


@pytest.mark.slow
def test_a_sweep_launches_every_link_and_ends() -> None:
    assert proven(Progress())
    # The faults miss a link that retires during a launch, and skip the last link.
    for fault in (
        ("launches != self.retired", "launches | self.retired"),
        ("address != last", "address + 1 != last"),
    ):
        assert not proven(Progress(plant_fault(LinkScheduler, *fault)))


class Accesses(Elaboratable):
    """Watches any one word of a memory. Its writers keep the rules; other words get any writes."""

    def __init__(self, memory: Any = AxesMemory) -> None:
        self.dut = memory(shape=2, depth=4)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)
        m.submodules.dut = dut = self.dut
        watched = choose_constant(m, 4)
        # The last written value, and the last read tags. They are fresh until the next write.
        value, tags, fresh = Signal(2), Signal(2), Signal()
        wishes = [Signal.like(write) for write in dut.write]
        hits = Cat(wish.valid & (wish.address == watched) for wish in wishes)
        for wish, write, hit in zip(wishes, dut.write, hits, strict=True):
            m.d.comb += [wish.eq(AnySeq(wish.shape().size)), write.eq(wish)]
            with m.If(hits.all()):
                m.d.comb += write.value.eq(wishes[0].value)
            with m.Elif(hit):
                m.d.comb += [write.tags.eq(tags), write.valid.eq(fresh)]
            with m.If(hit & write.valid):
                m.d.sync += value.eq(write.value)
        writes = delay_pulse(m, hits.all() | (hits.any() & fresh), dut.latency)

        earlier = Signal(2 * dut.latency)
        m.d.sync += earlier.eq(Cat(value, earlier))
        for address, read in zip(dut.address, dut.read, strict=True):
            m.d.comb += address.eq(AnySeq(len(address)))
            # A read is undefined in the cycle that stores its word.
            with m.If(delay_pulse(m, (address == watched) & ~writes[1], dut.latency)[-1]):
                m.d.comb += Assert(read.value == earlier[-2:])
                with m.If(~writes.any()):
                    m.d.sync += [tags.eq(read.tags), fresh.eq(1)]
        with m.If(writes[0]):
            m.d.sync += fresh.eq(0)
        return m


@pytest.mark.slow
def test_a_read_returns_the_last_written_word() -> None:
    assert proven(Accesses())
    # The faults give both banks the same tag, and ignore the tags that the writer has read.
    for fault in ((" ^ bank", ""), ("write.tags[1 - bank] ^ bank", "bool(bank)")):
        assert not proven(Accesses(plant_fault(AxesMemory, *fault)))
