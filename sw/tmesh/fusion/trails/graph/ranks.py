"""Order statistics, which a few liars cannot steer. Each works along the first axis."""

from typing import Any

import numpy as np
import numpy.typing as npt


def find_supported(values: npt.NDArray[Any], faults: int) -> Any:
    """Return the (f + 1)th greatest of the robots' `values`, which one honest robot reaches.

    With f values or fewer, the least stands in. Without any, the result is 0.
    """
    return np.sort(values, axis=0)[max(len(values) - faults - 1, 0)] if len(values) else 0.0


def find_median(values: npt.NDArray[Any]) -> Any:
    """Return the lower median."""
    return find_supported(values, len(values) // 2)


def find_upper_median(values: npt.NDArray[Any]) -> Any:
    """Return the upper median."""
    return find_supported(values, (len(values) - 1) // 2)
