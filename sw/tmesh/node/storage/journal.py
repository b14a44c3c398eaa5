"""The journal: an append-only file of records that stays valid if its process is killed."""

import contextlib
import errno
import hashlib
import os
import re
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Self

from tmesh.consensus.wire.encoding import octets
from tmesh.support.errors import CorruptJournal, FileError, InvalidInput, UnknownVersion
from tmesh.support.files import named, replacing, sync_folder
from tmesh.support.locks import lock_file

#: The file begins with this, a salt, and the salt's digest. Each record follows as its length (4
#: bytes, little-endian, XOR a mask), its digest and its content. Other agents choose the content,
#: and could make it look like a record. The salt keys mask and digests, so such content neither
#: passes for a record after a torn write nor slows down recovery.
MAGIC = b"tmesh journal 3\n"
#: The first release wrote this version, which has no mask.
_UNMASKED = b"tmesh journal 2\n"
_SALT, _DIGEST = 16, 8
_START = len(MAGIC) + _SALT + _DIGEST
_HEAD = 4 + _DIGEST

#: No record is longer, so a length beyond it is damage.
LARGEST = 1 << 21


class Journal:
    """An append-only file of records, each of which is on disk before `append` returns.

    `records` holds the records that the file had when it was opened, oldest first. Opening drops an
    incomplete last record from an interrupted write, and counts its bytes in `torn`. It then
    rewrites the file, so that all of `records` is on disk in the current format.

    Opening raises `CorruptJournal` if a record before the last is damaged, and `UnknownVersion` for
    an unknown format; the file is then unchanged. It raises ``OSError`` if another process holds
    the lock file `<path>.lock`.

    If a later write raises ``OSError``, the journal continues with its previous records, and the
    call can be retried. However, the failed write may have reached the disk. If the process crashes
    before its next successful write, reopening may therefore find the failed write's records.
    """

    def __init__(self, path: str | Path) -> None:
        self.path = Path(path)
        self.records: list[bytes] = []
        self.torn = 0
        self._file = self._lock = -1
        self._intact = True  # whether the page cache is known to match the disk
        try:
            with named(self.path):
                self._lock = os.open(f"{self.path}.lock", os.O_RDWR | os.O_CREAT, 0o600)
                lock_file(self._lock, timeout=0)
                if self.path.exists():
                    self._open()
                else:
                    self.rewrite([])
        except BaseException:
            self.close()
            raise

    def append(self, record: bytes) -> None:
        """Write one record and wait until it is on disk. A kill leaves all of the record or none.

        Raises ``OSError`` where it cannot be written; the journal is then as before.
        """
        framed = _frame_record(self._salt, record)
        with named(self.path):
            self._check_open()
            if not self._intact:
                self._renew()
            try:
                _write(self._file, framed, self._end)
                self._sync()
            except BaseException:
                self._cut()
                raise
        self._end += len(framed)

    def rewrite(self, records: Sequence[bytes]) -> None:
        """Replace all records by others. A kill leaves the old ones or the new ones.

        Raises ``OSError`` where they cannot be written; the journal is then as before.
        """
        salt = secrets.token_bytes(_SALT)
        with named(self.path):
            self._check_open()
            self._replace(_encode(salt, records))
        self._salt = salt

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file and release its lock."""
        for file in (self._file, self._lock):
            if file >= 0:
                with contextlib.suppress(OSError):
                    os.close(file)
        self._file = self._lock = -1

    def _check_open(self) -> None:
        if self._lock < 0:
            raise FileError(f"{self.path}: the journal is closed")

    def _open(self) -> None:
        """Load an existing journal, drop an incomplete last record, and write the file again.

        A killed process may have left its last record only in the page cache. Rewriting forces that
        record to disk before the caller acts on it.
        """
        data = self.path.read_bytes()
        self._salt, self.records, end = _read(self.path, data)
        self.torn = len(data) - end
        if data.startswith(MAGIC):
            self._replace(data[:end])
        else:
            self.rewrite(self.records)

    def _sync(self) -> None:
        # After a failed fsync the kernel may take pages for clean that never reached the disk, and
        # the next fsync reports success. So nothing more is written to this file, see `_renew`.
        self._intact = False
        os.fsync(self._file)
        self._intact = True

    def _cut(self) -> None:
        """Truncate the file to its last complete record, after a failed write.

        The next record is written at the same offset. If it were shorter than the failed one, stale
        bytes would otherwise remain after it.
        """
        try:
            os.ftruncate(self._file, self._end)
        except OSError:
            self._intact = False

    def _renew(self) -> None:
        """Copy all records into a new file, because an I/O error made the old one unreliable."""
        data = b""
        while len(data) < self._end:
            chunk = os.pread(self._file, self._end - len(data), len(data))
            if not chunk:
                raise CorruptJournal(f"{self.path}: it ends at byte {len(data)}, not {self._end}")
            data += chunk
        if _read(self.path, data)[2] != self._end:
            raise CorruptJournal(f"{self.path}: a record was lost when the disk failed")
        self._replace(data)

    def _replace(self, data: bytes) -> None:
        """Atomically replace the journal file by a new one that holds `data`.

        If this fails, the path may already point to the new file. The old file therefore stays
        open, and the next `append` first copies its records back to the path.
        """
        new = Path(f"{self.path}.new")
        file = os.open(new, os.O_RDWR | os.O_CREAT | os.O_TRUNC, 0o600)
        try:
            _write(file, data, 0)
            os.fsync(file)
            self._intact = False
            new.replace(self.path)
            sync_folder(self.path.parent)
        except BaseException:
            os.close(file)
            with contextlib.suppress(OSError):  # the next one truncates it
                new.unlink(missing_ok=True)
            raise
        old, self._file, self._end, self._intact = self._file, file, len(data), True
        if old >= 0:
            with contextlib.suppress(OSError):  # nothing in it is needed
                os.close(old)


def stored(path: Path) -> list[bytes]:
    """Read a journal's records without locking or changing it; skip an incomplete last record.

    Raises `CorruptJournal` if the header or a record before the last is damaged.
    """
    with named(path):
        return _read(path, path.read_bytes())[1]


def write_whole(path: Path, records: Sequence[bytes]) -> None:
    """Write a journal that nobody has open, in one step. Raises `FileError` if that fails."""
    with replacing(path) as new:
        new.write_bytes(_encode(secrets.token_bytes(_SALT), records))


def _encode(salt: bytes, records: Sequence[bytes]) -> bytes:
    head = MAGIC + salt + _digest(salt, salt)
    return head + b"".join(_frame_record(salt, record) for record in records)


def _write(file: int, data: bytes, at: int) -> None:
    """Write all of `data` at offset `at`, continuing after partial writes."""
    done = 0
    while done < len(data):
        written = os.pwrite(file, data[done:], at + done)
        if not written:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        done += written


def _digest(salt: bytes, data: bytes) -> bytes:
    return hashlib.blake2b(data, digest_size=_DIGEST, key=salt).digest()


def _derive_mask(salt: bytes) -> int:
    """Derive the 32-bit XOR mask for a journal's length fields from the file's random salt.

    Records can contain bytes from other agents. These agents do not know the mask, so they cannot
    craft bytes that look like the start of a record.
    """
    return int.from_bytes(_digest(salt, b"length")[:4], "little")


def _frame_record(salt: bytes, record: bytes) -> bytes:
    if not 0 < len(octets("record", record)) <= LARGEST:
        raise InvalidInput(f"a record has from 1 to {LARGEST} bytes, not {len(record)}")
    size = len(record) ^ _derive_mask(salt)
    return size.to_bytes(4, "little") + _digest(salt, record) + record


def _read_record(salt: bytes, mask: int, data: bytes, at: int) -> bytes | None:
    """Return the record at offset `at`, or None if it is incomplete or damaged."""
    size = int.from_bytes(data[at : at + 4], "little") ^ mask
    if not 0 < size <= min(LARGEST, len(data) - at - _HEAD):
        return None
    record = data[at + _HEAD : at + _HEAD + size]
    return record if data[at + 4 : at + _HEAD] == _digest(salt, record) else None


def _read(path: Path, data: bytes) -> tuple[bytes, list[bytes], int]:
    """Parse a journal's bytes into its salt, its valid records, and the offset of their end."""
    salt = data[len(MAGIC) : len(MAGIC) + _SALT]
    masks = {MAGIC: _derive_mask(salt), _UNMASKED: 0}
    title = re.match(rb"tmesh journal (\d{1,9})\n", data)
    if title and title[0] not in masks:
        raise UnknownVersion.of(f"{path}: journal", int(title[1]))
    if not title or data[:_START] != title[0] + salt + _digest(salt, salt):
        raise CorruptJournal(f"{path}: no journal, or damaged before byte {_START}")
    records, at, mask = [], _START, masks.pop(title[0])
    # The two titles differ in one bit. With the wrong mask, all records would pass for a torn one.
    if any(other != mask and _read_record(salt, other, data, at) for other in masks.values()):
        raise CorruptJournal(f"{path}: no journal: its records are not of the version in its title")
    while at < len(data):
        record = _read_record(salt, mask, data, at)
        if record is None:
            # Records are written one at a time, so a torn write has no valid record after it.
            for later in range(at + 1, len(data) - _HEAD):
                if _read_record(salt, mask, data, later) is not None:
                    raise CorruptJournal(f"{path}: damaged at byte {at}, valid from {later} on")
            break
        records.append(record)
        at += _HEAD + len(record)
    return salt, records, at
