"""The last stage of commands such as UPDATE: write the new Bloch vector, and build the reply."""

from typing import Any

from amaranth import Module, Mux, Signal, signed
from amaranth.hdl import ShapeLike, ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.packets import SATURATED, Status
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks import Queue
from tmesh_hw.eigen import Entropy
from tmesh_hw.layouts import TAG, place_layout, reply_layout
from tmesh_hw.numbers import round_shift, saturate
from tmesh_legacy.hw.rounds.square_root import SquareRoot

#: Replies that may wait for their entropy or for the link. `Entropy` holds as many.
WAITING = 16


def answer_layout(f: int) -> data.StructLayout:
    """Return the layout of a reply to a command such as UPDATE, while it waits in a queue.

    Replies wait because the entropy of a state is slow to compute. A finished reply has a body of
    four integers and, outside the body, a field ``value``. They are filled from this layout's
    fields and the entropy:

    - OBSERVE: the body is `first[0]`, `first[1]`, the entropy and `figure`; ``value`` is `z`.
    - UPDATE: the body is `first[0]`, `first[1]`, `z` and the entropy; ``value`` is `outcome`.
    - Others: the body is `first[0]`, `first[1]`, `z` and `figure`; ``value`` is `outcome`.
    """
    return data.StructLayout(
        {
            "tag": TAG,
            "status": Status,
            "saturated": 1,
            "observing": 1,
            "updating": 1,
            "outcome": 1,
            "first": data.ArrayLayout(signed(f + 3), 2),
            "z": signed(f + 3),
            # States are not checked: |r|² may be 12, for which the purity is 6½.
            "figure": signed(f + 4),
        }
    )


class Completion(wiring.Component):
    """The last stage of commands such as UPDATE: stores the new Bloch vector, and builds the reply.

    UPDATE takes five cycles here, and most other commands four. OBSERVE takes longer, because it
    needs a square root for the vector's length. Replies to UPDATE and OBSERVE also include the
    state's entropy, which is slow to compute. Replies therefore wait in a queue while further
    vectors enter.

    Parameters
    ----------
    config: the core configuration.
    vector: the layout of the input, which is the output of the divider `Quotient`. Its field
       ``carry`` describes the command, in the layout `ticket_layout`.

    Members
    -------
    i: stream of Bloch vectors from the divider
    write: ``{place, r: 3 × signed(f+2), valid: 1}``, stores the Bloch vector ``r`` at the address
       ``place`` of the state memory
    counts: increments the engine's counter ROUNDS. It is high when the vector of a command with the
       status OK arrives, except for OBSERVE.
    saturates: high with `counts` if that vector was clipped
    busy: a reply is still to come
    o: stream of replies, see `ReplyWriter`
    """

    def __init__(self, *, config: CoreConfig, vector: ShapeLike) -> None:
        self.config = config
        r = data.ArrayLayout(signed(config.f + 2), 3)
        write = {"place": place_layout(config.rows), "r": r, "valid": 1}
        super().__init__(
            {
                "i": In(stream.Signature(vector)),
                "write": Out(data.StructLayout(write)),
                "counts": Out(1),
                "saturates": Out(1),
                "busy": Out(1),
                "o": Out(stream.Signature(reply_layout())),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, i = self.config.f, self.i
        fraction = CordicFormat(f).fraction
        extra, half = fraction - f - 1, 1 << (fraction - 1)
        m.submodules.root = root = SquareRoot(width=f + 2 + extra)
        m.submodules.entropy = entropy = Entropy(f=f, n=2)
        vector, saturated = Signal(i.payload.shape(), reset_less=True), Signal()
        arriving, ticket, takes = i.payload.carry, vector.carry, Signal()
        length = Signal(f + 2 + extra, reset_less=True)
        z = vector.r[2]
        m.d.comb += [
            takes.eq(i.valid & i.ready),
            root.i.payload.n.eq(ticket.weight << (2 * extra)),
            entropy.i.payload["values"][0].eq(half - length),
            entropy.i.payload["values"][1].eq(half + length),
            self.write.place.eq(arriving.place),
            self.write.r.eq(i.payload.r),
            self.counts.eq(takes & (arriving.status == Status.OK) & ~arriving.kind.OBSERVE),
            self.write.valid.eq(self.counts & ~arriving.kind.AUDIT),
            self.saturates.eq(self.counts & i.payload.saturated),
        ]
        # Whether a vector is taken; two registers, to limit the fan-out.
        taking, keeps = (Signal(name=n, init=1, attrs={"keep": 1}) for n in ("taking", "keeps"))
        m.submodules.answers = answers = Queue(answer_layout(f), depth=WAITING)
        m.d.comb += [i.ready.eq(taking), self.busy.eq(~taking | (answers.level != 0))]
        names = "OBSERVE", "UPDATE", "INTERFERE", "AUDIT"
        flags = observing, updating, *_ = [Signal(name=name.lower()) for name in names]
        with m.If(keeps):
            m.d.sync += vector.eq(i.payload)
            m.d.sync += [
                flag.eq(arriving.kind[name] & (arriving.status == Status.OK))
                for flag, name in zip(flags, names, strict=True)
            ]
        with m.If(~taking):
            self._figures(m, vector, flags, length, answers.i.payload)
        m.d.comb += answers.i.payload.saturated.eq(saturated)
        with m.FSM():
            with m.State("TAKE"), m.If(takes):
                # The second agent's vector comes first, and counts for the reply of both.
                m.d.sync += saturated.eq(saturated | i.payload.saturated)
                with m.If(arriving.answers):
                    m.d.sync += [taking.eq(0), keeps.eq(0)]
                    m.next = "LENGTH"
            with m.State("LENGTH"):
                m.d.sync += length.eq(Mux(z < 0, -z, z) << extra)
                m.next = "FIGURES"
                with m.If(updating):
                    m.next = "ENTROPY"
                with m.If(observing):
                    m.d.comb += root.i.valid.eq(1)
                    m.next = "ROOT"
            with m.State("ROOT"), m.If(root.o.valid):
                m.d.comb += root.o.ready.eq(1)
                m.d.sync += length.eq(root.o.payload.root)
                m.next = "ENTROPY"
            with m.State("ENTROPY"):
                m.d.comb += entropy.i.valid.eq(1)
                with m.If(entropy.i.ready):
                    m.next = "FIGURES"
            with m.State("FIGURES"):
                m.next = "ANSWER"
            with m.State("ANSWER"):
                m.d.comb += answers.i.valid.eq(1)
                with m.If(answers.i.ready):
                    m.d.sync += [saturated.eq(0), taking.eq(1), keeps.eq(1)]
                    m.next = "TAKE"
        self._reply(m, answers.o, entropy.o)
        return m

    def _figures(
        self, m: Module, vector: data.View, kinds: list[Any], length: ValueLike, answer: data.View
    ) -> None:
        """Compute the numbers of a command's reply, and drive `answer` with them two cycles later.

        OBSERVE reports a state's eigenvalues, its purity and the entry ρ₀₀ of its density matrix.
        Other commands normalise a new Bloch vector by dividing it by a scalar, and report the
        result and that scalar. INTERFERE, which merges two states by a swap test, reports half the
        scalar: the probability that the test succeeds.

        vector: the command's normalised Bloch vector, with the command's other data.
        kinds: four bits that say whether the command is OBSERVE, UPDATE, INTERFERE or AUDIT.
        length: the length of the Bloch vector that OBSERVE reads.
        """
        f, ticket = self.config.f, vector.carry
        half, shift = 1 << (f - 1), CordicFormat(f).fraction - f
        observing, updating, interfering, auditing = kinds
        rounded = {
            "weight": round_shift(ticket.weight, f + 1),
            "visibility": round_shift(ticket.weight, f + 2),
            "diagonal": round_shift(ticket.z, 1),
            "length": round_shift(length, shift),
        }
        late = {
            name: Signal.like(value, name=name, reset_less=True) for name, value in rounded.items()
        }
        m.d.sync += [late[name].eq(value) for name, value in rounded.items()]
        names = ("first", "z", "figure")
        first, z, figure = chosen = [
            Signal.like(answer[name], name=f"chosen_{name}", reset_less=True) for name in names
        ]
        m.d.sync += [
            *(first[n].eq(vector.r[n]) for n in range(2)),
            z.eq(vector.r[2]),
        ]
        with m.If(observing):
            m.d.sync += [
                first[0].eq(half - late["length"]),
                first[1].eq(half + late["length"]),
                figure.eq(half + late["weight"]),
                z.eq(half + late["diagonal"]),
            ]
        with m.Else():
            weight, _ = saturate(late["weight"], f + 2)
            m.d.sync += figure.eq(Mux(interfering, late["visibility"], weight))
        equal, outcome = Signal(), Signal()
        m.d.sync += [
            equal.eq(vector.r[2] == ticket.z),
            outcome.eq(Mux(auditing, equal, updating & (vector.r[2] < 0))),
        ]
        with m.If(ticket.status != Status.OK):
            m.d.sync += [part.eq(0) for part in chosen]
        m.d.comb += [answer[name].eq(part) for name, part in zip(names, chosen, strict=True)]
        m.d.comb += [
            answer.tag.eq(ticket.tag),
            answer.status.eq(ticket.status),
            answer.observing.eq(observing),
            answer.updating.eq(updating),
            answer.outcome.eq(outcome),
        ]

    def _reply(self, m: Module, answers: stream.Interface, entropies: stream.Interface) -> None:
        """Output the replies that are queued in `answers`, in order.

        A reply to OBSERVE or UPDATE includes its state's entropy, so it waits for the next value on
        the stream `entropies`.
        """
        answer, reply, entropy = answers.payload, self.o.payload, entropies.payload.entropy
        spectral = answer.observing | answer.updating
        m.d.comb += [
            self.o.valid.eq(answers.valid & (~spectral | entropies.valid)),
            answers.ready.eq(self.o.valid & self.o.ready),
            entropies.ready.eq(self.o.valid & self.o.ready & spectral),
            reply.tag.eq(answer.tag),
            reply.status.eq(answer.status),
            reply.flags.eq(Mux(answer.saturated & (answer.status == Status.OK), SATURATED, 0)),
            reply.value.eq(Mux(answer.observing, answer.z, answer.outcome)),
            *(reply.body[n].eq(answer.first[n]) for n in range(2)),
            reply.body[2].eq(Mux(answer.observing, entropy, answer.z)),
            reply.body[3].eq(Mux(answer.updating, entropy, answer.figure)),
        ]
