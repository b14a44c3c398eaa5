"""Schedules the memory reads and writes of a sweep, a pass of gossip over all stored links."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES, COUPLINGS
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.sweeps.formats import LINK_CYCLES, STEP_CYCLES


class SweepSequencer(wiring.Component):
    """Runs sweeps, which are passes of gossip over a stored list of mesh links.

    It starts at most one link every `LINK_CYCLES` cycles, and generates the addresses of the qubits
    of that link's two agents. A link waits while it shares an agent with an earlier link whose
    results may be unwritten. The result is thus the same as if the links ran strictly one after
    another.

    Parameters
    ----------
    agents, links: how many agents and links the memories hold.
    lead: cycles from a link's start to its first read, at least 3.
    latency: cycles from the read of a qubit to its write.

    Members
    -------
    start: ``{last_link, first_sweep, last_sweep}`` begins a run; only while not `busy`
    busy: high from the cycle after `start` until after the last write
    link, sweep: the numbers of the next link and of its sweep
    pair: the two agents of `link`, which the caller supplies within four cycles of a change
    launch: high when the link starts; `link` and `sweep` advance in the next cycle
    read, write: the address of a qubit, agent·3 + axis, as each agent has a qubit for each of three
       axes. The two agents' addresses for an axis come in consecutive cycles.
    """

    def __init__(self, *, agents: int, links: int, lead: int, latency: int) -> None:
        self.lead, self.latency = lead, latency
        # The second end is written a cycle after the first, and can be read a cycle after that.
        self.guarded_slots = -(-(latency + 2) // LINK_CYCLES) - 1
        link, sweep, qubit = range(max(2, links)), range(COUPLINGS), range(agents * AXES)
        order = data.StructLayout({"last_link": link, "first_sweep": sweep, "last_sweep": sweep})
        super().__init__(
            {
                "start": In(pulses(order)),
                "busy": Out(1),
                "link": Out(link),
                "sweep": Out(sweep),
                "pair": In(data.ArrayLayout(range(agents), 2)),
                "launch": Out(1),
                "read": Out(pulses(qubit)),
                "write": Out(pulses(qubit)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        phase = Signal(LINK_CYCLES, init=1)
        with m.If(self.busy):
            m.d.sync += phase.eq(phase.rotate_left(1))
        pair = Signal.like(self.pair, reset_less=True)
        m.d.sync += pair.eq(self.pair)

        # The link of each recent slot, the latest first. `launched` also times the end of the work.
        drain = self.lead + self.latency
        launched = Signal(max(self.guarded_slots, -(-drain // LINK_CYCLES) + 1))
        slots = [Signal.like(pair, name="slot", reset_less=True) for _ in range(self.guarded_slots)]
        with m.If(phase[-1]):
            m.d.sync += launched.eq(Cat(self.launch, launched))
            m.d.sync += [slot.eq(last) for slot, last in zip(slots, [pair, *slots], strict=False)]

        shares, conflict = Signal(len(slots), reset_less=True), Signal(reset_less=True)
        remaining = self._count_links(m)
        m.d.sync += [
            shares.eq(Cat(Cat(a == b for a in pair for b in slot).any() for slot in slots)),
            conflict.eq((shares & launched[: len(slots)]).any()),
            self.launch.eq(phase[-2] & remaining & ~conflict),
        ]
        with m.If(phase[-1] & ~remaining & ~launched[:-1].any()):
            m.d.sync += self.busy.eq(0)
        with m.If(self.start.valid):
            m.d.sync += self.busy.eq(1)
        self._address_qubits(m, platform, phase, slots[0], launched[0])
        return m

    def _count_links(self, m: Module) -> Value:
        """Add the counters that step through the mesh's links and through the sweeps.

        A sweep is one pass of gossip over all links. Return a bit that is high from the start of a
        run until the last link of the last sweep has started.
        """
        order, remaining = Signal.like(self.start.payload, reset_less=True), Signal()
        ends_sweep, is_last_sweep = Signal(reset_less=True), Signal(reset_less=True)
        m.d.sync += [
            ends_sweep.eq(self.link == order.last_link),
            is_last_sweep.eq(self.sweep == order.last_sweep),
        ]
        with m.If(self.start.valid):
            m.d.sync += [
                order.eq(self.start.payload),
                self.link.eq(0),
                self.sweep.eq(self.start.payload.first_sweep),
                remaining.eq(1),
            ]
        with m.Elif(self.launch):
            m.d.sync += [
                self.link.eq(Mux(ends_sweep, 0, self.link + 1)),
                self.sweep.eq(self.sweep + ends_sweep),
                remaining.eq(~(ends_sweep & is_last_sweep)),
            ]
        return remaining

    def _address_qubits(
        self, m: Module, platform: Any, phase: Value, pair: data.View, launched: Value
    ) -> None:
        """Drive the memory addresses for one gossip step between the two agents of a mesh link.

        Each agent has three qubits in memory. All six are read, and each is written back
        `self.latency` cycles after its read.

        phase: a one-hot counter of the clock cycles within the step.
        pair: the numbers of the two agents.
        launched: high if a step is running; otherwise the addresses are marked invalid.
        """
        turns = [phase[end::STEP_CYCLES].any() for end in range(2)]
        steps = [phase.word_select(axis, STEP_CYCLES).any() for axis in range(AXES)]
        agent = Signal.like(pair[0], reset_less=True)
        axis = Signal(range(AXES), reset_less=True)
        address = Signal.like(self.read.payload, reset_less=True)
        m.d.sync += [
            agent.eq(Mux(turns[0], pair[0], pair[1])),
            axis.eq(onehot_mux(steps, range(AXES))),
            address.eq((agent << 1) + agent + axis),
        ]
        vendor = vendor_of(platform)
        valid = delay_pulse(m, launched & Cat(turns).any(), self.lead + self.latency - 1)
        m.d.comb += [
            self.read.payload.eq(vendor.delay_line(m, address, self.lead - 3)),
            self.read.valid.eq(valid[self.lead - 1]),
            self.write.payload.eq(vendor.delay_line(m, self.read.payload, self.latency)),
            self.write.valid.eq(valid[-1]),
        ]
