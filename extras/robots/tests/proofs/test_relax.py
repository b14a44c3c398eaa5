"""RELAX reads no body before its update.

The whole unit is too deep for one proof, so three proofs share two rules. `LinkScheduler` keeps
`is_spaced`, and the rest of the unit keeps `takes_turns`. Under both, `SlotMemory` gives each
reader the newest pose and momentum. `LinkPipeline` lies between them, and is not proved.
"""

import dataclasses
from typing import Any

import pytest
from amaranth import Cat, ClockDomain, Fragment, Module, Mux, Signal, Value, signed
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable, ValueLike
from amaranth.lib import data

from extras.robots.tests.proofs.test_geometry_hazards import choose_constant, plant_fault
from tmesh.core.config import CoreConfig
from tmesh.core.isa.relax_records import MIN_LINK_CYCLES, PUSH_CYCLES
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.vendor import Vendor
from tmesh_robots.hw.relax import cluster, link_scheduler, slot_memory, unit
from tmesh_robots.hw.relax.formats import POSE, issued_layout, vector
from tmesh_robots.hw.relax.link_pipeline import LinkPipeline
from tmesh_robots.hw.relax.link_scheduler import LinkScheduler
from tmesh_robots.hw.relax.loss_queue import LossQueue
from tmesh_robots.hw.relax.mover import FoldedMover, Mover
from tmesh_robots.hw.relax.row_feed import RowFeed
from tmesh_robots.hw.relax.sequencer import Sequencer
from tmesh_robots.hw.relax.slot_memory import SlotMemory
from tmesh_robots.relax.commands import BIAS, COORDINATES
from tmesh_robots.sim.relax_packets import relax_config
from tmesh_sim.solver import proven

pytestmark = pytest.mark.slow

#: Enough bodies for two links without a clash.
BODIES = 4


def make_config(lanes: int, bodies: int = BODIES, movers: int = 1) -> CoreConfig:
    sizes = {"relax_bodies": bodies, "relax_links": 2, "relax_rows": 2}
    return dataclasses.replace(relax_config(14, lanes, movers), **sizes)


def begin(dut: Any, *inputs: Any) -> Module:
    """Return a module with `dut`, as after a reset, whose `inputs` have any values."""
    m = Module()
    m.domains.sync = ClockDomain(reset_less=True)
    m.submodules.dut = dut
    m.d.comb += [port.eq(AnySeq(len(Value.cast(port)))) for port in inputs]
    return m


def hollow_out(block: type, instances: list[Any], *, keep: bool = False) -> type:
    """Return a class with the ports of `block` that lists its `instances`, and may `keep` logic."""

    class Hollow(block):
        def __init__(self, *arguments: Any, **options: Any) -> None:
            super().__init__(*arguments, **options)
            instances.append(self)

        def elaborate(self, platform: object) -> Module:
            return super().elaborate(platform) if keep else Module()

    return Hollow


def compare_links(
    m: Module, pulse: Value, link: Any, is_first: Value, body: ValueLike
) -> tuple[Value, Value]:
    """Tell whether the `link` at a `pulse` clashes in `body`, and has right `repeats` for that."""
    ends, radios = (Cat(each == body for each in pair) for pair in (link.ends, link.radios))
    old_ends, old_radios = hold(m, ends, pulse), hold(m, radios, pulse)
    clashes = (ends.any() & old_ends.any()) | (radios & old_radios[::-1]).any()
    return clashes, (link.repeats & radios) == Mux(is_first, 0, radios & old_radios)


def follows_final(m: Module, pulse: Value, link: Any) -> Value:
    """Return a bit that is high if the `link` at a `pulse` begins a sweep."""
    return ~hold(m, ~link.final, pulse)


def is_planned(m: Module, pulse: Value, plan: Any, body: Value) -> Value:
    """Return a bit that is low if the `plan` at a `pulse` gives its link too few cycles."""
    is_first = follows_final(m, pulse, plan.link)
    clashes, is_right = compare_links(m, pulse, plan.link, is_first, body)
    return ~pulse | (is_right & (plan.last_cycle >= Mux(clashes, PUSH_CYCLES, MIN_LINK_CYCLES) - 1))


def is_spaced(m: Module, pulse: Value, link: Any, is_first: Value, body: ValueLike) -> Value:
    """Return a bit that is low if the `link` at a `pulse` is too soon, or has wrong `repeats`."""
    clashes, is_right = compare_links(m, pulse, link, is_first, body)
    earlier = delay_pulse(m, pulse, PUSH_CYCLES - 1)
    too_soon = earlier[1:MIN_LINK_CYCLES].any() | (earlier[1:].any() & (clashes | is_first))
    return ~pulse | (is_right & ~too_soon)


def takes_turns(m: Module, slots: SlotMemory, watched: Value | int) -> Value:
    """Return a bit that is low if the ports of `slots` follow each other too soon."""
    read, write = slots.read, slots.write
    links = delay_pulse(m, slots.pair.valid | slots.push.slots.valid, PUSH_CYCLES - 1)
    wrote, wrote_watched = (
        delay_pulse(m, write.valid & x, 1)[1] for x in (1, write.slot == watched)
    )
    return ~(
        ((read.valid | write.valid) & links.any())
        | (wrote & links[0])
        | (wrote_watched & read.valid & (read.slot == watched))
    )


class AnyContents(Vendor):
    """A device whose memories return anything, so that two words stand for any table of links."""

    def block_memory(self, m: Module, ports: Any) -> None:
        m.d.comb += ports.value.eq(AnySeq(ports.width))


class Spacing(Elaboratable):
    """A scheduler with sweeps of any links and length, cut at its queue.

    All plans that enter the queue must be right. Any right ones may leave it, but a sweep's first
    only `PUSH_CYCLES` after the sweep before, as `Phases` proves.
    """

    def __init__(self, *fault: str, keeps_queue: bool = False) -> None:
        self.fault, self.keeps_queue = fault, keeps_queue

    def elaborate(self, platform: object) -> Module:
        queues: list[Any] = []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(link_scheduler, "Queue", hollow_out(Queue, queues, keep=self.keeps_queue))
            scheduler = plant_fault(LinkScheduler, *self.fault) if self.fault else LinkScheduler
            dut = scheduler(config=make_config(1))
            m = begin(Fragment.get(dut, platform), dut.sweep, dut.starts, dut.may_issue)
        i, o = queues[0].i, queues[0].o
        if self.keeps_queue:
            m.d.comb += Assert(~(i.valid & ~i.ready) & ~(o.ready & ~o.valid))
            return m
        has_obeyed, is_open, body = Signal(init=1), Signal(), choose_constant(m, BODIES)
        link, issues = (add_delays(m, x, 1)[1] for x in (dut.link, dut.issues))
        ends, is_first = dut.order.last, follows_final(m, dut.order.last, link)
        is_early = is_first & delay_pulse(m, ends, PUSH_CYCLES - 1)[1:].any()
        m.d.comb += [
            Cat(queues[0].level, o.valid, o.payload).eq(AnySeq(128)),
            Assert(is_planned(m, i.valid, i.payload, body)),
            Assert(~has_obeyed | is_early | is_spaced(m, ends, link, is_first, body)),
            # Each issued link ends once, before the next.
            Assert(~has_obeyed | ~Mux(is_open, issues, ends)),
        ]
        m.d.sync += [
            is_open.eq(issues | (is_open & ~ends)),
            has_obeyed.eq(has_obeyed & is_planned(m, o.ready, o.payload, body)),
        ]
        return m


def test_links_that_share_a_body_end_far_enough_apart() -> None:
    assert proven(Spacing(), AnyContents())
    # The faults overlook an end, overlook a radio that changes sides, forward across sweeps, and
    # issue each link a cycle early.
    for fault in (
        ("for earlier in ends)", "for earlier in ends[:1])"),
        ("radios[1 - side] for side in (0, 1)", "radios[1 - side] for side in (0,)"),
        ("~is_first & ", ""),
        ("(left == 2)", "(left == 3)"),
    ):
        assert not proven(Spacing(*fault), AnyContents())


def test_the_queue_of_planned_links_loses_none() -> None:
    assert proven(Spacing(keeps_queue=True), AnyContents())
    assert not proven(Spacing("level < _PREFETCHED", "level < 12", keeps_queue=True), AnyContents())


class Collisions(Vendor):
    """A device on which a word that is read during its write is undefined, as on the ECP5."""

    def block_memory(self, m: Module, ports: Any) -> None:
        super().block_memory(m, ports)
        collides = ports.write.valid & (ports.write.address == ports.address)
        with m.If(delay_pulse(m, collides, ports.latency)[-1]):
            m.d.comb += ports.value.eq(AnySeq(ports.width))


class Accesses(Elaboratable):
    """Compares a slot with a register that takes each force and each write at once.

    The slot is the second body's in the last lane, and a link's `pair` may name it. The first body
    stands for all others. One lane has one bank of each memory, and two lanes have two, like four.
    """

    def __init__(self, lanes: int, pair: str, memory: Any = SlotMemory) -> None:
        self.lanes, self.pair, self.watched = lanes, pair, 2 * lanes - 1
        self.dut = memory(config=make_config(lanes, bodies=2))

    def elaborate(self, platform: object) -> Module:
        dut, has_obeyed, watched = self.dut, Signal(init=1), self.watched
        m, is_end = begin(dut, dut.read, dut.write, dut.forces), self.pair == "ends"
        m.d.sync += has_obeyed.eq(has_obeyed & self._push_links(m) & takes_turns(m, dut, watched))

        def get_bits(state: Any) -> tuple[Value, Value]:
            pose = state.pose.place[0] if is_end else state.pose.bias
            return pose[0], state.momenta[0 if is_end else BIAS][0]

        # The register runs as late as the forces and the results.
        push, read, write = (
            add_delays(m, port, dut.read_latency)[-1] for port in (dut.push, dut.read, dut.write)
        )
        paired = add_delays(m, dut.pair, dut.pair_latency)[-1]
        pose, momentum = Signal(), Signal()
        for side, slot in enumerate(push.slots[self.pair]):
            force = dut.forces.ends[side][0] if is_end else dut.forces.stretch
            # Adding −1 gives −1, and subtracting it gives 0.
            with m.If(push.slots.valid & (slot == watched) & push.feels[side] & force.any()):
                m.d.sync += momentum.eq(is_end and side == 0)
            with m.If(has_obeyed & paired.valid & (paired[self.pair][side] == watched)):
                got = dut.ends[side].place[0] if is_end else dut.biases[side]
                m.d.comb += Assert(got[0] == pose)
        with m.If(write.valid & (write.slot == watched)):
            m.d.sync += Cat(pose, momentum).eq(Cat(get_bits(write.state)))
        with m.If(has_obeyed & read.valid & (read.slot == watched)):
            m.d.comb += Assert(Cat(get_bits(dut.state)) == Cat(pose, momentum))
        return m

    def _push_links(self, m: Module) -> Value:
        """Push any links in any lanes. Return whether they are spaced, and alternate in parity."""
        dut, link = self.dut, Signal(issued_layout(make_config(self.lanes, bodies=2)))
        lane, valid, was_written = Signal(range(self.lanes)), Signal(), Signal()
        slots = Cat(*(Cat(lane, body) for body in (*link.ends, *link.radios)), valid)
        pulse = valid & (lane == self.watched % self.lanes)
        is_skipped = link[self.pair].as_value().all()
        m.d.comb += [
            Cat(link.repeats, valid, lane).eq(AnySeq(3 + len(lane))),
            link[self.pair].eq(Mux(pulse, AnySeq(2), 0)),
            dut.pair.eq(slots),
            dut.push.eq(Cat(slots, Mux(is_skipped, 0, AnySeq(2)), link.repeats)),
        ]
        was_valid = delay_pulse(m, valid, 1)[1]
        m.d.sync += was_written.eq(~pulse & (was_written | dut.write.valid))
        collides = valid & was_valid & (lane[:1] == add_delays(m, lane[:1], 1)[1])
        return ~collides & is_spaced(m, pulse, link, was_written | AnySeq(1), body=1)


@pytest.fixture
def narrow_momenta(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give `SlotMemory` momenta and forces of one bit: −1 or 0, and sums saturate."""
    forces = struct(ends=data.ArrayLayout(vector(1, BIAS), 2), stretch=signed(1))
    state = struct(pose=POSE, silenced=1, momenta=vector(1, COORDINATES))
    for name, value in {"MOMENTUM_BITS": 1, "FORCES": forces, "STATE": state}.items():
        monkeypatch.setattr(slot_memory, name, value)


#: Faults for each pair of a link. The first stores a force that a side does not feel. The others
#: never forward a momentum, and forward one that the link before has not stored.
MEMORY_FAULTS = {
    "ends": [("self.push.slots.valid & self.push.feels[side]", "self.push.slots.valid")],
    "radios": [("Mux(forwards, forwarded, stored)", "stored"), ("read.data.is_new & ", "")],
}


@pytest.mark.usefixtures("narrow_momenta")
@pytest.mark.parametrize("pair", MEMORY_FAULTS)
@pytest.mark.long_cases(lanes=[2])
@pytest.mark.parametrize("lanes", [1, 2])
def test_a_slot_has_its_newest_pose_and_every_force(lanes: int, pair: str) -> None:
    assert proven(Accesses(lanes, pair), Collisions())
    for fault in MEMORY_FAULTS[pair]:
        assert not proven(Accesses(lanes, pair, plant_fault(SlotMemory, *fault)), Collisions())


class Phases(Elaboratable):
    """The unit under any records. The links of a sweep read and push in any cycles after its start.

    Any one slot is watched. Once a sweep's links have finished, it must be read and then written,
    before any link reads a pose again.
    """

    def __init__(self, lanes: int, movers: int, fault: tuple[Any, ...] = ()) -> None:
        self.schedulers, self.pipelines, self.memories, self.others = [], [], [], []
        self.lanes = lanes
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(unit, "LinkScheduler", hollow_out(LinkScheduler, self.schedulers))
            patch.setattr(cluster, "LinkPipeline", hollow_out(LinkPipeline, self.pipelines))
            patch.setattr(cluster, "SlotMemory", hollow_out(SlotMemory, self.memories))
            for block in (RowFeed, LossQueue, Mover, FoldedMover):
                patch.setattr(unit, block.__name__, hollow_out(block, self.others))
            # The sequencer takes the latency as a parameter, and a long one only slows the proof.
            unit.Mover.latency = unit.FoldedMover.latency = 1
            if fault:
                patch.setattr(unit, fault[0].__name__, plant_fault(*fault))
            self.dut = unit.RelaxUnit(config=make_config(lanes, bodies=2, movers=movers))
            self.circuit = Fragment.get(self.dut, None)

    def elaborate(self, platform: object) -> Module:
        dut, [scheduler], (pairs, pushes, ends) = self.dut, self.schedulers, Signal(3)
        [losses] = [part for part in self.others if isinstance(part, LossQueue)]
        m = begin(self.circuit, dut.i.payload.record, dut.i.valid, dut.o.ready, losses.is_paid)
        m.d.comb += dut.i.payload.kind.eq(1 << AnySeq(3))
        is_running, finishes = Signal(), delay_pulse(m, pushes & ends, 1)[1]
        m.d.comb += Cat(pairs, pushes, ends).eq(Mux(is_running, AnySeq(3), 0))
        m.d.sync += is_running.eq(scheduler.starts | (is_running & ~(pushes & ends)))
        is_busy = is_running | delay_pulse(m, finishes, PUSH_CYCLES - 2).any()
        m.d.comb += Assert(~(scheduler.starts & is_busy))
        lanes = self.lanes // len(self.memories)
        watched = choose_constant(m, 2 * lanes)
        is_moved = watched[-1] <= scheduler.sweep.last_body[0]
        for pipeline, slots in zip(self.pipelines, self.memories, strict=True):
            is_unread, is_unwritten = Signal(), Signal()
            reads, writes = (x.valid & (x.slot == watched) for x in (slots.read, slots.write))
            m.d.comb += [
                Cat(pipeline.pair.valid, pipeline.push.slots.valid).eq(Cat(pairs, pushes)),
                pipeline.finishes.eq(finishes),
                Assert(takes_turns(m, slots, watched)),
                Assert(~(is_running & (is_unwritten | slots.write.valid))),
                Assert(~(writes & is_unread)),
            ]
            falls_due = finishes & is_moved & ~pipeline.i.measures
            m.d.sync += [
                is_unread.eq(falls_due | (is_unread & ~reads)),
                is_unwritten.eq(falls_due | (is_unwritten & ~writes)),
            ]
        return m


#: The faults start the next record before the last write, and leave out the last body.
PHASE_FAULTS = [
    (Sequencer, "has_moved.eq(ends[-1])", "has_moved.eq(ends[0])"),
    (Sequencer, "(body == self.sweep.last_body[: len(body)])", "(body == 0)"),
]


@pytest.mark.parametrize(("lanes", "movers"), [(1, 1), (8, 1), (8, 2)])
def test_every_body_is_moved_between_the_links_of_two_sweeps(lanes: int, movers: int) -> None:
    assert proven(Phases(lanes, movers))
    # With clusters, the mover reads in the first cycle that has the last force.
    early = [(cluster.Cluster, "PUSH_CYCLES - 2", "PUSH_CYCLES - 3")] * (lanes > 1)
    for fault in PHASE_FAULTS + early:
        assert not proven(Phases(lanes, movers, fault))
