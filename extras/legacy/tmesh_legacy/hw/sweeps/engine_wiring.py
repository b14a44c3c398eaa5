"""Connects the older sweep unit to the engine's decoder, control FSM and replies."""

from typing import Any

from amaranth import Cat, Module, Signal

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import SWEEPS, Command
from tmesh.core.isa.packets import INTEGER
from tmesh_hw.engine.interface import Bus, UnitAnswer, UnitWiring
from tmesh_legacy.hw.sweeps.formats import QUBIT
from tmesh_legacy.hw.sweeps.unit import SweepUnit


class SweepWiring(UnitWiring):
    """An engine's unit for SWEEP. That command lasts until its last result is stored."""

    commands = SWEEPS

    def __init__(self, config: CoreConfig) -> None:
        self.unit, self._skipped = SweepUnit(config=config), Signal(INTEGER, name="skipped")

    def execute(self, m: Module, bus: Bus) -> None:
        with m.If(bus.is_one_of(SWEEPS)):
            m.next = "ASK_SWEEPS"

    def connect(self, m: Module, bus: Bus, platform: Any) -> None:
        """Wire the current packet's header and body to the unit."""
        m.submodules.sweeps = self.unit
        header, command = bus.header, self.unit.i.payload
        body = bus.body.last(Command.WRITE_LINK.spec.integers)
        m.d.comb += [
            *(command.kind[each.name].eq(header.command[each.name]) for each in SWEEPS),
            command.argument.eq(header.argument),
            command.agents.eq(Cat(body[:2])),
            command.numbers.eq(Cat(body[-4:])),
        ]
        with m.If(bus.decoder.o.ready):
            m.d.sync += self._skipped.eq(0)

    def add_states(self, m: Module, bus: Bus) -> None:
        """Add the control FSM's states that hand a command to the unit, and wait for its answer."""
        with m.State("ASK_SWEEPS"):
            m.d.comb += self.unit.i.valid.eq(1)
            with m.If(self.unit.i.ready):
                m.next = "AWAIT_SWEEPS"
        with m.State("AWAIT_SWEEPS"), m.If(self.unit.o.valid):
            m.d.comb += self.unit.o.ready.eq(1)
            m.d.sync += [
                bus.status.eq(self.unit.o.payload.status),
                self._skipped.eq(self.unit.o.payload.skipped),
            ]
            m.next = "REPLY"

    def answer(self, m: Module, bus: Bus) -> UnitAnswer:
        """Return the steps that a SWEEP skipped, and the body of a reply to READ_QUBIT."""
        answer = bus.replies.i.payload.reply
        qubit, stored = Signal(answer.body.shape()), self.unit.o.payload.qubit
        m.d.comb += [qubit[n].eq(stored[name]) for n, name in enumerate(QUBIT)]
        return UnitAnswer(value=self._skipped, bodies={Command.READ_QUBIT: qubit.as_value()})
