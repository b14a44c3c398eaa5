"""Draws the inputs of the narrow unit's blocks, with the outputs of their golden models."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, round_shift, saturate
from tmesh.core.tensor.commands import FRACTION, PACKED, WIDTH
from tmesh.core.tensor.golden import joint, kronecker, mac, normalise
from tmesh.core.tensor.golden.partial_trace import partial_trace
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian
from tmesh_hw.tensor.formats import JOINT_WIDTH
from tmesh_hw.tensor.narrow.kronecker import X_ORDER
from tmesh_hw.tensor.narrow.mac import Y_SLOTS
from tmesh_hw.tensor.narrow.rounder import WHOLE_PLACES
from tmesh_sim import operands
from tmesh_sim.payload_rows import rows
from tmesh_sim.tensor_vectors import Vectors, draw_conjugations, draw_factors, draw_traces

#: The place in a packed Y of each slot of one product.
_PRODUCT = [PACKED[4].index(Y_SLOTS[slot - slot % 4 * (slot % 4 == 3)]) for slot in range(16)]


def _list_entries(x: IntArray) -> IntArray:
    """Return the numbers (n, 16, 2) of matrices `x` in their slots, each with its `is_edge`."""
    upper, lower = (pack_hermitian(each)[:, X_ORDER] for each in (x, x.swapaxes(1, 2)))
    is_imaginary = np.array([PACKED[4][place][2] for place in X_ORDER], np.bool_)
    return np.stack([upper, is_imaginary & (lower != -upper)], axis=-1)


def _pair_up(a: IntArray, b: IntArray) -> IntArray:
    return np.pad(np.stack([a, b], axis=-1).reshape(-1, 8), [(0, 0), (0, 8)])


def draw_kronecker(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw a run of operands for each form that gives a matrix, in the order of `FORM`."""
    count = max(n // 5, 2)
    a, b = draw_factors(rng, np.zeros(count, np.bool_))
    tiles = operands.integers(rng, (count, 4, 4), WIDTH) >> rng.integers(0, 3, (count, 1, 1))
    packed = tiles[:, joint.ROWS, joint.COLUMNS].reshape(count, 16)

    def multiply(left: IntArray) -> tuple[IntArray, BoolArray]:
        return kronecker.kron(unpack_hermitian(left), unpack_hermitian(b), FRACTION, fine=True)

    unchanged = saturate(unpack_hermitian(packed), WIDTH)[0], np.zeros(count, np.bool_)
    runs = {
        0: (_pair_up(a, b), multiply(a)),
        1: (_pair_up(a, b), multiply(joint.load_lines(a))),
        3: (packed[:, X_ORDER], unchanged),
        4: (packed[:, X_ORDER], joint.load_tiles(tiles)),
        5: (packed[:, X_ORDER], joint.load_tiles(tiles * np.array([[1], [0], [0], [0]]))),
    }
    zeros = np.zeros(count, np.int64)
    sent = [rows(zeros + (1 << form), numbers, zeros) for form, (numbers, _) in runs.items()]
    expected = [rows(_list_entries(x), flags) for _, (x, flags) in runs.values()]
    return np.concatenate(sent), np.concatenate(expected)


def draw_mac(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw conjugations of Hermitian matrices, of which some have saturated before."""
    u, drawn = draw_conjugations(rng, n)
    x, _ = saturate(unpack_hermitian(pack_hermitian(drawn)), WIDTH)
    flagged = rng.random(n) < 0.1
    y, saturated = mac.operator_mac(u, x, u, FRACTION, hermitian=True)
    places = [*map(PACKED[4].index, Y_SLOTS.values())] if dut.repeats else _PRODUCT
    sent = rows(np.zeros(n, np.int64), _list_entries(x), flagged, u)
    return sent, rows(pack_hermitian(y)[:, places], saturated | flagged)


def draw_partial_trace(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw joint states of all sizes."""
    packed, flagged = operands.integers(rng, (n, 16), JOINT_WIDTH), rng.integers(0, 2, n)
    traces = (pack_hermitian(partial_trace(unpack_hermitian(packed), keep)) for keep in (0, 1))
    return rows(0 * flagged, packed[:, _PRODUCT], flagged), rows(*traces, flagged)


def draw_normalise(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw pairs of matrices with one trace, of any size."""
    traces, flagged = draw_traces(rng, n, JOINT_WIDTH - 1), rng.random(n) < 0.1
    traces[:, 1, 1] = traces[:, 0, :2].sum(axis=1) - traces[:, 1, 0]
    result = normalise.normalise(unpack_hermitian(traces), FRACTION)
    notes = result.saturated | flagged, result.weight, result.vanished
    return rows(np.zeros(n, np.int64), traces, flagged), rows(pack_hermitian(result.states), *notes)


def draw_rounder(dut: Any, rng: np.random.Generator, n: int) -> Vectors:
    """Draw a run of matrices to round, and a run of those to store as tiles. Many have ties."""
    y = operands.integers(rng, (n, 16), WIDTH + 2) >> rng.integers(1, 5, (n, 1))
    y = (y << FRACTION - 1) + rng.integers(-1, 2, y.shape) * (rng.random((n, 1)) < 0.5)
    is_tile = np.arange(n) >= n // 2
    plain, clips = saturate(round_shift(y, FRACTION), WIDTH)
    tiles, overflows = joint.store_tiles(unpack_hermitian(y))
    numbers = np.where(is_tile[:, None], tiles[:, joint.ROWS, joint.COLUMNS].reshape(n, 16), plain)
    bursts = operands.integers(rng, (n, max(Y_SLOTS) + 1), JOINT_WIDTH)  # of any unused numbers
    bursts[:, [*Y_SLOTS]] = y[:, [*map(PACKED[4].index, Y_SLOTS.values())]]
    saturated = np.where(is_tile, overflows, clips.any(axis=1))
    sent = rows(1 + 2 * is_tile, bursts, np.zeros(n, np.int64))
    return sent, rows(numbers[:, [*WHOLE_PLACES.values()]], saturated)
