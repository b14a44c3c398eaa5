"""The stage that turns a command's states into the numerators and denominator of its result."""

from typing import Any

from amaranth import Module, Mux, Signal, Value, signed, unsigned
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out
from tmesh.config import CoreConfig
from tmesh.golden import fractions
from tmesh.isa.packets import Status

from tmesh_hw.layouts import TAG, place_layout
from tmesh_hw.rounds.contraction import STEPS, Contraction
from tmesh_hw.rounds.operand_fetch import KIND, round_layout


def ticket_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of a ticket: the data that pass the divider beside a command's fraction.

    place: the address to which the resulting vector is written. answers: a reply follows, with
    `status`. weight: the denominator, or for OBSERVE the state's squared length. z: the state's z
    for OBSERVE, or the claimed opinion for AUDIT.
    """
    return data.StructLayout(
        {
            "kind": KIND,
            "tag": TAG,
            "place": place_layout(config.rows),
            "answers": 1,
            "status": Status,
            "weight": unsigned(2 * config.f + 7),
            "z": signed(config.f + 2),
        }
    )


def fraction_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of `Quotient`'s input, with a `ticket_layout` as its carry."""
    return data.StructLayout(
        {
            "n": data.ArrayLayout(signed(2 * config.f + 8), 3),
            "d": unsigned(2 * config.f + 7),
            "squarings": 2,
            "saturated": 1,
            "carry": ticket_layout(config),
        }
    )


#: Flags of the round: its command, and whether it was refused. Flags of the fraction: it is the
#: second agent's, its weight is too small, a weight of the round was too small, a value clipped.
_FLAGS = (
    "evolves",
    "interferes",
    "updates",
    "refused",
    "second",
    "small",
    "vanished",
    "saturated",
)


class FractionUnit(wiring.Component):
    """Computes a command's new Bloch vector as a fraction, which `Quotient` then divides.

    The commands are UPDATE, INTERFERE, EVOLVE and OBSERVE, as in `tmesh.golden.fractions`.

    An EVOLVE that writes both agents gives two fractions, the second agent's first.

    One multiplier contracts an operator with the partner's state, coefficient by coefficient, and a
    second one with the agent's state. That takes 79 cycles for each state that an EVOLVE writes.
    INTERFERE and OBSERVE take their inner product through the first multiplier, in 13 cycles;
    UPDATE takes 2.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of rounds, see `round_layout`
    address, coefficient: of the operator memory, a `BlockMemory`
    busy: a fraction is still to come
    o: stream of fractions, see `fraction_layout`
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        f = config.f
        super().__init__(
            {
                "i": In(stream.Signature(round_layout(config))),
                "address": Out(range(config.operators << 7)),
                "coefficient": In(signed(f + 2)),
                "busy": Out(1),
                "o": Out(stream.Signature(fraction_layout(config))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i = self.i.payload
        m.submodules.contraction = contraction = Contraction(config=self.config)
        # The round's flags, valid from the cycle after it arrives.
        now = Signal(data.StructLayout(dict.fromkeys(_FLAGS, 1)))
        m.d.sync += [
            now.evolves.eq(i.kind.EVOLVE),
            now.interferes.eq(i.kind.INTERFERE),
            now.updates.eq(i.kind.UPDATE),
            now.refused.eq(i.status != Status.OK),
        ]
        steps = contraction.step
        with m.FSM() as fsm:
            with m.State("IDLE"):
                twice = i.kind.EVOLVE & i.asked.both
                m.d.sync += [
                    steps.eq(0),
                    now.vanished.eq(0),
                    now.saturated.eq(0),
                    now.second.eq(twice),
                ]
                at_once = i.kind.UPDATE | (i.status != Status.OK)
                with m.If(self.i.valid):
                    m.next = "WEIGH"
                    with m.If(at_once):
                        m.next = "SETTLE"
                # Its payload stays until the next cycle, when it is needed for the last time.
                m.d.comb += self.i.ready.eq(at_once & ~twice)
            with m.State("WEIGH"):
                m.d.sync += steps.eq(steps + 1)
                with m.If(steps == Mux(now.evolves, STEPS - 1, 3)):
                    m.next = "FINISH"
            with m.State("FINISH"), m.If(~contraction.busy):
                m.next = "CHECK"
            with m.State("CHECK"):
                m.d.sync += now.small.eq(self._is_small(contraction, now))
                m.next = "SETTLE"
            with m.State("SETTLE"):
                with m.If(now.evolves):
                    # Both agents' weights are the same, but for roundings.
                    m.d.sync += now.vanished.eq(
                        now.vanished | (now.small & (now.second | ~i.asked.both))
                    )
                # Nothing of the round is needed from now on, unless a second fraction follows.
                m.d.comb += self.i.ready.eq(~now.second)
                m.next = "EMIT"
            with m.State("EMIT"):
                m.d.comb += self.o.valid.eq(1)
                with m.If(self.o.ready):
                    m.d.sync += [now.second.eq(0), steps.eq(0), now.saturated.eq(0)]
                    m.next = "IDLE"
                    with m.If(now.second):
                        m.next = "WEIGH"
                        with m.If(now.refused):
                            m.next = "SETTLE"
        m.d.comb += [
            self.busy.eq(~fsm.ongoing("IDLE")),
            contraction.own.eq(i.own),
            contraction.other.eq(i.other),
            contraction.operator.eq(i.asked.operator),
            contraction.second.eq(now.second),
            contraction.evolving.eq(now.evolves),
            contraction.interfering.eq(now.interferes),
            contraction.valid.eq(fsm.ongoing("WEIGH")),
            contraction.coefficient.eq(self.coefficient),
            self.address.eq(contraction.address),
        ]
        with m.If(contraction.saturates):
            m.d.sync += now.saturated.eq(1)
        self._add_fraction(m, contraction, now, fsm.ongoing("SETTLE"))
        return m

    def _is_small(self, contraction: Contraction, now: data.View) -> Value:
        """Return whether the denominator of an EVOLVE or INTERFERE is below its allowed minimum.

        Both minima are powers of two, so testing the high bits replaces a comparison.
        """
        outer, inner = contraction.outer, contraction.inner
        least, half = self._least
        small_outer = outer[-1] | ~outer[least.bit_length() - 1 :].any()
        small_inner = inner[-1] | ~inner[half.bit_length() - 1 :].any()
        return (now.evolves & small_outer) | (now.interferes & small_inner)

    @property
    def _least(self) -> tuple[int, int]:
        """The smallest denominators that EVOLVE and INTERFERE divide by, in fixed point.

        INTERFERE's is 2, the least that Bloch vectors of length at most 1 can give.
        """
        return fractions.least_weight(self.config.f), 2 << (2 * self.config.f)

    def _add_fraction(
        self, m: Module, contraction: Contraction, now: data.View, settles: ValueLike
    ) -> None:
        """Drive the output with the numerators and the denominator of a command's new vector.

        now: flags of the current command. settles: high when the sums of `contraction` are
        complete.
        """
        i, o, f = self.i.payload, self.o.payload, self.config.f
        n = [Signal(signed(2 * f + 8), name=f"n{k}", reset_less=True) for k in range(3)]
        weight = Signal(2 * f + 7, reset_less=True)
        ticket = Signal(o.carry.shape(), reset_less=True)
        squarings, unweighed = Signal(2, reset_less=True), Signal(reset_less=True)
        least, half = self._least
        with m.If(settles):
            found = Mux(now.evolves, contraction.outer, contraction.inner)
            m.d.sync += [
                weight.eq(Mux(now.small, Mux(now.evolves, least, half), found)),
                squarings.eq(i.asked.squarings),
                unweighed.eq(now.refused | ~(now.evolves | now.interferes | now.updates)),
                ticket.kind.eq(i.kind),
                ticket.tag.eq(i.tag),
                ticket.place.eq(Mux(now.second, i.other_place, i.own_place)),
                ticket.answers.eq(~now.second),
                ticket.status.eq(i.status),
                ticket.z.eq(i.own[2]),
            ]
            with m.If(now.updates):
                m.d.sync += weight.eq((i.asked.others + 1) << (2 * f - 3))
            with m.If(~now.evolves):
                for k, value in enumerate(n):
                    m.d.sync += value.eq(0)
                    with m.If(now.interferes):
                        m.d.sync += value.eq(i.total[k] << (f + 1))
                    with m.Elif(now.updates & ((k == 2) | ~i.asked.dephase)):
                        m.d.sync += value.eq(i.total[k] << (f - 3))
        for value, completes in zip(n, contraction.completes, strict=True):
            with m.If(completes):
                m.d.sync += value.eq(contraction.outer)
        m.d.comb += [
            *(o.n[k].eq(value) for k, value in enumerate(n)),
            # Without a real denominator, set the top bit to avoid a division by zero.
            o.d.eq(weight | (unweighed << (2 * f + 6))),
            o.squarings.eq(squarings),
            o.saturated.eq(now.saturated),
            o.carry.eq(ticket),
            o.carry.weight.eq(weight),
            o.carry.status.eq(Mux(now.vanished & ~unweighed, Status.VANISHED, ticket.status)),
        ]
