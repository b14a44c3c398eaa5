"""The interlock that decides when each link of a sweep may start."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import NamedArray, pulses
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_hw.vendor import vendor_of


class GossipScheduler(wiring.Component):
    """Launches links in order, and holds one back while it shares an agent with an unfinished one.

    The result is therefore that of strictly sequential links. Each link is compared with its
    predecessors before it is due. Only an AND with the bitmask of unfinished links then remains in
    the loop, and its result is a register.

    Parameters
    ----------
    layout: the layout of a link; its field `agents` is an array of two.
    interval: the least cycles between two links.
    distance: the least cycles between two links that share an agent; 3 or more.

    Members
    -------
    i: stream of links
    o: the launched links; the payload holds for `interval` cycles
    """

    def __init__(self, *, layout: data.StructLayout, interval: int, distance: int) -> None:
        self._interval, self._distance = interval, distance
        super().__init__({"i": In(stream.Signature(layout)), "o": Out(pulses(layout))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        # The stages are `fetched`, `coming` and `due`. Each group of registers has its own enable.
        stages = Signal(3)
        must_wait = Signal()
        copies = vendor_of(platform).duplicate_register(m, ~must_wait, 4, name="moves", init=1)
        moves, links_move, masks_move, history_moves = copies
        fetched = hold(m, self.i.payload, links_move)
        due = hold(m, hold(m, fetched, links_move), links_move)
        launches = stages[-1] & moves
        m.d.comb += [self.i.ready.eq(moves), self.o.payload.eq(hold(m, due, masks_move))]
        m.d.sync += self.o.valid.eq(launches)
        with m.If(moves):
            m.d.sync += stages.eq(Cat(self.i.valid, stages))

        # A link leaves `unfinished` early by the two cycles from that mask to the next launch.
        ages = delay_pulse(m, launches, max(self._distance - 2, self._interval))
        retires = ages[self._distance - 2]
        unfinished = Signal(-(-(self._distance - 2) // self._interval))
        with m.If(launches != retires):
            m.d.sync += unfinished.eq(Mux(launches, Cat(1, unfinished), unfinished[1:]))

        # Bit k of a link's mask says that it shares an agent with the link k + 1 places before it.
        history = Signal(NamedArray(fetched.agents.shape(), len(unfinished) + 1), reset_less=True)
        with m.If(history_moves & stages[0]):
            m.d.sync += history.eq(Cat(fetched.agents, history))
        shares = Cat(Cat(a == b for a in fetched.agents for b in old).any() for old in history)
        coming_mask = hold(m, shares, masks_move)
        due_mask = hold(m, coming_mask, masks_move)
        after_launch = Cat(stages[-1] | unfinished[0], unfinished)
        coming_waits = stages[1] & (coming_mask & after_launch).any()
        is_early = ages[: self._interval - 1].any()
        m.d.comb += must_wait.eq(is_early | Mux(moves, coming_waits, (due_mask & unfinished).any()))
        return m
