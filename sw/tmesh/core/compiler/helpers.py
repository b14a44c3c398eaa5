"""Helpers that several kernels share."""

import ctypes
import math
from typing import Any

import numpy as np
import numpy.typing as npt

Int32Array = npt.NDArray[np.int32]

#: The bits of each count, where a kernel returns several in one integer.
COUNT_BITS = 32


def to_plain(array: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Return `array` contiguous and writable. Numba would compile again for any other layout."""
    return array if array.flags.carray else np.array(array, order="C")


def repeat_number(number: np.generic, *shape: int) -> npt.NDArray[Any]:
    """Return a read-only array that stores `number` once, faster than ``np.broadcast_to``."""
    return np.ndarray(shape, number.dtype, number.tobytes(), strides=[0] * len(shape))


def allocate_aligned(shape: tuple[int, ...], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
    """Return an empty array in which no vector straddles two lines of the processor's cache."""
    memory = np.empty(math.prod(shape) * np.dtype(dtype).itemsize + 64, dtype=np.uint8)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory.data))  # `memory.ctypes` is slower
    return np.ndarray(shape, dtype, memory, -address % 64)


def copy_aligned(rows: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Copy `rows` into an array from `allocate_aligned`."""
    copy = allocate_aligned(rows.shape, rows.dtype)
    copy[...] = rows
    return copy
