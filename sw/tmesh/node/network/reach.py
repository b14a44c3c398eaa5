"""Tracking which members a node hears, directly or through relays, and which its neighbours do."""

import functools
import operator
from collections import defaultdict
from collections.abc import Iterable, Sequence

from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.consensus.wire.encoding import array, number

#: Seconds that a member counts as reachable after it was heard, and extra seconds for each relay.
#: News of a member advances one link with each pulse.
PATIENCE, PATIENCE_PER_RELAY = 3.0, 2.0

#: Relayed news must be this many seconds fresher to count. Otherwise it would circle and never age.
MIN_GAIN = 0.5

#: In a large swarm, a pulse names about this many members by turns, besides those of common teams.
PULSE_MEMBERS = 32

#: A silence in tenths of a second that has expired in a swarm of any size.
EXPIRED = 0xFFFF

Entry = tuple[int, int, int]


def mark_weak_links(entries: Sequence[Entry], weak: int) -> list[Entry]:
    """Add a second, expired entry for each direct neighbour in the bitmask `weak`.

    `Reach.merge` takes a member's freshest entry as its sign of life, but its last entry for the
    sender's list of neighbours.
    """
    marks = [
        (agent, EXPIRED, 0) for agent, _, relays in entries if weak >> agent & 1 and not relays
    ]
    return [*entries, *marks]


class Reach:
    """Tracks when this node last heard from each member, and through how many relaying nodes.

    `agents` is the number of members. News of distant members comes from neighbours and is not
    signed, so a Byzantine neighbour can make an absent member look reachable. The agent then
    awaits that member for one decision, as it would await the liar itself.

    `teams` has the bitmasks of this node's teams. News of their members travels with each pulse.
    News of the others takes turns, so that a pulse does not grow with the swarm.
    """

    def __init__(self, agents: int, teams: Sequence[int] = ()) -> None:
        self._agents = agents
        self._teams = teams
        self._teammates = functools.reduce(operator.or_, teams, 0)
        #: The pulses after which each member has had its turn.
        self._cycle = max(1, agents // PULSE_MEMBERS)
        self._heard: dict[int, tuple[float, int]] = {}
        #: By neighbour: when it last said that it hears each member directly.
        self._listed = defaultdict[int, dict[int, float]](dict)

    def note_heard(self, agent: int, time: float) -> None:
        """Record that this node heard a member directly at `time`."""
        if time >= self._heard.get(agent, (time, 0))[0] - MIN_GAIN:
            self._heard[agent] = time, 0

    @property
    def last_heard(self) -> dict[int, float]:
        """The time of each member's last sign of life, at this node or at a relaying one."""
        return {agent: time for agent, (time, _) in self._heard.items()}

    def list_reachable(self, now: float) -> list[Entry]:
        """List the members that this node heard from recently, directly or through other nodes.

        Each entry is (agent, tenths of a second since it was heard, number of relaying nodes).
        """
        return [
            (agent, max(0, round(10 * (now - time))), relays)
            for agent, (time, relays) in self._heard.items()
            if now - time < PATIENCE + PATIENCE_PER_RELAY * relays * self._count_pulses(agent)
        ]

    def list_neighbours(self, neighbour: int, now: float) -> int:
        """Return the bitmask of the members that a neighbour has lately said to hear well."""
        return bitmap(
            agent
            for agent, time in self._listed[neighbour].items()
            if now - time < PATIENCE + PATIENCE_PER_RELAY * self._cycle
        )

    def select_entries(self, entries: Iterable[Entry], neighbour: int, pulse: int) -> list[Entry]:
        """Choose the `entries` of `list_reachable` for a neighbour, in a numbered `pulse`."""
        common = functools.reduce(operator.or_, (t for t in self._teams if t >> neighbour & 1), 0)
        return [
            entry
            for entry in entries
            if common >> entry[0] & 1 or (entry[0] - pulse) % self._cycle == 0
        ]

    def _count_pulses(self, agent: int) -> int:
        """Return the most pulses that news of a member waits at each relay."""
        return 1 if self._teammates >> agent & 1 else self._cycle

    def merge(
        self, entries: object, now: float, neighbours: int, source: int | None = None
    ) -> None:
        """Merge a neighbour's report of the members that it can reach into this node's table.

        `entries` comes from the neighbour's `list_reachable`; `InvalidInput` is raised if it is
        malformed. `neighbours` is the number of members that this node hears directly. That number
        limits how many relays a route can have, and entries with more relays are ignored. `source`
        is the neighbour, for `list_neighbours`.
        """
        for entry in array("reachable", entries):
            agent, tenths, relays = array("reachable", entry, 3)
            known = self._heard.get(number("agent", agent, below=self._agents))
            time = now - number("silence", tenths) / 10
            # A longer way would pass a member twice. On slow links such hearsay looks fresh.
            is_possible = number("relays", relays) + 1 < self._agents - neighbours
            if is_possible and (known is None or time > known[0] + MIN_GAIN):
                self._heard[agent] = time, relays + 1
            if source is not None and not relays:
                self._listed[source][agent] = time
