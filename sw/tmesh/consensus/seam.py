"""The interface between an agent and its host, the program that runs it.

The host is a network node or the simulator. An agent has no clock, socket, disk or device. Each of
its methods instead returns *effects*: requests such as to send bytes, which the host carries out in
order. This module has the effects that all agents share.
"""

import dataclasses

#: The id of a decision or slot, and a number that only the agent interprets.
Timer = tuple[bytes, int]


@dataclasses.dataclass(frozen=True)
class Send:
    """An agent's request that its host send bytes to another agent.

    The message may be lost, delayed or duplicated.
    """

    to: int
    message: bytes


@dataclasses.dataclass(frozen=True)
class Broadcast:
    """An agent's request that its host send bytes to all agents in range. Any may miss them."""

    frame: bytes


@dataclasses.dataclass(frozen=True)
class SetTimer:
    """An agent's request that its host call the agent's `expire(timer)` after `seconds`.

    Timers do not survive a restart.
    """

    seconds: float
    timer: Timer


@dataclasses.dataclass(frozen=True)
class Persist:
    """An agent's request that its host write a record to the journal, before any later request.

    If the write fails, the host must stop the agent. To restart it, the host creates a new agent
    with the stored records as `records=…`, and calls `start()`.
    """

    record: bytes
