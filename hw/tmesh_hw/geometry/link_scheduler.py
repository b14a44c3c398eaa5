"""The memory of links, and the interlock that decides when each may start."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.geometry.formats import numbers
from tmesh_hw.layouts import pulses


class LinkScheduler(wiring.Component):
    """Launches the stored links in order, one in each cycle unless it must wait.

    A link waits while it shares an agent with an unfinished link, so the result is that of strictly
    sequential links. Each link is compared with its predecessors before it is due. Only an AND
    with the bitmask of unfinished links then remains in the loop.

    Parameters
    ----------
    f: fraction bits of Q(2, f). agents, links: the capacities.
    latency: cycles from a link's appearance on `o` to its pulse on `retired`.

    Members
    -------
    write: ``{address, link}`` stores a link; only while not `busy`
    start: the number of the last link; begins a sweep, and only while not `busy`
    busy: high from the cycle after `start` until all links have retired
    o: the launched links, ``{agents, rotation}``
    retired: the results of the oldest unfinished link are being written
    """

    def __init__(self, *, f: int, agents: int, links: int, latency: int) -> None:
        self._links, self._window = links, latency + 1
        pair = data.ArrayLayout(range(agents), 2)
        link = data.StructLayout({"agents": pair, "rotation": numbers(f, 4)})
        address = range(max(2, links))
        super().__init__(
            {
                "write": In(pulses(data.StructLayout({"address": address, "link": link}))),
                "start": In(pulses(address)),
                "busy": Out(1),
                "o": Out(pulses(link)),
                "retired": In(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        layout = self.o.payload.shape()
        m.submodules.links = memory = BlockMemory(width=layout.size, depth=self._links)
        fetched, launched = layout(memory.value), Signal(layout, reset_less=True)
        # Bit k of both masks stands for the link k + 1 places before the one that is due.
        shares, unfinished = Signal(self._window, reset_less=True), Signal(self._window)
        # The stages that hold a link: its address, two of the memory, and `due`.
        stages, due = Signal(BlockMemory.latency + 2), Signal(layout, reset_less=True)
        address, last = (Signal.like(self.start.payload, reset_less=True) for _ in range(2))
        history = [Signal.like(fetched.agents, reset_less=True) for _ in range(self._window)]
        waits, launches = Signal(), Signal()
        m.d.comb += [
            waits.eq(stages[-1] & (shares & unfinished).any()),
            launches.eq(stages[-1] & ~waits),
            memory.write.eq(Cat(self.write.payload, self.write.valid)),
            memory.address.eq(address),
            memory.enable.eq(~waits),
            self.o.payload.eq(launched),
            self.busy.eq(stages.any() | unfinished[0]),
        ]
        with m.If(self.busy & ~waits):
            matches = (Cat(a == b for a in fetched.agents for b in old).any() for old in history)
            m.d.sync += [
                address.eq(address + 1),
                stages.eq(Cat(stages[0] & (address != last), stages)),
                due.eq(fetched),
                shares.eq(Cat(matches)),
                Cat(history).eq(Cat(fetched.agents, *history)),
            ]
        with m.If(self.start.valid):
            m.d.sync += [address.eq(0), last.eq(self.start.payload), stages.eq(1)]
        with m.If(launches != self.retired):
            m.d.sync += unfinished.eq(Mux(launches, Cat(1, unfinished), unfinished[1:]))
        m.d.sync += [self.o.valid.eq(launches), launched.eq(due)]
        return m
