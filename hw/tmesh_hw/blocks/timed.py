"""The interface by which a block declares its latency and initiation interval, in cycles."""

from typing import Protocol, runtime_checkable


@runtime_checkable
class Timed(Protocol):
    """A hardware block that declares its `latency` and `interval`, which tests then verify.

    If a block's timing depends on the kind of input, both are methods, and their arguments describe
    that input.
    """

    @property
    def latency(self) -> object:
        """Cycles from taking a transaction to offering its result."""

    @property
    def interval(self) -> object:
        """Cycles between transactions at full throughput."""
