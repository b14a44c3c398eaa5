"""Keys of a simulated swarm, which count the signatures that its agents check."""

from collections.abc import Mapping

from tmesh.wire import KeySet
from tmesh.wire.keys import NO_SWARM


class CountingKeys(KeySet):
    """A key set that all simulated agents share, and that counts their signature checks.

    The simulation sets `reader` to the agent that acts. A signature counts once for each agent that
    checks it, as an agent remembers the result. An agent's own signatures do not count.
    """

    def __init__(self, keys: tuple[bytes, ...] = (), swarm: bytes = NO_SWARM) -> None:
        super().__init__(keys, swarm)
        self.reader = 0
        self._readers: dict[bytes, int] = {}  # by signature, as the bits of a number
        self._subjects: dict[bytes, object] = {}

    def recall_check(self, author: int, signature: bytes, subject: object) -> bool:
        """Return whether a signature is already known to be valid for `subject`.

        If so, count it as a check by the agent `reader`, which can skip the real verification. An
        agent's own signature always gives False.
        """
        if author == self.reader or self._subjects.get(signature) != subject:
            return False
        self._readers[signature] |= 1 << self.reader
        return True

    def record_check(self, signature: bytes, subject: object) -> None:
        """Remember that a signature is valid for `subject`, so other agents need not verify it."""
        if signature in self._readers:
            self._subjects[signature] = subject

    def holding(self, message: bytes, signed: Mapping[int, bytes]) -> dict[int, bytes]:
        """Verify the signatures of `message` in `signed`, and return the valid ones by author.

        The checks are counted for `reader`, the simulated agent that is acting.
        """
        for author, signature in signed.items():
            if author != self.reader:
                self._readers[signature] = self._readers.get(signature, 0) | 1 << self.reader
        return super().holding(message, signed)

    @property
    def signed(self) -> int:
        """The number of distinct signatures that any agent checked."""
        return len(self._readers)

    @property
    def checked(self) -> int:
        """The total number of signature checks by all agents."""
        return sum(readers.bit_count() for readers in self._readers.values())
