"""An SQLite file whose rows have checksums, since SQLite itself notices no flipped bit in a row."""

import contextlib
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


class TableSchema(NamedTuple):
    """A table whose first `keys` columns identify a row. A last column holds the checksum."""

    name: str
    columns: str
    keys: int = 1
    #: Whether the node can compute the rows again from its blocks.
    is_derived: bool = True
    #: Whether a row can be long, which suits SQLite's tables with a rowid.
    has_long_rows: bool = False

    @property
    def key(self) -> str:
        """The names of the key's columns, for a query."""
        return ", ".join(column.split()[0] for column in self.columns.split(",")[: self.keys])

    @property
    def definition(self) -> str:
        """The statement that creates the table."""
        layout = "" if self.has_long_rows else " WITHOUT ROWID"
        columns = f"{self.columns}, crc INTEGER, PRIMARY KEY ({self.key})"
        return f"CREATE TABLE {self.name} ({columns}){layout}"


class CheckedTables:
    """The connection to the file `path`, or to memory for None. It is always in a transaction.

    All calls raise `FileError` if the file cannot be used. A false checksum in a derived table
    raises its subclass `DamagedState`.
    """

    def __init__(self, path: Path | None, *, read_only: bool) -> None:
        self._path = path
        self._has_written = False
        self._failure: str | None = None
        #: False for a file of an older version, which is opened only to be read.
        self._has_checksums = True
        address = ":memory:" if path is None else path.absolute().as_uri()
        mode = "?mode=ro" if read_only else ""
        with self._translate_errors():
            self._file = sqlite3.connect(
                address + mode, timeout=OPENING_PATIENCE, isolation_level=None, uri=True
            )
        # Damaged text then fails its checksum, and not the query.
        self._file.text_factory = partial(str, encoding="utf-8", errors="replace")

    def commit(self) -> None:
        """Make all writes since the last call durable, all or nothing."""
        if self._has_written:
            with self._guard_write():
                self._file.execute("COMMIT")
                self._file.execute("BEGIN")
            self._has_written = False

    def close(self) -> None:
        """Close the file, and drop the writes since the last `commit`."""
        # SQLite puts off the closing while any cursor is open, and would keep the write lock.
        with contextlib.suppress(sqlite3.Error):
            self._file.rollback()
        self._file.close()

    def _find_row(self, table: TableSchema, condition: str, *values: object) -> Row | None:
        """Return the first row that fits a `condition`, without its checksum."""
        try:  # a context manager would double the time of this hot path
            query = f"SELECT * FROM {table.name} WHERE {condition}"
            row = self._file.execute(query, values).fetchone()
        except sqlite3.Error as error:
            raise FileError(f"{self._path}: {error}") from None
        return None if row is None else self._check_row(table, row)

    def _list_rows(self, table: TableSchema, condition: str, *values: object) -> Iterator[Row]:
        for row in self._query(f"SELECT * FROM {table.name} WHERE {condition}", *values):
            yield self._check_row(table, row)

    def _query(self, query: str, *values: object) -> Iterator[Row]:
        """Yield the rows of any query, unchecked."""
        with self._translate_errors():
            for row in self._file.execute(query, values):  # noqa: UP028 (the file may close first)
                yield row

    def _check_row(self, table: TableSchema, row: Row) -> Row:
        if not self._has_checksums:
            return row
        fields = row[:-1]
        if compute_checksum(fields) != row[-1]:
            raise self._describe_damage(table)
        return fields

    def _describe_damage(self, table: TableSchema) -> FileError:
        reason = f"{self._path}: its table `{table.name}` is damaged"
        if table.is_derived:
            return DamagedState(reason)
        return FileError(f"{reason}, and no block can replace that; restore a backup")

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

    def _write_rows(self, table: TableSchema, rows: Sequence[Row], verb: str = "INSERT") -> None:
        if rows:
            statement = f"{verb} INTO {table.name} VALUES ({'?, ' * len(rows[0])}?)"
            self._write(statement, [(*row, compute_checksum(row)) for row in rows])

    def _write(self, statement: str, rows: Sequence[Row] | None = None) -> None:
        """Run a statement once for each of the `rows`, or else once without any values."""
        if rows is None or rows:
            self._has_written = True
            with self._guard_write():
                if rows is None:
                    self._file.execute(statement)
                else:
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
        except UnicodeDecodeError:  # of a column's name, or of a message that quotes one
            raise FileError(f"{self._path}: its tables' definitions are damaged") from None


def compute_checksum(fields: Iterable[object]) -> int:
    """Return the CRC-32 of a row: of each blob, each text with a quote mark, and each numeral."""
    checksum = 0
    for field in fields:
        if not isinstance(field, bytes):
            field = field.encode() + b"'" if isinstance(field, str) else repr(field).encode()
        checksum = crc32(field, checksum)
    return checksum
