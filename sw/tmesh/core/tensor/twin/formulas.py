"""The datapath of `tmesh.core.tensor.golden.fixed`, as formulas for `tmesh.core.compiler.tracing`.

The numbers are floats, in which all products and sums of the core's integers are exact. States
count steps of their format, and `one` is 2^f. An operator holds its true values instead, so that a
product with it counts steps again.
"""

import functools
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.tracing import BatchRow, Real, end_stage, round_small
from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.tensor.golden.algebra import SLACK

#: A part that is known to be zero. Products with it are left out.
ZERO = 0.0


class ComplexLanes(NamedTuple):
    """A complex number for each row of a batch."""

    re: Real
    im: Real = ZERO


Matrix = Sequence[Sequence[ComplexLanes]]


class NormalisedLanes(NamedTuple):
    """Two density matrices in Q(2, f), with the other fields of `normalise.Normalised`."""

    states: Sequence[Matrix]
    weight: Real
    saturated: Real
    vanished: Real


def build_matrix(n: int, entry: Callable[[int, int], ComplexLanes]) -> Matrix:
    """Return the n×n matrix that has ``entry(i, j)`` in row i and column j."""
    return [[entry(i, j) for j in range(n)] for i in range(n)]


def read_matrix(row: BatchRow, n: int) -> Matrix:
    """Read an n×n matrix, in which each real part precedes its imaginary part."""
    parts = row.read(2 * n * n)
    return build_matrix(n, lambda i, j: ComplexLanes(*parts[2 * (n * i + j) :][:2]))


def read_triangle(row: BatchRow) -> Matrix:
    """Read a Hermitian 2×2 matrix from its four numbers."""
    return build_qubit(*row.read(4))


def build_qubit(top: Real, bottom: Real, re: Real, im: Real) -> Matrix:
    """Return the Hermitian 2×2 matrix with these packed numbers."""
    across = ComplexLanes(re, im)
    return [[ComplexLanes(top), across], [conjugate_number(across), ComplexLanes(bottom)]]


def get_packed_entry(parts: dict[tuple[int, int, int], Real], i: int, j: int) -> ComplexLanes:
    """Return an entry from `parts` by row, column and part. A missing one is zero."""
    return ComplexLanes(parts.get((i, j, 0), ZERO), parts.get((i, j, 1), ZERO))


def list_parts(x: Matrix) -> list[Real]:
    """List the parts of `x` in the order of `read_matrix`."""
    return [part for row in x for entry in row for part in entry]


def map_parts(function: Callable[[Real], Real], x: Matrix) -> Matrix:
    """Apply a `function` that keeps zero to all parts of `x`."""
    return [[ComplexLanes(*(p if p is ZERO else function(p) for p in z)) for z in row] for row in x]


def scale(x: Matrix, factor: Real) -> Matrix:
    """Multiply `x` by a real number."""
    return map_parts(lambda part: part * factor, x)


def block_diagonal(a: Matrix, b: Matrix) -> Matrix:
    """Return the 4×4 matrix with the diagonal blocks `a` and `b`."""
    zeros = [ComplexLanes(ZERO)] * 2
    return [*([*row, *zeros] for row in a), *([*zeros, *row] for row in b)]


def negate(part: Real) -> Real:
    """Return −`part`, and keep the knowledge that it is `ZERO`."""
    return part if part is ZERO else -part


def conjugate_number(z: ComplexLanes) -> ComplexLanes:
    """Return z*."""
    return ComplexLanes(z.re, negate(z.im))


def dagger(x: Matrix) -> Matrix:
    """Return X†."""
    return build_matrix(len(x), lambda i, j: conjugate_number(x[j][i]))


def mirror(x: Matrix) -> Matrix:
    """Return the Hermitian matrix that has the upper triangle and the real diagonal of `x`."""
    lower = dagger(x)
    return build_matrix(
        len(x), lambda i, j: ComplexLanes(x[i][i].re) if i == j else (x if i < j else lower)[i][j]
    )


def add_products(pairs: Iterable[tuple[Real, Real]], total: Real = ZERO) -> Real:
    """Add the pairs' products to `total` one by one, which suits fused multiply-adds."""
    for a, b in pairs:
        if a is not ZERO and b is not ZERO:
            total = a * b if total is ZERO else a * b + total
    return total


def add_squares(parts: Iterable[Real]) -> Real:
    """Return the sum of the squares of `parts`."""
    return add_products((part, part) for part in parts)


def dot(a: Sequence[ComplexLanes], b: Sequence[ComplexLanes]) -> ComplexLanes:
    """Return Σ aₖ bₖ."""
    re = im = ZERO
    for x, y in zip(a, b, strict=True):
        re = add_products([(x.re, y.re), (negate(x.im), y.im)], re)
        im = add_products([(x.im, y.re), (x.re, y.im)], im)
    return ComplexLanes(re, im)


def multiply_row(row: Sequence[ComplexLanes], x: Matrix) -> list[ComplexLanes]:
    """Return the product of a `row` and X, unrounded."""
    return [dot(row, column) for column in zip(*x, strict=True)]


def matmul(a: Matrix, b: Matrix) -> Matrix:
    """Return A B, unrounded."""
    return [multiply_row(row, b) for row in a]


def multiply_traced(t: Sequence[ComplexLanes], u: Matrix, i: int) -> list[ComplexLanes]:
    """Return the row `i` of T U† from that of T, with only the entries of `partial_traces`."""
    return [
        dot(t, [*map(conjugate_number, row)]) if j in (i, i | 1, i | 2) else ComplexLanes(ZERO)
        for j, row in enumerate(u)
    ]


def symmetrise(x: Matrix, factor: Real) -> Matrix:
    """Return (X + X†)/2, times a `factor`."""

    def average(i: int, j: int) -> ComplexLanes:
        if i == j:
            return ComplexLanes(x[i][i].re * factor)
        sums = x[i][j].re + x[j][i].re, x[i][j].im - x[j][i].im
        return ComplexLanes(*(part * (factor / 2) for part in sums))

    return build_matrix(len(x), average)


def kron(a: Matrix, b: Matrix) -> Matrix:
    """Return a ⊗ b of 2×2 matrices, unrounded."""
    return build_matrix(4, lambda i, j: dot([a[i // 2][j // 2]], [b[i % 2][j % 2]]))


def partial_traces(x: Matrix) -> list[Matrix]:
    """Return the reduced matrices of the first and the second qubit, unrounded."""

    def add(a: ComplexLanes, b: ComplexLanes) -> ComplexLanes:
        return ComplexLanes(a.re + b.re, a.im + b.im)

    first = build_matrix(2, lambda i, j: add(x[2 * i][2 * j], x[2 * i + 1][2 * j + 1]))
    return [mirror(first), mirror(build_matrix(2, lambda i, j: add(x[i][j], x[i + 2][j + 2])))]


def clip(x: Real, low: Real, high: Real) -> Real:
    """Limit `x` to the range from `low` to `high`."""
    return np.minimum(np.maximum(x, low), high)


def narrow(x: Matrix, one: Real, slack: int = 0) -> tuple[Matrix, Real]:
    """Round and clip `x` to f + 2 bits. Also tell whether a part lost more than `slack` steps."""
    rounded, low, high = map_parts(round_small, x), -2 * one, 2 * one - 1
    parts = [part for part in list_parts(rounded) if part is not ZERO]
    least, most = (functools.reduce(choose, parts) for choose in (np.minimum, np.maximum))
    saturated = (least < low - slack) | (most > high + slack)
    return map_parts(lambda part: clip(part, low, high), rounded), saturated


def operator_mac(u: Matrix, x: Matrix, one: Real) -> tuple[Matrix, Real]:
    """Return the Hermitian Y = U X U† unrounded, and whether T = U X overflowed."""
    rows, flags = [], []
    for row in u:
        end_stage(x[0][0].re)  # one row of T fits the processor's registers
        t, flag = narrow([multiply_row(row, x)], one, SLACK)
        rows.append([dot(t[0], [*map(conjugate_number, other)]) for other in u])
        flags.append(flag)
    return mirror(rows), functools.reduce(np.bitwise_or, flags)


def conjugate(u: Matrix, x: Matrix, one: Real) -> tuple[Matrix, Real]:
    """Return U X U† in Q(2, f), and its overflow flag."""
    full, t_flag = operator_mac(u, x, one)
    y, y_flag = narrow(full, one)
    return y, t_flag | y_flag


def normalise(y: Sequence[Matrix], one: Real) -> NormalisedLanes:
    """Divide two Hermitian 2×2 matrices in Q(1, f+1) by their common trace."""
    end_stage(y[0][0][0].re)
    lsb, p = 1 / one, y[0][0][0].re + y[0][1][1].re
    least = 2 * one / 2**WEIGHT_BITS
    bounded, saturated = clip(p, least, 4 * one - lsb), p >= 4 * one
    # A power of two brings the trace into [1, 2), and `gain` is then `normalise.reciprocal`.
    power = one * 2.0**-51 / np.spacing(bounded)
    gain = np.minimum(np.floor(128 * one * one / np.floor(bounded * 8 * power)), 8 * one - 1)
    power, gain, states = power * (p >= least), gain * (lsb / 16), []
    end_stage(gain)
    for (top, across), (_, bottom) in y:
        numerators = [[ComplexLanes((top.re - bottom.re) * 0.5), across]]
        [[z, across]], flag = narrow(scale(numerators, power), one, SLACK)
        upper = round_small(z.re * gain) + one / 2
        across = ComplexLanes(round_small(across.re * gain), round_small(across.im * gain))
        states.append(
            [[ComplexLanes(upper), across], [conjugate_number(across), ComplexLanes(one - upper)]]
        )
        saturated = saturated | flag
    weight = clip(np.rint(p * 0.5), -2 * one, 2 * one - 1)
    return NormalisedLanes(states, weight, saturated, p < least)


def evolve(
    u: Matrix, a: Matrix, b: Matrix, one: Real, *, is_hermitian: bool = False
) -> NormalisedLanes:
    """Return both partial traces of U (a ⊗ b) U†, divided by its trace.

    If a and b are Hermitian, `is_hermitian` saves the products below the diagonal of a ⊗ b.
    """
    product = kron(scale(a, 2 / one), b)
    k, k_flag = narrow(mirror(product) if is_hermitian else product, one, SLACK)
    y, t_flag = operator_mac(u, k, one)
    result = normalise(partial_traces(y), one)
    return result._replace(saturated=result.saturated | k_flag | t_flag)


def evolve_unclipped(
    u: Matrix, a: Matrix, b: Matrix, one: Real, gain: Real
) -> tuple[Sequence[Matrix], Real]:
    """Return the states of `evolve` for Hermitian a and b, and whether they are in doubt.

    `gain` bounds the squared length of each row of U. By Cauchy–Schwarz, no entry of T = U K
    exceeds a row of U times a column of K = a ⊗ b. One comparison thus replaces the clipping of
    both. Valid states fail it only if both are almost |0⟩ or |1⟩. A step with a flag is in doubt.
    """
    limit = (one - 2) * one  # up to a gain of 4, this leaves room for the rounding of K
    reach = np.maximum(gain, 1) * _square_column(a) * _square_column(b)
    doubt = (reach > limit * limit) | (gain > 4)
    k, y = mirror(map_parts(round_small, mirror(kron(scale(a, 2 / one), b)))), []
    for i, row in enumerate(u):
        end_stage(doubt)
        [t] = map_parts(round_small, [multiply_row(row, k)])
        y.append(multiply_traced(t, u, i))
    result = normalise(partial_traces(y), one)
    return result.states, doubt | result.saturated | result.vanished


def _square_column(state: Matrix) -> Real:
    """Return the squared length of the longer column of a Hermitian 2×2 matrix."""
    (top, across), (_, bottom) = state
    diagonal = np.maximum(top.re * top.re, bottom.re * bottom.re)
    return add_products(zip(across, across, strict=True), diagonal)


def square_unclipped(a: Matrix, one: Real) -> tuple[Matrix, Real]:
    """Return the unrounded ρ² of `square` for a valid state, and whether that is in doubt.

    The core doubles one factor. A 1 on its diagonal then clips by a step, and sets no flag.
    """
    (top, across), (_, bottom) = a
    upper, lower = [np.minimum(entry.re + entry.re, 2 * one - 1) for entry in (top, bottom)]
    k = build_qubit(upper, lower, across.re + across.re, across.im + across.im)
    return mirror(matmul(k, dagger(scale(a, 1 / one)))), np.maximum(top.re, bottom.re) > one


def square(a: Matrix, one: Real) -> NormalisedLanes:
    """Return ρ²/Tr ρ² for ρ = `a`, and the state |0⟩⟨0| that the core computes beside it."""
    k, k_flag = narrow(scale(a, 2.0), one, SLACK)
    y = mirror(matmul(k, dagger(scale(a, 1 / one))))
    nothing = ComplexLanes(0 * one, 0 * one)
    beside = [[ComplexLanes(y[0][0].re + y[1][1].re), nothing], [nothing, nothing]]
    result = normalise([y, beside], one)
    return result._replace(saturated=result.saturated | k_flag)
