"""The members that a node hears, directly or through relays. It serves the status alone."""

from tmesh.wire.encoding import array, number

#: A member counts as reachable for this many seconds after it was heard, and for this many more
#: for each relay, as news of it advances one link with each pulse.
PATIENCE, PATIENCE_PER_RELAY = 3.0, 2.0

#: Hearsay must be this many seconds fresher to count. Otherwise it would circle and never age.
MIN_GAIN = 0.5


class Reach:
    """When each of `agents` members was last heard, and over how many relays.

    Hearsay is not signed, so a Byzantine neighbour can make an absent member look reachable.
    """

    def __init__(self, agents: int) -> None:
        self._agents = agents
        self._heard: dict[int, tuple[float, int]] = {}

    def note_heard(self, agent: int, time: float) -> None:
        """Note a member that this node heard itself."""
        if time >= self._heard.get(agent, (time, 0))[0] - MIN_GAIN:
            self._heard[agent] = time, 0

    def list_reachable(self, now: float) -> list[tuple[int, int, int]]:
        """Return each reachable member with its silence in tenths of a second, and its relays."""
        return [
            (agent, max(0, round(10 * (now - time))), relays)
            for agent, (time, relays) in self._heard.items()
            if now - time < PATIENCE + PATIENCE_PER_RELAY * relays
        ]

    def merge(self, entries: object, now: float, neighbours: int) -> None:
        """Add the `list_reachable` of one of the node's `neighbours`. Raises `InvalidInput`."""
        for entry in array("reachable", entries):
            agent, tenths, relays = array("reachable", entry, 3)
            known = self._heard.get(number("agent", agent, below=self._agents))
            time = now - number("silence", tenths) / 10
            # A longer way would pass a member twice. On slow links such hearsay looks fresh.
            is_possible = number("relays", relays) + 1 < self._agents - neighbours
            if is_possible and (known is None or time > known[0] + MIN_GAIN):
                self._heard[agent] = time, relays + 1
