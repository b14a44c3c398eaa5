"""Join and mix of `tmesh.core.tensor.golden.joint`, with a tile in each lane of a vector.

A joint state is a flat array of floats, and each qubit's axis has two bits of the index. The bits
of a gate's qubits must lie above those of a vector's lanes. Each of a tile's 16 numbers is then one
aligned load, and no shuffle is needed.
"""

import functools
from collections.abc import Callable, Sequence

import numpy as np

from tmesh.core.compiler.emitting import Symbol
from tmesh.core.compiler.tracing import GROUP, BatchRow, Real, branch_if_any, round_small
from tmesh.core.tensor.commands import FRACTION, PACKED, TILE_ORDER
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh.core.tensor.twin import formulas
from tmesh.core.tensor.twin.formulas import Matrix, build_qubit

ONE = 2.0**FRACTION

#: The low bits of an index that may choose a lane, on any processor.
LANE_BITS = GROUP.bit_length() - 1

#: The tiles of a kernel's call, roughly. Ctrl-C can end a long run between two calls.
TILES_PER_CALL = 1 << 20

#: Below this Frobenius norm of X, no part of X, T, Y or the new tile can clip. The margin covers
#: their rounding, and a gate's norm of up to 1 + 2⁻¹⁰.
_SAFE_NORM = 0.99 * 2 * ONE

#: The length of the result of `describe_tiles`.
DESCRIPTION = 16 + 4


def describe_tiles(bits: Sequence[int]) -> list[int]:
    """Describe the tiles whose row and column have these four `bits` of the index, highest first.

    The result has the offsets of a tile's numbers in `TILE_ORDER`, and then the bits' masks.
    """
    offsets = list_offsets([1 << bit for bit in bits])
    return [*offsets, *(-1 << bit for bit in sorted(bits))]


def list_offsets[Index: (int, Symbol)](strides: Sequence[Index]) -> list[Index]:
    """List the offsets of a tile's numbers in `TILE_ORDER`, from the values of its four bits."""
    offsets = [strides[0] * 0]
    for stride in reversed(strides):
        offsets += [offset + stride for offset in offsets]
    return [offsets[4 * row + column] for quad in TILE_ORDER for row, column in quad]


def select_row(array: Symbol, start: Symbol | int) -> Symbol:
    """Return `array` from the flat index `start` on, so that a formula gets it as a `BatchRow`."""
    return Symbol(array.code, array.skip(start).value, ndim=1)


def mix_tiles(u: BatchRow, state: BatchRow, description: Symbol) -> Real:
    """Apply U to each tile of a `state`, and return its flag."""
    first = _locate_tile(state, description)
    *numbers, a, b, c, d = (state.load(first + description[n]) for n in range(16))
    doubled = [number + number for number in numbers[:4]]
    corner = [round_small(total * 0.5) for total in (a - c, b + d, a + c, d - b)]
    packed = dict(zip(PACKED[4], [*doubled, *numbers[4:], *corner], strict=True))
    upper = formulas.build_matrix(4, functools.partial(formulas.get_packed_entry, packed))
    return _conjugate(u, upper, state, description, is_loaded=True)


def join_tiles(
    u: BatchRow, state: BatchRow, description: Symbol, stride: Symbol, qubit: Symbol
) -> Real:
    """Apply U to each line of a `state` and a new qubit, and return its flag.

    A line starts at its tile, and has that `stride`. The qubit's groups start at the index `qubit`.
    """
    first = _locate_tile(state, description)
    top, bottom, re, im = (state.load(first + stride * n) for n in range(4))
    line = build_qubit(top, bottom, round_small(re * 0.5), round_small(im * 0.5))
    lane = state.loops.row & GROUP - 1
    new = build_qubit(*(state.load(qubit + lane + GROUP * n) for n in range(4)))
    product = formulas.kron(line, formulas.scale(new, 2 / ONE))
    x = formulas.map_parts(round_small, formulas.mirror(product))
    return _conjugate(u, x, state, description, is_loaded=False)


def _locate_tile(state: BatchRow, description: Symbol) -> Symbol:
    """Return the index of the present vector of tiles. It is their number, with four more zeros."""
    index = state.loops.row
    for n in range(16, DESCRIPTION):
        index += index & description[n]
    return index


def _conjugate(
    u: BatchRow, upper: Matrix, state: BatchRow, description: Symbol, *, is_loaded: bool
) -> Real:
    """Store the tile of U X U†, and return its flag. X has the `upper` triangle, not yet clipped.

    Only a vector with a nearly pure tile takes the slower way, which clips.
    """
    operator = formulas.read_matrix(u, 4)
    first = _locate_tile(state, description)

    def store_tile(x: Matrix, narrow: Callable[[Real], Real], clip: Callable[[Real], Real]) -> None:
        t = formulas.map_parts(narrow, formulas.matmul(operator, x))
        y = formulas.matmul(t, formulas.dagger(operator))
        *numbers, a, b, c, d = (narrow(y[i][j][part]) for i, j, part in PACKED[4])
        halved = [round_small(number * 0.5) for number in numbers[:4]]
        corner = map(clip, (a + c, b - d, c - a, b + d))
        for n, number in enumerate([*halved, *numbers[4:], *corner]):
            state.store(first + description[n], number)

    def store_quickly() -> None:
        store_tile(formulas.mirror(upper), round_small, lambda number: number)

    def store_carefully() -> Real:
        flags = []

        def clip(number: Real, slack: int = SLACK) -> Real:
            clipped = formulas.clip(number, -2 * ONE, 2 * ONE - 1)
            flags.append(abs(clipped - number) > slack)
            return clipped

        # The loader clips before it mirrors, and the Kronecker product only after that.
        x = formulas.map_parts(clip, upper) if is_loaded else upper
        x = formulas.map_parts(clip, formulas.mirror(x))
        store_tile(x, lambda number: clip(round_small(number)), functools.partial(clip, slack=0))
        return functools.reduce(np.bitwise_or, flags)

    parts = [upper[i][j][part] for i, j, part in PACKED[4]]
    squares = formulas.add_squares(parts[:4]) + 2 * formulas.add_squares(parts[4:])
    return branch_if_any(squares > _SAFE_NORM**2, store_carefully, store_quickly)
