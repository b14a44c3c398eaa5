"""The common interface of the two relays: by unicast to each neighbour, and by broadcast."""

import abc
from collections.abc import Hashable

from tmesh.sections.ballot import Ballot
from tmesh.sections.items import OPENINGS, Item, hash_body
from tmesh.sections.message import FINAL, Gossip
from tmesh.sections.scope import SlotScope

#: Without news, the pause between two messages grows up to this many beats.
LONGEST_PAUSE = 32

#: A new slot counts towards the agent's load (`AgentScope.young`) for this many beats.
YOUNG_BEATS = 4


class BaseRelay(abc.ABC):
    """Exchanges the items of a slot's pool, and its best lock, with the neighbours."""

    def __init__(self, scope: SlotScope, ballot: Ballot) -> None:
        self._scope, self._pool, self._ballot = scope, scope.pool, ballot
        self._notes: dict[Hashable, tuple[bytes, int | None]] = {}

    @property
    def _rank(self) -> int:
        best = self._ballot.best
        return 0 if best is None else FINAL if best.final else best.epoch

    def post_note(self, key: Hashable, data: bytes, to: int | None = None) -> None:
        """Send a note once, to one neighbour or all. It replaces an unsent note with this key.

        A note may be lost, and on a radio every neighbour hears it.
        """
        self._notes[key] = data, to

    @abc.abstractmethod
    def update_peers(self) -> None:
        """Update the relay's state after the set of neighbours in range has changed."""

    @abc.abstractmethod
    def hear(self, source: int, gossip: Gossip) -> None:
        """Record a neighbour's inventory and requests. Raises `InvalidInput`."""

    @abc.abstractmethod
    def spread(self) -> None:
        """Send or schedule the messages that are due after an input."""

    @abc.abstractmethod
    def finish(self) -> None:
        """Send the last messages of a slot that has become final."""

    def _index_openings(self) -> dict[bytes, Item]:
        """Return the pool's openings, keyed by the ids that set reconciliation uses for them."""
        openings = self._pool.select(OPENINGS)
        return {hash_body(item.author.to_bytes(4) + item.body): item for item in openings}
