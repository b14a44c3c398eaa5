"""A node's ledgers in an SQLite file: the blocks and receipts, the state, and the wallet."""

import contextlib
import sqlite3
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.storage.archive import OPENING_PATIENCE
from tmesh.payments.store import BlockChanges, LogId
from tmesh.payments.transfers import Coin, Output
from tmesh.support.errors import FileError, UnknownVersion

VERSION = 1

_OUTPUT_COLUMNS = "issuer, asset, amount, owner, team"
_OUTPUT_TABLE = (
    "(id BLOB PRIMARY KEY, issuer BLOB, asset TEXT, amount INTEGER, owner BLOB, team TEXT) "
    "WITHOUT ROWID"
)

_SCHEMA = f"""
BEGIN;
CREATE TABLE logs (id INTEGER PRIMARY KEY, source TEXT, target TEXT, length INTEGER, slots INTEGER);
CREATE TABLE items (
    log INTEGER, position INTEGER, key BLOB, checksum BLOB, bytes BLOB,
    UNIQUE (log, position), UNIQUE (key, log)
);
CREATE TABLE slots (
    team TEXT, number INTEGER, is_backed INTEGER, PRIMARY KEY (team, number)
) WITHOUT ROWID;
CREATE TABLE commits (id BLOB PRIMARY KEY, team TEXT, slot INTEGER, place INTEGER) WITHOUT ROWID;
CREATE TABLE imports (id BLOB PRIMARY KEY, team TEXT) WITHOUT ROWID;
CREATE TABLE outputs {_OUTPUT_TABLE};
CREATE TABLE wallet {_OUTPUT_TABLE};
CREATE INDEX wallet_by_amount ON wallet (owner, issuer, asset, amount);
CREATE TABLE calls (id TEXT PRIMARY KEY, request TEXT, body BLOB, proofs BLOB);
PRAGMA user_version = {VERSION};
COMMIT;
"""

_NUMBER_BYTES = 4

#: The newest unspent outputs stay in memory, since most payments spend a recent one's change.
_RECENT_OUTPUTS = 4096

#: A full block changes hundreds of scattered pages. A longer write-ahead log copies each page to
#: the file once for several blocks.
_LOG_PAGES = 8192


class StoredCall(NamedTuple):
    """The arguments of a call of the wallet, and the last transfer that was signed for it."""

    request: str
    entry: SignedTransfer


class LedgerFile:
    """The `tmesh.payments.store.LedgerStore` of the member with the public key `owner`.

    A `path` of None keeps all in memory. With `read_only`, another program may run the node
    meanwhile. All calls raise `FileError` if the file cannot be used.
    """

    def __init__(self, path: Path | None, owner: bytes = b"", *, read_only: bool = False) -> None:
        self.owner = owner
        self.lengths: dict[LogId, int] = {}
        self._path = path
        self._has_written = False
        self._failure: str | None = None
        self._log_ids: dict[LogId, int] = {}
        #: The slots with a certificate, by team.
        self._certified: dict[str, int] = {}
        self._recent = OrderedDict[bytes, Output]()
        address = ":memory:" if path is None else path.absolute().as_uri()
        with self._translate_errors(), contextlib.ExitStack() as stack:
            mode = "?mode=ro" if read_only else ""
            self._file = sqlite3.connect(
                address + mode, timeout=OPENING_PATIENCE, isolation_level=None, uri=True
            )
            stack.callback(self._file.close)
            self._prepare(read_only)
            # Outside a transaction, each query would lock the file, which takes longer than itself.
            self._file.execute("BEGIN")
            for log_id, source, target, length, slots in self._file.execute("SELECT * FROM logs"):
                log = LogId(source, target)
                self._log_ids[log], self.lengths[log] = log_id, length
                if log.has_blocks:
                    self._certified[source] = slots
            stack.pop_all()

    def open_team(self, team: str) -> "_TeamTables":
        """Return the part that belongs to one team's ledger."""
        return _TeamTables(self, team)

    def commit(self) -> None:
        """Make all writes since the last call durable, all or nothing."""
        if self._has_written:
            with self._guard_write():
                self._file.execute("COMMIT")
                self._file.execute("BEGIN")
            self._has_written = False

    def count_start(self) -> int:
        """Return a number that exceeds all earlier results, once it is committed."""
        # Files of 0.12.0 lack this table, and that release ignores it.
        with self._guard_write():
            self._file.execute("CREATE TABLE IF NOT EXISTS starts (number INTEGER PRIMARY KEY)")
        self._write("INSERT INTO starts DEFAULT VALUES", [()])
        return self._find_row("SELECT max(number) FROM starts")[0]

    def close(self) -> None:
        """Close the file, and drop the writes since the last `commit`."""
        self._file.close()

    # Logs

    def read_item(self, log: LogId, position: int) -> bytes:
        """Return the item at a position of a log."""
        query = "SELECT bytes FROM items WHERE log = ? AND position = ?"
        return self._find_required(query, self._log_ids[log], position)

    def read_checksum(self, log: LogId, length: int) -> bytes:
        """Return the checksum of a log's first `length` items."""
        query = "SELECT checksum FROM items WHERE log = ? AND position = ?"
        return self._find_required(query, self._log_ids[log], length - 1)

    def has_item(self, log: LogId, key: bytes) -> bool:
        """Tell whether a log has an item with this key."""
        query = "SELECT 1 FROM items WHERE key = ? AND log = ?"
        return self._find_row(query, key, self._log_ids.get(log)) is not None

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
        self._write(
            "INSERT INTO items VALUES (?, ?, ?, ?, ?)", [(log_id, position, key, checksum, item)]
        )
        self._write(
            "REPLACE INTO logs VALUES (?, ?, ?, ?, ?)", [(log_id, *log, position + 1, slots)]
        )
        self.lengths[log] = position + 1

    def find_receipt(self, transfer_id: bytes) -> bytes | None:
        """Return a transfer's encoded receipt, if any log has it."""
        row = self._find_row("SELECT bytes FROM items WHERE key = ?", transfer_id)
        return None if row is None else row[0]

    # The wallet

    def add_coins(self, coins: Iterable[Coin]) -> None:
        """Put outputs into the wallet."""
        rows = [(coin.id, *coin.output) for coin in coins]
        self._write("INSERT OR IGNORE INTO wallet VALUES (?, ?, ?, ?, ?, ?)", rows)

    def drop_coins(self, team: str, output_ids: Iterable[bytes]) -> None:
        """Take these outputs out of the wallet, if `team` keeps them."""
        rows = [(output_id, team) for output_id in output_ids]
        self._write("DELETE FROM wallet WHERE id = ? AND team = ?", rows)

    def list_own_coins(self, issuer: bytes, asset: str) -> Iterator[Coin]:
        """Yield the owner's coins of one asset, the largest first."""
        condition = "owner = ? AND issuer = ? AND asset = ? ORDER BY amount DESC"
        return self._list_coins("wallet", condition, self.owner, issuer, asset)

    def list_own_issuers(self, asset: str) -> list[bytes]:
        """List the issuers of the owner's coins with an asset's name."""
        query = "SELECT DISTINCT issuer FROM wallet WHERE owner = ? AND asset = ?"
        with self._translate_errors():
            return [issuer for (issuer,) in self._file.execute(query, (self.owner, asset))]

    def has_own_coins(self, team: str) -> bool:
        """Tell whether a team keeps any of the owner's coins."""
        query = "SELECT 1 FROM wallet WHERE owner = ? AND team = ? LIMIT 1"
        return self._find_row(query, self.owner, team) is not None

    def list_coins(self, owner: bytes) -> list[Coin]:
        """List the known unspent outputs of any key. For another's key, that reads all outputs."""
        tables = ["wallet"] if owner == self.owner else ["wallet", "outputs"]
        coins = {coin for table in tables for coin in self._list_coins(table, "owner = ?", owner)}
        return sorted(coins)

    def find_call(self, call_id: str) -> StoredCall | None:
        """Return the call with this id, if there was one."""
        row = self._find_row("SELECT request, body, proofs FROM calls WHERE id = ?", call_id)
        return None if row is None else StoredCall(row[0], SignedTransfer(*row[1:]))

    def write_call(self, call_id: str, call: StoredCall) -> None:
        """Store a call, in place of any with this id."""
        self._write(
            "REPLACE INTO calls VALUES (?, ?, ?, ?)", [(call_id, call.request, *call.entry)]
        )

    # SQLite

    def _prepare(self, read_only: bool) -> None:
        version = self._file.execute("PRAGMA user_version").fetchone()[0]
        if version not in (0, VERSION):
            raise UnknownVersion.of(f"{self._path}: ledger", version)
        if read_only:
            if version == 0:
                raise FileError(f"{self._path}: it holds no ledger")
            return
        if self._path is not None:
            self._path.chmod(0o600)
        self._file.execute("PRAGMA journal_mode = WAL")
        self._file.execute("PRAGMA synchronous = FULL")
        self._file.execute(f"PRAGMA wal_autocheckpoint = {_LOG_PAGES}")
        if version == 0:
            self._file.executescript(_SCHEMA)

    def _find_row(self, query: str, *values: object) -> Any:
        try:  # a context manager would double the time of this hot path
            return self._file.execute(query, values).fetchone()
        except sqlite3.Error as error:
            raise FileError(f"{self._path}: {error}") from None

    def _find_required(self, query: str, *values: object) -> bytes:
        row = self._find_row(query, *values)
        if row is None:
            raise FileError(f"{self._path}: it is damaged, since an item of a log is missing")
        return row[0]

    def _list_coins(self, table: str, condition: str, *values: object) -> Iterator[Coin]:
        query = f"SELECT id, {_OUTPUT_COLUMNS} FROM {table} WHERE {condition}"
        with self._translate_errors():
            for output_id, *fields in self._file.execute(query, values):
                yield Coin(output_id, Output(*fields))

    def _write(self, statement: str, rows: Sequence[Sequence[object]]) -> None:
        if rows:
            self._has_written = True
            with self._guard_write():
                self._file.executemany(statement, rows)

    @contextlib.contextmanager
    def _guard_write(self) -> Iterator[None]:
        """Refuse all writes after a failed one, since SQLite may have undone their transaction."""
        if self._failure is not None:
            raise FileError(self._failure)
        try:
            yield
        except sqlite3.Error as error:
            self._failure = f"{self._path}: {error}"
            raise FileError(self._failure) from None

    @contextlib.contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise FileError(f"{self._path}: {error}") from None


class _TeamTables:
    """The `tmesh.payments.store.TeamStore` of one team in a `LedgerFile`."""

    def __init__(self, file: LedgerFile, team: str) -> None:
        self._file = file
        self._team = team

    def count_certified(self) -> int:
        return self._file._certified.get(self._team, 0)

    def count_applied(self) -> int:
        query = "SELECT number FROM slots WHERE team = ? ORDER BY number DESC LIMIT 1"
        row = self._file._find_row(query, self._team)
        return 0 if row is None else row[0] + 1

    def read_certificate(self, number: int) -> bytes:
        # The `+` keeps SQLite from walking through the whole log in the order of its positions.
        query = "SELECT bytes FROM items WHERE key BETWEEN ? AND ? AND +log = ? ORDER BY position"
        start = number.to_bytes(_NUMBER_BYTES)
        log_id = self._file._log_ids.get(LogId(self._team, self._team))
        return self._file._find_required(query, start, start + b"\xff" * 32, log_id)

    def find_backed(self, before: int) -> int | None:
        query = (
            "SELECT number FROM slots WHERE team = ? AND number < ? AND is_backed "
            "ORDER BY number DESC LIMIT 1"
        )
        row = self._file._find_row(query, self._team, before)
        return None if row is None else row[0]

    def find_output(self, output_id: bytes) -> Output | None:
        if (recent := self._file._recent.get(output_id)) is not None:
            return recent if recent.team == self._team else None
        query = f"SELECT {_OUTPUT_COLUMNS} FROM outputs WHERE id = ? AND team = ?"
        row = self._file._find_row(query, output_id, self._team)
        return None if row is None else Output(*row)

    def find_commit(self, transfer_id: bytes) -> tuple[int, int] | None:
        query = "SELECT slot, place FROM commits WHERE id = ? AND team = ?"
        return self._file._find_row(query, transfer_id, self._team)

    def has_imported(self, output_id: bytes) -> bool:
        query = "SELECT 1 FROM imports WHERE id = ? AND team = ?"
        return self._file._find_row(query, output_id, self._team) is not None

    def write_slot(self, number: int, changes: BlockChanges | None) -> None:
        file, team = self._file, self._team
        file._write("INSERT INTO slots VALUES (?, ?, ?)", [(team, number, changes is not None)])
        if changes is None:
            return
        commits = [(transfer_id, team, number, place) for transfer_id, place in changes.commits]
        imports = [(output_id, team) for output_id in changes.imported]
        outputs = [(coin.id, *coin.output) for coin in changes.made]
        file._write("INSERT INTO commits VALUES (?, ?, ?, ?)", commits)
        file._write("INSERT INTO imports VALUES (?, ?)", imports)
        file._write("DELETE FROM outputs WHERE id = ?", list(zip(changes.spent)))
        file._write("INSERT INTO outputs VALUES (?, ?, ?, ?, ?, ?)", outputs)
        file.drop_coins(team, [*changes.spent, *changes.imported])
        file.add_coins(coin for coin in changes.made if coin.output.owner == file.owner)
        for output_id in changes.spent:
            file._recent.pop(output_id, None)
        file._recent.update(changes.made)
        while len(file._recent) > _RECENT_OUTPUTS:
            file._recent.popitem(last=False)
