"""Helpers for the kernels that compute with integers."""

from typing import Any

import numpy as np

from tmesh.compiled import inlined
from tmesh.numeric import IntArray


@inlined
def round_even(x: Any, shift: int) -> Any:
    """Round ``x / 2**shift`` as `tmesh.numeric.round_shift` does; `x` is an integer or a `Word`."""
    return (x + ((1 << (shift - 1)) - 1) + ((x >> shift) & 1)) >> shift


def to_plain(array: IntArray) -> IntArray:
    """Return `array` contiguous and writable. Numba would compile again for any other layout."""
    return array if array.flags.carray else np.array(array, order="C")
