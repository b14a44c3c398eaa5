"""The golden model of joint states: join, mix and split, from the blocks of a step.

A joint state of k qubits is a real tensor (..., 4, …, 4) in Q(2,16), with an axis for each qubit.
Each axis has ρ₀₀, ρ₁₁, 2 Re ρ₀₁ and 2 Im ρ₀₁. A *line* along one axis is thus a Hermitian 2×2
matrix, and a *tile* of two axes a Hermitian 4×4 one. A gate acts on each of its tiles alone.

The factors 2 give every number of a state the range ±1, which uses the format best.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, round_shift, saturate
from tmesh.core.tensor.commands import FRACTION, TILE_ORDER, WIDTH
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian

IDENTITY = fixed.identity(4, FRACTION)

#: From a tile's last four numbers in `TILE_ORDER` to twice the parts of X₀₃ and X₁₂.
_BUTTERFLY = np.array([[1, 0, 1, 0], [0, 1, 0, -1], [-1, 0, 1, 0], [0, 1, 0, 1]])


def load_tiles(tiles: IntArray) -> tuple[IntArray, BoolArray]:
    """Return `tiles` (..., 4, 4) as matrices (..., 4, 4, 2) in Q(1,17), and their flags."""
    quads = tiles[..., *np.moveaxis(TILE_ORDER, -1, 0)]
    quads[..., 0, :] *= 2
    quads[..., 3, :] = round_shift(quads[..., 3, :] @ _BUTTERFLY, 1)
    numbers, clipped = saturate(quads.reshape(*tiles.shape[:-2], 16), WIDTH, fixed.SLACK)
    matrices, _ = saturate(unpack_hermitian(numbers), WIDTH)  # −1 has no negative in the format
    return matrices, clipped.any(axis=-1)


def store_tiles(y: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the MAC's results `y` (..., 4, 4, 2) as tiles, and their flags."""
    quads = round_shift(pack_hermitian(y), FRACTION).reshape(y.shape[:-1])
    quads, clipped = saturate(quads, WIDTH, fixed.SLACK)
    quads[..., 0, :] = round_shift(quads[..., 0, :], 1)
    quads[..., 3, :] = quads[..., 3, :] @ _BUTTERFLY.T
    tiles = np.empty_like(quads)
    tiles[..., *np.moveaxis(TILE_ORDER, -1, 0)], overflows = saturate(quads, WIDTH)
    return tiles, (clipped | overflows).any(axis=(-2, -1))


def load_lines(lines: IntArray) -> IntArray:
    """Return `lines` (..., 4) as packed 2×2 matrices."""
    return round_shift(lines * np.array([2, 2, 1, 1]), 1)


def join(u: IntArray, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the tiles of U (a ⊗ b) U† for packed 2×2 matrices (..., 4), and their flags."""
    return _conjugate(u, *fixed.kron(unpack_hermitian(a), unpack_hermitian(b), FRACTION, fine=True))


def mix(u: IntArray, tiles: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the tiles of U X U†, and their flags."""
    return _conjugate(u, *load_tiles(tiles))


def _conjugate(u: IntArray, x: IntArray, x_flags: BoolArray) -> tuple[IntArray, BoolArray]:
    y, t_flags = fixed.operator_mac(u, x, u, FRACTION, hermitian=True)
    tiles, y_flags = store_tiles(y)
    return tiles, x_flags | t_flags | y_flags
