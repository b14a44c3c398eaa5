"""The host's part of `Device.align_points`: checking, centring and scaling sets of points."""

import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from tmesh import checks
from tmesh.errors import InvalidInput
from tmesh.isa.packets import MAX_PAIRS
from tmesh.numeric import FloatArray

if TYPE_CHECKING:
    from scipy.spatial.transform import RigidTransform

#: Maps centred points a and b (sets, points, 3) in the unit ball, and weights (sets, points) of sum
#: 1, to the quaternions (w, x, y, z) and ascending eigenvalues of Horn's matrix, each (sets, 4).
Solver = Callable[[FloatArray, FloatArray, FloatArray], tuple[FloatArray, FloatArray]]


@dataclasses.dataclass(frozen=True)
class Registration:
    """The result of `Device.align_points`, with an entry for each set of points.

    `transform` holds SciPy's rigid transforms that take b closest to a. `rms` is the weighted root
    mean square of the remaining distances, in the points' unit.

    `gap` tells how well the points fix the rotation. It is ⅔ for points that spread evenly in
    space, ½ for a disc, and 0 for a line, about which the rotation is arbitrary.
    """

    transform: "RigidTransform"
    rms: FloatArray
    gap: FloatArray


def register(
    a: npt.ArrayLike, b: npt.ArrayLike, weights: npt.ArrayLike | None, solve: Solver
) -> Registration:
    """Check the arguments of `Device.align_points`, and register the points with `solve`."""
    from scipy.spatial.transform import RigidTransform, Rotation  # SciPy takes long to import

    a, b, weights = _check_sets(a, b, weights)
    *lead, points = weights.shape
    weights = weights.reshape(-1, points)
    # A point without weight must not set the scale.
    pairs = np.where(weights[..., None] > 0, np.stack([a, b]).reshape(2, -1, points, 3), 0)
    unit = _replace_zeros(np.abs(pairs).max(axis=(0, 2, 3)))[:, None]
    pairs /= unit[..., None]
    centroids = np.einsum("sp,kspi->ksi", weights, pairs)
    pairs = np.where(weights[..., None] > 0, pairs - centroids[:, :, None], 0)
    radii = _replace_zeros(np.linalg.norm(pairs, axis=-1).max(axis=-1))
    scaled_a, scaled_b = pairs / radii[..., None, None]
    quaternions, values = solve(scaled_a, scaled_b, weights)

    matrices = Rotation.from_quat(quaternions, scalar_first=True).as_matrix()
    shifts = unit * (centroids[0] - np.einsum("sij,sj->si", matrices, centroids[1]))
    misses = pairs[0] - pairs[1] @ matrices.swapaxes(1, 2)
    rms = unit[:, 0] * np.sqrt(np.einsum("sp,spi,spi->s", weights, misses, misses))
    gap = (values[:, 3] - values[:, 2]) / _replace_zeros(2 * values[:, 3])
    rotations = Rotation.from_quat(quaternions.reshape(*lead, 4), scalar_first=True)
    transform = RigidTransform.from_components(shifts.reshape(*lead, 3), rotations)
    return Registration(transform, rms.reshape(lead), gap.reshape(lead))


def solve_float(a: FloatArray, b: FloatArray, weights: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Diagonalise Horn's matrix in float64; see `Solver`."""
    covariance = np.einsum("sp,spi,spj->sij", weights, b, a)
    trace, transposed = np.einsum("sii->s", covariance), covariance.swapaxes(1, 2)
    horn = np.zeros((len(a), 4, 4))
    horn[:, 0, 0] = trace
    horn[:, 1:, 0] = (covariance - transposed)[:, [1, 2, 0], [2, 0, 1]]
    horn[:, 1:, 1:] = covariance + transposed - trace[:, None, None] * np.eye(3)
    values, vectors = np.linalg.eigh(horn, "L")
    return vectors[..., 3], values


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
        a, b, spread = np.broadcast_arrays(a, b, shares[..., None])
    except ValueError:
        shapes = f"{a.shape}, {b.shape}, {shares.shape}"
        raise InvalidInput(f"leading axes do not broadcast: {shapes}") from None
    return a, b, spread[..., 0]


def _replace_zeros(divisors: FloatArray) -> FloatArray:
    return np.where(divisors > 0, divisors, 1.0)
