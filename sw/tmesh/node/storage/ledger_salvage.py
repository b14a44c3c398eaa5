"""Reads from a ledger's file all that no block derives, however damaged its other parts are.

No query here uses an index or a derived table. A rebuild and a restore copy these rows into a new
file, since SQLite can neither empty nor drop a table whose pages are damaged.
"""

import contextlib
import json
import sqlite3
from collections.abc import Iterator

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.storage import ledger_schema as schema
from tmesh.node.storage.checked_tables import Row, TableSchema, compute_checksum
from tmesh.node.storage.wallet_tables import StoredCall
from tmesh.payments.transfers import Transfer
from tmesh.support.errors import InvalidInput

#: No certificate or receipt is shorter, which bounds the number of a file's items.
_MIN_ITEM_BYTES = 128

_READ_ERRORS = sqlite3.Error, UnicodeDecodeError


def list_items(file: sqlite3.Connection) -> Iterator[bytes]:
    """Yield the blocks and receipts that can be read, unchecked and in their old order.

    Empty bytes stand for none, so that the caller can end a long search.
    """
    yield from _list_bytes(file, "items")
    if _read_version(file) > 1:
        yield from _list_bytes(file, "spares")


def list_calls(file: sqlite3.Connection) -> Iterator[tuple[str, StoredCall] | None]:
    """Yield each call with its id. None stands for one or more damaged calls."""
    if _read_version(file) == 1:
        yield from _list_first_calls(file)
        return
    for row in list_rows(file, schema.CALLS):
        yield row and (row[0], StoredCall(SignedTransfer(*row[2:4]), bool(row[4])))


def list_names(file: sqlite3.Connection) -> Iterator[Row | None]:
    """Yield each bare asset name with its issuer. None stands for one or more damaged names."""
    if _read_version(file) > 1:
        yield from list_rows(file, schema.NAMES)
        return
    for _, call in filter(None, _list_first_calls(file)):
        if call.is_bare:
            paid = Transfer.decode(call.entry.body).outputs[0]
            yield paid.asset, paid.issuer


def list_history(file: sqlite3.Connection) -> Iterator[Row]:
    """Yield the rows of the history before the first damaged or missing one."""
    for position, row in enumerate(list_rows(file, schema.HISTORY), 1):
        if row is None or row[0] != position:
            return
        yield row


def list_rows(file: sqlite3.Connection, table: TableSchema) -> Iterator[Row | None]:
    """Yield a table's rows without their checksums. None stands for one or more damaged rows."""
    try:
        for row in file.execute(f"SELECT * FROM {table.name} NOT INDEXED"):
            yield row[:-1] if compute_checksum(row[:-1]) == row[-1] else None
    except _READ_ERRORS:
        yield None


def _read_version(file: sqlite3.Connection) -> int:
    version: int = file.execute("PRAGMA user_version").fetchone()[0]
    return version


def _list_bytes(file: sqlite3.Connection, table: str) -> Iterator[bytes]:
    query = f"SELECT CAST(ifnull(bytes, '') AS BLOB) FROM {table} NOT INDEXED"
    with contextlib.suppress(*_READ_ERRORS):
        for (item,) in file.execute(query):
            yield item
        return
    # A damaged page has ended the scan, so each row is sought alone. Repeats do no harm.
    pages, page_bytes = (
        file.execute(f"PRAGMA {name}").fetchone()[0] for name in ("page_count", "page_size")
    )
    for number in range(1, pages * page_bytes // _MIN_ITEM_BYTES):
        row = None
        with contextlib.suppress(*_READ_ERRORS):
            row = file.execute(f"{query} WHERE rowid = ?", [number]).fetchone()
        yield b"" if row is None else row[0]


def _list_first_calls(file: sqlite3.Connection) -> Iterator[tuple[str, StoredCall] | None]:
    """Yield the calls of version 1, which has no checksums."""
    try:
        for call_id, request, body, proofs in file.execute("SELECT * FROM calls ORDER BY rowid"):
            _, named_issuer, *_ = json.loads(request)
            _ = Transfer.decode(body).outputs[0]
            yield call_id, StoredCall(SignedTransfer(body, proofs), is_bare=not named_issuer)
    except sqlite3.Error, InvalidInput, ValueError, TypeError, LookupError:
        yield None
