"""The packing of `tmesh.core.isa.relax_records` in compiled loops, while the lanes wait for it."""

from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.spectra import Records
from tmesh.core.isa.relax_records import Record, count_integers
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.compiled import compiled


def pack(record: Record, values: Mapping[str, npt.ArrayLike], count: int, link: int) -> Records:
    """Pack `count` records. Each of `values` is a number, or has a row for each record."""
    widths = [field.width for field in record.values() for _ in range(field.count)]
    columns, first = np.empty((len(widths), count), np.int32), 0
    for name, field in record.items():
        columns[first : first + field.count] = np.asarray(values[name]).T
        first += field.count
    packed = np.zeros((count, count_integers(record, link)), np.uint32)
    _pack(columns, np.array(widths), packed)
    return packed


def unpack(record: Record, packed: Records) -> IntArray:
    """Return a row for each of the contiguous `packed` records, with all integers of its fields."""
    fields = [field for field in record.values() for _ in range(field.count)]
    numbers = np.empty((len(packed), len(fields)), np.int64)
    widths, signed = [field.width for field in fields], [field.signed for field in fields]
    _unpack(packed, np.array(widths), np.array(signed), numbers)
    return numbers


@compiled
def _pack(columns: npt.NDArray[np.int32], widths: IntArray, packed: Records) -> None:
    start = 0
    for k, width in enumerate(widths):
        place, shift = divmod(start, 32)
        low, high = packed[:, place], packed[:, place + (shift + width > 32)]
        for n in range(len(packed)):
            bits = (columns[k, n] & (1 << width) - 1) << shift
            low[n] |= bits
            high[n] |= bits >> 32
        start += width


@compiled
def _unpack(packed: Records, widths: IntArray, signed: BoolArray, numbers: IntArray) -> None:
    start = 0
    for k, width in enumerate(widths):
        place, shift = divmod(start, 32)
        low, high = packed[:, place], packed[:, place + (shift + width > 32)]
        sign = signed[k] << width - 1
        for n in range(len(packed)):
            bits = (np.int64(low[n]) | np.int64(high[n]) << 32) >> shift
            numbers[n, k] = (bits & (1 << width) - 1 ^ sign) - sign
        start += width
