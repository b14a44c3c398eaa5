"""Connects the older sweep unit to the engine's decoder, control FSM and replies."""

from __future__ import annotations

from typing import TYPE_CHECKING

from amaranth import Cat, Module, Signal, Value

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import SWEEPS, Command
from tmesh_hw.legacy.sweeps.formats import QUBIT
from tmesh_hw.legacy.sweeps.unit import SweepUnit

if TYPE_CHECKING:
    from tmesh_hw.engine.engine import Parts


class SweepWiring:
    """An engine's unit for SWEEP. That command lasts until its last result is stored."""

    def __init__(self, config: CoreConfig) -> None:
        self.unit = SweepUnit(config=config)

    def add_submodules(self, m: Module) -> None:
        """Add the unit to the engine's module."""
        m.submodules.sweeps = self.unit

    def connect(self, m: Module, parts: Parts) -> None:
        """Wire the current packet's header and body to the unit."""
        header, command = parts.decoder.o.payload, self.unit.i.payload
        body = parts.body.last(Command.WRITE_LINK.spec.integers)
        m.d.comb += [
            *(command.kind[each.name].eq(header.command[each.name]) for each in SWEEPS),
            command.argument.eq(header.argument),
            command.agents.eq(Cat(body[:2])),
            command.numbers.eq(Cat(body[-4:])),
        ]
        with m.If(parts.decoder.o.ready):
            m.d.sync += parts.skipped.eq(0)

    def add_fsm_states(self, m: Module, parts: Parts) -> None:
        """Add the control FSM's states that hand a command to the unit, and wait for its answer."""
        with m.State("ASK_SWEEPS"):
            m.d.comb += self.unit.i.valid.eq(1)
            with m.If(self.unit.i.ready):
                m.next = "AWAIT_SWEEPS"
        with m.State("AWAIT_SWEEPS"), m.If(self.unit.o.valid):
            m.d.comb += self.unit.o.ready.eq(1)
            m.d.sync += [
                parts.status.eq(self.unit.o.payload.status),
                parts.skipped.eq(self.unit.o.payload.skipped),
            ]
            m.next = "REPLY"

    def answer(self, m: Module, parts: Parts) -> Value:
        """Return the body of a reply to READ_QUBIT."""
        answer = parts.replies.i.payload.reply
        qubit, stored = Signal(answer.body.shape()), self.unit.o.payload.qubit
        m.d.comb += [qubit[n].eq(stored[name]) for n, name in enumerate(QUBIT)]
        return qubit.as_value()
