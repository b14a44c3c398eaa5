"""The AUDIT command, which recomputes an update from the opinions in its packet."""

from typing import Any

from amaranth import Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.packets import Status
from tmesh_hw.layouts import word_layout
from tmesh_legacy.hw.rounds.fraction_unit import fraction_layout
from tmesh_legacy.hw.rounds.integers import Integers
from tmesh_legacy.hw.rounds.operand_fetch import START


def add_mean(m: Module, fraction: data.View, total: Value, count: Value, f: int) -> None:
    """Drive the divider input `fraction` so that its quotient is a mean of opinions.

    Each opinion is the z component of a Bloch vector, in Q(2, f). `total` is their sum and `count`
    their number. `fraction` is the input payload of a `Quotient`.
    """
    m.d.comb += [fraction.n[2].eq(total << (f - 3)), fraction.d.eq(count << (2 * f - 3))]


class Audit(wiring.Component):
    """The first stage of the AUDIT command, which checks that an agent computed its update right.

    The packet lists the opinions that went into the update, and then the claimed result. This stage
    sums the opinions, one per cycle, and outputs their mean as a numerator and a denominator. It
    passes the claimed result on unchanged. Later stages divide, and compare with that claim.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    start: stream of packet headers, each with the command's type, tag and argument
    i: stream of the words of the packet's body, which are all consumed
    busy: an audit is in progress
    o: stream with the mean's numerator in ``n[2]``, its denominator in `d`, and the claimed result
       in ``carry.z``
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        super().__init__(
            {
                "start": In(stream.Signature(START)),
                "i": In(stream.Signature(word_layout(config.link))),
                "busy": Out(1),
                "o": Out(stream.Signature(fraction_layout(config))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, start, o = self.config.f, self.start.payload, self.o.payload
        m.submodules.integers = integers = Integers(link=self.config.link)
        wiring.connect(m, wiring.flipped(self.i), integers.i)
        asked = Signal(data.StructLayout(packets.ROUND), reset_less=True)
        tag = Signal.like(start.tag, reset_less=True)
        z, high = integers.integer[: f + 2].as_signed(), integers.integer[f + 1 :]
        # Opinions left before the claimed one; an opinion was out of range; the length was wrong.
        left, unfit, cut = Signal(range(2 + (1 << packets.ROUND["others"]))), Signal(), Signal()
        total = Signal(signed(f + 2 + packets.ROUND["others"] + 1), reset_less=True)
        claimed = Signal(signed(f + 2), reset_less=True)
        with m.FSM() as fsm:
            with m.State("START"):
                m.d.comb += [self.start.ready.eq(1), integers.start.eq(self.start.valid)]
                request = data.View(asked.shape(), start.argument[: len(asked.as_value())])
                m.d.sync += [
                    asked.eq(request),
                    tag.eq(start.tag),
                    left.eq(request.others + 1),
                    total.eq(0),
                    unfit.eq(0),
                    cut.eq(0),
                ]
                with m.If(self.start.valid):
                    m.next = "OPINIONS"
            with m.State("OPINIONS"):
                m.d.comb += integers.finishes.eq(left == 0)
                with m.If(integers.ended):
                    m.d.sync += cut.eq(1)
                    m.next = "END"
                with m.If(integers.valid):
                    m.d.comb += integers.takes.eq(1)
                    m.d.sync += [
                        left.eq(left - 1),
                        total.eq(total + Mux(left == 0, 0, z)),
                        claimed.eq(z),
                        unfit.eq(unfit | ~(high.all() | ~high.any())),
                    ]
                    with m.If(left == 0):
                        m.next = "END"
            with m.State("END"):
                m.d.comb += [integers.drops.eq(~integers.ended), self.o.valid.eq(integers.ended)]
                with m.If(~integers.ended):
                    m.d.sync += cut.eq(1)
                with m.Elif(self.o.ready):
                    m.next = "START"
        add_mean(m, o, total, asked.others + 1, f)
        m.d.comb += [
            self.busy.eq(~fsm.ongoing("START")),
            o.squarings.eq(asked.squarings),
            o.carry.kind.AUDIT.eq(1),
            o.carry.tag.eq(tag),
            o.carry.answers.eq(1),
            o.carry.z.eq(claimed),
            o.carry.status.eq(Mux(unfit, Status.BAD_VALUE, Mux(cut, Status.BAD_LENGTH, Status.OK))),
        ]
        return m
