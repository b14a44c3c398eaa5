"""The scheduler that packs gossip events into bundles, so that the core's lanes run in parallel.

An event reads the stored states of two agents, and writes the first or both. The schedule gives the
same result as running the events one by one. Two events may overlap or change order, unless one
writes a state that the other reads or writes. A read and a later write of one state may share a
cycle, because the core reads before it writes.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support import checks
from tmesh.support.compiled import compiled


def bundles(pairs: IntArray, both: bool, agents: int, lanes: int, distance: int) -> IntArray:
    """Pack gossip between `pairs` (m, 2) of agents into bundles; return each pair's bundle (m,).

    A bundle is the work that the core's `lanes` parallel lanes start in one cycle. A pair updates
    its first agent's state, and with `both` the second's too. Only lane i mod `lanes` can update
    agent i, and the new state is readable `distance` cycles later.

    Each pair starts in the earliest cycle in which its states are readable and its lanes are free.
    The result numbers these starting cycles, skipping cycles in which all lanes are idle.
    """
    agents, lanes = checks.integer("agents", agents), checks.integer("lanes", lanes, least=1)
    distance = checks.integer("distance", distance, least=1)
    events = checks.rows("pairs", pairs, 2)
    # Compiled code would write beyond its arrays for an agent out of range.
    checks.numbered("pairs", events, agents, "agents")
    cycles, taken = _assign_cycles(events, both, agents, lanes, distance)
    # Idle cycles get no bundle number, because the core inserts the necessary stalls itself.
    return np.asarray((np.cumsum(np.any(taken, axis=0)) - 1)[cycles])


@compiled
def _assign_cycles(
    pairs: IntArray, both: bool, agents: int, lanes: int, distance: int
) -> tuple[IntArray, BoolArray]:
    """Find the earliest clock cycle in which each of `pairs` (m, 2) of agents can gossip.

    A pair reads both agents' states, and updates the first, or with `both` the second too. Each
    update needs a free lane, and its result is readable `distance` cycles later.

    Returns each pair's starting cycle, and a mask (lanes, cycles) of when each lane is busy.
    """

    def free(taken: IntArray, time: int) -> int:
        """Return the first cycle, from `time` on, in which a lane has no work scheduled.

        ``taken[t]`` is 0 if the lane is free in cycle t, and otherwise the number of cycles to
        skip. The search updates these skips to speed up later searches, like path compression in
        union-find.
        """
        end = time
        while taken[end]:
            end += taken[end]
        while time != end:
            step = taken[time]
            taken[time] = end - time
            time += step
        return end

    written, read = np.full(agents, -distance), np.full(agents, -1)
    # The arrays grow when they are full: most schedules need few cycles.
    slots = (lanes, 2 * (len(pairs) // lanes + distance + 4))
    taken = np.zeros(slots, dtype=np.int32)
    doubles = np.zeros(slots, dtype=np.bool_)
    full = np.zeros(lanes, dtype=np.int64)  # cycles of a lane before this one are taken
    latest, cycles = 0, np.empty(len(pairs), dtype=np.int64)
    for event in range(len(pairs)):
        if latest + distance + 4 > taken.shape[1]:
            taken = np.concatenate((taken, np.zeros_like(taken)), axis=1)
            doubles = np.concatenate((doubles, np.zeros_like(doubles)), axis=1)
        a, b = pairs[event]
        lane, partner = a % lanes, b % lanes
        time = max(written[a] + distance, written[b] + distance, read[a], 0)
        if both:
            time = max(time, read[b])
        time = free(taken[lane], max(time, full[lane]))
        second = time
        if both and lane != partner:
            other = free(taken[partner], time)
            while other != time:
                time = free(taken[lane], other)
                other = free(taken[partner], time)
            taken[partner, time] = 1
            second = time
        elif both:
            # Both updates fall to one lane, so the second takes that lane's next free cycle.
            second = free(taken[lane], time + 1)
            while np.any(doubles[lane, time:second]):
                time = second
                second = free(taken[lane], time + 1)
            taken[lane, second] = 1
            doubles[lane, time:second] = True
        taken[lane, time] = 1
        written[a] = cycles[event] = time
        if both:
            written[b] = second
        latest = max(latest, second)
        read[a], read[b] = max(read[a], time), max(read[b], time)
        full[lane] = free(taken[lane], full[lane])
    return cycles, taken != 0
