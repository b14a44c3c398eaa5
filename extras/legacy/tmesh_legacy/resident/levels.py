"""Grouping gossip events into levels: batches that can run at once without changing the result.

An event reads the states of several agents, and writes the first one or two of them. Two events may
be reordered if neither reads or writes a state that the other writes. A read and a later write of
one state may share a level, because all reads of a level precede its writes.
"""

from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput

#: The most events in one batch. A batch that fits the processor's cache runs twice as fast.
CHUNK = 8192


def levels(members: IntArray, both: bool, agents: int) -> IntArray:
    """Return each gossip event's level: the earliest batch in which it can run, counted from 0.

    `members` has one row for each event. The row lists the agents whose states the event reads,
    padded with −1. The event overwrites the first agent's state, and with `both` the second's too.
    Running the batches in order gives the same result as running the events one by one.

    Raises `InvalidInput` for an agent number that is not below `agents`.
    """
    agents = checks.integer("agents", agents, least=0)
    return _levels(_check_events("members", members, both, agents), both, agents)


@compiled
def _levels(members: IntArray, both: bool, agents: int) -> IntArray:
    written, read = np.full(agents, -1), np.full(agents, -1)
    result = np.empty(len(members), dtype=np.int64)
    for event in range(len(members)):
        a = members[event, 0]
        level = read[a]
        if both:
            level = max(level, read[members[event, 1]])
        for member in members[event]:
            if member >= 0:
                level = max(level, written[member] + 1)
        for member in members[event]:
            if member >= 0:
                read[member] = max(read[member], level)
        written[a] = level
        if both:
            written[members[event, 1]] = level
        result[event] = level
    return result


def in_levels(members: IntArray, both: bool, agents: int) -> Iterator[tuple[IntArray, IntArray]]:
    """Split gossip events into batches that can each run at once, and yield them in order.

    `members` has one row for each event. The row lists the agents whose states the event reads,
    padded with −1. The event overwrites the first agent's state, and with `both` the second's too.

    A batch has at most `CHUNK` events, and is yielded as their indices and their rows.
    """
    level = levels(members, both, agents)
    order = np.argsort(level, kind="stable")
    ordered = members[order]
    start = 0
    for end in np.cumsum(np.bincount(level)).tolist():
        for first in range(start, end, CHUNK):
            part = slice(first, min(first + CHUNK, end))
            yield order[part], ordered[part]
        start = end


def _check_events(name: str, value: IntArray, both: bool, agents: int) -> IntArray:
    """Validate `value` as a table of gossip events, one in each row, and return it as an array.

    A row lists the agents whose states the event reads, as numbers below `agents`. An entry of −1
    means no agent. The event overwrites the first agent's state, and with `both` the second's too,
    so those entries must not be −1.
    """
    members = checks.integers(name, value, " (m, n)")
    written = 1 + both
    if members.ndim != 2 or members.shape[1] < written:
        raise InvalidInput(
            f"{name} must be integers (m, n), n at least {written}, not of shape {members.shape}"
        )
    # The compiled scheduler checks no indices.
    checks.numbered(name, members[:, :written], agents, "agents")
    checks.numbered(name, members[:, written:], agents, "agents", least=-1)
    return members
