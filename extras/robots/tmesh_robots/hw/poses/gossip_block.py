"""The gossip unit for maps, as a block for other designs.

The block is the whole unit, not its step. A step moves 23 numbers and leaves the data hazards to
its user. With axes and links on the chip, one short command keeps all multipliers busy for a sweep.
"""

import math
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import Q
from tmesh.support import checks
from tmesh_hw.blocks import Queue
from tmesh_hw.ip.data_sheet import fill_sheet
from tmesh_robots.hw.geometry import PauliSweeps
from tmesh_robots.hw.geometry.formats import numbers
from tmesh_robots.hw.geometry.pauli_sweeps import COMMANDS


class GossipBlock(wiring.Component):
    """A `PauliSweeps` that checks its commands as the engine does, and answers every packet.

    Parameters
    ----------
    f: fraction bits of Q(2, f). agents, links: the capacities.

    Members
    -------
    i: stream of ``{command: 8, record, last: 1}``, with the engine's codes and records
    o: stream of ``{axes, saturated: 1, refused: 1}``
    """

    #: The input field that `Packets` drives from TLAST.
    tlast = "last"

    #: The values of the field `command`, for the C header.
    commands = COMMANDS

    def __init__(self, *, f: int, agents: int, links: int) -> None:
        self.f = checks.integer("f", f, 4, 16)
        # An address is a number of the format, and a clipped one must not be valid.
        self.agents = checks.integer("agents", agents, 2, Q(2, f).max)
        self.links = checks.integer("links", links, 1, Q(2, f).max)
        self._sweeps = PauliSweeps(f=f, agents=agents, links=links)
        longest = max(command.spec.record_numbers for command in COMMANDS)
        operand = {"command": 8, "record": numbers(f, longest), "last": 1}
        result = {"axes": numbers(f, AXES, 3), "saturated": 1, "refused": 1}
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(operand))),
                "o": Out(stream.Signature(data.StructLayout(result))),
            }
        )

    def has_result(self, operand: data.View) -> Value:
        """Return a bit that is high unless `operand` is a valid write in the middle of a packet."""
        is_write = operand.command.matches(Command.WRITE_AXES, Command.WRITE_LINKS)
        return ~is_write | operand.last | ~self._is_valid(operand)

    def _is_valid(self, operand: data.View) -> Value:
        """Return a bit that is high if the command is known, and its agents and links exist."""
        addresses = [number.as_unsigned() for number in operand.record[:3]]
        is_agent, is_link = [each < self.agents for each in addresses], addresses[0] < self.links
        exist = {
            Command.READ_AXES: is_agent[0],
            Command.WRITE_AXES: is_agent[0],
            Command.WRITE_LINKS: is_link & is_agent[1] & is_agent[2],
            Command.PAULI_SWEEP: is_link,
        }
        return Cat((operand.command == command) & ok for command, ok in exist.items()).any()

    def describe(self) -> str:
        """Return the block's part of its data sheet, in Markdown."""
        table = "\n".join(f"| 0x{c:02X} | {c.name} | {_list_fields(c)} |" for c in COMMANDS)
        return fill_sheet(self, table=table, interval=self._sweeps.interval)

    def elaborate(self, platform: Any) -> Module:
        m, operand, result = Module(), self.i.payload, self.o.payload
        m.submodules.sweeps = sweeps = self._sweeps
        # An entry for each result. Without `read` or `sweep`, the unit has no part in it.
        kinds = data.StructLayout({"read": 1, "sweep": 1, "refused": 1})
        m.submodules.owed = owed = Queue(kinds, depth=16)
        valid = Signal()
        kind = sweeps.i.payload.kind
        m.d.comb += [
            valid.eq(self._is_valid(operand)),
            *(kind[command.name].eq(operand.command == command) for command in COMMANDS),
            sweeps.i.payload.record.eq(operand.record),
            sweeps.i.valid.eq(self.i.valid & valid & owed.i.ready),
            self.i.ready.eq((sweeps.i.ready | ~valid) & owed.i.ready),
            owed.i.payload.eq(Cat(valid & kind.READ_AXES, valid & kind.PAULI_SWEEP, ~valid)),
            owed.i.valid.eq(self.i.valid & self.i.ready & self.has_result(operand)),
        ]
        due, numbers_read = owed.o.payload, sweeps.o.payload.as_value()
        awaits_unit = due.read | due.sweep
        m.d.comb += [
            result.axes.eq(Mux(due.read, numbers_read, 0)),
            result.saturated.eq(due.sweep & numbers_read[0]),
            result.refused.eq(due.refused),
            self.o.valid.eq(owed.o.valid & (sweeps.o.valid | ~awaits_unit)),
            sweeps.o.ready.eq(owed.o.valid & awaits_unit & self.o.ready),
            owed.o.ready.eq(self.o.valid & self.o.ready),
        ]
        return m


def _list_fields(command: Command) -> str:
    """List the fields of a command's record with their words, such as ``0: link; 1–2: agents``."""
    record, first, fields = command.spec.record, 0, []
    for name in record.names or ():
        last = first + math.prod(record[name].shape) - 1
        fields.append(f"{first}–{last}: `{name}`" if last > first else f"{first}: `{name}`")
        first = last + 1
    return "; ".join(fields)
