"""The packing of `tmesh.core.golden.spectra` in compiled loops.

NumPy would need longer to pack a command's records than a board needs to execute them.
"""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.golden.spectra import Records
from tmesh.core.isa.spectra import count_integers
from tmesh.core.numeric import IntArray
from tmesh.support.compiled import compiled, inlined


def pack_records(numbers: IntArray, config: CoreConfig) -> Records:
    """Pack each row of `numbers` (m, k) into 32-bit integers, with f + 2 bits for each number."""
    records = np.zeros((len(numbers), count_integers(numbers.shape[1], config)), np.uint32)
    _pack(np.ascontiguousarray(numbers), config.f + 2, records)
    return records


def unpack_records(records: Records, count: int, config: CoreConfig) -> IntArray:
    """Unpack `count` signed numbers from each row of `records`, reversing `pack_records`."""
    numbers = np.empty((len(records), count), np.int64)
    _unpack(np.ascontiguousarray(records), config.f + 2, numbers)
    return numbers


@inlined
def pack_record(numbers: IntArray, width: int, record: Records) -> None:
    """Write `numbers` (k,) of `width` bits each to the start of `record`."""
    bits, filled, place = 0, 0, 0
    for k in range(len(numbers)):
        bits, filled = bits | (numbers[k] & ((1 << width) - 1)) << filled, filled + width
        if filled >= 32:
            record[place] = bits & 0xFFFF_FFFF
            bits, filled, place = bits >> 32, filled - 32, place + 1
    if filled:
        record[place] = bits


@compiled
def _pack(numbers: IntArray, width: int, records: Records) -> None:
    for n in range(len(numbers)):
        pack_record(numbers[n], width, records[n])


@compiled
def _unpack(records: Records, width: int, numbers: IntArray) -> None:
    for n in range(len(numbers)):
        bits, filled, place = 0, 0, 0
        for k in range(numbers.shape[1]):
            if filled < width:
                bits |= int(records[n, place]) << filled
                filled, place = filled + 32, place + 1
            numbers[n, k] = (bits & ((1 << (width - 1)) - 1)) - (bits & (1 << (width - 1)))
            bits, filled = bits >> width, filled - width
