"""The *collapse*: aligns the hypotheses, and measures how they disagree about each node."""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.isa.relax import HEADING
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.poses import XYZ, round_angles, round_poses, to_angles, to_headings
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.graph.window import DEGREE
from tmesh.fusion.trails.integrity.parameters import IntegrityParams

#: A position is the pure state (1, x, y, z), in units of this many limits of its spread.
LIMITS_PER_STATE = 4

#: A node's strain is measured against at most this many others.
MAX_REFERENCES = 32


class Sharpness(NamedTuple):
    """Whether the hypotheses agree about each node."""

    positions: BoolArray
    headings: BoolArray
    entropy: float  #: the mean over the positions, in nat


class Deviations(NamedTuple):
    """How each node differs from hypothesis 0, in that one's frame."""

    shifts: FloatArray  #: (nodes, 3, h), in metres
    cos: FloatArray  #: (nodes, h): of the rotation about z
    sin: FloatArray

    @property
    def squares(self) -> FloatArray:
        """(nodes, h): the squared length of each shift."""
        return sum_all(np.square(self.shifts).swapaxes(1, 2))

    @property
    def square_chords(self) -> FloatArray:
        """(nodes, h): the squared chord of each rotation, which is about its squared angle."""
        return 2 - 2 * self.cos

    def to_samples(self) -> FloatArray:
        """Return the errors (nodes, 4, h − 1) of x, y, z and heading that the others sample."""
        chords = np.sqrt(np.square(1 - self.cos) + np.square(self.sin))
        return np.concatenate([self.shifts, np.copysign(chords, self.sin)[:, None]], 1)[..., 1:]


def compare_hypotheses(poses: FloatArray) -> Deviations:
    """Return the deviations of hypotheses that already lie in one frame."""
    differences = poses - poses[..., :1]
    return Deviations(differences[:, XYZ], *to_headings(round_angles(differences)))


def align_hypotheses(
    poses: FloatArray,
    members: BoolArray,
    least: float,
    core: CountingCore,
    astray: BoolArray | None = None,
) -> Deviations:
    """Rotate and shift each hypothesis, so that its `members` lie nearest to hypothesis 0's.

    Members that differ by more than the median one, and by more than `least` metres, lose weight.
    A few misplaced nodes thus do not drag the others. Neither do those marked `astray` (nodes, h).
    """
    positions = poses[:, XYZ].transpose(1, 2, 0)
    chosen = np.flatnonzero(members)[: MAX_PAIRS - 2]
    points = positions.take(chosen, axis=2)
    strains = _measure_strains(points)
    weights = 1 / np.maximum(strains, np.maximum(find_median(strains.T), least * least)[:, None])
    if astray is not None:
        weights[astray[chosen].T] *= 1e-6
    weights /= sum_all(weights)[:, None]
    first, own = (sum_all(side * weights)[..., None] for side in (points[:, :1], points))
    cos, sin = _find_rotations(points[:, :1] - first, points - own, weights, core)

    x, y, z = positions - own
    shifts = np.array([cos * x - sin * y, sin * x + cos * y, z]) + first - positions[:, :1]
    along, across = to_headings(round_angles(poses - poses[..., :1]))
    cos, sin = cos.T * along - sin.T * across, sin.T * along + cos.T * across
    return Deviations(shifts.transpose(2, 0, 1), cos, sin)


def remove_gauge(
    poses: FloatArray,
    members: BoolArray,
    least: float,
    core: CountingCore,
    astray: BoolArray | None = None,
) -> FloatArray:
    """Return the poses after `align_hypotheses`. Hypothesis 0 stays exactly as it is."""
    shifts, cos, sin = align_hypotheses(poses, members, least, core, astray)
    aligned = poses.copy()
    aligned[:, XYZ, 1:] = poses[:, XYZ, :1] + shifts[..., 1:]
    aligned[:, HEADING, 1:] = poses[:, HEADING, :1] + to_angles(cos, sin)[:, 1:]
    return round_poses(aligned)


def get_limits(
    graph: FactorGraph, params: IntegrityParams, factor: float = 1.0
) -> tuple[float, float]:
    """Return `factor` times the limits of the spread, in metres and in radians."""
    metres = max(params.limit_metres, params.limit_share * graph.length)
    return factor * metres, factor * (params.limit_degrees * DEGREE)


def judge_spread(
    poses: FloatArray, chosen: BoolArray, limits: tuple[float, float], core: CountingCore
) -> Sharpness:
    """Mark the `chosen` nodes whose position has a low entropy, and those whose heading has.

    The greatest entropies are those of a spread by the `limits`: along one axis, and about z.
    """
    metres, radians = limits
    shifts, cos, sin = (array[..., 1:] for array in compare_hypotheses(poses[chosen]))
    (count, hypotheses), (positions, headings) = cos.shape, np.zeros((2, len(poses)), np.bool_)
    kets = np.hstack([np.ones((count, 1, hypotheses)), shifts / (LIMITS_PER_STATE * metres)])
    kets /= np.sqrt(sum_all(np.square(kets).swapaxes(1, 2)))[:, None]
    outside = 1 / (1 + LIMITS_PER_STATE**2)
    mixtures = np.append(estimate_covariances(kets), [np.diag([1 - outside, outside, 0, 0])], 0)
    rounded = np.rint(mixtures * 2**core.f).astype(np.int64)
    entropies, limit = np.split(core.measure_entropies(states.to_complex(rounded)), [count])
    positions[chosen] = entropies <= limit
    # A heading is the qubit (cos θ/2, sin θ/2), whose entropy falls as its Bloch vector grows.
    z, x = sum_all(np.array([cos, sin])) / hypotheses
    headings[chosen] = np.sqrt(z * z + x * x) >= 1 - radians * radians / 2
    return Sharpness(positions, headings, int(entropies.sum()) / 2**core.f / max(count, 1))


def estimate_covariances(samples: FloatArray) -> FloatArray:
    """Return the mean products (nodes, 4, 4) of `samples` (nodes, 4, h)."""
    return np.asarray(sum_all(samples[:, :, None] * samples[:, None]) / samples.shape[2])


def _measure_strains(points: FloatArray) -> FloatArray:
    """Tell how far each of `points` (3, h, m) has moved against most others, in square metres.

    This compares distances and heights with hypothesis 0, and so needs no alignment.
    """
    others = points[..., :: -(-points.shape[2] // MAX_REFERENCES)]
    x, y, z = points[..., None] - others[:, :, None]
    level = np.sqrt(x * x + y * y)
    strains = np.square(level - level[0]) + np.square(z - z[0])
    return np.sort(strains)[..., others.shape[2] // 2]  # the upper median


def _find_rotations(
    a: FloatArray, b: FloatArray, weights: FloatArray, core: CountingCore
) -> tuple[FloatArray, FloatArray]:
    """Return the cosines and sines (h, 1) of the rotations about z that take centred `b` to `a`.

    Both are (3, h, m). ALIGN gets them level, with the vertical as two further pairs, so that it
    does not turn a mirror image upside down.
    """
    sets, count = weights.shape
    pairs = np.zeros((2, 3, sets, count + 2))
    pairs[:, :2, :, :count] = a[:2], b[:2]
    pairs /= np.maximum(1.5 * np.abs(pairs).max(axis=(0, 1, 3)), 1e-9)[:, None]
    pairs[:, 2, :, count:] = [1, -1]
    weights = np.hstack([weights, np.full((sets, 2), 0.5)])
    first, second = pairs.reshape(2, 3, -1)
    fits = core.align(first, second, weights.ravel(), np.arange(sets).repeat(count + 2))
    w, _, _, z = fits.rotations[..., None]
    norms = np.maximum(w * w + z * z, 1e-9)
    return (w * w - z * z) / norms, 2 * w * z / norms
