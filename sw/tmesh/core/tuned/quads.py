"""The conversions of `tmesh.core.golden.quads` between numbers and bytes, in compiled loops."""

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.quads import Bytes
from tmesh.core.isa.tensor import QUAD_BYTES, WIDTH
from tmesh.core.numeric import IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.support.compiled import compiled

#: A quad's first 64 bits, and its last byte.
_QUAD = np.dtype([("low", "<i8"), ("high", "i1")])

_MASK, _SPARE = (1 << WIDTH) - 1, 64 - WIDTH

#: The bits of a quad's last number that lie in its first 64.
_SPLIT = 64 - 3 * WIDTH


def encode_quads(numbers: IntArray) -> Bytes:
    """Return the bytes of `numbers`, which form whole quads."""
    quads = np.empty(numbers.size // 4, _QUAD)
    _encode(to_plain(numbers).reshape(-1, 4), quads)
    return quads.view(np.uint8)


def decode_quads(data: Bytes) -> IntArray:
    """Return the quads (m, 4) of the bytes `data`, which hold whole ones, as signed numbers."""
    numbers = np.empty((len(data) // QUAD_BYTES, 4), np.int64)
    _decode(data.view(_QUAD), numbers)
    return numbers


@compiled
def _encode(numbers: IntArray, quads: npt.NDArray[np.void]) -> None:
    for n in range(len(numbers)):
        low = numbers[n, 3] << 3 * WIDTH
        for k in range(3):
            low |= (numbers[n, k] & _MASK) << k * WIDTH
        quads[n]["low"], quads[n]["high"] = low, numbers[n, 3] >> _SPLIT


@compiled
def _decode(quads: npt.NDArray[np.void], numbers: IntArray) -> None:
    for n in range(len(numbers)):
        low, high = quads[n]["low"], np.int64(quads[n]["high"])
        for k in range(3):
            numbers[n, k] = low << _SPARE - k * WIDTH >> _SPARE
        numbers[n, 3] = high << _SPLIT | low >> 3 * WIDTH & (1 << _SPLIT) - 1
