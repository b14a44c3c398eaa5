"""A result that a core remembers, with its shadow."""

import functools
import weakref
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.passes import Arrays

#: A hash reads each number in multiples of this, which is finer than the entries of any result.
_GRAIN = 2.0**-24

#: An array, and its shape and bytes when a call returned it.
Snapshot = tuple[weakref.ref[ComplexArray], tuple[int, ...], bytes]


class CallShadows(NamedTuple):
    """The shadows of a call."""

    starts: Arrays  #: of the states of a single call; empty for another call
    results: Arrays


class KeptResult:
    """A result, by the number of its `call` and by its `slot` among that call's results."""

    def __init__(
        self, snapshot: Snapshot, call: int, slot: int, find_shadows: Callable[[], CallShadows]
    ) -> None:
        self.array, self.shape, self.data = snapshot
        self.call, self.slot, self._find_shadows = call, slot, find_shadows

    @property
    def states(self) -> ComplexArray:
        """The matrices (m, n, n)."""
        return flatten(np.ndarray(self.shape, np.complex128, self.data))

    @functools.cached_property
    def hashes(self) -> IntArray:
        """The `hash_matrices` of the `states`."""
        return hash_matrices(self.states)

    @functools.cached_property
    def _shadows(self) -> CallShadows:
        return self._find_shadows()

    def find_shadows(self, *, renews_unchanged: bool = False) -> ComplexArray:
        """Return the shadows, in the result's shape.

        With `renews_unchanged`, a state is its own shadow if it entered the call with these bits.
        """
        shadows, starts = self._shadows.results[self.slot], self._shadows.starts
        if not (renews_unchanged and starts and starts[self.slot].shape[-1] == self.shape[-1]):
            return shadows
        start, states = starts[self.slot], self.states.reshape(self.shape)
        return np.where((start == states).all(axis=(-2, -1), keepdims=True), states, shadows)

    def locate(self, hashes: IntArray) -> IntArray:
        """Return the row with each of `hashes`, or any row. Of several, take the worst one."""
        if len(self.hashes) == 1 or not len(rows := np.flatnonzero(np.isin(self.hashes, hashes))):
            return np.zeros(len(hashes), np.int64)
        errors = self.states[rows] - flatten(self.find_shadows())[rows]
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
