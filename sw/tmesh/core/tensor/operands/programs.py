"""Prepared programs: work on gates and indices is done once, and found again by their bytes.

All cores share one cache. It holds no states and no results, so it changes only a call's speed.
"""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

#: The bytes that a cache holds at most, by default. One entry may take a quarter of them.
CAPACITY = 32 << 20

#: Each entry counts as at least so many bytes, which bounds the number of small ones.
_MIN_ENTRY_BYTES = 32 << 10

#: A key has at most about so many bytes of an array, since hashing is slower than comparing.
_SAMPLED_BYTES = 1 << 11


class BoundedCache(dict[Any, Any]):
    """A dictionary that starts over when it is full. So a hit needs no bookkeeping and no lock."""

    def __init__(self, capacity: int = CAPACITY) -> None:
        self._capacity, self._size = capacity, 0

    def store(self, key: Any, entry: Any, size: int) -> None:
        """Keep an `entry` that holds so many bytes, unless it is too large."""
        if size > self._capacity // 4:
            return
        if self._size + size + _MIN_ENTRY_BYTES > self._capacity:
            self.clear()
            self._size = 0
        self._size += size + _MIN_ENTRY_BYTES
        self[key] = entry


_programs = BoundedCache()


def prepared[**Arguments, Result](
    function: Callable[Arguments, Result],
) -> Callable[Arguments, Result]:
    """Cache a pure `function` of arrays and hashable values, which it takes by position.

    Its result must share no memory with an argument, and no caller may change it.
    """

    @functools.wraps(function)
    def find(*arguments: Arguments.args, **named: Arguments.kwargs) -> Result:
        parts: list[Any] = [function]
        contents = []  # of the arrays that the key only samples
        for argument in arguments:
            if type(argument) is not np.ndarray:
                parts.append(argument)
                continue
            if (size := argument.nbytes) > CAPACITY // 4:
                return function(*arguments, **named)
            data = argument.tobytes()
            if size > _SAMPLED_BYTES:
                contents.append(data)
                data = data[:: size // _SAMPLED_BYTES | 1]
            parts += data, argument.dtype, argument.shape
        if (entry := _programs.get(key := tuple(parts))) and entry[0] == contents:
            return entry[1]
        result = function(*arguments, **named)
        size = sum(getattr(argument, "nbytes", 0) for argument in arguments) + count_bytes(result)
        _programs.store(key, (contents, result), size)
        return result

    return find


def count_bytes(value: Any) -> int:
    """Count the bytes of the arrays and circuits in `value`, which may be nested tuples."""
    if isinstance(value, tuple):
        return sum(map(count_bytes, value))
    return getattr(value, "nbytes", 0)
