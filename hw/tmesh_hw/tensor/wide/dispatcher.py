"""Hands the quads of each command to the part of the tensor unit that executes it."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.commands import TENSOR
from tmesh_hw.blocks import StreamRegister
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import COMMANDS, OPTIONS, QUAD, order_layout
from tmesh_hw.tensor.wide.spectrum_writer import SpectrumWriter

#: A quad for the unit.
ORDER = order_layout(QUAD)

#: The cycles for which all parts must be idle before the command changes, so that the last results
#: have left their pipelines. And the cycles that the new command takes to reach all parts.
_DRAINING, _SETTLING = SpectrumWriter.latency + 5, 6


class Dispatcher(wiring.Component):
    """Takes orders one by one, and tells all parts which command they belong to.

    The command and its options are static for everything in flight, so their multiplexers need no
    timing. They change only once all parts are idle. Consecutive packets of one command thus follow
    each other without a pause.

    Members
    -------
    i: stream of `ORDER`
    command, options: those of the present orders
    accepts: for each command, whether its next order may come
    is_strict: that order must not come once `accepts` has fallen. Otherwise two more may.
    idle: no part has work
    o: ``{quad, address}`` of an order, in the cycle in which `delivers` has its command's bit.
       Orders are at least three cycles apart.
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "i": In(stream.Signature(ORDER)),
                "command": Out(COMMANDS),
                "options": Out(OPTIONS),
                "accepts": In(COMMANDS),
                "is_strict": In(1),
                "idle": In(1),
                "o": Out(struct(quad=QUAD, address=ORDER["address"].shape)),
                "delivers": Out(COMMANDS),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.entry = entry = StreamRegister(ORDER)
        wiring.connect(m, wiring.flipped(self.i), entry.i)
        order, takes = entry.o.payload, entry.o.ready
        wanted, changes, may_take = Cat(order.command, order.options), Signal(), Signal()
        present, quiet = Signal.like(wanted), Signal(range(_DRAINING + 1))
        is_drained, delivered = quiet == _DRAINING, Signal.like(self.o, reset_less=True)
        pauses = delay_pulse(m, changes, _SETTLING).any() | (
            self.is_strict & delay_pulse(m, takes, 2).any()
        )
        with m.If(changes):
            m.d.sync += present.eq(wanted)
        m.d.sync += [
            quiet.eq(Mux(self.idle & ~takes, quiet + ~is_drained, 0)),
            changes.eq(entry.o.valid & (wanted != present) & is_drained & ~changes),
            self.command.eq(Cat(present[: len(order.command)] == n for n in range(len(TENSOR)))),
            self.options.eq(present[len(order.command) :]),
            may_take.eq((self.accepts.as_value() & self.command.as_value()).any() & ~pauses),
            takes.eq(entry.o.valid & (wanted == present) & may_take & ~takes),
            self.delivers.eq(self.command.as_value() & takes.replicate(len(TENSOR))),
            delivered.eq(order),
        ]
        m.d.comb += self.o.eq(delivered)
        return m
