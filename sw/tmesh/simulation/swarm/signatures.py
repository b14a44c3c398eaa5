"""Keys of a simulated swarm, which count the signatures that its agents check."""

from collections.abc import Mapping

from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.keys import NO_SWARM


class CountingKeys(KeySet):
    """The public keys that all simulated agents share, with a count of their signature checks.

    Before an agent acts, the simulation sets `reader` to that agent's number, so that checks are
    charged to it. Repeated checks of one signature by one agent count once, because a real agent
    would cache the result. An agent's checks of its own signatures do not count.
    """

    def __init__(self, keys: tuple[bytes, ...] = (), swarm: bytes = NO_SWARM) -> None:
        super().__init__(keys, swarm)
        self.reader = 0
        self._readers: dict[bytes, int] = {}  # by signature, as the bits of a number
        self._subjects: dict[bytes, object] = {}

    def recall_check(self, author: int, signature: bytes, subject: object) -> bool:
        """Tell whether any simulated agent has already verified `signature` for `subject`.

        `subject` is the signed content. If the answer is True, the acting agent (`reader`) may skip
        its own verification, which speeds up the simulation. The skipped verification is still
        counted, since a real agent would make it. The answer is always False if the acting agent is
        the signature's `author`.
        """
        if author == self.reader or self._subjects.get(signature) != subject:
            return False
        self._readers[signature] |= 1 << self.reader
        return True

    def record_check(self, signature: bytes, subject: object) -> None:
        """Cache that `signature` is valid for the content `subject`, to speed up the simulation.

        Other simulated agents can then skip verifying it.
        """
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
