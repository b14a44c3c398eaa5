"""Keys of a simulated swarm, which count the signatures that its agents check."""

from collections.abc import Mapping

from tmesh.wire import KeySet
from tmesh.wire.keys import NO_SWARM


class CountingKeys(KeySet):
    """The public keys of all agents, for all agents of a simulation.

    The simulation sets `reader` to the agent that acts. A signature counts once for each agent that
    checks it, as an agent remembers the result. Nobody checks an own signature.
    """

    def __init__(self, keys: tuple[bytes, ...] = (), swarm: bytes = NO_SWARM) -> None:
        super().__init__(keys, swarm)
        self.reader = 0
        self._readers: dict[bytes, int] = {}  # by signature, as the bits of a number
        self._subjects: dict[bytes, object] = {}

    def recall_check(self, author: int, signature: bytes, subject: object) -> bool:
        """See `KeySet.recall_check`. The reader's check counts, although it is spared."""
        if author == self.reader or self._subjects.get(signature) != subject:
            return False
        self._readers[signature] |= 1 << self.reader
        return True

    def record_check(self, signature: bytes, subject: object) -> None:
        """See `KeySet.record_check`."""
        if signature in self._readers:
            self._subjects[signature] = subject

    def holding(self, message: bytes, signed: Mapping[int, bytes]) -> dict[int, bytes]:
        """See `KeySet.holding`."""
        for author, signature in signed.items():
            if author != self.reader:
                self._readers[signature] = self._readers.get(signature, 0) | 1 << self.reader
        return super().holding(message, signed)

    @property
    def signed(self) -> int:
        """Different signatures that anybody checked."""
        return len(self._readers)

    @property
    def checked(self) -> int:
        """Checks by all agents together."""
        return sum(readers.bit_count() for readers in self._readers.values())
