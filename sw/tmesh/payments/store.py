"""The storage that a host provides for its ledgers. Writes become durable together, at `commit`."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from tmesh.payments.account import HistoryRow, Holding
from tmesh.payments.transfers import Coin, Output
from tmesh.support.errors import FileError


class DamagedState(FileError):
    """Any read of a store may raise this, for a damaged item or for state that items determine."""


class SlotCounts(NamedTuple):
    """A member's counts of one team's slots. They outlast a rebuild."""

    #: The most slots that it has ever applied. Its journal has forgotten its votes in those.
    reached: int = 0
    #: It needs this many, since a receipt from the last one concerns its own coins.
    wanted: int = 0


class BlockChanges(NamedTuple):
    """All that one backed block changes."""

    commits: Sequence[tuple[bytes, int]]  #: each transfer's id, and its place in the judged agenda
    spent: Sequence[bytes]  #: the ids of outputs that this team made
    imported: Sequence[bytes]  #: the ids of spent outputs that other teams made
    made: Sequence[Coin]  #: the new outputs that this team keeps


class TeamStore(Protocol):
    """A team's certificates, and the state that follows from them."""

    def count_certified(self) -> int:
        """Return the number of slots with a certificate. They have no gap."""

    def count_applied(self) -> int:
        """Return the number of slots that the state includes."""

    def count_reached(self) -> int:
        """Return the most slots that the state has ever included."""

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

    @property
    def counts(self) -> Mapping[str, SlotCounts]:
        """The counts of each team whose ledger the member has begun to apply."""

    def write_counts(self, team: str, counts: SlotCounts) -> None:
        """Store a team's counts of slots."""

    def open_team(self, team: str) -> TeamStore:
        """Return the part that belongs to one team's ledger."""

    def find_receipt(self, transfer_id: bytes) -> bytes | None:
        """Return a transfer's encoded receipt, if any log has it."""

    def add_coins(self, coins: Iterable[Coin]) -> None:
        """Put outputs into the wallet. It must not hold them yet."""

    def drop_coins(self, team: str, output_ids: Iterable[bytes]) -> list[Coin]:
        """Take those of some outputs out of the wallet that `team` keeps, and return them."""

    def list_own_coins(
        self, issuer: bytes, asset: str, teams: Sequence[str], skipped: Collection[bytes] = ()
    ) -> Iterator[Coin]:
        """Yield the member's coins of an asset in `teams`, largest first, except `skipped` ids."""

    def count_own_coins(
        self, issuer: bytes, asset: str, teams: Sequence[str], min_amount: int, limit: int
    ) -> int:
        """Count up to `limit` of those coins that have at least `min_amount`."""

    def find_coin(self, output_id: bytes) -> Output | None:
        """Return an output of the wallet, if it is there."""

    def list_pads(self) -> list[Coin]:
        """List the unspent pads that the applied ledgers have made and keep."""

    def find_pads(self, issuer: bytes, asset: str, team: str) -> list[Coin]:
        """List up to two of those with one issuer, asset and team. Two are *twins*."""

    def list_holdings(self, asset: str, issuer: bytes) -> list[Holding]:
        """List the member's total of one asset in each team."""

    def has_own_coins(self, team: str) -> bool:
        """Tell whether a team keeps any of the member's own coins."""

    def add_history(self, rows: Sequence[HistoryRow]) -> None:
        """Append those `rows` of one block that the member's history lacks."""

    def add_signed(self, commits: Iterable[tuple[int, bytes]]) -> None:
        """Store the nonces and ids of commits that needed its signature, or a forerunner's."""

    def find_signed(self, nonce: int) -> bytes | None:
        """Return the id of the first such commit with a nonce."""

    def describe_conflict(self) -> DamagedState:
        """Return the error for intact rows that contradict each other, as if one has gone."""

    def set_items_aside(self, reason: str) -> None:
        """Turn all items of the logs into *spares*, and delete the state and the coins.

        A store may take its time. Reads and writes raise `DamagedState` meanwhile, with `reason`.
        """

    def has_spares(self) -> bool:
        """Tell whether a rebuild has begun, and has items left to verify."""

    def find_spare(self, after: int) -> tuple[int, bytes] | None:
        """Return the first spare whose number exceeds `after`, with that number."""

    def drop_spare(self, number: int) -> None:
        """Delete a spare."""

    def count_start(self, after: int = 0) -> int:
        """Return a number that exceeds `after` and all earlier results, once it is committed."""

    def end_step(self) -> None:
        """Commit, unless the host keeps the writes since the last commit safe by itself."""

    def commit(self) -> None:
        """Make all writes since the last call durable, all or nothing."""
