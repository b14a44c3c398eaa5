"""An append-only file of a campaign's results, with one line of JSON for each."""

import contextlib
import errno
import json
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Self

from tmesh.support.errors import FileError, InvalidInput
from tmesh.support.files import check_writable, named, sync_folder
from tmesh.support.locks import lock_file

#: The first bytes of each line.
BEGIN = b'{"tmesh run": "'

#: The bytes of a line, or zeros for the blocks that a power failure kept from the disk.
_WRITTEN_OR_LOST = re.compile(rb"[ -~\0]*\n?")

#: The errors of a file system without locks, or without a sync of folders, as clusters have them.
_UNSUPPORTED = (errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOLCK, errno.EINVAL)


class Store:
    """A file of results, looked up by key. Each added result survives a crash or a power failure.

    Opening the file repairs the damage of an interrupted write. It removes an incomplete last line,
    and skips lines that a power failure left with NUL bytes in them.

    Raises `FileError` if the file cannot be written, or if another process is adding to it. Raises
    `InvalidInput`, and leaves the file unchanged, if it holds anything but results. If `add` fails,
    the store closes.
    """

    def __init__(self, path: str | Path) -> None:
        self.path = Path(path)
        #: As JSON, which takes a quarter of the memory, and which no caller can change.
        self._results: dict[str, str] = {}
        check_writable(self.path)
        with named(self.path):
            if self.path.exists() and not self.path.is_file():
                raise FileError(f"{self.path}: results need a regular file")
            self._file = self.path.open("a+b", buffering=0)
        try:
            with named(self.path):
                self._lock()
                self._read()
                with _if_supported():
                    sync_folder(self.path.parent)
        except BaseException:
            self._file.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *reason: object) -> None:
        self._file.close()

    def __contains__(self, key: object) -> bool:
        return key in self._results

    def __getitem__(self, key: str) -> Any:
        return json.loads(self._results[key])

    def count_results(self) -> int:
        """Count the results of all campaigns that have used the file."""
        return len(self._results)

    def add(self, key: str, result: object, about: object = None) -> None:
        """Append a JSON result under `key`. `about` describes the run for readers of the file."""
        self.add_all([(key, result, about)])

    def add_all(self, runs: Iterable[tuple[str, object, object]]) -> None:
        """Append several results like `add`, but wait for the disk only once."""
        entries = [{"tmesh run": key, "about": about, "result": end} for key, end, about in runs]
        lines = "".join(f"{json.dumps(entry, allow_nan=False)}\n" for entry in entries)
        if self._file.closed:
            raise FileError(f"{self.path}: the store is closed")
        try:
            with named(self.path):
                self._write(lines.encode())
        except BaseException:  # a line after an incomplete one would damage both
            self._file.close()
            raise
        for entry in entries:
            self._remember(entry)

    def _write(self, data: bytes) -> None:
        left = memoryview(data)
        while left:
            left = left[self._file.write(left) :]
        os.fsync(self._file)

    def _lock(self) -> None:
        try:
            with _if_supported():
                lock_file(self._file, timeout=0)
        except BlockingIOError:
            raise FileError(f"{self.path}: another process is adding results") from None

    def _read(self) -> None:
        with open(self._file.fileno(), "rb", closefd=False) as lines:
            lines.seek(0)
            line, is_result = b"", False
            for number, line in enumerate(lines, 1):
                is_result = self._load_line(line)
                if not (is_result or line.isspace() or _is_interrupted(line)):
                    raise InvalidInput(f"{self.path}: line {number} is no result")
            end = lines.tell()
        if not line or line.endswith(b"\n"):
            return
        if is_result:
            self._write(b"\n")
        else:
            self._file.truncate(end - len(line))

    def _load_line(self, line: bytes) -> bool:
        """Load a line into memory if it is a result, and tell whether it was."""
        if not line.startswith(BEGIN):
            return False
        try:
            self._remember(json.loads(line))
        except ValueError, KeyError, TypeError, RecursionError:
            return False
        return True

    def _remember(self, entry: dict[str, Any]) -> None:
        self._results[entry["tmesh run"]] = json.dumps(entry["result"])


def _is_interrupted(line: bytes) -> bool:
    """Tell whether an invalid line of a results file is just the remains of an interrupted write.

    A killed process leaves a truncated line. A power failure may leave NUL bytes in place of data.
    """
    head, zero, _ = line.partition(b"\0")
    if not (head.startswith(BEGIN) or BEGIN.startswith(head)):
        return False
    if not zero:
        return not line.endswith(b"\n")
    return bool(_WRITTEN_OR_LOST.fullmatch(line))


@contextlib.contextmanager
def _if_supported() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise
