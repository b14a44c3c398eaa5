"""Up to four lanes with the parts that serve only them."""

from typing import Any

from amaranth import ClockDomain, ClockSignal, DomainRenamer, Module, ResetSignal, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.relax_records import PUSH_CYCLES
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of
from tmesh_robots.hw.relax.formats import STATE, count_cluster_lanes, is_compact
from tmesh_robots.hw.relax.link_pipeline import LinkPipeline
from tmesh_robots.hw.relax.slot_memory import SlotMemory


class Cluster(wiring.Component):
    """A `LinkPipeline` and its `SlotMemory`, behind registers that bridge the way to the unit.

    A refinement has links of four or five rows, and the serial parts need a cycle for each lane.
    More lanes than four would thus wait for them, so a wider unit has several clusters.

    Members
    -------
    i: ``{feed, read, write}``, the inputs of both parts
    o: ``{state, loss, overflows, finishes: 1}``. `overflows` has a bit for each lane. `finishes` is
       a pulse after a sweep; a `read` in the next cycle gets the final momenta.
    awake: only for a simulator, which skips the pipeline while this is low

    Resources
    ---------
    68 multipliers and 34 block RAMs in `ecpix5-trail`.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self._pipeline, self._slots = LinkPipeline(config=config), SlotMemory(config=config)
        self._hop, lanes = int(not is_compact(config)), count_cluster_lanes(config)
        #: The cycles from `read` to `state`.
        self.read_latency = SlotMemory.read_latency + 2 * self._hop
        slots, pipeline = self._slots, self._pipeline
        i = struct(feed=pipeline.i.shape(), read=slots.read.shape(), write=slots.write.shape())
        o = struct(state=STATE, loss=pipeline.loss.shape(), overflows=lanes, finishes=1)
        super().__init__({"i": In(i), "o": Out(o), "awake": In(1, init=1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        o = Signal.like(self.o)
        hop = self._hop
        pipeline, is_gated = self._pipeline, hop and vendor_of(platform).stops_idle_links
        m.submodules.pipeline = DomainRenamer("links")(pipeline) if is_gated else pipeline
        m.submodules.slots = slots = self._slots
        # Synthesis would merge the inputs' registers with those of the other clusters.
        i = add_delays(m, self.i, hop, reset_less=True, keep=1)[-1]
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
            self.o.eq(add_delays(m, o, hop, reset_less=True)[-1]),
        ]
        # These pulses must not outlive a reset.
        for late, pulse, cycles in (
            (pipeline.i.issues, self.i.feed.issues, hop),
            (pipeline.i.ends_link, self.i.feed.ends_link, hop),
            (self.o.loss.valid, pipeline.loss.valid, hop),
            (self.o.finishes, pipeline.finishes, PUSH_CYCLES - 2 - hop),
        ):
            m.d.comb += late.eq(add_delays(m, pulse, cycles, keep=1)[-1])
        if is_gated:
            m.d.comb += pipeline.i.eq(self._gate_feed(m))
        return m

    def _gate_feed(self, m: Module) -> Any:
        """Add the domain `links`, whose clock runs only if `awake`; return its copy of the feed.

        A rise of `awake` adds a clock edge, which an empty pipeline does not notice.
        """
        m.domains.links = links = ClockDomain(local=True)
        resets = ResetSignal()
        feed = Signal.like(self.i.feed, reset_less=True)
        m.d.comb += [links.clk.eq(ClockSignal() & (self.awake | resets)), links.rst.eq(resets)]
        m.d.links += feed.eq(self.i.feed)
        with m.If(resets):
            m.d.links += [feed.issues.eq(0), feed.ends_link.eq(0)]
        return feed
