"""Keeps a connection to a board with one process: after a fork, the first that uses it.

A board numbers the words of a session. It would take a second user's words for repeats of the
first one's, and answer them with the first one's replies. So all copies of a link share a count of
its uses. A copy whose own count has fallen behind is refused.
"""

import contextlib
import mmap
import os
import struct
import tempfile
import weakref
from collections.abc import Iterator
from typing import NoReturn

from tmesh.support.errors import LinkError

#: The number of uses, and the id of the last user's process.
_LAYOUT = struct.Struct("QQ")


class _SharedRecord:
    """Memory that forked processes share. Its nameless file can be locked."""

    def __init__(self) -> None:
        if hasattr(os, "memfd_create"):  # it needs no writable folder
            self.descriptor = os.memfd_create("tmesh-link")
        else:
            with tempfile.TemporaryFile() as file:
                self.descriptor = os.dup(file.fileno())
        weakref.finalize(self, os.close, self.descriptor).atexit = False
        os.ftruncate(self.descriptor, _LAYOUT.size)
        self.memory = mmap.mmap(self.descriptor, _LAYOUT.size)


class OwnedLink:
    """The base of all links, which serve one process at a time and cannot be copied."""

    name: str

    def __init__(self, name: str) -> None:
        self.name = name
        self._uses = 0
        self._record = _SharedRecord() if hasattr(os, "fork") else None

    def __getstate__(self) -> NoReturn:
        raise LinkError(f"{self.name}: a link cannot be copied or pickled; threads may share one")

    def _is_owner(self) -> bool:
        """Tell whether this process was the last to use the link."""
        if self._record is None:
            return True
        _, user = _LAYOUT.unpack(self._record.memory)
        return bool(user == os.getpid())

    @contextlib.contextmanager
    def _hold_link(self) -> Iterator[None]:
        """Keep all other processes off the link, in a ``with`` block and from then on.

        Raises `LinkError` if another one has used it meanwhile.
        """
        if self._record is None:
            yield
            return
        # Unlike `flock`, this lock tells a child from its parent.
        os.lockf(self._record.descriptor, os.F_LOCK, 0)
        try:
            uses, user = _LAYOUT.unpack(self._record.memory)
            if uses != self._uses:
                raise LinkError(
                    f"{self.name}: the link belongs to process {user}; "
                    "use threads, or open the core again"
                )
            _LAYOUT.pack_into(self._record.memory, 0, uses + 1, os.getpid())
            try:
                yield
            finally:
                self._uses = uses + 1  # a child that is forked in between stays behind
        finally:
            os.lockf(self._record.descriptor, os.F_ULOCK, 0)
