"""Connects the unit `Rounds` to the engine's decoder, control FSM and replies."""

from typing import Any

from amaranth import Module, Signal, Value

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import ROUNDS
from tmesh.core.isa.packets import Counter
from tmesh_hw.engine.interface import Bus, UnitWiring
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.resident.engine_wiring import StateWiring
from tmesh_legacy.hw.rounds.rounds import Rounds


class RoundWiring(UnitWiring):
    """An engine's pipelined unit for UPDATE and related commands, on the memories of `states`."""

    commands = streamed = ROUNDS
    writes_replies = True

    def __init__(self, config: CoreConfig, states: StateWiring) -> None:
        self.unit, self._states = Rounds(config=config), states
        self.idle = self.unit.idle

    def count_events(self) -> dict[Counter, Value]:
        unit = self.unit
        return {
            Counter.ROUNDS: unit.counts,
            Counter.WAITED: unit.waits,
            Counter.SATURATIONS: unit.saturates,
        }

    def connect(self, m: Module, bus: Bus, platform: Any) -> None:
        """Connect the unit to the packets, the states and the replies.

        While the unit is busy, it controls the read address of the memory of operators, and it is
        the source of the engine's replies.
        """
        # No round is in progress while bundles stream.
        states, awake = self._states, Signal(init=1)
        m.d.sync += awake.eq(~states.streams)
        m.submodules.rounds = vendor_of(platform).gate_in_simulation(self.unit, awake)
        with m.If(~states.reads):
            m.d.comb += states.resident.read.eq(self.unit.read)
        with m.If(~states.writes):
            m.d.comb += states.resident.write.eq(self.unit.write)
        header, replies, rounds = bus.header, bus.replies, self.unit
        m.d.comb += [
            rounds.i.payload.eq(bus.decoder.body.payload),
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

    def dispatch(self, m: Module, bus: Bus) -> None:
        """Hand a command's header to the unit."""
        header, rounds = bus.decoder.o, self.unit
        m.d.comb += [rounds.start.valid.eq(1), header.ready.eq(rounds.start.ready)]
        with m.If(rounds.start.ready & ~header.payload.ended):
            m.next = "ROUND"

    def add_states(self, m: Module, bus: Bus) -> None:
        """Add the control FSM's state that passes a packet's body to the unit."""
        words = bus.decoder.body
        with m.State("ROUND"):
            m.d.comb += [
                self.unit.i.valid.eq(words.valid),
                words.ready.eq(self.unit.i.ready),
            ]
            with m.If(words.valid & words.ready & words.payload.last):
                m.next = "START"
