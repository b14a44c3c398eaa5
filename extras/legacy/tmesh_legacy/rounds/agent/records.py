"""Records of an agent's journal."""

import enum
from typing import NamedTuple

from tmesh.consensus.wire.encoding import octets
from tmesh.support.errors import InvalidInput

_HEAD = 33


class RecordKind(enum.IntEnum):
    """The types of record in an agent's journal."""

    OPENING = 1  # a decision, and the agent's evidence
    VOTES = 2  # a record of the decision's voter
    STATEMENT = 3  # an own statement
    PROOF = 4  # a fraud proof, of any decision


_KINDS = frozenset(RecordKind)


class Record(NamedTuple):
    """A journal record: its kind, the decision's id (32 bytes), and an encoded body."""

    kind: RecordKind
    decision: bytes
    body: bytes

    @property
    def encoded(self) -> bytes:
        """The record's bytes: kind, decision id and body."""
        return bytes([self.kind]) + octets("decision", self.decision, _HEAD - 1) + self.body

    @classmethod
    def decode(cls, data: bytes) -> "Record":
        """Parse one record of an agent's journal.

        Raises `InvalidInput` if `data` is too short, or if its first byte is not a `RecordKind`.
        """
        if len(octets("record", data)) < _HEAD or data[0] not in _KINDS:
            raise InvalidInput("record: it is not of an agent's journal")
        return cls(RecordKind(data[0]), data[1:_HEAD], data[_HEAD:])
