"""The way of a link through the serial parts and the lanes."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.relax import PLACE_BITS
from tmesh_hw.blocks import BlockQueue, Queue
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.relax import formats
from tmesh_hw.relax.body_table import BodyTable
from tmesh_hw.relax.formats import assign, slots_layout, struct, vector
from tmesh_hw.relax.lane import Lane
from tmesh_hw.relax.link_forces import LinkForces
from tmesh_hw.relax.link_scheduler import issued_layout
from tmesh_hw.relax.mac import RowMac
from tmesh_hw.relax.motions import Motions
from tmesh_hw.relax.slot_memory import SlotMemory
from tmesh_hw.relax.slot_numbers import spread_link, to_lane
from tmesh_hw.vendor import vendor_of

#: The cycles from the issue of a link to the motion of its first lane.
_RELATING = 1 + SlotMemory.pair_latency + Motions.latency

#: What the forces of a link need of its ends in one lane.
_KEPT = struct(frame=formats.FRAME, silenced=2)


class LinkPipeline(wiring.Component):
    """Computes the forces of each issued link in all lanes, and never stalls.

    While the lanes take one link's rows, `Motions` prepares the following links, and `LinkForces`
    reduces the earlier ones. Each of these two serves one lane in a cycle.

    Members
    -------
    sweep: the running sweep
    link, issues: from `LinkScheduler`
    ends_link: its `order.last`
    lever_shifts: from `BodyTable`
    row, noise, levers: from `RowFeed`, `row_lag` cycles after the row's order
    pair, ends, biases, push, forces: to and from `SlotMemory`
    lane: the lane of `push`
    loss: ``{value, valid: 1}``, for each link and lane
    finishes: a pulse in the cycle after the sweep's last `push`
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._config = config
        self.row_lag = _RELATING + config.relax_lanes
        super().__init__(
            {
                "sweep": In(formats.SWEEP),
                "link": In(issued_layout(config)),
                "issues": In(1),
                "ends_link": In(1),
                "lever_shifts": In(formats.LEVER_SHIFTS),
                "row": In(formats.ROW),
                "noise": In(data.ArrayLayout(formats.NOISE, config.relax_lanes)),
                "levers": In(formats.LEVERS),
                "pair": Out(slots_layout(config)),
                "ends": In(data.ArrayLayout(formats.END, 2)),
                "biases": In(vector(PLACE_BITS, 2)),
                "push": Out(struct(slots=slots_layout(config), feels=2)),
                "forces": Out(formats.FORCES),
                "lane": Out(range(config.relax_lanes)),
                "loss": Out(struct(value=formats.SUMS["loss"].shape, valid=1)),
                "finishes": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        # Neither queue can fill: the pipeline holds at most 12 links, and 100 of their lanes.
        link = struct(**self.link.shape().members, lever_shifts=formats.LEVER_SHIFTS)
        m.submodules.links = links = Queue(link, depth=16)
        m.submodules.kept = kept = BlockQueue(_KEPT, depth=128)
        m.d.comb += [
            links.i.payload.eq(Cat(self.link, self.lever_shifts)),
            links.i.valid.eq(delay_pulse(m, self.issues, BodyTable.shift_latency)[-1]),
        ]
        motion = self._relate(m, kept.i)
        unloads = delay_pulse(m, self.ends_link, self.row_lag + Lane.latency)
        sums = self._add_lanes(m, platform, motion, unloads[self.row_lag])
        m.d.comb += links.o.ready.eq(unloads[-1])
        self._reduce(m, platform, sums, links.o, kept.o)
        return m

    def _relate(self, m: Module, kept: Any) -> Any:
        """Return the motions of each link, lane after lane, and fill the stream `kept`."""
        m.submodules.motions = motions = Motions()
        silenced = Cat(end.silenced for end in self.ends)
        m.d.comb += [
            self.pair.eq(spread_link(m, self._config, self.sweep, self.link, self.issues)),
            motions.i.ends.eq(self.ends),
            motions.i.biases.eq(self.biases),
            motions.i.planar.eq(add_delays(m, self.link.planar, 1 + SlotMemory.pair_latency)[-1]),
            kept.payload.frame.eq(Cat(motions.o.own, motions.o.motion.shift[:2])),
            kept.payload.silenced.eq(add_delays(m, silenced, motions.latency)[-1]),
            kept.valid.eq(delay_pulse(m, self.pair.valid, _RELATING - 1)[-1]),
        ]
        return motions.o.motion

    def _add_lanes(self, m: Module, platform: Any, motion: Any, unloads: Value) -> Any:
        """Chain the lanes, and return the sums that leave the first."""
        lanes = [Lane() for _ in self.noise]
        loads = delay_pulse(m, self.issues, self.row_lag - 1)[-1]
        for number, (lane, noise) in enumerate(zip(lanes, self.noise, strict=True)):
            m.submodules[f"lane{number}"] = lane
            m.d.comb += [lane.row.eq(self.row), lane.noise.eq(noise)]
            m.d.comb += [
                lane.levers.eq(self.levers),
                lane.loads.eq(loads),
                lane.unloads.eq(unloads),
            ]
        for lane, following in itertools.pairwise(lanes):
            m.d.comb += [lane.i_motion.eq(following.o_motion), lane.i_sums.eq(following.o_sums)]
        flow, sums = Dataflow(m, platform), Signal(formats.SUMS)
        for name in formats.MOTION.members:
            time = RowMac.shift_time if name in RowMac.late_members else 0
            flow.drive(time, [(lanes[-1].i_motion[name], *flow.enter(motion[name]))])
        flow.leave(Lane.latency, [(sums, *flow.enter(lanes[0].o_sums, time=Lane.latency))])
        return sums

    def _reduce(self, m: Module, platform: Any, sums: Any, links: Any, kept: Any) -> None:
        """Turn the `sums` of each lane into forces, from the cycle after a link is taken."""
        m.submodules.forces = forces = LinkForces()
        slots = spread_link(m, self._config, self.sweep, links.payload, links.ready)
        link, narrowing = hold(m, links.payload, links.ready), Signal.like(forces.i.narrowing)
        m.d.sync += [
            narrowing.eq(self.sweep.row_width - self.sweep.link_width),
            self.loss.eq(Cat(Mux(link.live, sums.loss, 0), slots.valid)),
        ]
        m.d.comb += [
            kept.ready.eq(slots.valid),
            *assign(forces.i, link),
            forces.i.sums.eq(sums),
            forces.i.frame.eq(kept.payload.frame),
            forces.i.narrowing.eq(narrowing),
            self.forces.eq(forces.o),
        ]

        lag, push = forces.latency - SlotMemory.read_latency, self.push
        feels = Mux(link.live, ~kept.payload.silenced[::-1], 0)
        delayed = vendor_of(platform).long_delay(m, Cat(slots.ends, slots.radios, feels), lag)
        is_final = delay_pulse(m, slots.valid & link.final, lag + 1)
        m.d.comb += [
            Cat(push.slots.ends, push.slots.radios, push.feels).eq(delayed),
            push.slots.valid.eq(delay_pulse(m, slots.valid, lag)[-1]),
            self.lane.eq(to_lane(self._config, self.sweep, push.slots.ends[0])),
            self.finishes.eq(is_final[-1] & ~is_final[-2]),
        ]
