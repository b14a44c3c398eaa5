"""An SQLite file whose rows have checksums, since SQLite itself notices no flipped bit in a row."""

import contextlib
import os
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from zlib import crc32

from tmesh.node.storage.archive import OPENING_PATIENCE
from tmesh.payments.store import DamagedState
from tmesh.support.errors import FileError

Row = tuple[Any, ...]

#: One step of a scrub reads this many rows or bytes, which takes a few milliseconds.
_SCRUBBED_ROWS = 1024
_SCRUBBED_BYTES = 1 << 20

#: Intact rows break no constraint, so such an error is a sign of damage too.
_DAMAGE_CODES = sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_CONSTRAINT


class TableSchema(NamedTuple):
    """A table whose first `keys` columns identify a row. A last column holds the checksum."""

    name: str
    columns: str
    keys: int = 1
    #: Whether a row can be long, which suits SQLite's tables with a rowid.
    has_long_rows: bool = False

    @property
    def key_columns(self) -> list[str]:
        """The names of the key's columns."""
        return [column.split()[0] for column in self.columns.split(",")[: self.keys]]

    @property
    def key(self) -> str:
        """Those names, for a query."""
        return ", ".join(self.key_columns)

    @property
    def key_condition(self) -> str:
        """The condition for a row whose key has one column."""
        return f"{self.columns.partition(' ')[0]} = ?"

    @property
    def definition(self) -> str:
        """The statement that creates the table."""
        layout = "" if self.has_long_rows else " WITHOUT ROWID"
        columns = f"{self.columns}, crc INTEGER, PRIMARY KEY ({self.key})"
        return f"CREATE TABLE {self.name} ({columns}){layout}"


def connect(path: Path | None, *, read_only: bool = False) -> sqlite3.Connection:
    """Open a file, or memory for None. One thread at a time may use the connection."""
    address = ":memory:" if path is None else path.absolute().as_uri()
    if read_only and path is not None:
        # SQLite would create the files `-wal` and `-shm`, which a stopped node does not leave.
        may_change = os.access(path.parent, os.W_OK, effective_ids=True)
        is_immutable = not (may_change or Path(f"{path}-wal").exists())
        address += "?immutable=1" if is_immutable else "?mode=ro"
    file = sqlite3.connect(
        address, timeout=OPENING_PATIENCE, isolation_level=None, check_same_thread=False, uri=True
    )
    # Damaged text then fails its checksum, and not the query.
    file.text_factory = partial(str, encoding="utf-8", errors="replace")
    return file


class CheckedTables:
    """The connection to the file `path`, or to memory for None. It is always in a transaction.

    All calls raise `FileError` if the file cannot be used. A false checksum or a damaged page
    raises its subclass `DamagedState`. So does any call while the attribute `damage` is set.
    """

    def __init__(self, path: Path | None, *, read_only: bool) -> None:
        self._path = path
        self._is_read_only = read_only
        self._has_written = False
        self._failure: FileError | None = None
        #: False for a file of an older version.
        self._has_checksums = True
        self._is_scrubbed = False
        #: Why the file waits to be renewed, or None.
        self.damage: str | None = None
        with self._translate_errors():
            self._connection = connect(path, read_only=read_only)

    @property
    def is_synced(self) -> bool:
        """Whether all writes are on disk."""
        return not self._has_written and self.damage is None

    @property
    def _file(self) -> sqlite3.Connection:
        if self.damage is not None:
            raise DamagedState(self.damage)
        return self._connection

    def commit(self) -> None:
        """Make all writes since the last call durable, all or nothing."""
        if self._has_written and self.damage is None:
            self._write("COMMIT")
            self._write("BEGIN")
            self._has_written = False

    def close(self) -> None:
        """Close the file, and drop the writes since the last `commit`."""
        # SQLite puts off the closing while any cursor is open, and would keep the write lock.
        with contextlib.suppress(sqlite3.Error):
            self._connection.rollback()
        self._connection.close()

    def _find_row(self, table: TableSchema, condition: str, *values: object) -> Row | None:
        """Return the first row that fits a `condition`, without its checksum."""
        try:  # a context manager would double the time of this hot path
            query = f"SELECT * FROM {table.name} WHERE {condition}"
            row = self._file.execute(query, values).fetchone()
        except (sqlite3.Error, UnicodeDecodeError) as error:
            raise self._describe_error(error) from None
        return None if row is None else self._check_row(table, row)

    def _find_by_key(self, table: TableSchema, key: object) -> Row | None:
        """Return the row with a key of one column. A damaged row does not pass as a missing one."""
        row = self._find_row(table, table.key_condition, key)
        if row is None:
            self._check_neighbours(table, key)
        return row

    def _check_neighbours(self, table: TableSchema, *start: object) -> None:
        """Check the rows on both sides of the place at which a search for a key's `start` ends.

        A binary search that a damaged key misleads ends next to that key. So the two checks show
        that a search has missed no row. The end of the scrub makes them needless.
        """
        if self._is_scrubbed:
            return
        columns, marks = ", ".join(table.key_columns[: len(start)]), ", ".join("?" * len(start))
        for side, direction in ("<", "DESC"), (">=", "ASC"):
            order = ", ".join(f"{column} {direction}" for column in table.key_columns)
            self._find_row(table, f"({columns}) {side} ({marks}) ORDER BY {order} LIMIT 1", *start)

    def _list_rows(self, table: TableSchema, condition: str, *values: object) -> Iterator[Row]:
        for row in self._query(f"SELECT * FROM {table.name} WHERE {condition}", *values):
            yield self._check_row(table, row)

    def _query(self, query: str, *values: object) -> Iterator[Row]:
        """Yield the rows of any query, unchecked."""
        try:
            for row in self._file.execute(query, values):  # noqa: UP028 (the file may close first)
                yield row
        except (sqlite3.Error, UnicodeDecodeError) as error:
            raise self._describe_error(error) from None

    def _check_row(self, table: TableSchema, row: Row) -> Row:
        if not self._has_checksums:
            return row
        fields = row[:-1]
        if compute_checksum(fields) != row[-1]:
            raise self._describe_damage(table)
        return fields

    def _describe_damage(self, table: TableSchema) -> DamagedState:
        return DamagedState(f"{self._path}: its table `{table.name}` is damaged")

    def _describe_error(self, error: Exception) -> FileError:
        if isinstance(error, UnicodeDecodeError):  # of a column's name, or of a message with one
            return FileError(f"{self._path}: its tables' definitions are damaged")
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF
        if code == sqlite3.SQLITE_NOTADB and not self._is_read_only:
            return FileError(f"{self._path}: {error}; `tmesh ledger restore` replaces it")
        return (DamagedState if code in _DAMAGE_CODES else FileError)(f"{self._path}: {error}")

    def _scrub_tables(self, tables: Iterable[TableSchema]) -> Iterator[None]:
        """Check each row, and yield between short steps. A row with a damaged key fits no query."""
        rows = size = 0
        for table in tables:
            order = f"ORDER BY {table.key} LIMIT 16"
            later = f"({table.key}) > ({', '.join('?' * table.keys)}) {order}"
            batch = list(self._list_rows(table, f"1 {order}"))
            while batch:
                rows += len(batch)
                size += sum(len(field) for row in batch for field in row if type(field) is bytes)
                if rows >= _SCRUBBED_ROWS or size >= _SCRUBBED_BYTES:
                    rows = size = 0
                    yield
                batch = list(self._list_rows(table, later, *batch[-1][: table.keys]))
                if batch:  # a damaged key makes the search pass over its row
                    self._check_neighbours(table, *batch[0][: table.keys])
            self._find_row(table, f"1 ORDER BY {' DESC, '.join(table.key_columns)} DESC LIMIT 1")
        self._is_scrubbed = True

    def _write_rows(self, table: TableSchema, rows: Sequence[Row], verb: str = "INSERT") -> None:
        if rows:
            statement = f"{verb} INTO {table.name} VALUES ({'?, ' * len(rows[0])}?)"
            self._write(statement, [(*row, compute_checksum(row)) for row in rows])

    def _write(self, statement: str, rows: Sequence[Row] | None = None) -> None:
        """Run a statement once for each of the `rows`, or else once without any values.

        All writes after a failed one fail too, since SQLite may have undone their transaction.
        """
        if rows is not None and not rows:
            return
        file = self._file
        if self._failure is not None:
            raise self._failure
        self._has_written = True
        try:
            if rows is None:
                file.execute(statement)
            else:
                file.executemany(statement, rows)
        except sqlite3.Error as error:
            self._failure = self._describe_error(error)
            raise self._failure from None

    @contextlib.contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, UnicodeDecodeError) as error:
            raise self._describe_error(error) from None


def compute_checksum(fields: Iterable[object]) -> int:
    """Return the CRC-32 of a row: of each blob, each text with a quote mark, and each numeral."""
    checksum = 0
    for field in fields:
        if not isinstance(field, bytes):
            field = field.encode() + b"'" if isinstance(field, str) else b"%r" % field
        checksum = crc32(field, checksum)
    return checksum
