"""The ledger's records in a node's journal. docs/formats.md has their bytes."""

import dataclasses
from collections.abc import Iterable, Mapping
from typing import Self

import cbor2

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.storage.records import read_key
from tmesh.node.storage.wallet_tables import StoredCall
from tmesh.payments.roster import find_team

#: These take the place of a slot's id, which is a hash and never equals them.
COUNTS_KEY = bytes([0]) * 32
CALLS_KEY = bytes([1]) * 32

#: The types of the records. They continue those of `Content`.
_COUNTS = bytes([22]) + COUNTS_KEY
_CALL = bytes([23]) + CALLS_KEY


def encode_counts(counts: Mapping[str, int]) -> bytes:
    """Return the record with each team's count of slots whose records the journal may drop."""
    return _COUNTS + cbor2.dumps(dict(counts))


def encode_call(call_id: str, call: StoredCall) -> bytes:
    """Return the record of a wallet's call."""
    return _CALL + cbor2.dumps([call_id, *call.entry, call.is_bare])


def is_of_agent(record: bytes) -> bool:
    """Tell an agent's record from the two types of this module."""
    return not record.startswith((_COUNTS, _CALL))


def describe_record(record: bytes) -> str:
    """Return a line for a record that is no agent's."""
    fields = cbor2.loads(record[len(_COUNTS) :])
    if record.startswith(_COUNTS):
        return f"the ledgers' finished slots: {fields!r}"
    return f"the wallet's call {fields[0]!r}"


@dataclasses.dataclass
class LedgerRecords:
    """All that some journal records tell of the ledgers."""

    #: By team: the slots that the node has finished, and whose votes it may have dropped.
    counts: dict[str, int] = dataclasses.field(default_factory=dict)
    #: By team: one more than the last slot in which the node has voted to commit.
    committed: dict[str, int] = dataclasses.field(default_factory=dict)
    #: The last transfer that was listed for each id.
    calls: dict[str, StoredCall] = dataclasses.field(default_factory=dict)
    #: The ledgers' slots with any record, by id.
    slots: dict[bytes, Slot] = dataclasses.field(default_factory=dict)
    certificates: dict[Slot, bytes] = dataclasses.field(default_factory=dict)

    @classmethod
    def parse(cls, records: Iterable[bytes]) -> Self:
        """Read records, the oldest first. Raises `InvalidInput` for other bytes."""
        found = cls()
        for record in records:
            if record.startswith(_COUNTS):
                found.counts = cbor2.loads(record[len(_COUNTS) :])
            elif record.startswith(_CALL):
                call_id, body, proofs, is_bare = cbor2.loads(record[len(_CALL) :])
                found.calls[call_id] = StoredCall(SignedTransfer(body, proofs), is_bare)
            else:
                found._take_entry(record)
        return found

    def list_blocks(self) -> list[tuple[Slot, bytes]]:
        """List the encoded certificates with their slots, in the order of their numbers."""
        return sorted(self.certificates.items(), key=lambda block: block[0].number)

    def _take_entry(self, record: bytes) -> None:
        slot = self.slots.get(read_key(record)) or JournalEntry.decode(record).slot
        if (team := find_team(slot)) is None:
            return
        self.slots[slot.id] = slot
        if record[0] in (Content.LOCK, Content.CERTIFICATE):
            self.committed[team] = max(self.committed.get(team, 0), slot.number + 1)
        if record[0] == Content.CERTIFICATE:
            self.certificates[slot] = JournalEntry.decode(record).body
