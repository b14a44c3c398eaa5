"""The golden model of joint states: join, mix and split, from the blocks of a step.

A joint state of k qubits is a real tensor (..., 4, …, 4) in Q(2,16), with an axis for each qubit.
Each axis has ρ₀₀, ρ₁₁, 2 Re ρ₀₁ and 2 Im ρ₀₁. A *line* along one axis is thus a Hermitian 2×2
matrix, and a *tile* of two axes a Hermitian 4×4 one. A gate acts on each of its tiles alone.

The factors 2 give every number of a state the range ±1, which uses the format best. `bounds.gates`
and `bounds.hyperedge` bound the errors against float64.
"""

import dataclasses
import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, any_flag, round_shift, saturate
from tmesh.core.tensor.commands import FRACTION, TILE_ORDER, WIDTH
from tmesh.core.tensor.golden import algebra, mac, normalise
from tmesh.core.tensor.golden.kronecker import kron
from tmesh.core.tensor.golden.quads import pack_hermitian, unpack_hermitian

IDENTITY = algebra.identity(4, FRACTION)

#: The indices (4, 4) that bring a tile's numbers into the order of a packed matrix.
ROWS, COLUMNS = np.transpose(TILE_ORDER, (2, 0, 1))

#: From a tile's last four numbers in `TILE_ORDER` to twice the parts of X₀₃ and X₁₂.
_BUTTERFLY = np.array([[1, 0, 1, 0], [0, 1, 0, -1], [-1, 0, 1, 0], [0, 1, 0, 1]])

Pair = tuple[int, int]


class Gates(NamedTuple):
    """A circuit of one or more gates on two qubits each."""

    operators: IntArray  #: (g, 4, 4, 2) in Q(2,16)
    pairs: list[Pair]  #: the left and the right factor of each
    members: list[int]  #: the qubits that have a gate, other than as its partner


def load_tiles(tiles: IntArray) -> tuple[IntArray, BoolArray]:
    """Return `tiles` (..., 4, 4) as matrices (..., 4, 4, 2) in Q(1,17), and their flags."""
    quads = tiles[..., ROWS, COLUMNS]
    quads[..., 0, :] *= 2
    quads[..., 3, :] = round_shift(quads[..., 3, :] @ _BUTTERFLY, 1)
    numbers, clipped = saturate(quads.reshape(*tiles.shape[:-2], 16), WIDTH, algebra.SLACK)
    matrices, _ = saturate(unpack_hermitian(numbers), WIDTH)  # −1 has no negative in the format
    return matrices, any_flag(clipped, (-1,))


def store_tiles(y: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the MAC's results `y` (..., 4, 4, 2) as tiles, and their flags."""
    quads = round_shift(pack_hermitian(y), FRACTION).reshape(y.shape[:-1])
    quads, clipped = saturate(quads, WIDTH, algebra.SLACK)
    quads[..., 0, :] = round_shift(quads[..., 0, :], 1)
    quads[..., 3, :] = quads[..., 3, :] @ _BUTTERFLY.T
    tiles = np.empty_like(quads)
    tiles[..., ROWS, COLUMNS], overflows = saturate(quads, WIDTH)
    return tiles, any_flag(clipped | overflows, (-2, -1))


def load_lines(lines: IntArray) -> IntArray:
    """Return `lines` (..., 4) as packed 2×2 matrices."""
    return round_shift(lines * np.array([2, 2, 1, 1]), 1)


def join(u: IntArray, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the tiles of U (a ⊗ b) U† for packed 2×2 matrices (..., 4), and their flags."""
    return _conjugate(u, *kron(unpack_hermitian(a), unpack_hermitian(b), FRACTION, fine=True))


def mix(u: IntArray, tiles: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the tiles of U X U†, and their flags."""
    return _conjugate(u, *load_tiles(tiles))


def _conjugate(u: IntArray, x: IntArray, x_flags: BoolArray) -> tuple[IntArray, BoolArray]:
    y, t_flags = mac.operator_mac(u, x, u, FRACTION, hermitian=True)
    tiles, y_flags = store_tiles(y)
    return tiles, x_flags | t_flags | y_flags


def split(states: IntArray, axis: int) -> IntArray:
    """Return the partial trace over one `axis` of joint `states`. It is exact."""
    return np.asarray(states.take(0, axis) + states.take(1, axis))


def normalise_lines(lines: IntArray) -> normalise.Normalised:
    """Divide each of `lines` (..., 4) by its trace. Each group of the result has one state."""
    fine, clipped = saturate(lines * np.array([2, 2, 1, 1]), WIDTH, algebra.SLACK)
    result = normalise.normalise(unpack_hermitian(fine[..., None, :]) << FRACTION, FRACTION)
    return dataclasses.replace(result, saturated=result.saturated | clipped.any(axis=-1))


def choose_pairs(targets: Sequence[tuple[int, ...]]) -> list[Pair]:
    """Return the two qubits of each gate. A gate g on one qubit runs as g ⊗ I, with a *partner*.

    The partner is the first other qubit of the gate before. For the first gate, it is the first
    other one that any gate names, or else the lowest.
    """
    pairs: list[Pair] = []
    for target in targets:
        if len(target) == 2:
            pairs.append(target)
        else:
            earlier = pairs[-1] if pairs else (*itertools.chain(*targets), 0, 1)
            pairs.append((target[0], next(qubit for qubit in earlier if qubit not in target)))
    return pairs


def connect_gates(gates: Gates) -> Gates:
    """Insert identities, so that each gate after the first has at most one new qubit.

    If a gate has two, the first of them joins beside the first qubit of the gate before.
    """
    operators: list[IntArray] = []
    pairs: list[Pair] = []
    joined = set(gates.pairs[0])
    for u, pair in zip(gates.operators, gates.pairs, strict=True):
        if joined.isdisjoint(pair):
            operators.append(IDENTITY)
            pairs.append((pairs[-1][0], pair[0]))
        operators.append(u)
        pairs.append(pair)
        joined.update(pair)
    return gates._replace(operators=np.array(operators), pairs=pairs)


def apply_gates(gates: Gates, states: IntArray) -> tuple[IntArray, bool]:
    """Return the joint `states` (m, 4, …, 4) after all `gates`, and whether any tile saturated."""
    saturated = False
    for u, (i, j) in zip(gates.operators, gates.pairs, strict=True):
        tiles, flags = mix(u, np.moveaxis(states, (1 + i, 1 + j), (-2, -1)))
        states = np.moveaxis(tiles, (-2, -1), (1 + i, 1 + j))
        saturated |= bool(flags.any())
    return states, saturated


def step_hyperedges(gates: Gates, qubits: IntArray) -> normalise.Normalised:
    """Join the packed `qubits` (m, k, 4), apply connected `gates`, and split them again.

    Each qubit joins at its first gate. The result has a group (m, members) for each of `members`.
    """
    axes = [gates.pairs[0][0]]  # the qubit of each axis behind the batch
    states = qubits[:, axes[0]] * np.array([1, 1, 2, 2])
    saturated = np.zeros(len(qubits), dtype=np.bool_)
    for u, pair in zip(gates.operators, gates.pairs, strict=True):
        places = [1 + axes.index(qubit) for qubit in pair if qubit in axes]
        states = np.moveaxis(states, places, range(-len(places), 0))
        if len(places) == 2:
            states, flags = mix(u, states)
        else:
            new = np.expand_dims(qubits, tuple(range(1, len(axes))))
            factors = (load_lines(states) if n in axes else new[..., n, :] for n in pair)
            states, flags = join(u, *factors)
        axes = [*(qubit for qubit in axes if qubit not in pair), *pair]
        saturated |= flags.reshape(len(qubits), -1).any(axis=1)

    lines = []
    for member in gates.members:
        line = np.moveaxis(states, 1 + axes.index(member), -1)
        while line.ndim > 2:
            line = split(line, 1)
        lines.append(line)
    result = normalise_lines(np.stack(lines, axis=1))
    return dataclasses.replace(result, saturated=result.saturated | saturated[:, None])
