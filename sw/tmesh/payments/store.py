"""The storage that a host provides for its ledgers. Writes become durable together, at `commit`."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from tmesh.payments.transfers import Coin, Output


class BlockChanges(NamedTuple):
    """All that one backed block changes."""

    commits: Sequence[tuple[bytes, int]]  #: each transfer's id, and its place in the judged agenda
    spent: Sequence[bytes]  #: the ids of outputs that this team made
    imported: Sequence[bytes]  #: the ids of spent outputs that other teams made
    made: Sequence[Coin]  #: the new outputs that this team keeps


class TeamStore(Protocol):
    """A team's certificates, and the state that follows from them. Nothing is ever taken back."""

    def count_certified(self) -> int:
        """Return the number of slots with a certificate. They have no gap."""

    def count_applied(self) -> int:
        """Return the number of slots that the state includes."""

    def read_certificate(self, number: int) -> bytes:
        """Return the encoded certificate of a slot. Of a fork, it is the one that came first."""

    def find_backed(self, before: int) -> int | None:
        """Return the number of the last applied slot below `before` with a backed block, if any."""

    def find_output(self, output_id: bytes) -> Output | None:
        """Return an output that this team made and keeps, unless it is spent."""

    def find_commit(self, transfer_id: bytes) -> tuple[int, int] | None:
        """Return the number of the slot that committed a transfer, and the transfer's place."""

    def has_imported(self, output_id: bytes) -> bool:
        """Tell whether this team has spent an output that another team made."""

    def write_slot(self, number: int, changes: BlockChanges | None) -> None:
        """Apply the next slot. A void slot has no `changes`."""


class LogId(NamedTuple):
    """Names the log of the receipts that the team `source` has addressed to the team `target`.

    If both are the same, the log holds that team's certificates instead.
    """

    source: str
    target: str

    @property
    def has_blocks(self) -> bool:
        """Whether the log's items are certificates."""
        return self.source == self.target


class LogStore(Protocol):
    """Append-only logs. Each item has a key that no other item of its log has."""

    @property
    def lengths(self) -> Mapping[LogId, int]:
        """The number of items in each log that has any."""

    def read_item(self, log: LogId, position: int) -> bytes:
        """Return the item at a position, counted from 0."""

    def read_checksum(self, log: LogId, length: int) -> bytes:
        """Return the checksum that came with the last of the first `length` items, `length` ≥ 1."""

    def has_item(self, log: LogId, key: bytes) -> bool:
        """Tell whether a log has an item with this key."""

    def append_item(self, log: LogId, key: bytes, item: bytes, checksum: bytes) -> None:
        """Append an item. A certificate's key starts with its slot's number, in four bytes."""


class LedgerStore(LogStore, Protocol):
    """All that one member keeps of a swarm's ledgers.

    Its *wallet* lists the member's own unspent outputs, and all that have arrived from other teams.
    `TeamStore.write_slot` keeps it up to date. No verdict depends on it.
    """

    def open_team(self, team: str) -> TeamStore:
        """Return the part that belongs to one team's ledger."""

    def find_receipt(self, transfer_id: bytes) -> bytes | None:
        """Return a transfer's encoded receipt, if any log has it."""

    def add_coins(self, coins: Iterable[Coin]) -> None:
        """Put outputs into the wallet."""

    def drop_coins(self, team: str, output_ids: Iterable[bytes]) -> None:
        """Take these outputs out of the wallet, if `team` keeps them."""

    def list_own_coins(self, issuer: bytes, asset: str) -> Iterator[Coin]:
        """Yield the member's own coins of one asset, the largest first."""

    def has_own_coins(self, team: str) -> bool:
        """Tell whether a team keeps any of the member's own coins."""

    def count_start(self) -> int:
        """Return a number that exceeds all earlier results, once it is committed."""

    def commit(self) -> None:
        """Make all writes since the last call durable, all or nothing."""
