"""Walks the SQLite storage of rosbag2, in any version of its schema."""

import contextlib
import os
import shutil
import sqlite3
import struct
from collections.abc import Iterator
from pathlib import Path

from tmesh_robots.poses.bags.containers import BagChannel, Container, Packet, map_written

#: The first byte of a page that holds a table's rows, and the bytes of each type of integer.
#: See sqlite.org/fileformat.html.
_LEAF, _INTEGER_BYTES = 13, {1: 1, 2: 2, 3: 3, 4: 4, 5: 6, 6: 8, 8: 0, 9: 0}


class Database(Container):
    """A database, which stays as it is. If it must be mended, that happens in `copy`."""

    def __init__(self, path: Path, copy: Path) -> None:
        with path.open("rb") as file:
            page, pages = struct.unpack(">16xH10xI", file.read(32))
        self._page = page if page > 1 else 1 << 16
        # SQLite would read the rest of half a page as zeros.
        size, log = (
            len(map_written(path, self._page)) // self._page * self._page,
            Path(f"{path}-wal"),
        )
        self._has_log = log.is_file() and log.stat().st_size > 0  # as a killed recorder leaves it
        if self._has_log or size != path.stat().st_size:
            path = copy if path == copy else shutil.copyfile(path, copy)
            os.truncate(copy, size)
        if self._has_log:
            shutil.copyfile(log, f"{copy}-wal")
        super().__init__(path)
        self.is_damaged = size < pages * self._page

    def list_foreign_tables(self) -> list[str]:
        """List the tables of an intact database that is no bag; none for a bag, or in doubt."""
        errors = sqlite3.DatabaseError, UnicodeDecodeError  # an error may quote a damaged schema
        with contextlib.suppress(*errors), self._connect() as database:
            query = "SELECT name FROM sqlite_master WHERE type = 'table'"
            tables = [str(name) for (name,) in database.execute(query)]
            if not self.is_damaged and {"topics", "schema"}.isdisjoint(tables):
                return tables
        return []

    def _connect(self) -> contextlib.closing[sqlite3.Connection]:
        uri = self._path.absolute().as_uri() + "?immutable=1" * (not self._has_log)
        return contextlib.closing(sqlite3.connect(uri, uri=True))

    def _walk(self) -> Iterator[Packet]:
        last = 0
        try:
            with self._connect() as database:
                database.execute("PRAGMA writable_schema=ON")  # accepts a file that is too short
                self._read_channels(database)
                query = "SELECT rowid, topic_id, timestamp, data FROM messages NOT INDEXED"
                for row, number, time, data in database.execute(query):
                    if isinstance(time, int) and isinstance(data, bytes):
                        last = row
                        yield number, time, data
                    else:
                        self.is_damaged = True
        except sqlite3.DatabaseError:
            self.is_damaged = True
            yield from self._salvage_rows(last)

    def _read_channels(self, database: sqlite3.Connection) -> None:
        database.text_factory, definitions = lambda text: text.decode(errors="replace"), {}
        with contextlib.suppress(sqlite3.DatabaseError):  # the table came with Iron
            columns = "topic_type, CAST(encoded_message_definition AS TEXT)"
            definitions = dict(database.execute(f"SELECT {columns} FROM message_definitions"))
        query = "SELECT id, name, type, serialization_format FROM topics"
        for number, *cells in database.execute(query):
            topic, name, encoding = map(str, cells)
            self.channels[number] = BagChannel(topic, name, encoding, definitions.get(name) or "")

    def _salvage_rows(self, last: int) -> Iterator[Packet]:
        """Yield the messages after the row `last` from the pages themselves.

        The pages that lead to the first rows lie megabytes after them, so a cut can hide all.
        """
        data = map_written(self._path, self._page)
        for start in range(self._page, len(data) - self._page + 1, self._page):
            page = data[start : start + self._page]
            if page[0] != _LEAF:
                continue
            with contextlib.suppress(IndexError, KeyError, struct.error):  # as for other tables
                for offset in struct.unpack_from(f">{page[3] << 8 | page[4]}H", page, 8):
                    row, packet = _read_row(page, offset)
                    if packet and row > last:
                        last = row
                        yield packet


def _read_row(page: memoryview, offset: int) -> tuple[int, Packet | None]:
    """Return a row's number, and its message unless that runs on to other pages."""
    numbers = []
    for _ in range(7):  # the row's size and number, its header's size, and the types of its cells
        number = 0
        while page[offset] & 128:
            number, offset = number << 7 | page[offset] & 127, offset + 1
        numbers.append(number << 7 | page[offset])
        offset += 1
    size, row, header, _, topic, time, blob = numbers
    middle = offset + _INTEGER_BYTES[topic]
    start = middle + _INTEGER_BYTES[time]
    length, is_text = divmod(blob - 12, 2)
    if is_text or size != header + start - offset + length or size > len(page) - 35:
        return row, None
    channel = int.from_bytes(page[offset:middle], "big") + (topic == 9)  # this type means 1
    return row, (channel, int.from_bytes(page[middle:start], "big"), page[start : start + length])
