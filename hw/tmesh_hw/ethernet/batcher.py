"""The size of the next datagram, and when it is worth sending."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out
from tmesh.isa.datagrams import POSITION_BITS

#: Cycles for which a word or an acknowledgement waits for more words: 68 µs at 60 MHz.
LINGER = 4096

#: Cycles from a change of an input until the outputs follow.
LATENCY = 3


class Batcher(wiring.Component):
    """Holds replies and acknowledgements back until a datagram is full.

    Each datagram costs the host time, whatever its size. A datagram that is not full therefore
    leaves only if the engine is idle, the host has no more room, or `LINGER` cycles have passed.

    Parameters
    ----------
    most: words of a full datagram.

    Members
    -------
    waiting: Words that wait to be sent.
    room: Words that the host has room for.
    owes: The host needs an acknowledgement. High for one cycle.
    busy: A command is on its way to the engine, or has no complete reply yet.
    starts: A datagram begins.
    count: Words for the next datagram.
    due: That datagram should leave now.
    holds: A word or an acknowledgement waits.
    """

    def __init__(self, *, most: int) -> None:
        self.most = most
        super().__init__(
            {
                **{name: In(POSITION_BITS) for name in ("waiting", "room")},
                **{name: In(1) for name in ("owes", "busy", "starts")},
                "count": Out(range(most + 1)),
                **{name: Out(1) for name in ("due", "holds")},
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        waiting, room = Signal.like(self.waiting), Signal.like(self.room)
        some_waiting, some_room = Signal.like(self.count), Signal.like(self.count)
        m.d.sync += [
            waiting.eq(self.waiting),
            room.eq(self.room),
            some_waiting.eq(Mux(waiting < self.most, waiting, self.most)),
            some_room.eq(Mux(room < self.most, room, self.most)),
            self.count.eq(Mux(some_waiting < some_room, some_waiting, some_room)),
        ]
        # Words need some cycles from their datagram to the engine, and from the engine to `count`.
        active, owed, age = Signal(2 * LATENCY), Signal(), Signal(range(LINGER + 1))
        cannot_grow = Signal()
        m.d.sync += [
            active.eq(Cat(self.busy | self.owes, active)),
            cannot_grow.eq((some_waiting >= some_room) & (some_room != 0)),
            owed.eq(self.owes | (owed & ~self.starts)),
        ]
        m.d.comb += [
            self.holds.eq(owed | (self.count != 0)),
            self.due.eq(self.holds & (cannot_grow | ~active.any() | (age == LINGER))),
        ]
        with m.If(self.starts | ~self.holds):
            m.d.sync += age.eq(0)
        with m.Elif(age != LINGER):
            m.d.sync += age.eq(age + 1)
        return m
