"""An eigensolver that first makes a Hermitian matrix real, and then diagonalises it.

Phase shifts and real plane rotations reduce a Hermitian 4×4 matrix to a real tridiagonal one
(Givens 1954). That takes 20 CORDIC operations, but each Jacobi step then takes only 4, against 11
for a complex matrix. The eigenvectors of the real matrix are finally converted to those of the
original one, in 48 operations. Sizes other than 2 and 4 take their Jacobi steps from `round_robin`.

The algorithm is written once, against the operations of the interface `Units`. `IntegerUnits`
carries them out on integers, and `tmesh_hw.eigen.operations` records them as a program for the
gateware. Numbers are negated by the bitwise complement ~x, which is cheaper in hardware.
"""

import dataclasses
import itertools
from collections.abc import Sequence
from typing import Protocol, Self

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden import cordic, round_robin
from tmesh.core.tensor.golden.cordic import CordicFormat

#: The numbers of Jacobi steps for eigenvalues and for eigenvectors, by matrix size. A tridiagonal
#: matrix starts closer to the diagonal than a full one, which saves the eigenvectors a step.
STEPS = {2: (1, 1), 4: (10, 11)}


class Invertible(Protocol):
    def __invert__(self) -> Self: ...


class Units[W: Invertible](Protocol):
    """The eigensolver's arithmetic operations: `vector`, `rotate` and `butterfly`.

    The operands have the generic type `W`, so one algorithm serves two implementations. The
    software model computes on integers. The gateware generator passes placeholders instead, and
    records the operations as a program.
    """

    zero: W
    one: W

    def vector(self, x: W, y: W) -> tuple[W, W]:
        """Convert (x, y) to polar form, and return (length, angle).

        The angle is atan(y/x), within a quarter turn of 0, so the length has the sign of x.
        """

    def rotate(self, x: W, y: W, *angles: W, halve: bool = False) -> tuple[W, W]:
        """Rotate (x, y) by the sum of one or two `angles`; with `halve`, by half of that sum."""

    def butterfly(self, a: W, b: W, *, halve: bool = False) -> tuple[W, W]:
        """Return a + b and a − b; with `halve`, return half of each."""


class RoutingUnits[W: Invertible](Units[W], Protocol):
    """`Units` that can also choose by a sign, as the search for the greatest eigenvalue needs."""

    def route(self, a: W, b: W) -> tuple[W, W]:
        """Return (a, 0), or (0, a) if b is negative."""


class IntegerUnits:
    """The eigensolver's arithmetic operations (`Units`) in fixed point, for a batch of matrices.

    Each operand is an integer array with one element for each matrix. The mask `saturated` marks a
    matrix once one of its operands leaves the range [−`limit`, `limit`). Within that range the
    gateware cannot overflow, so it gives the same bits as this model.
    """

    def __init__(self, fmt: CordicFormat, shape: tuple[int, ...], limit: int) -> None:
        self._format, self._limit = fmt, limit << fmt.fraction
        self.zero: IntArray = np.zeros(shape, dtype=np.int64)
        self.one: IntArray = np.full(shape, 1 << fmt.fraction, dtype=np.int64)
        self.saturated: BoolArray = np.zeros(shape, dtype=np.bool_)

    def check_range(self, *words: IntArray) -> None:
        """Mark in `saturated` each matrix with an operand outside the eigensolver's number range.

        Each of `words` is an array of operands, with one element for each matrix of the batch.
        """
        for word in words:
            self.saturated |= (word < -self._limit) | (word >= self._limit)

    def vector(self, x: IntArray, y: IntArray) -> tuple[IntArray, IntArray]:
        """Convert (x, y) to polar form by integer CORDIC, and return (length, angle).

        The angle is atan(y/x) in units of π, from −½ to ½, so the length has the sign of x.
        """
        self.check_range(x, y)
        return cordic.vector(x, y, self._format)

    def rotate(
        self, x: IntArray, y: IntArray, *angles: IntArray, halve: bool = False
    ) -> tuple[IntArray, IntArray]:
        """Rotate (x, y) by the sum of `angles`, by integer CORDIC. `halve` halves that sum."""
        self.check_range(x, y)
        return cordic.rotate(x, y, sum(angles, self.zero) >> int(halve), self._format)

    def butterfly(
        self, a: IntArray, b: IntArray, *, halve: bool = False
    ) -> tuple[IntArray, IntArray]:
        """Return a + b and a − b; with `halve`, their halves, rounded down."""
        self.check_range(a, b)
        return (a + b) >> int(halve), (a - b) >> int(halve)

    def route(self, a: IntArray, b: IntArray) -> tuple[IntArray, IntArray]:
        """Return (a, 0), or (0, a) where b is negative."""
        self.check_range(a, b)
        return a * (b >= 0), a * (b < 0)


@dataclasses.dataclass(frozen=True)
class _Turn[W: Invertible]:
    """One unitary step in making a Hermitian matrix real and tridiagonal.

    If `indices` has one entry, the step shifts the complex phase of that row and column by `angle`.
    If it has two, the step rotates those two rows and columns by `angle`.
    """

    indices: tuple[int, ...]
    angle: W


def list_entries(n: int) -> list[tuple[int, int, int]]:
    """List the n² real numbers of a Hermitian matrix's upper triangle, as (row, column, part).

    Part 0 is real and part 1 imaginary. The order is by columns, so the top left 2×2 comes first.
    """
    return [(i, j, part) for j in range(n) for i in range(j + 1) for part in range(1 + (i < j))]


def solve[W: Invertible](
    units: Units[W], entries: Sequence[W], n: int, steps: int, *, vectors: bool
) -> tuple[list[W], list[list[tuple[W, W]]]]:
    """Diagonalise a Hermitian n×n matrix with the operations of `units`.

    `entries` is the upper triangle as n² real numbers, column by column. An entry above the
    diagonal gives its real and then its imaginary part. `steps` is the number of Jacobi steps, and
    is ignored for n = 2.

    Returns the unsorted eigenvalues and a list of their eigenvectors, which is empty unless
    `vectors` is set. Each eigenvector is a list of (real, imaginary) pairs.
    """
    return _solve(units, entries, n, steps, vectors)[:2]


def solve_with_norm[W: Invertible](
    units: Units[W], entries: Sequence[W], n: int, steps: int, *, vectors: bool
) -> tuple[list[W], list[list[tuple[W, W]]], W]:
    """Return the results of `solve`, and the norm of the entries that it left above the diagonal.

    That *off-diagonal norm* has an arbitrary sign. For n = 4, it is divided by √2.
    """
    values, columns, rest = _solve(units, entries, n, steps, vectors)
    while len(rest) > 1:
        rest = [*rest[2:], units.vector(rest[0], rest[1])[0]]
    return values, columns, rest[0] if rest else units.zero


def _solve[W: Invertible](
    units: Units[W], entries: Sequence[W], n: int, steps: int, vectors: bool
) -> tuple[list[W], list[list[tuple[W, W]]], list[W]]:
    diagonal, beside, turns = _reduce(units, dict(zip(list_entries(n), entries, strict=True)), n)
    rest: list[W] = []
    if n == 2:
        mean, half_gap = units.butterfly(diagonal[0], diagonal[1], halve=True)
        radius, angle = units.vector(half_gap, beside[0])
        values = list(units.butterfly(mean, radius))
        columns = _accumulate(units, [[angle]], n) if vectors else []
    elif n == 4:
        values, angles, rest = _diagonalise(units, diagonal, beside, steps)
        columns = _accumulate(units, angles, n) if vectors else []
    else:
        values, columns, rest = round_robin.diagonalise(
            units, diagonal, beside, steps, vectors=vectors
        )
    return values, [_undo_reduction(units, real, turns) for real in columns], rest


def solve_dominant[W: Invertible](
    units: RoutingUnits[W], matrix: dict[tuple[int, int], W]
) -> tuple[list[W], list[W]]:
    """Return a real symmetric 4×4 matrix's unsorted eigenvalues, and the greatest's eigenvector.

    `matrix` maps (row, column) to the upper triangle. This takes 75 CORDIC operations, against 194
    for all eigenvectors of a complex matrix.
    """
    diagonal, beside, turns = _reduce(units, {(*at, 0): x for at, x in matrix.items()}, 4)
    values, angles, _ = _diagonalise(units, diagonal, beside, STEPS[4][True])
    # One vector, turned by all rotations in reverse order, is one column of their product.
    v = _mark_greatest(units, values)
    for step, (first, second) in reversed(list(enumerate(angles))):
        v = [*units.rotate(*v[:2], first, halve=True), *units.rotate(*v[2:], second, halve=True)]
        if step:
            v = [v[j] for j in (0, 2, 3, 1)]
    for turn in reversed(turns):
        p, q = turn.indices
        v[p], v[q] = units.rotate(v[p], v[q], turn.angle)
    return values, v


def _mark_greatest[W: Invertible](units: RoutingUnits[W], values: list[W]) -> list[W]:
    """Return the unit vector that has its 1 at the greatest of four `values`."""
    maxima, half_gaps = [], []
    for k in (0, 2):
        mean, half_gap = units.butterfly(values[k], values[k + 1], halve=True)
        _, magnitude = units.butterfly(*units.route(half_gap, half_gap))
        maxima.append(units.butterfly(mean, magnitude)[0])
        half_gaps.append(half_gap)
    first, second = units.route(units.one, units.butterfly(*maxima, halve=True)[1])
    return [*units.route(first, half_gaps[0]), *units.route(second, half_gaps[1])]


def _reduce[W: Invertible](
    units: Units[W], x: dict[tuple[int, int, int], W], n: int
) -> tuple[list[W], list[W], list[_Turn[W]]]:
    """Make the Hermitian matrix `x` real and tridiagonal, by phases and plane rotations.

    A real `x` may omit its imaginary parts, and then needs no phases. Returns the diagonal, the
    superdiagonal, and the phases and rotations in the order applied.
    """
    turns: list[_Turn[W]] = []
    is_complex = (0, 1, 1) in x
    for row in range(n - 1):
        rest, phases = range(row + 1, n), {}
        for j in rest if is_complex else ():
            x[row, j, 0], phases[j] = units.vector(x[row, j, 0], x[row, j, 1])
            turns.append(_Turn((j,), phases[j]))
        for i, j in itertools.combinations(phases, 2):
            x[i, j, 0], x[i, j, 1] = units.rotate(x[i, j, 0], x[i, j, 1], phases[i], ~phases[j])
        for p, q in reversed(list(itertools.pairwise(rest))):
            x[row, p, 0], angle = units.vector(x[row, p, 0], x[row, q, 0])
            turns.append(_Turn((p, q), angle))
            for k, part in itertools.product(rest, range(1 + is_complex)):
                if k not in (p, q):
                    u, v = ((min(k, i), max(k, i), part) for i in (p, q))
                    x[u], x[v] = units.rotate(x[u], x[v], ~angle)
            # Turned from both sides, the block keeps its trace and its imaginary part.
            mean, half_gap = units.butterfly(x[p, p, 0], x[q, q, 0], halve=True)
            half_gap, x[p, q, 0] = units.rotate(half_gap, x[p, q, 0], ~angle, ~angle)
            x[p, p, 0], x[q, q, 0] = units.butterfly(mean, half_gap)
    return [x[i, i, 0] for i in range(n)], [x[i, i + 1, 0] for i in range(n - 1)], turns


def _diagonalise[W: Invertible](
    units: Units[W], diagonal: list[W], beside: list[W], steps: int
) -> tuple[list[W], list[list[W]], list[W]]:
    """Run `steps` Jacobi steps on a real symmetric tridiagonal 4×4 matrix.

    The matrix is given by its `diagonal` and its superdiagonal, `beside`. Each step applies two
    plane rotations. Returns the final diagonal, which holds the eigenvalues, and twice the angle of
    each rotation, step by step. The third result has β and δ of the last off-diagonal block.
    """
    # The steps are those of `tmesh.core.tensor.golden.jacobi` without phases. To save operations,
    # the diagonal is kept as centre ± offset ± half_gaps. The off-diagonal block [[a, b], [c, d]]
    # is kept as β = (c − b)/2 and δ = (c + b)/2. The previous step has zeroed its entries a and d.
    means, half_gaps = zip(
        *(units.butterfly(diagonal[k], diagonal[k + 1], halve=True) for k in (0, 2)), strict=True
    )
    centre, offset = units.butterfly(*means, halve=True)
    pivots = beside[0], beside[2]
    beta = delta = units.butterfly(beside[1], units.zero, halve=True)[0]
    angles = []
    for step in range(steps):
        (r0, t0), (r1, t1) = map(units.vector, half_gaps, pivots)
        angles.append([t0, t1])
        if step == steps - 1:
            break  # eigenvalues and eigenvectors need nothing of the last block
        alpha, beta = units.rotate(units.zero, beta, t1, ~t0, halve=True)
        gamma, delta = units.rotate(units.zero, delta, ~t0, ~t1, halve=True)
        # The next pairs are (0, 3) and (1, 2).
        pivots = units.butterfly(delta, ~beta)
        beta, delta = ~gamma, alpha
        mean_radius, next_offset = units.butterfly(r0, r1, halve=True)
        half_gaps, offset = units.butterfly(offset, mean_radius), next_offset
    upper, lower = units.butterfly(centre, offset)
    return [*units.butterfly(upper, r0), *units.butterfly(lower, r1)], angles, [beta, delta]


def _accumulate[W: Invertible](units: Units[W], angles: list[list[W]], n: int) -> list[list[W]]:
    """Compute the eigenvectors of a real n×n matrix from the Jacobi rotations that diagonalised it.

    The rotations are applied in order to the identity matrix, whose columns are then returned.
    `angles` has a list for each Jacobi step, with twice the angle of each rotation in that step.
    """
    columns = [[units.one if i == j else units.zero for i in range(n)] for j in range(n)]
    for step, pair_angles in enumerate(angles):
        if step:
            columns = [columns[j] for j in (0, 3, 1, 2)]
        for (pair, angle), i in itertools.product(enumerate(pair_angles), range(n)):
            left, right = columns[2 * pair], columns[2 * pair + 1]
            if left[i] is not units.zero or right[i] is not units.zero:
                left[i], right[i] = units.rotate(left[i], right[i], ~angle, halve=True)
    return columns


def _undo_reduction[W: Invertible](
    units: Units[W], real: list[W], turns: list[_Turn[W]]
) -> list[tuple[W, W]]:
    """Convert an eigenvector of a Hermitian matrix's real tridiagonal form into one of the matrix.

    `real` is the given eigenvector. `turns` are the phase shifts and rotations that made the matrix
    real and tridiagonal; they are undone in reverse order. Returns the entries of the new vector as
    (real, imaginary) pairs.
    """
    re, im = list(real), [units.zero] * len(real)
    for turn in reversed(turns):
        if len(turn.indices) == 1:
            (j,) = turn.indices
            re[j], im[j] = units.rotate(re[j], im[j], ~turn.angle)
        else:
            p, q = turn.indices
            for part in (re, im):
                part[p], part[q] = units.rotate(part[p], part[q], turn.angle)
    return list(zip(re, im, strict=True))
