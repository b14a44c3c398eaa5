"""The host's part of `Device.align_points`: checking, centring and scaling sets of points."""

import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.numeric import FloatArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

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
    # The sets take the last axis, as NumPy is slow to reduce over short ones.
    shares = weights.T.copy()
    pairs = np.array([x.reshape(-1, points, 3).T for x in (a, b)], order="C")
    pairs *= shares > 0  # a point without weight must not set the scale
    unit = _replace_zeros(np.abs(pairs).max(axis=(0, 1, 2)))
    pairs /= unit
    centroids = np.einsum("ps,kips->kis", shares, pairs)
    pairs -= centroids[:, :, None]
    pairs *= shares > 0
    radii = _replace_zeros(np.sqrt(np.einsum("kips,kips->kps", pairs, pairs).max(axis=1)))
    quaternions, values = solve((pairs[0] / radii[0]).T, (pairs[1] / radii[1]).T, weights)

    motions = np.zeros((4, 4, len(weights)))
    motions[:3, :3] = (
        Rotation.from_quat(quaternions, scalar_first=True).as_matrix().transpose(1, 2, 0)
    )
    motions[:3, 3] = unit * (centroids[0] - np.einsum("ijs,js->is", motions[:3, :3], centroids[1]))
    motions[3, 3] = 1
    misses = pairs[0] - np.einsum("ijs,jps->ips", motions[:3, :3], pairs[1])
    rms = unit * np.sqrt(np.einsum("ps,ips,ips->s", shares, misses, misses))
    gap = (values[:, 3] - values[:, 2]) / _replace_zeros(2 * values[:, 3])
    transform = RigidTransform(np.moveaxis(motions, 2, 0).reshape(*lead, 4, 4), normalize=False)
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
