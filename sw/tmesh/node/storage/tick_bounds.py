"""Stores how far a node may have signed in each stream, so that it never signs a tick twice."""

import struct

from tmesh.node.storage.journal import Journal
from tmesh.support.errors import CorruptJournal

#: The journal's name in a node's folder.
TICKS = "ticks.log"

#: The file is compacted once it holds this many outdated records.
WASTE = 256

#: A swarm id, a stream's id, and the bound.
_RECORD = struct.Struct(">32s32sQ")


class TickBounds:
    """The highest tick that a node may have signed in each stream of the genesis `genesis_id`."""

    def __init__(self, journal: Journal, genesis_id: bytes) -> None:
        if any(len(record) != _RECORD.size for record in journal.records):
            raise CorruptJournal(f"{journal.path}: a record is no bound on ticks")
        self._journal, self._genesis, self._written = journal, genesis_id, len(journal.records)
        records, journal.records = map(_RECORD.unpack, journal.records), []
        self._bounds = {(genesis, stream): bound for genesis, stream, bound in records}

    def read(self) -> dict[bytes, int]:
        """Return the bounds by stream id."""
        return {key[1]: bound for key, bound in self._bounds.items() if key[0] == self._genesis}

    def store(self, stream_id: bytes, bound: int) -> None:
        """Write a bound to disk. Raises `FileError` if that fails."""
        self._bounds[self._genesis, stream_id] = bound
        if self._written < len(self._bounds) + WASTE:
            self._journal.append(_RECORD.pack(self._genesis, stream_id, bound))
            self._written += 1
        else:
            self._journal.rewrite([_RECORD.pack(*key, last) for key, last in self._bounds.items()])
            self._written = len(self._bounds)
