"""An agent's records in a journal. They are written together, before the next message leaves."""

from collections.abc import Container, Iterable, Iterator
from pathlib import Path

import cbor2

from tmesh.agent.records import RecordKind
from tmesh.storage import journal
from tmesh.storage.journal import LARGEST, Journal
from tmesh.wire.encoding import array, loaded, octets

#: Bytes of a batch around its records: a head for each, and one for all.
_HEAD = 9

#: Bytes of records that are of no use any more, before the journal is written again without them.
WASTE = 1 << 22


class Records:
    """The records of one agent, without those of decisions that are `final`: these have a
    certificate elsewhere.

    `add` keeps a record, and `write` returns once all are on disk. A kill leaves all records of one
    `write` or none.
    """

    def __init__(self, journal: Journal, final: Container[bytes]) -> None:
        self._journal, self._waste = journal, 0
        self._kept: dict[bytes, list[bytes]] = {}
        for record in (one for batch in journal.records for one in _split(batch)):
            decision = _decision(record)
            if decision in final:
                self._waste += len(record)
            else:
                self._kept.setdefault(decision, []).append(record)
        journal.records = []
        self._new = list[bytes]()
        if self._waste:
            self._rewrite()

    def __iter__(self) -> Iterator[bytes]:
        return (record for some in self._kept.values() for record in some)

    def add(self, record: bytes) -> None:
        """Keep a record for the next `write`."""
        self._kept.setdefault(_decision(record), []).append(record)
        self._new.append(record)

    def write(self) -> None:
        """Write what is new. Raises ``OSError`` if the disk does not take it."""
        if self._new:
            for batch in _batches(self._new):
                self._journal.append(batch)
            self._new = []

    def forget(self, decision: bytes) -> None:
        """Leave a final decision out from now on."""
        self._waste += sum(map(len, self._kept.pop(decision, [])))
        if self._waste > WASTE:
            self._rewrite()

    def _rewrite(self) -> None:
        self._journal.rewrite(list(_batches(self)))
        self._new, self._waste = [], 0


def stored(path: Path) -> list[bytes]:
    """The records in a journal, which a node may have open."""
    return [record for batch in journal.stored(path) for record in _split(batch)]


def _decision(record: bytes) -> bytes:
    """The id of a record's decision or slot. A proof of *rounds* counts in all decisions."""
    return b"" if record[:1] == bytes([RecordKind.PROOF]) else record[1:33]


def _batches(records: Iterable[bytes]) -> Iterator[bytes]:
    """All records, in as few records of the journal as there can be."""
    some, size = list[bytes](), _HEAD
    for record in records:
        if some and size + _HEAD + len(record) > LARGEST:
            yield cbor2.dumps(some)
            some, size = [], _HEAD
        some.append(record)
        size += _HEAD + len(record)
    if some:
        yield cbor2.dumps(some)


def _split(batch: bytes) -> list[bytes]:
    return [octets("record", one) for one in array("records", loaded(batch, LARGEST))]
