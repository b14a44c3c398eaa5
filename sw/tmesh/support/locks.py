"""The one lock between processes: `flock` on an open file.

The libraries lock only a path, which they open for writing. These callers also lock a folder, a
read-only program, and a log that a child inherits.
"""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

#: The seconds between two tries, since a blocking `flock` has no timeout.
POLL = 0.05


def lock_file(file: IO[Any] | int, timeout: float | None = None) -> None:
    """Lock `file` until it is closed. Raise `BlockingIOError` after `timeout` seconds."""
    import fcntl  # Windows lacks it, but can drive a board

    deadline = time.monotonic() + (timeout or 0)
    while time.monotonic() < deadline:
        with contextlib.suppress(BlockingIOError):
            return fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        time.sleep(POLL)
    return fcntl.flock(file, fcntl.LOCK_EX | (0 if timeout is None else fcntl.LOCK_NB))


def unlock_file(file: IO[Any] | int) -> None:
    """Release the lock. Closing `file` does not suffice if a forked child shares it."""
    import fcntl

    fcntl.flock(file, fcntl.LOCK_UN)


@contextlib.contextmanager
def hold_lock(path: Path, timeout: float | None = None) -> Iterator[None]:
    """Lock the file `path`, which is created if it is missing, during a ``with`` block."""
    with path.open("a") as file:
        lock_file(file, timeout)
        try:
            yield
        finally:
            unlock_file(file)
