"""The header of messages between nodes: a type, and the sender's genesis number."""

import enum
import struct
from typing import NamedTuple

from tmesh.support.errors import InvalidInput

_HEAD = struct.Struct(">BH")
HEAD_BYTES = _HEAD.size


class Subject(enum.IntEnum):
    """The type of a message between nodes, sent as its first byte."""

    GOSSIP = 1  # of the agent
    CATCH_UP = 2  # of `tmesh.node.catch_up`
    SWARM = 3  # the swarm file, for a node of an earlier generation
    PULSE = 4  # the members that the sender hears, and fingerprints of the next three
    ENDORSEMENTS = 5
    CANDIDATE = 6
    LOCKS = 7
    SEAL_WANTED = 8
    SEAL_PART = 9
    FRAME = 10  # of an agent that broadcasts
    SENDER_KEY = 11  # of `tmesh.node.network.sender_keys`
    STREAM = 12  # of `tmesh.consensus.streams`
    LEDGER = 13  # of `tmesh.payments.keeper`


_SUBJECTS = frozenset(map(int, Subject))


class Envelope(NamedTuple):
    """A message between nodes: its type (`subject`), the sender's genesis number, and its body."""

    subject: int
    generation: int
    body: bytes

    def encode(self) -> bytes:
        """Return the header and the body as bytes."""
        return _HEAD.pack(self.subject, self.generation) + self.body

    @classmethod
    def decode(cls, message: bytes) -> "Envelope":
        """Split a received message. Raises `InvalidInput` if it has no header of a known type."""
        if len(message) < _HEAD.size or message[0] not in _SUBJECTS:
            raise InvalidInput("message: its type is unknown")
        subject, generation = _HEAD.unpack_from(message)
        return cls(subject, generation, message[_HEAD.size :])
