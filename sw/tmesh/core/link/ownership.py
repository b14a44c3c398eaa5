"""Keeps a connection to a board with the one object and process that opened it.

A board numbers the words of a session. It would take a second user's words for repeats of the
first one's, and answer them with the first one's replies.
"""

import os
from typing import NoReturn

from tmesh.support.errors import LinkError


class OwnedLink:
    """The base of all links. An open link refuses a forked process, and no link can be copied."""

    name: str

    #: The id of the process that has the link open.
    _owner: int | None = None

    def __getstate__(self) -> NoReturn:
        raise LinkError(f"{self.name}: a link cannot be copied or pickled; threads may share one")

    def _is_inherited(self) -> bool:
        return self._owner not in (None, os.getpid())

    def _check_owner(self) -> None:
        if self._is_inherited():
            raise LinkError(
                f"{self.name}: the link belongs to process {self._owner}; "
                "use threads, or open the board only in the worker"
            )
