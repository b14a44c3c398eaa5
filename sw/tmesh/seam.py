"""The interface between an agent of either protocol and its host, a node or the simulator.

An agent has no clock, socket, disk or device. Each of its calls returns effects, and the host
carries them out in order. The effects here are common; each protocol adds its own.
"""

import dataclasses
from collections.abc import Sequence
from typing import Any, Protocol

#: The id of a decision or slot, and a number that only the agent interprets.
Timer = tuple[bytes, int]


@dataclasses.dataclass(frozen=True)
class Send:
    """Effect that sends bytes to another agent. They may be lost, delayed or duplicated."""

    to: int
    message: bytes


@dataclasses.dataclass(frozen=True)
class Broadcast:
    """Effect that sends a frame to the `receive` of all agents in range. Each may miss it."""

    frame: bytes


@dataclasses.dataclass(frozen=True)
class SetTimer:
    """Effect that has the host call `expire(timer)` after `seconds`. A restart drops all timers."""

    seconds: float
    timer: Timer


@dataclasses.dataclass(frozen=True)
class Persist:
    """Effect that writes a record to the agent's journal, before any later effect runs.

    If the write fails, the host must stop the agent. A new agent with `records=…` and `start()`
    continues from the records on disk.
    """

    record: bytes


class Machine(Protocol):
    """The calls by which a host drives an agent. Each returns effects."""

    def start(self) -> Sequence[object]:
        """Resume the open decisions of the journal."""

    def receive(self, message: bytes, source: int) -> Sequence[object]:
        """Handle a message from the neighbour `source`."""

    def expire(self, timer: Timer) -> Sequence[object]:
        """Handle a timer that has run out."""

    def computed(self, token: bytes, result: Any, /) -> Sequence[object]:
        """Handle the device's result for the effect with this token."""
