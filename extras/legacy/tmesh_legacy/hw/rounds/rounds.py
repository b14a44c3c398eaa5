"""The pipeline that executes commands such as UPDATE and AUDIT, several at a time."""

from typing import Any

from amaranth import Module, Mux, Signal, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.layouts import place_layout, reply_layout, word_layout
from tmesh_legacy.hw.rounds.audit import Audit
from tmesh_legacy.hw.rounds.completion import Completion
from tmesh_legacy.hw.rounds.fraction_unit import FractionUnit, ticket_layout
from tmesh_legacy.hw.rounds.operand_fetch import START, OperandFetch
from tmesh_legacy.hw.rounds.quotient import Quotient


class Rounds(wiring.Component):
    """The pipeline that executes the engine's per-agent commands, such as UPDATE and AUDIT.

    `tmesh.core.isa.commands.ROUNDS` lists these commands. Each passes through three stages:

    1. The first stage computes a Bloch vector as three numerators and a denominator. Usually
       `OperandFetch` reads the stored states that the command names, and `FractionUnit` combines
       them. AUDIT has its operands in its packet, so the block `Audit` replaces these two blocks.
    2. `Quotient` divides the numerators by the denominator.
    3. `Completion` stores the new Bloch vector and replies.

    The stages work on different commands at once, and replies keep their order.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    start: stream of the commands' packet headers
    i: stream of the words of each packet's body
    read, r: a read request to the state memory, and the state that it returns
    waits: a read is stalled until an earlier command has written that state
    address, coefficient: the read port of the operator memory
    write: the write port of the state memory
    counts: pulses for each successful command except OBSERVE, for the performance counter ROUNDS
    saturates: high with `counts` if that command's vector was clipped
    o: stream of replies
    idle: no command was in progress in the cycle before
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        vector = data.ArrayLayout(signed(config.f + 2), 3)
        place = place_layout(config.rows)
        super().__init__(
            {
                "start": In(stream.Signature(START)),
                "i": In(stream.Signature(word_layout(config.link))),
                "read": Out(data.StructLayout({"place": place, "valid": 1})),
                "r": In(vector),
                "waits": Out(1),
                "address": Out(range(config.operators << 7)),
                "coefficient": In(signed(config.f + 2)),
                "write": Out(data.StructLayout({"place": place, "r": vector, "valid": 1})),
                "counts": Out(1),
                "saturates": Out(1),
                "idle": Out(1, init=1),
                "o": Out(stream.Signature(reply_layout())),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        config = self.config
        m.submodules.fetch = fetch = OperandFetch(config=config)
        m.submodules.fractions = fractions = FractionUnit(config=config)
        m.submodules.quotient = quotient = Quotient(
            f=config.f, vectors=config.rounds, carry=ticket_layout(config)
        )
        vector = quotient.o.payload.shape()
        m.submodules.completion = completion = Completion(config=config, vector=vector)
        m.submodules.audit = audit = Audit(config=config)
        wiring.connect(m, fetch.o, fractions.i)
        # Fractions come from one source at a time, so replies keep their order.
        audits, reads = self.start.payload.kind.AUDIT, fetch.busy | fractions.busy
        for part, other, starts in ((fetch, audit.busy, ~audits), (audit, reads, audits)):
            m.d.comb += [
                part.start.payload.eq(self.start.payload),
                part.start.valid.eq(self.start.valid & starts & ~other),
                part.i.payload.eq(self.i.payload),
                part.i.valid.eq(self.i.valid),
            ]
        m.d.comb += [
            self.start.ready.eq(
                Mux(audits, audit.start.ready & ~reads, fetch.start.ready & ~audit.busy)
            ),
            self.i.ready.eq(fetch.i.ready | audit.i.ready),
            quotient.i.valid.eq(fractions.o.valid | audit.o.valid),
            quotient.i.payload.eq(Mux(audit.o.valid, audit.o.payload, fractions.o.payload)),
            fractions.o.ready.eq(quotient.i.ready),
            audit.o.ready.eq(quotient.i.ready),
        ]
        wiring.connect(m, quotient.o, completion.i)
        wiring.connect(m, completion.o, wiring.flipped(self.o))
        m.d.comb += [
            self.read.eq(fetch.read),
            fetch.r.eq(self.r),
            self.waits.eq(fetch.waits),
            self.address.eq(fractions.address),
            fractions.coefficient.eq(self.coefficient),
            self.write.eq(completion.write),
            self.counts.eq(completion.counts),
            self.saturates.eq(completion.saturates),
        ]
        # Rounds that claimed a place release it when their vector is taken.
        leaves, ticket = quotient.o.valid & quotient.o.ready, quotient.o.payload.carry
        m.d.comb += fetch.release.eq(leaves & ~(ticket.kind.OBSERVE | ticket.kind.AUDIT))

        starts, enters = (s.valid & s.ready for s in (self.start, quotient.i))
        dividing = Signal(range(config.rounds + 1))
        busy = starts | reads | audit.busy | completion.busy | (dividing != 0)
        m.d.sync += [dividing.eq(dividing + enters - leaves), self.idle.eq(~busy)]
        return m
