"""Connects the unit `Rounds` to the engine's decoder, control FSM and replies."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from amaranth import Module, Signal

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import ROUNDS
from tmesh_hw.legacy.rounds.rounds import Rounds
from tmesh_hw.vendor import vendor_of

if TYPE_CHECKING:
    from tmesh_hw.engine.engine import Parts
    from tmesh_hw.legacy.resident.engine_wiring import StateWiring


class RoundWiring:
    """An engine's pipelined unit for UPDATE and related commands. Consecutive ones overlap."""

    def __init__(self, config: CoreConfig) -> None:
        self.unit = Rounds(config=config)

    def add_submodules(self, m: Module, parts: Parts, platform: Any) -> None:
        """Add the unit to the engine's module."""
        # No round is in progress while bundles stream.
        awake = Signal(init=1)
        m.d.sync += awake.eq(~parts.streams)
        m.submodules.rounds = vendor_of(platform).gate_in_simulation(self.unit, awake)

    def connect(self, m: Module, parts: Parts, states: StateWiring) -> None:
        """Connect the unit to the packets, the states and the replies.

        While the unit is busy, it controls the read address of the memory of operators, and it is
        the source of the engine's replies.
        """
        header, replies, rounds = parts.decoder.o.payload, parts.replies, self.unit
        m.d.comb += [
            rounds.i.payload.eq(parts.decoder.body.payload),
            *(rounds.start.payload.kind[c.name].eq(header.command[c.name]) for c in ROUNDS),
            rounds.start.payload.tag.eq(header.tag),
            rounds.start.payload.argument.eq(header.argument),
            rounds.r.eq(states.resident.r),
            rounds.coefficient.eq(states.operators.coefficient),
            states.operators.shared.eq(~rounds.idle),
            states.operators.address.eq(rounds.address),
        ]
        with m.If(~rounds.idle):
            m.d.comb += [
                replies.i.payload.reply.eq(rounds.o.payload),
                replies.i.valid.eq(rounds.o.valid),
                rounds.o.ready.eq(replies.i.ready),
            ]

    def dispatch(self, m: Module, parts: Parts) -> None:
        """Hand a command's header to the unit."""
        header, rounds = parts.decoder.o, self.unit
        m.d.comb += [rounds.start.valid.eq(1), header.ready.eq(rounds.start.ready)]
        with m.If(rounds.start.ready & ~header.payload.ended):
            m.next = "ROUND"

    def add_fsm_states(self, m: Module, parts: Parts) -> None:
        """Add the control FSM's state that passes a packet's body to the unit."""
        words = parts.decoder.body
        with m.State("ROUND"):
            m.d.comb += [
                self.unit.i.valid.eq(words.valid),
                words.ready.eq(self.unit.i.ready),
            ]
            with m.If(words.valid & words.ready & words.payload.last):
                m.next = "START"
