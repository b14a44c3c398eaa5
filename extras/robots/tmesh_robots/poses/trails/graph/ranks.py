"""Order statistics, which a few liars cannot steer. Each works along the first axis."""

from typing import Any

import numpy.typing as npt

from tmesh.core.numeric import FloatArray
from tmesh.support.compiled import inlined


def find_supported(values: npt.NDArray[Any], faults: int) -> Any:
    """Return the (f + 1)th greatest of the robots' `values`, which one honest robot reaches.

    With f values or fewer, the least stands in. Without any, the result is 0.
    """
    ranked = values.copy()
    ranked.sort(axis=0)
    return ranked[max(len(values) - faults - 1, 0)] if len(values) else 0.0


def find_median(values: npt.NDArray[Any]) -> Any:
    """Return the lower median."""
    return find_supported(values, len(values) // 2)


def find_upper_median(values: npt.NDArray[Any]) -> Any:
    """Return the upper median."""
    return find_supported(values, (len(values) - 1) // 2)


@inlined
def select_supported(values: FloatArray, count: int, faults: int) -> float:
    """Do `find_supported` within a kernel, for the first `count` `values`. This reorders them."""
    rank, low, high, pivot = max(count - faults - 1, 0), 0, count, 0.0
    while low <= rank < high:
        # A partition without branches, first of the lesser values and then of the equal ones
        pivot, border = values[(low + high) // 2], low
        for k in range(low, high):
            value = values[k]
            values[k], values[border] = values[border], value
            border += value < pivot
        if rank < border:
            high = border
            continue
        low = border
        for k in range(border, high):
            value = values[k]
            values[k], values[low] = values[low], value
            low += not value > pivot
    return pivot


@inlined
def sort_columns(values: FloatArray) -> None:
    """Sort each column of a few rows in place, without branches, so that columns share vectors."""
    for end in range(1, len(values)):
        for k in range(end, 0, -1):
            lower, upper = values[k - 1], values[k]
            for h in range(len(lower)):
                lower[h], upper[h] = min(lower[h], upper[h]), max(lower[h], upper[h])
