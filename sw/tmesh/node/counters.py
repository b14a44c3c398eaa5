"""The counters of the decisions that a node's users have asked for."""

import contextlib
import dataclasses
import time
from collections.abc import Iterator


@dataclasses.dataclass
class DecisionCounters:
    """The fields are entries of the node's status. They last as long as its `Node` object."""

    #: The certificates that callers have waited for, and the sum of those waits.
    decided: int = 0
    decided_seconds: float = 0.0
    #: The ticks of streams that ended with a certificate, and without one.
    certified_ticks: int = 0
    dropped_ticks: int = 0

    @contextlib.contextmanager
    def count_wait(self) -> Iterator[None]:
        """Count the decision that a `with` block waits for, unless the block fails."""
        start = time.monotonic()
        yield
        self.decided += 1
        self.decided_seconds += time.monotonic() - start

    def count_tick(self, is_certified: bool) -> None:
        """Count a tick that has ended."""
        if is_certified:
            self.certified_ticks += 1
        else:
            self.dropped_ticks += 1
