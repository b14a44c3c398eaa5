"""The bridge's warnings, at a rate that a bad sensor cannot raise."""

import contextlib
import logging
import re
import time
from collections.abc import Iterator

from tmesh.support.errors import FileError, InvalidInput

log = logging.getLogger("tmesh.ros")

#: Seconds between two warnings about one subject.
WARNING_INTERVAL = 5.0


class ProblemLog:
    """Logs one warning about a subject in each `WARNING_INTERVAL`."""

    def __init__(self) -> None:
        self._quiet_until: dict[str, float] = {}
        self._states: dict[str, str] = {}

    def warn(self, subject: str, reason: str) -> None:
        """Log a warning. `subject` must not vary with the input, as the log remembers each."""
        if (now := time.monotonic()) >= self._quiet_until.get(subject, now):
            self._quiet_until[subject] = now + WARNING_INTERVAL
            log.warning("%s: %s", subject, reason)

    def report(self, subject: str, reason: str) -> None:
        """Log the reason for a lasting problem if more than its figures changed. "" ends it."""
        state = re.sub(r"\d+\.\d+", "", reason)
        if state != self._states.get(subject, ""):
            self._states[subject] = state
            if reason:
                log.warning("%s: %s", subject, reason)

    @contextlib.contextmanager
    def catch(self, subject: str) -> Iterator[None]:
        """Turn bad input or a file's error in a ``with`` block into a warning."""
        try:
            yield
        except (InvalidInput, FileError) as error:
            self.warn(subject, str(error))
