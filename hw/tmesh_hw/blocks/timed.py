"""The interface by which a block declares its latency and initiation interval, in cycles."""

from typing import Protocol, runtime_checkable


@runtime_checkable
class Timed(Protocol):
    """A hardware block that declares its timing in clock cycles, so that tests can verify it.

    `latency` is the time from an input to its result. `interval` is the time between two inputs at
    full throughput. If the timing depends on the kind of input, both are methods, and their
    arguments describe that input.
    """

    @property
    def latency(self) -> object:
        """Cycles from taking a transaction to offering its result."""

    @property
    def interval(self) -> object:
        """Cycles between transactions at full throughput."""
