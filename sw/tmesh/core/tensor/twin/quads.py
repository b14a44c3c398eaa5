"""The conversions of `core.tensor.golden.quads`, compiled. They work within the packets' words."""

from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import QUAD_BYTES, WIDTH
from tmesh.core.tensor.golden.quads import Bytes

#: The byte in which each number of a quad starts, and the shift that brings it to the top.
_STARTS = np.arange(4) * WIDTH // 8
_SHIFTS = 64 - WIDTH - np.arange(4) * WIDTH % 8


def encode_quads(numbers: IntArray) -> Bytes:
    """Return the bytes of `numbers`, which form whole quads."""
    quads = numbers.size // 4
    data = np.empty(quads * QUAD_BYTES, np.uint8)
    _encode(quads, quads, np.ascontiguousarray(numbers, np.int64).ravel(), 1, 0, data)
    return data


def decode_quads(data: Bytes) -> IntArray:
    """Return the quads (m, 4) of the bytes `data`, which hold whole ones, as signed numbers."""
    quads = np.empty((len(data) // QUAD_BYTES, 4), np.int64)
    _decode(1, 0, data, len(quads), QUAD_BYTES, 4, _STARTS, _SHIFTS, 0.0, quads.ravel())
    return quads


def write_bodies(numbers: IntArray, bodies: npt.NDArray[Any], quads: int) -> None:
    """Encode `numbers` into the rows of `bodies`. Each row takes so many `quads`, or the rest."""
    flat = np.ascontiguousarray(numbers, np.int64).ravel()
    _encode(len(flat) // 4, quads, flat, len(bodies), bodies.strides[0], bodies[0].view(np.uint8))


def read_results(
    rows: npt.NDArray[Any], records: int, quads: int, places: IntArray, lsb: float = 0.0
) -> npt.NDArray[Any]:
    """Decode the numbers at `places` of each record: as int64, or as multiples of an `lsb`.

    Each of `rows` starts with so many `records`, each of so many `quads`.
    """
    results = np.empty((len(rows) * records, *places.shape), np.float64 if lsb else np.int64)
    source = len(rows), rows.strides[0], rows[0].view(np.uint8), records, quads * QUAD_BYTES
    starts, shifts = np.divmod(places.ravel() * WIDTH, 8)
    _decode(*source, places.size, starts, 64 - WIDTH - shifts, lsb, results.ravel())
    return results


def join_quad(numbers: list[Symbol]) -> tuple[Symbol, Symbol]:
    """Emit the low 64 bits and the last byte of a quad of `numbers`, which may be vectors."""
    low = numbers[3] << 3 * WIDTH
    for k in range(3):
        low |= (numbers[k] & (1 << WIDTH) - 1) << k * WIDTH
    return low, numbers[3] >> 64 - 3 * WIDTH


def store_quad(target: Symbol, low: Symbol, high: Symbol) -> None:
    """Emit the stores of the results of `join_quad` into the bytes `target`."""
    target.view(INT64)[0] = low
    target[8] = high


@EmittedKernel
def _encode(code: Routine, *symbols: Symbol) -> None:
    total, quads, numbers, rows, stride, data = symbols
    with code.loop(0, rows) as row, code.loop(0, code.minimum(total - row * quads, quads)) as n:
        quad, target = numbers.skip((row * quads + n) * 4), data.skip(row * stride + n * QUAD_BYTES)
        store_quad(target, *join_quad([quad[k] for k in range(4)]))


@EmittedKernel
def _decode(code: Routine, *symbols: Symbol) -> None:
    """Shift each number, which lies within three bytes, to the top of an int64 and back."""
    rows, stride, data, records, size, width, starts, shifts, lsb, results = symbols
    with code.loop(0, rows) as row, code.loop(0, records) as n:
        record, target = (
            data.skip(row * stride + n * size),
            results.skip((row * records + n) * width),
        )
        with code.loop(0, width) as k:
            number = record.skip(starts[k]).view(ir.IntType(24))[0] << shifts[k] >> 64 - WIDTH
            if results.value.type.pointee == FLOAT:
                number = Symbol(code, code.builder.fmul(code.convert(number, FLOAT), lsb.value))
            target[k] = number
