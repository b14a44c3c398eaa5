"""Jacobi's method for a real symmetric matrix of any size, in parallel order (Brent, Luk 1985).

A *step* splits the indices into pairs, and zeroes each pair's off-diagonal entry by a plane
rotation. The pairs change as in a round-robin tournament, so a *sweep* treats every pair once. It
has n − 1 steps, or n if n is odd.
"""

import itertools
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tmesh.core.tensor.golden.real_jacobi import Invertible, Units

Pair = tuple[int, int]


def diagonalise[W: "Invertible"](
    units: "Units[W]", diagonal: "Sequence[W]", beside: "Sequence[W]", steps: int, *, vectors: bool
) -> "tuple[list[W], list[list[W]], list[W]]":
    """Run `steps` Jacobi steps on the tridiagonal matrix with the superdiagonal `beside`.

    Returns the unsorted eigenvalues, and with `vectors` their eigenvectors. The third result has
    numbers whose norm is that of the entries left above the diagonal.
    """
    n, values = len(diagonal), list(diagonal)
    x = {_order(i, j): units.zero for i, j in itertools.combinations(range(n), 2)}
    x |= {(i, i + 1): entry for i, entry in enumerate(beside)}
    columns = [[units.one if i == j else units.zero for i in range(n)] for j in range(n * vectors)]
    # Without eigenvectors, the adder would limit the rate if it helped with every block.
    uses_adder = itertools.cycle((True, True, vectors))
    rest = list(beside)
    for pairs in itertools.islice(draw_pairs(n), steps):
        angles = {}
        for p, q in pairs:
            mean, half_gap = units.butterfly(values[p], values[q], halve=True)
            radius, angles[p, q] = units.vector(half_gap, x[_order(p, q)])
            values[p], values[q] = units.butterfly(mean, radius)
            x[_order(p, q)] = units.zero
        # The rotations below keep this norm, so the last step can do without them.
        rest = [entry for entry in x.values() if entry is not units.zero]
        for rows, others in itertools.combinations(pairs, 2):
            places = [_order(i, j) for i in rows for j in others]
            rotate_block = _rotate_parts if next(uses_adder) else _rotate_sides
            block = rotate_block(units, [x[at] for at in places], angles[rows], angles[others])
            x.update(zip(places, block, strict=True))
        for (p, q), angle in angles.items():
            for unpaired in set(range(n)).difference(*pairs):
                u, v = _order(p, unpaired), _order(q, unpaired)
                x[u], x[v] = _rotate_pair(units, x[u], x[v], angle)
            for i in range(len(columns)):
                left, right = columns[p], columns[q]
                left[i], right[i] = _rotate_pair(units, left[i], right[i], angle)
    return values, columns, rest


def _order(i: int, j: int) -> Pair:
    return min(i, j), max(i, j)


def draw_pairs(n: int) -> Iterator[list[Pair]]:
    """Yield the pairs of each step without end. The first are (0, 1), (2, 3) and so on."""
    size = n + n % 2
    seats = [*range(0, size, 2), *range(size - 1, 0, -2)]
    while True:
        facing = ((seats[k], seats[-1 - k]) for k in range(size // 2))
        yield [pair for pair in facing if n not in pair]
        seats = [seats[0], seats[-1], *seats[1:-1]]


def _rotate_pair[W: "Invertible"](units: "Units[W]", a: "W", b: "W", angle: "W") -> "tuple[W, W]":
    """Rotate (a, b) back by half of `angle`, unless both are known to be zero."""
    if a is units.zero and b is units.zero:
        return a, b
    return units.rotate(a, b, ~angle, halve=True)


def _rotate_sides[W: "Invertible"](
    units: "Units[W]", block: "list[W]", left: "W", right: "W"
) -> "list[W]":
    """Rotate the rows of a 2×2 `block`, and then its columns: four CORDIC operations."""
    a, b, c, d = block
    a, c = _rotate_pair(units, a, c, left)
    b, d = _rotate_pair(units, b, d, left)
    return [*_rotate_pair(units, a, b, right), *_rotate_pair(units, c, d, right)]


def _rotate_parts[W: "Invertible"](
    units: "Units[W]", block: "list[W]", left: "W", right: "W"
) -> "list[W]":
    """Compute the same as `_rotate_sides`, in two CORDIC operations and four of the adder.

    A 2×2 matrix is the sum of a scaled rotation and a scaled reflection. The first turns by the
    difference of both angles, and the second by their sum.
    """
    if all(entry is units.zero for entry in block):
        return block
    a, b, c, d = block
    rotation_x, reflection_x = units.butterfly(a, d, halve=True)
    reflection_y, rotation_y = units.butterfly(c, b, halve=True)
    rotation_x, rotation_y = units.rotate(rotation_x, rotation_y, ~left, right, halve=True)
    reflection_x, reflection_y = units.rotate(reflection_x, reflection_y, ~left, ~right, halve=True)
    a, d = units.butterfly(rotation_x, reflection_x)
    c, b = units.butterfly(reflection_y, rotation_y)
    return [a, b, c, d]
