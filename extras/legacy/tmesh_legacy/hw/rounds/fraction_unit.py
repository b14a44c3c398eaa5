"""Computes an agent's new Bloch vector for a command such as UPDATE, up to the final division."""

from typing import Any

from amaranth import Module, Mux, Signal, Value, signed, unsigned
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.packets import Status
from tmesh_hw.layouts import TAG, place_layout
from tmesh_legacy.hw.rounds.contraction import STEPS, Contraction
from tmesh_legacy.hw.rounds.operand_fetch import KIND, round_layout
from tmesh_legacy.resident import fractions


def ticket_layout(config: CoreConfig) -> data.StructLayout:
    """Return the layout of the side data that pass through the divider with each Bloch vector.

    The divider normalises the vector that a command has computed. The next pipeline stage needs
    these fields to store that vector and to reply to the command:

    kind, tag: the command's type, and the label that its reply repeats.
    place: the memory address at which to store the vector.
    answers: whether to send a reply after this vector.
    status: the reply's status code.
    weight: the division's denominator.
    z: for the command AUDIT, the opinion to be checked.

    The command OBSERVE only reads a stored Bloch vector, and needs no division. It puts that
    vector's squared length into `weight`, and its z component into `z`.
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
    """Return the layout of the divider's input: a Bloch vector that is yet to be normalised.

    The divider, `Quotient`, divides the three numerators `n` by the denominator `d`. The field
    `carry` passes through unchanged, and says where to store the result and how to reply.
    """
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
    """Computes a command's new Bloch vector as numerators and a denominator, for `Quotient`.

    `Quotient` is the divider that follows. Each state is a Bloch vector, and the arithmetic is that
    of `tmesh_legacy.resident.fractions`. The commands are:

    - UPDATE averages states, in 2 cycles.
    - INTERFERE merges two vectors a and b into 2 (a + b) / (3 + a·b), in 13 cycles.
    - OBSERVE makes no new vector. It outputs a state's squared length and z component as side data,
      in 13 cycles.
    - EVOLVE applies a stored operator to two states, and outputs the new first state in 79 cycles.
      If the command asks for both states, the new second state comes before it, in 79 more cycles.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of parsed commands with their states, see `round_layout`
    address: output, the address to read in the operator memory, a `BlockMemory`
    coefficient: input, the number read from that memory
    busy: an output is still to come
    o: stream of undivided vectors, see `fraction_layout`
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
        """Return a bit that is high if the denominator of a new Bloch vector is too small.

        The denominator must be at least 2⁻⁸ for the command EVOLVE, and at least 2 for INTERFERE.
        For other commands the bit is low. `contraction` is the block that computed the denominator,
        and the flags in `now` identify the current command.
        """
        outer, inner = contraction.outer, contraction.inner
        least, half = self._least
        # Both limits are powers of two, so testing the high bits replaces a comparison.
        small_outer = outer[-1] | ~outer[least.bit_length() - 1 :].any()
        small_inner = inner[-1] | ~inner[half.bit_length() - 1 :].any()
        return (now.evolves & small_outer) | (now.interferes & small_inner)

    @property
    def _least(self) -> tuple[int, int]:
        """The smallest denominators by which the commands EVOLVE and INTERFERE may divide.

        EVOLVE divides by a density matrix's trace, with the minimum 2⁻⁸. INTERFERE divides by
        3 + a·b for two Bloch vectors a and b, with the minimum 2. A smaller denominator is raised
        to its minimum. The pair holds both minima as fixed-point integers.
        """
        # EVOLVE's denominator has 2f+1 fraction bits, and INTERFERE's has 2f.
        # 3 + a·b is below 2 only for Bloch vectors longer than 1.
        return fractions.least_weight(self.config.f), 2 << (2 * self.config.f)

    def _add_fraction(
        self, m: Module, contraction: Contraction, now: data.View, settles: ValueLike
    ) -> None:
        """Add the output registers, which hold an agent's new Bloch vector before its division.

        The vector is given as three numerators and one denominator.

        contraction: the multiplier block that computes the sums of products for them.
        now: flags that describe the current command, such as its type.
        settles: high in the cycle in which those sums are complete and are to be stored.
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
