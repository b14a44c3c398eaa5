"""The integer model of the command TILES, which runs `golden.joint` on the state memory."""

from typing import assert_never

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, round_shift, saturate
from tmesh.core.tensor.commands import FRACTION, PASS_BITS, TRANSPOSED, WIDTH, Pass, TileRun
from tmesh.core.tensor.golden import joint, mac
from tmesh.core.tensor.golden.normalise import normalise
from tmesh.core.tensor.golden.partial_trace import partial_trace
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian


def list_rows(run: TileRun) -> IntArray:
    """Return the addresses (tiles, 4) of the rows of a run's tiles."""
    tiles = [run.first]
    for _ in range(run.last):
        tiles.append((tiles[-1] | ~run.mask) + 1 & run.mask | run.first & ~run.mask)
    return np.array(tiles)[:, None] | np.arange(4) << 2 * run.axis


def run_tiles(states: IntArray, operators: IntArray, run: TileRun) -> tuple[bool, bool]:
    """Execute a `run` on `states` (n, 4). Tell whether any tile saturated, and any vanished."""
    rows = list_rows(run)
    tiles = states[rows]
    u = operators[run.operator]
    match Pass(run.kind % (1 << PASS_BITS)):
        case Pass.PAIR:
            tiles, saturated = joint.join(u, states[run.line], states[run.qubit])
        case Pass.JOIN:
            tiles, saturated = joint.join(u, joint.load_lines(tiles[:, 0]), states[run.qubit])
        case Pass.MIX:
            tiles, saturated = joint.mix(u, tiles)
        case Pass.TRANSPOSE:
            states[rows] = tiles.swapaxes(-2, -1)
            return False, False
        case Pass.SPLIT:
            states[rows[:, :2]], saturated = _split_tiles(u, tiles)
            return bool(saturated.any()), False
        case Pass.NORMALISE:
            tiles[:, 1:] = 0
            x, clipped = joint.load_tiles(tiles)
            traces, saturated = _trace_matrices(u, x)
            result = normalise(traces, FRACTION)
            states[run.qubit] = pack_hermitian(result.states[-1, 1])
            return bool(np.any(clipped | saturated | result.saturated)), bool(result.vanished.any())
        case unknown:
            assert_never(unknown)
    states[rows] = tiles.swapaxes(-2, -1) if run.kind & TRANSPOSED else tiles
    return bool(saturated.any()), False


def _split_tiles(u: IntArray, tiles: IntArray) -> tuple[IntArray, BoolArray]:
    """Return both lines (m, 2, 4) of each tile, and flags. They are exact if U is the identity."""
    numbers = tiles[:, joint.ROWS, joint.COLUMNS].reshape(-1, 16)
    x, _ = saturate(unpack_hermitian(numbers), WIDTH)
    traces, saturated = _trace_matrices(u, x)
    lines, clipped = saturate(round_shift(pack_hermitian(traces), FRACTION), WIDTH)
    return lines, saturated | clipped.any(axis=(-2, -1))


def _trace_matrices(u: IntArray, x: IntArray) -> tuple[IntArray, BoolArray]:
    y, saturated = mac.operator_mac(u, x, u, FRACTION, hermitian=True)
    return np.stack([partial_trace(y, keep) for keep in (0, 1)], axis=1), saturated
