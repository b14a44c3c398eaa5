"""A node's ledgers in an SQLite file: the blocks and receipts, the state, and the wallet."""

import contextlib
import json
import sqlite3
import time
from collections import OrderedDict
from collections.abc import Iterator
from pathlib import Path

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.encoding import DIGEST_BYTES
from tmesh.node.storage import ledger_schema as schema
from tmesh.node.storage.checked_tables import Row
from tmesh.node.storage.ledger_schema import VERSION
from tmesh.node.storage.wallet_tables import StoredCall as StoredCall
from tmesh.node.storage.wallet_tables import WalletTables
from tmesh.payments.receipts import is_receipt
from tmesh.payments.store import BlockChanges, DamagedState, LogId, SlotCounts
from tmesh.payments.transfers import Output, Transfer
from tmesh.support.errors import FileError, InvalidInput, UnknownVersion

_NUMBER_BYTES = 4

#: The newest unspent outputs stay in memory, since most payments spend a recent one's change.
_RECENT_OUTPUTS = 4096

#: A full block changes hundreds of scattered pages. A longer write-ahead log copies each page to
#: the file once for several blocks.
_LOG_PAGES = 8192


class LedgerFile(WalletTables):
    """The `tmesh.payments.store.LedgerStore` of the member with the public key `owner`.

    A `path` of None keeps all in memory. With `read_only`, another program may run the node
    meanwhile. Otherwise a file of version 1 is migrated, which the first `commit` makes durable.

    The attribute `damage` says why opening the file has started a rebuild, or is None.
    """

    def __init__(self, path: Path | None, owner: bytes = b"", *, read_only: bool = False) -> None:
        super().__init__(path, owner, read_only=read_only)
        self.lengths: dict[LogId, int] = {}
        self.counts: dict[str, SlotCounts] = {}
        self.damage: str | None = None
        self._log_ids: dict[LogId, int] = {}
        #: The slots with a certificate, by team.
        self._certified: dict[str, int] = {}
        self._recent = OrderedDict[bytes, Output]()
        with self._translate_errors(), contextlib.ExitStack() as stack:
            stack.callback(self.close)
            ((version,),) = self._query("PRAGMA user_version")
            if not 0 <= version <= VERSION:
                raise UnknownVersion.of(f"{path}: ledger", version)
            if read_only:
                self._open_for_reading(version)
            else:
                self._open_for_writing(version)
            stack.pop_all()

    def open_team(self, team: str) -> "_TeamTables":
        """Return the part that belongs to one team's ledger."""
        return _TeamTables(self, team)

    def write_counts(self, team: str, counts: SlotCounts) -> None:
        """Store a team's counts of slots."""
        self._write_rows(schema.COUNTS, [(team, *counts)], "REPLACE")
        self.counts[team] = counts

    def count_start(self) -> int:
        """Return a number that exceeds all earlier results, once it is committed."""
        # With the time as a floor, the number still grows after the file was lost or restored.
        floor = 0 if self._path is None else int(time.time())
        starts = max(self._read_node()[1] + 1, floor)
        self._write_rows(schema.NODE, [(0, self.owner, starts)], "REPLACE")
        return starts

    def save_copy(self, new: Path, target: Path) -> None:
        """Check each row, and copy the file into `new`, which needs no `-wal` beside it.

        Errors of the copy name the `target`, which `new` will replace.
        """
        for _ in self.scrub() if self._has_checksums else ():
            pass
        new.touch(0o600)
        try:
            with contextlib.closing(sqlite3.connect(new)) as copy:
                self._file.backup(copy)
                copy.execute("PRAGMA journal_mode = DELETE")
        except sqlite3.Error as error:
            raise FileError(f"{target}: {error}") from None

    def continues(self, earlier: "LedgerFile") -> bool:
        """Tell whether an `earlier` file is the same node's, and this one has all its blocks."""
        owner = "SELECT owner FROM node"
        keys = "SELECT key FROM items WHERE log = ?"
        return list(self._query(owner)) == list(earlier._query(owner)) and all(
            self.has_item(log, key)
            for log, log_id in earlier._log_ids.items()
            if log.has_blocks
            for (key,) in earlier._query(keys, log_id)
        )

    # Logs

    def read_item(self, log: LogId, position: int) -> bytes:
        """Return the item at a position of a log."""
        return self._read_item("log = ? AND position = ?", self._log_ids[log], position)[-1]

    def read_checksum(self, log: LogId, length: int) -> bytes:
        """Return the checksum of a log's first `length` items."""
        # A damaged one only costs some fetching, until the scrub finds it.
        query = "SELECT CAST(checksum AS BLOB) FROM items WHERE log = ? AND position = ?"
        for (checksum,) in self._query(query, self._log_ids[log], length - 1):
            if checksum is not None:
                return checksum[:DIGEST_BYTES]
        raise self._describe_damage(schema.ITEMS)

    def has_item(self, log: LogId, key: bytes) -> bool:
        """Tell whether a log has an item with this key."""
        query = "SELECT 1 FROM items WHERE key = ? AND log = ?"
        return bool(list(self._query(query, key, self._log_ids.get(log))))

    def append_item(self, log: LogId, key: bytes, item: bytes, checksum: bytes) -> None:
        """Append an item to a log."""
        log_id = self._log_ids.setdefault(log, len(self._log_ids))
        position = self.lengths.get(log, 0)
        slots = 0
        if log.has_blocks:
            number = int.from_bytes(key[:_NUMBER_BYTES])
            slots = self._certified[log.source] = max(
                self._certified.get(log.source, 0), number + 1
            )
        self._write_rows(schema.ITEMS, [(log_id, position, key, checksum, item)])
        self._write_rows(schema.LOGS, [(log_id, *log, position + 1, slots)], "REPLACE")
        self.lengths[log] = position + 1

    def find_receipt(self, transfer_id: bytes) -> bytes | None:
        """Return a transfer's encoded receipt, if any log has it."""
        row = self._find_row(schema.ITEMS, "key = ?", transfer_id)
        return None if row is None else row[-1]

    def complete_id(self, start: bytes) -> list[bytes]:
        """List up to two ids of known commits that begin with the bytes `start`."""
        query = (
            "SELECT id FROM commits WHERE id BETWEEN ? AND ? UNION "
            "SELECT key FROM items WHERE key BETWEEN ? AND ? AND length(key) = ? LIMIT 2"
        )
        end = start.ljust(DIGEST_BYTES, b"\xff")
        rows = self._query(query, start, end, start, end, DIGEST_BYTES)
        return [transfer_id for (transfer_id,) in rows]

    def list_certificates(self) -> list[bytes]:
        """List all stored certificates unchecked, for a reader that verifies their signatures."""
        items = []
        for log, length in self.lengths.items():
            if log.has_blocks:
                query = "SELECT bytes FROM items WHERE log = ?"
                rows = list(self._query(query, self._log_ids[log]))
                if len(rows) != length:
                    raise self._describe_damage(schema.ITEMS)
                items += [item for (item,) in rows]
        if self._has_checksums:
            items += [item for (item,) in self._query("SELECT bytes FROM spares")]
        # SQLite checks no column's type, so a damaged file can hold any value anywhere.
        if not all(isinstance(item, bytes) for item in items):
            raise self._describe_damage(schema.ITEMS)
        return [item for item in items if not is_receipt(item)]

    def _read_item(self, condition: str, *values: object) -> Row:
        if (row := self._find_row(schema.ITEMS, condition, *values)) is None:
            raise self._describe_damage(schema.ITEMS)
        return row

    # Repairs

    def describe_conflict(self) -> DamagedState:
        """Return the error for intact rows that contradict each other, as if one has gone."""
        return DamagedState(f"{self._path}: it is damaged, since its tables disagree")

    def scrub(self) -> Iterator[None]:
        """Check each row of the file, and yield between short steps."""
        return self._scrub_tables(schema.TABLES)

    def set_items_aside(self) -> None:
        """Turn all items into spares, and delete all that was derived from them."""
        self._write("INSERT INTO spares (bytes) SELECT bytes FROM items ORDER BY rowid")
        for table in schema.REBUILT:
            self._write(f"DELETE FROM {table.name}")
        self._cut_history()
        for cache in (self.lengths, self._log_ids, self._certified, self._recent):
            cache.clear()

    def find_spare(self, after: int) -> tuple[int, bytes] | None:
        """Return the first spare whose number exceeds `after`, with that number."""
        query = (
            "SELECT number, CAST(ifnull(bytes, '') AS BLOB) FROM spares WHERE number > ? "
            "ORDER BY number LIMIT 1"
        )
        rows = list(self._query(query, after))
        return rows[0] if rows else None

    def drop_spare(self, number: int) -> None:
        """Delete a spare."""
        self._write("DELETE FROM spares WHERE number = ?", [(number,)])

    # Opening

    def _open_for_reading(self, version: int) -> None:
        if version == 0:
            raise FileError(f"{self._path}: it holds no ledger")
        self._has_checksums = version == VERSION
        self._file.execute("BEGIN")
        if self._has_checksums:
            self._load_counts()
        self._load_logs()

    def _open_for_writing(self, version: int) -> None:
        if self._path is not None:
            self._path.chmod(0o600)
        self._file.execute("PRAGMA journal_mode = WAL")
        self._file.execute("PRAGMA synchronous = FULL")
        self._file.execute(f"PRAGMA wal_autocheckpoint = {_LOG_PAGES}")
        # Outside a transaction, each query would lock the file, which takes longer than itself.
        self._file.execute("BEGIN")
        if version == 0:
            self._create_tables()
            self.commit()
        elif version == 1:
            self._migrate()
        self._load_counts()
        try:
            self._take_ownership()
            self._load_logs()
        except DamagedState as error:
            self.damage = str(error)
            self.set_items_aside()

    def _create_tables(self) -> None:
        for statement in schema.STATEMENTS:
            self._write(statement)
        self._write_rows(schema.NODE, [(0, self.owner, 0)])

    def _migrate(self) -> None:
        """Keep the calls and the counts of slots. A rebuild then derives all else again."""
        counts = list(self._query("SELECT team, count(*), 0 FROM slots GROUP BY team"))
        for table in ("logs", "slots", "commits", "imports", "outputs", "wallet", "starts"):
            self._write(f"DROP TABLE IF EXISTS {table}")
        for table in ("items", "calls"):
            self._write(f"ALTER TABLE {table} RENAME TO old_{table}")
        self._create_tables()
        self._write_rows(schema.COUNTS, counts)
        self._write("INSERT INTO spares (bytes) SELECT bytes FROM old_items ORDER BY rowid")
        for call_id, request, *entry in self._query("SELECT * FROM old_calls ORDER BY rowid"):
            try:
                self._migrate_call(call_id, request, SignedTransfer(*entry))
            except InvalidInput, ValueError, TypeError, LookupError, AttributeError:
                raise self._describe_damage(schema.CALLS) from None
        for table in ("items", "calls"):
            self._write(f"DROP TABLE old_{table}")

    def _migrate_call(self, call_id: str, request: str, entry: SignedTransfer) -> None:
        paid = Transfer.decode(entry.body).outputs[0]
        _, named_issuer, *_ = json.loads(request)
        self.write_call(call_id, StoredCall(entry, is_bare=not named_issuer))
        if not named_issuer:
            self.write_usual_issuer(paid.asset, paid.issuer)

    def _take_ownership(self) -> None:
        """Record the owner. Of another node's file, only the blocks and receipts may stay."""
        last_owner, starts = self._read_node()
        if self.owner in (last_owner, b""):
            return
        self._write_rows(schema.NODE, [(0, self.owner, starts)], "REPLACE")
        if last_owner:
            for table in (schema.CALLS, schema.NAMES, schema.HISTORY):
                self._write(f"DELETE FROM {table.name}")
            raise DamagedState(f"{self._path}: it was another node's file")

    def _read_node(self) -> Row:
        if (row := self._find_row(schema.NODE, "1")) is None:
            raise self._describe_damage(schema.NODE)
        return row[1:]

    def _load_counts(self) -> None:
        self.counts = {row[0]: SlotCounts(*row[1:]) for row in self._list_rows(schema.COUNTS, "1")}

    def _load_logs(self) -> None:
        for row in list(self._list_rows(schema.LOGS, "1")):
            if len(row) != len(schema.LOGS.columns.split(",")):  # version 1 has no checksum to tell
                raise self._describe_damage(schema.LOGS)
            log_id, source, target, length, slots = row
            log = LogId(source, target)
            self._log_ids[log] = log_id
            self.lengths[log] = length
            if log.has_blocks:
                self._certified[source] = slots


class _TeamTables:
    """The `tmesh.payments.store.TeamStore` of one team in a `LedgerFile`."""

    def __init__(self, file: LedgerFile, team: str) -> None:
        self._file = file
        self._team = team

    def count_certified(self) -> int:
        return self._file._certified.get(self._team, 0)

    def count_applied(self) -> int:
        condition = "team = ? ORDER BY number DESC LIMIT 1"
        row = self._file._find_row(schema.SLOTS, condition, self._team)
        return 0 if row is None else row[1] + 1

    def count_reached(self) -> int:
        return self._file.counts.get(self._team, SlotCounts()).reached

    def read_certificate(self, number: int) -> bytes:
        # The `+` keeps SQLite from walking through the whole log in the order of its positions.
        condition = "key BETWEEN ? AND ? AND +log = ? ORDER BY position"
        start = number.to_bytes(_NUMBER_BYTES)
        log_id = self._file._log_ids.get(LogId(self._team, self._team))
        return self._file._read_item(condition, start, start + b"\xff" * 32, log_id)[-1]

    def find_backed(self, before: int) -> int | None:
        condition = "team = ? AND number < ? AND is_backed ORDER BY number DESC LIMIT 1"
        row = self._file._find_row(schema.SLOTS, condition, self._team, before)
        return None if row is None else row[1]

    def find_output(self, output_id: bytes) -> Output | None:
        output = self._file._recent.get(output_id)
        if output is None and (row := self._file._find_row(schema.OUTPUTS, "id = ?", output_id)):
            output = Output(*row[1:])
        return output if output is not None and output.team == self._team else None

    def find_commit(self, transfer_id: bytes) -> tuple[int, int] | None:
        row = self._file._find_row(schema.COMMITS, "id = ?", transfer_id)
        return (row[2], row[3]) if row is not None and row[1] == self._team else None

    def has_imported(self, output_id: bytes) -> bool:
        row = self._file._find_row(schema.IMPORTS, "id = ?", output_id)
        return row is not None and row[1] == self._team

    def write_slot(self, number: int, changes: BlockChanges | None) -> None:
        file, team = self._file, self._team
        file._write_rows(schema.SLOTS, [(team, number, int(changes is not None))])
        if changes is not None:
            self._write_changes(number, changes)
        counts = file.counts.get(team, SlotCounts())
        if number >= counts.reached:
            file.write_counts(team, counts._replace(reached=number + 1))

    def _write_changes(self, number: int, changes: BlockChanges) -> None:
        file, team = self._file, self._team
        commits = [(transfer_id, team, number, place) for transfer_id, place in changes.commits]
        file._write_rows(schema.COMMITS, commits)
        file._write_rows(schema.IMPORTS, [(output_id, team) for output_id in changes.imported])
        file._write("DELETE FROM outputs WHERE id = ?", list(zip(changes.spent)))
        file._write_rows(schema.OUTPUTS, [(coin.id, *coin.output) for coin in changes.made])
        file.drop_coins(team, [*changes.spent, *changes.imported])
        file.add_coins(coin for coin in changes.made if coin.output.owner == file.owner)
        for output_id in changes.spent:
            file._recent.pop(output_id, None)
        file._recent.update(changes.made)
        while len(file._recent) > _RECENT_OUTPUTS:
            file._recent.popitem(last=False)
