"""Helpers that several kernels share."""

from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.support.compiled import inlined


@inlined
def round_even(x: Any, shift: int) -> Any:
    """Round ``x / 2**shift`` as `numeric.round_shift` does; `x` is an int or a `ProgramWord`."""
    return (x + ((1 << (shift - 1)) - 1) + ((x >> shift) & 1)) >> shift


def to_plain(array: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Return `array` contiguous and writable. Numba would compile again for any other layout."""
    return array if array.flags.carray else np.array(array, order="C")
