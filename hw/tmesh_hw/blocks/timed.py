"""The interface by which a block declares its latency and initiation interval, in cycles."""

from typing import Protocol, runtime_checkable


@runtime_checkable
class Timed(Protocol):
    """A block with known timing. The tests measure both numbers for each block.

    Where transactions take different times, `latency` and `interval` are methods, and their
    arguments say which transaction is meant.
    """

    @property
    def latency(self) -> object:
        """Cycles from taking a transaction to offering its result."""

    @property
    def interval(self) -> object:
        """Cycles between transactions at full throughput."""
