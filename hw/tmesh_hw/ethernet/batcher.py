"""Gateware that collects reply words into UDP datagrams, and decides when to send each one."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.datagrams import POSITION_BITS

#: Cycles for which a word or an acknowledgement waits for more words: 82 µs at 50 MHz.
LINGER = 4096

#: Cycles from a change of an input until the outputs follow.
LATENCY = 3


class Batcher(wiring.Component):
    """Decides when the board sends its next UDP datagram, and how many reply words go into it.

    Each datagram costs the host time, whatever its size, so the batcher waits for a full one. It
    sends a smaller one only in three cases:

    - The engine is idle.
    - The waiting words already fill the host's free buffer space, so the datagram cannot grow.
    - The batcher has held the datagram back for `linger` cycles.

    Parameters
    ----------
    most: the number of words in a full datagram.
    linger: by default `LINGER`.

    Members
    -------
    waiting: The number of reply words that wait to be sent.
    room: The number of words that the host has room for.
    owes: Pulses when the host needs an acknowledgement.
    busy: A command is on its way to the engine, or has no complete reply yet.
    starts: A datagram begins.
    count: The number of words for the next datagram.
    due: That datagram should be sent now.
    holds: A word or an acknowledgement is being held back.
    """

    def __init__(self, *, most: int, linger: int | None = None) -> None:
        self.most, self.linger = most, linger or LINGER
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
        waiting = Signal.like(self.waiting)
        room = Signal.like(self.room)
        some_waiting = Signal.like(self.count)
        some_room = Signal.like(self.count)
        m.d.sync += [
            waiting.eq(self.waiting),
            room.eq(self.room),
            some_waiting.eq(Mux(waiting < self.most, waiting, self.most)),
            some_room.eq(Mux(room < self.most, room, self.most)),
            self.count.eq(Mux(some_waiting < some_room, some_waiting, some_room)),
        ]
        # Words need some cycles from their datagram to the engine, and from the engine to `count`.
        active = Signal(2 * LATENCY)
        owed = Signal()
        age = Signal(range(self.linger + 1))
        cannot_grow = Signal()
        m.d.sync += [
            active.eq(Cat(self.busy | self.owes, active)),
            cannot_grow.eq((some_waiting >= some_room) & (some_room != 0)),
            owed.eq(self.owes | (owed & ~self.starts)),
        ]
        m.d.comb += [
            self.holds.eq(owed | (self.count != 0)),
            self.due.eq(self.holds & (cannot_grow | ~active.any() | (age == self.linger))),
        ]
        with m.If(self.starts | ~self.holds):
            m.d.sync += age.eq(0)
        with m.Elif(age != self.linger):
            m.d.sync += age.eq(age + 1)
        return m
