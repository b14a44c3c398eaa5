"""Up to four lanes with the parts that serve only them."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.relax_records import PUSH_CYCLES
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.relax.formats import STATE, count_cluster_lanes, is_compact, struct
from tmesh_hw.relax.link_pipeline import LinkPipeline
from tmesh_hw.relax.slot_memory import SlotMemory


class Cluster(wiring.Component):
    """A `LinkPipeline` and its `SlotMemory`, behind registers that bridge the way to the unit.

    A refinement has links of four or five rows, and the serial parts need a cycle for each lane.
    More lanes than four would thus wait for them, so a wider unit has several clusters.

    Members
    -------
    i: ``{feed, read, write}``, the inputs of both parts
    o: ``{state, loss, overflows, finishes: 1}``. `overflows` has a bit for each lane. `finishes` is
       a pulse after a sweep; a `read` in the next cycle gets the final momenta.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._pipeline, self._slots = LinkPipeline(config=config), SlotMemory(config=config)
        self._hop, lanes = int(not is_compact(config)), count_cluster_lanes(config)
        #: The cycles from `read` to `state`.
        self.read_latency = SlotMemory.read_latency + 2 * self._hop
        slots, pipeline = self._slots, self._pipeline
        i = struct(feed=pipeline.i.shape(), read=slots.read.shape(), write=slots.write.shape())
        o = struct(state=STATE, loss=pipeline.loss.shape(), overflows=lanes, finishes=1)
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m, o = Module(), Signal.like(self.o)
        m.submodules.pipeline = pipeline = self._pipeline
        m.submodules.slots = slots = self._slots
        # Synthesis would merge the inputs' registers with those of the other clusters.
        i = self._bridge(m, self.i, keep=1)
        lane = pipeline.push.slots.ends[0][: (len(o.overflows) - 1).bit_length()]
        pushed = add_delays(m, lane, slots.push_latency, reset_less=True)[-1]
        m.d.comb += [
            pipeline.i.eq(i.feed),
            slots.read.eq(i.read),
            slots.write.eq(i.write),
            *(getattr(pipeline, n).eq(getattr(slots, n)) for n in ("ends", "biases")),
            *(getattr(slots, n).eq(getattr(pipeline, n)) for n in ("pair", "push", "forces")),
            o.state.eq(slots.state),
            o.loss.eq(pipeline.loss),
            o.overflows.eq(slots.overflow << pushed),
            o.finishes.eq(delay_pulse(m, pipeline.finishes, PUSH_CYCLES - 2 - 2 * self._hop)[-1]),
            self.o.eq(self._bridge(m, o)),
        ]
        return m

    def _bridge(self, m: Module, value: data.View, **attributes: int) -> Any:
        return add_delays(m, value, self._hop, reset_less=True, **attributes)[-1]
