"""A result that a core remembers, with the *readings* of its shadow.

If a call leaves a state's bits as they were, the next call cannot tell that result from the
caller's original, such as the fresh qubit of each collision. The result then has two readings. In
the first, each state comes back. In the second, such a state is new each time. A run must pass in
both.
"""

import functools
import weakref
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.passes import Arrays

#: The shadows of some states: one array, or two if their readings differ.
Readings = Sequence[ComplexArray]

#: Each entry of a result is a multiple of this, also in a joint state of six qubits.
_GRAIN = 2.0**-24

#: An array, and its shape and bytes when a call returned it.
Snapshot = tuple[weakref.ref[ComplexArray], tuple[int, ...], bytes]


class CallShadows(NamedTuple):
    """The shadows of all results of a call."""

    starts: Arrays  #: the call's states in the last reading
    readings: Sequence[Arrays]  #: the results in each reading


class KeptResult:
    """A result, by the number of its `call` and by its `slot` among that call's results."""

    def __init__(
        self, snapshot: Snapshot, call: int, slot: int, find_shadows: Callable[[], CallShadows]
    ) -> None:
        self.array, self.shape, self.data = snapshot
        self.call, self.slot, self._find_shadows = call, slot, find_shadows
        self.is_single = len(self.data) == 16 * self.shape[-1] ** 2

    @property
    def states(self) -> ComplexArray:
        """The matrices (m, n, n)."""
        return flatten(np.ndarray(self.shape, np.complex128, self.data))

    @functools.cached_property
    def hashes(self) -> IntArray:
        """The `hash_matrices` of the `states`."""
        return hash_matrices(self.states)

    @functools.cached_property
    def readings(self) -> Readings:
        """The shadows, in the result's shape."""
        starts, by_reading = self._find_shadows()
        readings, start = [results[self.slot] for results in by_reading], starts[self.slot]
        states = np.ndarray(self.shape, np.complex128, self.data)
        # A look at the first entries settles most results, and far sooner.
        if start.shape[-1] != self.shape[-1] or (
            start.item(0) != states.item(0)
            if self.is_single
            else not np.count_nonzero(start[..., 0, 0] == states[..., 0, 0])
        ):
            return readings
        is_unchanged = (start == states).all(axis=(-2, -1), keepdims=True)
        second = np.where(is_unchanged, states, readings[-1])
        return readings[:1] if np.array_equal(second, readings[0]) else [readings[0], second]

    def locate(self, hashes: IntArray) -> IntArray:
        """Return the row with each of `hashes`, or any row. Of several, take the worst one."""
        if self.is_single or not len(rows := np.flatnonzero(np.isin(self.hashes, hashes))):
            return np.zeros(len(hashes), np.int64)
        errors = self.states[rows] - flatten(self.readings[0])[rows]
        rows = rows[np.lexsort((abs(errors).max(axis=(1, 2)), self.hashes[rows]))]
        return rows[np.searchsorted(self.hashes[rows], hashes, side="right") - 1]


def flatten(x: ComplexArray) -> ComplexArray:
    """View matrices (..., n, n) as (m, n, n)."""
    return x.reshape(-1, *x.shape[-2:])


def list_bits(x: ComplexArray) -> list[bytes]:
    """List the bytes of each of the matrices (..., n, n). Adding 0 turns −0 into 0."""
    data, size = (x + 0j).tobytes(), x.shape[-1] ** 2 * x.itemsize
    if len(data) == size:
        return [data]
    return [data[start : start + size] for start in range(0, len(data), size)]


def hash_matrices(x: ComplexArray) -> IntArray:
    """Return a number for each of the contiguous matrices (m, n, n). Equal ones get the same."""
    parts = x.reshape(-1, x.shape[-1] ** 2).view(np.float64)
    return (parts / _GRAIN).astype(np.int64) @ _list_factors(parts.shape[1])


@functools.cache
def _list_factors(count: int) -> IntArray:
    return np.full(count, 0x5851F42D4C957F2D).cumprod()  # Knuth's multiplier; powers wrap around
