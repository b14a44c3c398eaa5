"""The float64 value of an array, stored beside the numbers that it belongs to.

One rule keeps a value from going stale: **a matrix that shows other numbers than those means the
numbers that it shows.** So no write needs to be noticed.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

Array = npt.NDArray[Any]

#: Up to so many entries, bytes compare sooner than numbers do.
_FEW_ENTRIES = 1 << 13


class StoredValue(NamedTuple):
    """Two arrays with the shape and the layout of the array that they describe."""

    seen: Array  #: the numbers that it showed when `exact` was stored
    exact: Array


#: Computes a value at its first use, and then always returns the same. It returns None if it can't.
DeferredValue = Callable[[], StoredValue | None]

#: The cheapest form of a new, C-contiguous array's value: the bytes that it shows, and `exact`.
PackedValue = tuple[bytes, Array]


def build_value(shown: Array, exact: Array) -> StoredValue:
    """Return the value of `shown`, which fills its memory. It may keep the array `exact`."""
    seen = shown.copy("K")
    if exact.strides != seen.strides or exact.dtype != seen.dtype:
        exact, given = np.empty_like(seen), exact
        exact[...] = given
    return StoredValue(seen, exact)


def locate_view(view: Array, whole: Array, value: StoredValue) -> StoredValue:
    """Return the views of a `value` that lie where `view` lies in the `whole` array."""
    offset = view.ctypes.data - whole.ctypes.data if view.size else 0
    seen, exact = (
        np.ndarray(view.shape, view.dtype, array.ravel("K"), offset, view.strides)
        for array in value
    )
    return StoredValue(seen, exact)


def is_unchanged(shown: Array, seen: Array) -> bool:
    """Tell whether an array still shows all the numbers that were `seen`."""
    if shown.size <= _FEW_ENTRIES and shown.tobytes() == seen.tobytes():
        return True
    shown = np.asarray(shown)
    if shown.ndim and shown.flags.c_contiguous and seen.flags.c_contiguous:
        shown, seen = shown.view(np.float64), seen.view(np.float64)  # those compare in vectors
    return bool((shown == seen).all())


def choose_exact(shown: Array, value: StoredValue) -> Array:
    """Apply the rule to each matrix of the last two axes."""
    is_same = (shown == value.seen).all(axis=(-2, -1)[-shown.ndim :], keepdims=True)
    exact = shown.copy("K")
    np.copyto(exact, value.exact, where=is_same)
    return exact
