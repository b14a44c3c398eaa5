"""Recordings: files with a tick's certificate on each line, in hexadecimal."""

import io
import math
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from tmesh.consensus.streams.certificate import TICK_CERTIFICATE, TickCertificate
from tmesh.consensus.wire.bitmasks import BYTES
from tmesh.support import checks
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh.support.files import check_writable, named, peek_bytes

#: The least bound on a recording's two files together.
MIN_RECORD_BYTES = 10_000

#: The first bytes of each encoded certificate of a tick: an array of nine, and its tag.
_START = b"\x89\x78\x18" + TICK_CERTIFICATE.encode()


class Recorder:
    """Appends certificates to the file `path`, which keeps its earlier lines.

    Without `max_bytes`, all certificates stay. Otherwise, at half of that size, the file replaces
    the one with the further suffix `.1`, and a new one begins. Raises `InvalidInput` if either file
    holds anything else, and `FileError` if it cannot be written.
    """

    def __init__(self, path: str | Path, max_bytes: int | None = None) -> None:
        self._path, self._older = Path(path), Path(f"{path}.1")
        self._limit = math.inf
        if max_bytes is not None:
            self._limit = checks.integer("record_bytes", max_bytes, MIN_RECORD_BYTES) // 2
        check_writable(self._path)
        for existing in filter(Path.exists, (self._path, self._older)):
            if not existing.is_file() or not _START.hex().encode().startswith(_read_head(existing)):
                raise InvalidInput(f"record: {existing} exists, and is no recording")
        with named(self._path), self._path.open("a+b") as file:
            file.truncate(_find_last_line_end(file))  # a kill may have torn the last line

    def add(self, certificate: TickCertificate) -> None:
        """Append a certificate. Raises `TMeshError` if that fails, or if it is too long."""
        line = certificate.encoded.hex().encode() + b"\n"
        if len(line) > self._limit:
            raise InvalidInput(f"record_bytes: one certificate needs {2 * len(line):,}")
        with named(self._path):
            if self._path.exists() and self._path.stat().st_size + len(line) > self._limit:
                self._path.replace(self._older)
            with self._path.open("ab") as file:
                file.write(line)


def holds_ticks(path: Path) -> bool:
    """Tell whether a file is a recording, or a tick's certificate. A pipe is left unread."""
    return peek_bytes(path).startswith(_START[:-1])  # `TickCertificate.decode` judges the version


def read_certificates(file: io.BufferedReader) -> Iterator[TickCertificate]:
    """Decode a recording, or one encoded certificate, without verifying the signatures.

    Raises `InvalidCertificate` for other bytes.
    """
    if file.peek(1).startswith(_START[:1]):
        yield TickCertificate.decode(file.read(BYTES))
        return
    with io.TextIOWrapper(file, "utf-8-sig", "replace") as text:
        for number, line in enumerate(iter(partial(text.readline, 2 * BYTES), ""), 1):
            if "\0" in line or "\N{REPLACEMENT CHARACTER}" in line:
                cause = "it is damaged or not UTF-8; save the file in UTF-8"
                raise InvalidCertificate(f"line {number}: {cause}")
            try:
                if line.strip():
                    yield TickCertificate.decode(bytes.fromhex(line))
            except ValueError as error:
                reason = error if isinstance(error, InvalidCertificate) else "it is not hexadecimal"
                cause = "" if line.endswith("\n") else " (a kill may have cut it off)"
                raise InvalidCertificate(f"line {number}{cause}: {reason}") from None


def _read_head(path: Path) -> bytes:
    with named(path), path.open("rb") as file:
        return file.read(2 * len(_START))


def _find_last_line_end(file: io.BufferedRandom) -> int:
    end = file.seek(0, io.SEEK_END)
    while end:
        start = file.seek(max(0, end - io.DEFAULT_BUFFER_SIZE))
        if (newline := file.read(end - start).rfind(b"\n")) >= 0:
            return start + newline + 1
        end = start
    return 0
