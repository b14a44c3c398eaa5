"""The way of a link through the serial parts and the lanes of a cluster."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import NamedArray, struct
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.relax import formats
from tmesh_robots.hw.relax.body_table import BodyTable
from tmesh_robots.hw.relax.formats import assign, count_cluster_lanes, slots_layout, vector
from tmesh_robots.hw.relax.lane import Lane
from tmesh_robots.hw.relax.link_forces import LinkForces
from tmesh_robots.hw.relax.motions import MotionPipeline
from tmesh_robots.hw.relax.residual import RowResidual
from tmesh_robots.hw.relax.slot_memory import SlotMemory, push_layout
from tmesh_robots.relax.commands import PLACE_BITS

#: The cycles from the issue of a link to the motion of its first lane.
_RELATING = 1 + SlotMemory.pair_latency + MotionPipeline.latency

#: What the forces of a link need of its ends in one lane.
_KEPT = struct(frame=formats.FRAME, silenced=2)


def count_row_lag(config: CoreConfig) -> int:
    """Count the cycles from the order of a row until the lanes take it."""
    return _RELATING + count_cluster_lanes(config)


def feed_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of what the shared parts of the unit give a cluster in each cycle.

    link, issues, ends_link: from `LinkScheduler`; the last is its `order.last`
    lever_shifts: from `BodyTable`
    row, noise, levers: from `RowFeed`, `count_row_lag` cycles after the row's order
    narrowing: the sweep's row width minus its link width
    measures: high if the sweep only measures losses
    """
    members = formats.issued_layout(config).members
    return struct(
        link=struct(
            **{
                n: shape
                for n, shape in members.items()
                if n not in ("deviation", "renew", "exempt")
            }
        ),
        issues=1,
        ends_link=1,
        lever_shifts=formats.LEVER_SHIFTS,
        row=formats.ROW,
        noise=NamedArray(formats.NOISE, count_cluster_lanes(config)),
        levers=formats.LEVERS,
        narrowing=LinkForces.narrowing,
        measures=1,
    )


class LinkPipeline(wiring.Component):
    """Computes the forces of each issued link in the lanes of a cluster, and never stalls.

    While the lanes take one link's rows, `MotionPipeline` prepares the following links, and
    `LinkForces` reduces the earlier ones. Each of these two serves one lane in a cycle.

    Members
    -------
    i: see `feed_layout`
    pair, ends, biases, push, forces: to and from `SlotMemory`
    loss: ``{value, valid: 1}``, for each link and lane of a sweep that `measures`
    finishes: a pulse in the cycle after the sweep's last `push`

    Resources
    ---------
    68 multipliers and 4 block RAMs with four lanes. Only the lanes' share depends on their number.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._config, self._lanes = config, count_cluster_lanes(config)
        super().__init__(
            {
                "i": In(feed_layout(config)),
                "pair": Out(slots_layout(config)),
                "ends": In(NamedArray(formats.END, 2)),
                "biases": In(vector(PLACE_BITS, 2)),
                "push": Out(push_layout(config)),
                "forces": Out(formats.FORCES),
                "loss": Out(struct(value=formats.LOSS, valid=1)),
                "finishes": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, i, row_lag = Module(), self.i, count_row_lag(self._config)
        # No queue can fill: the pipeline holds at most 16 links, and the frames of 12.
        m.submodules.links = links = Queue(i.link.shape(), depth=32)
        m.submodules.shifts = shifts = Queue(formats.LEVER_SHIFTS, depth=32)
        m.submodules.kept = kept = Queue(_KEPT, depth=16 * self._lanes, in_luts=True)
        issues = delay_pulse(m, i.issues, row_lag - 1)
        unloads = delay_pulse(m, i.ends_link, row_lag + Lane.latency)
        reads_kept = Signal()
        early = delay_pulse(m, unloads[-2], self._lanes)[: self._lanes]
        m.d.sync += reads_kept.eq(early.any())
        m.d.comb += [
            links.i.payload.eq(i.link),
            links.i.valid.eq(i.issues),
            shifts.i.payload.eq(i.lever_shifts),
            shifts.i.valid.eq(issues[BodyTable.shift_latency]),
            *(
                queue.o.ready.eq(add_delays(m, unloads[-2], 1, keep=1)[-1])
                for queue in (links, shifts)
            ),
            kept.o.ready.eq(reads_kept),
        ]
        motion = self._relate(m, kept.i)
        sums = self._add_lanes(m, platform, motion, issues[-1], unloads[row_lag])
        slots = self._spread(m, links.o.payload, unloads[-1])
        link, lever_shifts = (hold(m, queue.o.payload, unloads[-1]) for queue in (links, shifts))
        frames = add_delays(m, kept.o.payload, 1, reset_less=True)[-1]
        self._reduce(m, platform, slots, link, (sums, frames, lever_shifts))
        return m

    def _spread(self, m: Module, link: Any, begins: Value) -> Any:
        """Return the slots of `link` in one lane after another, from the cycle after `begins`."""
        slots = Signal(slots_layout(self._config))
        lane = Signal(range(self._lanes))
        valid = Signal()
        m.d.sync += [
            lane.eq(Mux(begins, 0, lane + 1)),
            valid.eq(begins | (valid & (lane != self._lanes - 1))),
        ]
        bodies = (hold(m, body, begins) for body in (*link.ends, *link.radios))
        m.d.comb += slots.eq(Cat(*(Cat(lane, body) for body in bodies), valid))
        return slots

    def _relate(self, m: Module, kept: Any) -> Any:
        """Return the motions of each link, lane after lane, and fill the stream `kept`."""
        m.submodules.motions = motions = MotionPipeline()
        link, silenced = self.i.link, Cat(end.silenced for end in self.ends)
        m.d.comb += [
            self.pair.eq(self._spread(m, link, self.i.issues)),
            motions.i.ends.eq(self.ends),
            motions.i.biases.eq(self.biases),
            motions.i.planar.eq(add_delays(m, link.planar, 1 + SlotMemory.pair_latency)[-1]),
            kept.payload.frame.eq(Cat(motions.o.own, motions.o.motion.shift[:2])),
            kept.payload.silenced.eq(add_delays(m, silenced, motions.latency)[-1]),
            kept.valid.eq(delay_pulse(m, self.pair.valid, _RELATING - 1)[-1]),
        ]
        return motions.o.motion

    def _add_lanes(
        self, m: Module, platform: Any, motion: Any, loads: Value, unloads: Value
    ) -> Any:
        """Chain the lanes, and return the sums that leave the first."""
        lanes = [Lane(compact=formats.is_compact(self._config)) for _ in range(self._lanes)]
        for number, (lane, noise) in enumerate(zip(lanes, self.i.noise, strict=True)):
            m.submodules[f"lane{number}"] = lane
            m.d.comb += [lane.row.eq(self.i.row), lane.noise.eq(noise)]
            m.d.comb += [
                lane.levers.eq(self.i.levers),
                lane.loads.eq(loads),
                lane.unloads.eq(unloads),
            ]
        for lane, following in itertools.pairwise(lanes):
            m.d.comb += [lane.i_motion.eq(following.o_motion), lane.i_sums.eq(following.o_sums)]
        flow = Dataflow(m, platform)
        sums = Signal(formats.SUMS)
        for name in formats.MOTION.members:
            time = RowResidual.shift_time if name in RowResidual.late_members else 0
            flow.drive(time, [(lanes[-1].i_motion[name], flow.enter(motion[name])[0])])
        flow.leave(Lane.latency, [(sums, flow.enter(lanes[0].o_sums, time=Lane.latency)[0])])
        return sums

    def _reduce(
        self, m: Module, platform: Any, slots: Any, link: Any, operands: tuple[Any, Any, Any]
    ) -> None:
        """Turn a lane's sums, kept frame and lever shifts into forces on the `slots` of `link`."""
        m.submodules.forces = forces = LinkForces()
        sums, kept, lever_shifts = operands
        m.d.sync += self.loss.eq(Cat(Mux(link.live, sums.loss, 0), slots.valid & self.i.measures))
        m.d.comb += [
            *assign(forces.i, link),
            forces.i.lever_shifts.eq(lever_shifts),
            forces.i.sums.eq(sums),
            forces.i.frame.eq(kept.frame),
            forces.i.narrowing.eq(self.i.narrowing),
            self.forces.eq(forces.o),
        ]

        lag, push = forces.latency - SlotMemory.read_latency, self.push
        feels = Mux(link.live & ~self.i.measures, ~kept.silenced[::-1], 0)
        waiting = Cat(slots.ends, slots.radios, feels, link.repeats)
        delayed = vendor_of(platform).long_delay(m, waiting, lag)
        is_final = delay_pulse(m, slots.valid & link.final, lag + 1)
        m.d.comb += [
            Cat(push.slots.ends, push.slots.radios, push.feels, push.repeats).eq(delayed),
            push.slots.valid.eq(delay_pulse(m, slots.valid, lag)[-1]),
            self.finishes.eq(is_final[-1] & ~is_final[-2]),
        ]
