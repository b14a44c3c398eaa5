"""The links of a Pauli sweep have the effect of one after another, and a sweep always ends."""

from typing import Any

import pytest
from amaranth import Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import data

from tests.proofs.hazards import choose_constant, plant_fault
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_robots.hw.geometry.axes_memory import AxesMemory
from tmesh_robots.hw.geometry.link_scheduler import GossipScheduler
from tmesh_sim.solver import proven

#: Enough agents for links that fill the pipelines of these proofs.
AGENTS = 4


class Sweeps(Elaboratable):
    """A scheduler that is offered any links, in any cycles."""

    def __init__(self, interval: int, distance: int, scheduler: Any = GossipScheduler) -> None:
        self.interval, self.distance = interval, distance
        layout = data.StructLayout({"agents": data.ArrayLayout(range(AGENTS), 2)})
        self.dut = scheduler(layout=layout, interval=interval, distance=distance)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        m.d.comb += [
            dut.i.payload.eq(AnySeq(dut.i.payload.shape().size)),
            dut.i.valid.eq(AnySeq(1)),
        ]
        return m


class Exclusion(Sweeps):
    """Watches the distance of all links, and of those of any one agent."""

    def elaborate(self, platform: object) -> Module:
        m, dut = super().elaborate(platform), self.dut
        watched = choose_constant(m, AGENTS)
        touches = Cat(agent == watched for agent in dut.o.payload.agents).any()
        for launches, cycles in (
            (dut.o.valid, self.interval),
            (dut.o.valid & touches, self.distance),
        ):
            m.d.comb += Assert(~(launches & delay_pulse(m, launches, cycles - 1)[1:].any()))
        return m


class Progress(Sweeps):
    """Counts the links inside the scheduler, and the cycles since it last launched one."""

    def elaborate(self, platform: object) -> Module:
        m, dut = super().elaborate(platform), self.dut
        inside, silence = Signal(3), Signal(range(self.distance + 6))
        m.d.sync += [
            inside.eq(inside + (dut.i.valid & dut.i.ready) - dut.o.valid),
            silence.eq(Mux((inside != 0) & ~dut.o.valid, silence + 1, 0)),
        ]
        m.d.comb += [Assert(silence <= self.distance + 4), Assert(inside <= 4)]
        return m


@pytest.mark.long_cases(interval=[1])
@pytest.mark.slow
@pytest.mark.parametrize(("interval", "distance"), [(1, 5), (3, 8)])
def test_no_link_shares_an_agent_with_an_unfinished_one(interval: int, distance: int) -> None:
    assert proven(Exclusion(interval, distance))
    # The faults overlook an earlier link's second agent, and retire a link a cycle early.
    for fault in (
        ("for b in old)", "for b in old[:1])"),
        ("[self._distance - 2]", "[self._distance - 3]"),
    ):
        assert not proven(Exclusion(interval, distance, plant_fault(GossipScheduler, *fault)))


@pytest.mark.slow
@pytest.mark.parametrize(("interval", "distance"), [(1, 5), (3, 8)])
def test_every_link_is_launched_once_and_in_time(interval: int, distance: int) -> None:
    assert proven(Progress(interval, distance))
    # The faults never retire a link, and take one that they have no room for.
    for fault in (("launches != retires", "launches"), ("ready.eq(moves)", "ready.eq(1)")):
        assert not proven(Progress(interval, distance, plant_fault(GossipScheduler, *fault)))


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
            is_defined = (address == watched) & ~writes[:2].any()
            with m.If(delay_pulse(m, is_defined, dut.latency)[-1]):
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
    for fault in ((" ^ bank", ""), ("store.tags[1 - bank] ^ bank", "Cat(bank)")):
        assert not proven(Accesses(plant_fault(AxesMemory, *fault)))
