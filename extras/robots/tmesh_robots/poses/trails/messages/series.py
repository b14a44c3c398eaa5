"""Encodes columns of integers as the differences down each column, in signed LEB128.

A number n travels as 2n, or as −2n − 1 if it is negative. Only the reader is compiled, so that a
robot can record and send its trail without loading Numba.
"""

import itertools
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion.encoding import Reader, encode_varint
from tmesh.support.compiled import compiled_reader
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages.report import MAX_KEYFRAMES, MAX_TARGETS

#: Seven bytes hold the difference of any two times.
_VARINT_BYTES = 7
_MAX_BYTES = MAX_KEYFRAMES * (13 + 5 * MAX_TARGETS) * _VARINT_BYTES

#: A word of eight bytes holds each varint. Row s has a one in each of its first s bytes.
_ONES = np.tri(8, k=-1, dtype=np.uint8).view("<i8").ravel()
_CONTINUED = 0x80 * _ONES

#: Adding these multiples of a word's bits moves each group of seven into a byte of its own.
_SPREADS = (-1 << 28, 15), (0x0FFF_C000_0FFF_C000, 3), (0x3F80_3F80_3F80_3F80, 1)
_SIZE_LIMITS = 1 << 7 * np.arange(1, _VARINT_BYTES)


def encode_series(columns: Sequence[IntArray]) -> bytes:
    """Encode `columns`, after the number of their bytes."""
    columns = [column for column in columns if len(column)]
    numbers = np.concatenate(columns, dtype=np.int64)
    before = np.concatenate([numbers[:1], numbers[:-1]])
    before[[0, *itertools.accumulate(map(len, columns[:-1]))]] = 0
    numbers -= before
    words = numbers << 1 ^ numbers >> 63
    if words.view(np.uint64).max() >> 7 * _VARINT_BYTES:
        raise InvalidInput("a number of the trail is out of range")
    continued = _SIZE_LIMITS.searchsorted(words, "right")
    for bits, factor in _SPREADS:
        words += (words & bits) * factor
    data = (words | _CONTINUED.take(continued)).astype("<i8", copy=False).view(np.uint8)
    encoded = data.compress(_ONES[1:].take(continued).view(np.bool_)).tobytes()
    return encode_varint(len(encoded)) + encoded


def read_differences(reader: Reader, count: int) -> IntArray:
    """Read the output of `encode_series`, which must have `count` numbers. Do not sum them yet."""
    size = reader.read_varint("the size of the numbers", 1, _MAX_BYTES)
    encoded, numbers = reader.read_bytes("the numbers", size), np.empty(count, np.int64)
    if encoded[-1] > 0x7F:
        raise InvalidInput("the last number of a trail is cut short")
    if (found := _decode_numbers(encoded, numbers)) < 0:
        raise InvalidInput("a number of a trail is too long, or padded with a zero byte")
    if found != count:
        raise InvalidInput(f"this trail must have {count} numbers, not {found}")
    return numbers  # a report's 512 differences of 49 bits cannot overflow


@compiled_reader
def _decode_numbers(encoded: bytes, numbers: IntArray) -> int:
    """Fill `numbers` as far as they reach. Return how many are encoded, or −1 for a bad one."""
    count = folded = shift = 0
    for index in range(len(encoded)):
        byte = encoded[index]
        if shift == 7 * _VARINT_BYTES or (shift > 0 and byte == 0):
            return -1
        folded |= (byte & 0x7F) << shift
        shift += 7
        if byte <= 0x7F:
            if count < len(numbers):
                numbers[count] = folded >> 1 ^ -(folded & 1)
            count, folded, shift = count + 1, 0, 0
    return count
