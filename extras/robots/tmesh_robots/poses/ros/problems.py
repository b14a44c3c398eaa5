"""The bridge's warnings, at a rate that a bad sensor cannot raise."""

import contextlib
import logging
import re
import time
from collections import Counter
from collections.abc import Iterator

from tmesh.support.errors import FileError, InvalidInput

log = logging.getLogger("tmesh.ros")

#: Seconds between two warnings about one subject.
WARNING_INTERVAL = 5.0

#: The most frames and topics whose publishers the log compares.
MAX_SOURCES = 4096


class ProblemLog:
    """Counts the warnings about a subject, and logs one in each `WARNING_INTERVAL`."""

    def __init__(self) -> None:
        self._quiet_until: dict[str, float] = {}
        self._counts = Counter[str]()
        self._states: dict[str, str] = {}
        #: The last two different publishers of each frame or topic.
        self._publishers: dict[str, list[int]] = {}

    def warn(self, subject: str, reason: str) -> None:
        """Log a warning. `subject` must not vary with the input, as the log remembers each."""
        self._counts[subject] += 1
        if (now := time.monotonic()) >= self._quiet_until.get(subject, now):
            self._quiet_until[subject] = now + WARNING_INTERVAL
            total = self._counts[subject]
            log.warning("%s: %s%s", subject, reason, f" ({total:,} so far)" * (total > 1))

    def report(self, subject: str, reason: str) -> None:
        """Log the reason for a lasting problem if more than its figures changed. "" ends it."""
        state = re.sub(r"\d+\.\d+", "", reason)
        if state != self._states.get(subject, ""):
            self._states[subject] = state
            if reason:
                log.warning("%s: %s", subject, reason)

    def check_publisher(self, name: str, publisher: int) -> None:
        """Warn if programs take turns with a frame or topic, as robots with equal names do."""
        if len(self._publishers) > MAX_SOURCES:
            self._publishers.clear()
        last = self._publishers.setdefault(name, [publisher])
        if publisher != last[-1]:
            if publisher in last:
                fix = "give each robot its own frames and topics, or see --remap"
                self.warn("messages are mixed", f"several programs publish {name!r}: {fix}")
            last[:] = last[-1], publisher

    @contextlib.contextmanager
    def catch(self, subject: str) -> Iterator[None]:
        """Turn bad input or a file's error in a ``with`` block into a warning."""
        try:
            yield
        except (InvalidInput, FileError) as error:
            self.warn(subject, str(error))
