"""The host's part of `PoseUnits.align_points`: checking, centring and scaling sets of points."""

import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from scipy.spatial.transform import RigidTransform

#: Maps centred points a and b (sets, points, 3) in the unit ball, and weights (sets, points) of sum
#: 1, to the quaternions (w, x, y, z) and ascending eigenvalues of Horn's matrix, each (sets, 4).
Solver = Callable[[FloatArray, FloatArray, FloatArray], tuple[FloatArray, FloatArray]]

#: A lower bound for divisors, whose inverse is still finite.
_TINY = 1e-300

#: Below this greatest eigenvalue, a far point of little weight has left the others too few bits.
_FAINT = 2**-6


@dataclasses.dataclass(frozen=True)
class Registration:
    """The result of `PoseUnits.align_points`, with an entry for each set of points.

    `transform` holds SciPy's rigid transforms that take b closest to a. `rms` is the weighted root
    mean square of the remaining distances, in the points' unit.

    `gap` tells how well the points fix the rotation. It is ⅔ for points that spread evenly in
    space, ½ for a disc, and 0 for a line, about which the rotation is arbitrary. Below 0.001,
    rounding alone can turn the result by degrees.
    """

    transform: "RigidTransform"
    rms: FloatArray
    gap: FloatArray


def register(
    a: npt.ArrayLike, b: npt.ArrayLike, weights: npt.ArrayLike | None, solve: Solver
) -> Registration:
    """Check the arguments of `PoseUnits.align_points`, and register the points with `solve`."""
    from scipy.spatial.transform import RigidTransform  # SciPy takes long to import

    a, b, weights = _check_sets(a, b, weights)
    *lead, points = weights.shape
    weights = weights.reshape(-1, points)
    sets = len(weights)
    balls, centroids = np.empty((2, sets, points, 3)), np.empty((2, sets, 3))
    radii = np.empty((2, sets))
    for side, x in enumerate((a, b)):
        _centre_sets(x.reshape(sets, points, 3), weights, balls[side], centroids[side], radii[side])
    quaternions, values = solve(balls[0], balls[1], weights)
    if (is_faint := values[:, 3] < _FAINT).any():
        condensed = _condense_sets(balls[0, is_faint], balls[1, is_faint], weights[is_faint])
        quaternions[is_faint], values[is_faint] = solve(*condensed)

    motions, rms = np.zeros((sets, 4, 4)), np.empty(sets)
    _build_motions(to_plain(quaternions), balls, centroids, radii, weights, motions, rms)
    gap = (values[:, 3] - values[:, 2]) / np.where(values[:, 3] > 0, 2 * values[:, 3], 1.0)
    transform = RigidTransform(motions.reshape(*lead, 4, 4), normalize=False, copy=False)
    return Registration(transform, rms.reshape(lead), gap.reshape(lead))


def round_sets(
    a: FloatArray, b: FloatArray, weights: FloatArray, f: int
) -> tuple[IntArray, IntArray, IntArray, IntArray]:
    """Round the arguments of a `Solver` to valid operands of `PoseUnits.run_align` in Q(2, f)."""
    sets, points = weights.shape
    first, second = np.empty((2, sets * points, 3), dtype=np.int64)
    shares = np.empty(sets * points, dtype=np.int64)
    _round_sets(a.ravel(), b.ravel(), weights, 2.0**f, first.ravel(), second.ravel(), shares)
    return first, second, shares, points * np.arange(sets + 1)


def _condense_sets(
    a: FloatArray, b: FloatArray, weights: FloatArray
) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Replace each set by six pairs that fill the unit ball, with a multiple of its covariance."""
    rows = np.einsum("sp,spi,spj->sij", weights, b, a)
    rows /= np.maximum(np.linalg.norm(rows, axis=2).max(axis=1), _TINY)[:, None, None]
    first, second = (np.concatenate([x, -x], axis=1) for x in (rows, 0 * rows + np.eye(3)))
    return first, second, np.full((len(rows), 6), 1 / 6)


def _check_sets(
    a: npt.ArrayLike, b: npt.ArrayLike, weights: npt.ArrayLike | None
) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return the broadcast points (..., points, 3), and weights (..., points) that sum to 1."""
    a, b = checks.vectors("a", a, 3), checks.vectors("b", b, 3)
    if a.ndim < 2 or a.shape[-2:] != b.shape[-2:]:
        raise InvalidInput(f"a and b must both be (..., points, 3), not {a.shape} and {b.shape}")
    points = checks.integer("the number of points", a.shape[-2], 1, MAX_PAIRS)
    shares = np.ones(points) if weights is None else checks.vectors("weights", weights, points)
    largest = shares.max(axis=-1, keepdims=True)
    if np.any(shares < 0) or not largest.all():
        raise InvalidInput("weights must not be negative, and each set needs a positive one")
    shares = shares / largest
    shares /= shares.sum(axis=-1, keepdims=True)
    try:
        shape = np.broadcast_shapes(a.shape[:-1], b.shape[:-1], shares.shape)
    except ValueError:
        shapes = f"{a.shape}, {b.shape}, {shares.shape}"
        raise InvalidInput(f"leading axes do not broadcast: {shapes}") from None
    return _expand(a, (*shape, 3)), _expand(b, (*shape, 3)), _expand(shares, shape)


def _expand(array: FloatArray, shape: tuple[int, ...]) -> FloatArray:
    return to_plain(array if array.shape == shape else np.broadcast_to(array, shape))


@compiled
def _centre_sets(
    x: FloatArray, weights: FloatArray, balls: FloatArray, centroids: FloatArray, radii: FloatArray
) -> None:
    """Write the points `x` as centroid + radius · ball, where each set's ball has radius 1."""
    sets, points = weights.shape
    for n in range(sets):
        # Dividing by the largest coordinate first keeps all squares within the range of float64.
        unit, cx, cy, cz, square = _TINY, 0.0, 0.0, 0.0, _TINY
        for p in range(points):
            if weights[n, p] > 0:  # a point without weight must not set the scale
                unit = max(unit, max(abs(x[n, p, 0]), abs(x[n, p, 1]), abs(x[n, p, 2])))
        inverse = 1 / unit
        for p in range(points):
            share = weights[n, p] * inverse
            cx, cy, cz = cx + share * x[n, p, 0], cy + share * x[n, p, 1], cz + share * x[n, p, 2]
        for p in range(points):
            u = v = w = 0.0
            if weights[n, p] > 0:
                u = x[n, p, 0] * inverse - cx
                v = x[n, p, 1] * inverse - cy
                w = x[n, p, 2] * inverse - cz
            balls[n, p, 0], balls[n, p, 1], balls[n, p, 2] = u, v, w
            square = max(square, u * u + v * v + w * w)
        radius = np.sqrt(square)
        inverse = 1 / radius
        for p in range(points):
            for i in range(3):
                balls[n, p, i] *= inverse
        centroids[n, 0], centroids[n, 1], centroids[n, 2] = unit * cx, unit * cy, unit * cz
        radii[n] = unit * radius


@compiled
def _round_sets(
    a: FloatArray,
    b: FloatArray,
    weights: FloatArray,
    one: float,
    first: IntArray,
    second: IntArray,
    shares: IntArray,
) -> None:
    for k in range(len(a)):
        first[k], second[k] = np.rint(a[k] * one), np.rint(b[k] * one)
    sets, points = weights.shape
    for n in range(sets):
        # Rounding the running sum keeps the total at exactly 1.
        total = given = 0.0
        for p in range(points):
            total += weights[n, p]
            due = np.rint(total * one)
            shares[n * points + p], given = due - given, due


@compiled
def _build_motions(
    quaternions: FloatArray,
    balls: FloatArray,
    centroids: FloatArray,
    radii: FloatArray,
    weights: FloatArray,
    motions: FloatArray,
    rms: FloatArray,
) -> None:
    """Write each set's motion as a 4×4 matrix, and the distance that remains after it."""
    for n in range(len(weights)):
        w, x, y, z = quaternions[n, 0], quaternions[n, 1], quaternions[n, 2], quaternions[n, 3]
        s = 2 / (w * w + x * x + y * y + z * z)
        rows = (
            (1 - s * (y * y + z * z), s * (x * y - w * z), s * (x * z + w * y)),
            (s * (x * y + w * z), 1 - s * (x * x + z * z), s * (y * z - w * x)),
            (s * (x * z - w * y), s * (y * z + w * x), 1 - s * (x * x + y * y)),
        )
        unit, square = max(radii[0, n], radii[1, n], _TINY), 0.0
        first, second = radii[0, n] / unit, radii[1, n] / unit
        for i, (u, v, t) in enumerate(rows):
            moved = u * centroids[1, n, 0] + v * centroids[1, n, 1] + t * centroids[1, n, 2]
            motions[n, i, 0], motions[n, i, 1], motions[n, i, 2] = u, v, t
            motions[n, i, 3] = centroids[0, n, i] - moved
            for p in range(weights.shape[1]):
                turned = u * balls[1, n, p, 0] + v * balls[1, n, p, 1] + t * balls[1, n, p, 2]
                square += weights[n, p] * (first * balls[0, n, p, i] - second * turned) ** 2
        motions[n, 3, 3], rms[n] = 1, unit * np.sqrt(square)
