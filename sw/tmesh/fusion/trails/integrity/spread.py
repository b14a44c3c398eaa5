"""Collapse: brings hypotheses into one frame, and measures how they disagree about each node."""

import dataclasses

import numpy as np

from tmesh.core.isa.packets import MAX_PAIRS
from tmesh.core.isa.relax import HEADING
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.poses import HypothesisPoses, to_angles, to_headings
from tmesh.fusion.trails.graph.window import find_median

#: A place is the pure state (1, x, y, z), whose lengths count so many limits of its spread.
LIMITS_PER_STATE = 4

#: A node's strain is measured against at most so many others.
MAX_REFERENCES = 32


@dataclasses.dataclass(frozen=True)
class Deviations:
    """How each node differs from the first hypothesis, in that one's frame."""

    shifts: FloatArray  #: (nodes, 3, h), in metres
    cos: FloatArray  #: (nodes, h): of the turn about z
    sin: FloatArray

    @property
    def squares(self) -> FloatArray:
        """(nodes, h): the squared length of each shift."""
        return sum_all(np.square(self.shifts).swapaxes(1, 2))

    def select(self, nodes: BoolArray, hypotheses: slice) -> "Deviations":
        """Return some `hypotheses` of the marked `nodes`."""
        return Deviations(*(array[nodes][..., hypotheses] for array in vars(self).values()))

    def to_samples(self) -> FloatArray:
        """Return the errors (nodes, 4, h − 1) of x, y, z and heading that the others sample."""
        chords = np.sqrt(np.square(1 - self.cos) + np.square(self.sin))
        return np.concatenate([self.shifts, np.copysign(chords, self.sin)[:, None]], 1)[..., 1:]


def compare_hypotheses(poses: HypothesisPoses) -> Deviations:
    """Return the deviations of hypotheses that already lie in one frame."""
    turns = to_headings(poses.angles - poses.angles[:, :1])
    return Deviations(poses.places - poses.places[..., :1], *turns)


def align_hypotheses(
    poses: HypothesisPoses,
    members: BoolArray,
    least: float,
    core: CountingCore,
    astray: BoolArray | None = None,
) -> Deviations:
    """Turn and shift each hypothesis, so that the marked nodes lie nearest to the first one's.

    Members that differ by more than the median one, and by more than `least` metres, lose weight.
    A few misplaced nodes thus do not drag the others. Neither do those marked `astray` (nodes, h).
    """
    places = poses.places.transpose(1, 2, 0)
    chosen = np.flatnonzero(members)[: MAX_PAIRS - 2]
    points = places.take(chosen, axis=2)
    strains = _measure_strains(points)
    weights = 1 / np.maximum(strains, np.maximum(find_median(strains.T), least * least)[:, None])
    if astray is not None:
        weights[astray[chosen].T] *= 1e-6
    weights /= sum_all(weights)[:, None]
    first, own = (sum_all(side * weights)[..., None] for side in (points[:, :1], points))
    cos, sin = _find_turns(points[:, :1] - first, points - own, weights, core)

    x, y, z = places - own
    shifts = np.array([cos * x - sin * y, sin * x + cos * y, z]) + first - places[:, :1]
    along, across = to_headings(poses.angles - poses.angles[:, :1])
    cos, sin = cos.T * along - sin.T * across, sin.T * along + cos.T * across
    return Deviations(shifts.transpose(2, 0, 1), cos, sin)


def remove_gauge(
    poses: HypothesisPoses,
    members: BoolArray,
    least: float,
    core: CountingCore,
    astray: BoolArray | None = None,
) -> HypothesisPoses:
    """Return the poses after `align_hypotheses`. The first hypothesis stays exactly as it is."""
    aligned, states = align_hypotheses(poses, members, least, core, astray), poses.to_states()
    states[:, :HEADING, 1:] = poses.places[..., :1] + aligned.shifts[..., 1:]
    states[:, HEADING, 1:] = poses.angles[:, :1] + to_angles(aligned.cos, aligned.sin)[:, 1:]
    return HypothesisPoses.from_states(states)


def mark_certain(
    deviations: Deviations, metres: float, radians: float, core: CountingCore
) -> tuple[BoolArray, BoolArray, float]:
    """Tell for each node whether its place has a low entropy, and whether its heading has.

    The limits are the entropies of a spread by `metres` along one axis, and by `radians`. Also
    returns the nodes' mean entropy of place, in nat.
    """
    count, hypotheses = deviations.cos.shape
    shifts = deviations.shifts / (LIMITS_PER_STATE * metres)
    kets = np.concatenate([np.ones((count, 1, hypotheses)), shifts], axis=1)
    kets /= np.sqrt(sum_all(np.square(kets).swapaxes(1, 2)))[:, None]
    outside = 1 / (1 + LIMITS_PER_STATE**2)
    mixtures = np.append(estimate_covariances(kets), [np.diag([1 - outside, outside, 0, 0])], 0)
    rounded = np.rint(mixtures * 2**core.f).astype(np.int64)
    entropies, limit = np.split(core.measure_entropies(states.to_complex(rounded)), [count])
    # A heading is the qubit (cos θ/2, sin θ/2), whose entropy falls as its Bloch vector grows.
    z, x = sum_all(np.array([deviations.cos, deviations.sin])) / hypotheses
    oriented = np.sqrt(z * z + x * x) >= 1 - radians * radians / 2
    return entropies <= limit, oriented, int(entropies.sum()) / 2**core.f / max(count, 1)


def estimate_covariances(samples: FloatArray) -> FloatArray:
    """Return the mean products (nodes, 4, 4) of `samples` (nodes, 4, h)."""
    return np.asarray(sum_all(samples[:, :, None] * samples[:, None]) / samples.shape[2])


def _measure_strains(points: FloatArray) -> FloatArray:
    """Tell how far each of `points` (3, h, m) has moved against most others, in square metres.

    This compares distances and heights with the first hypothesis, and so needs no alignment.
    """
    others = points[..., :: -(-points.shape[2] // MAX_REFERENCES)]
    x, y, z = points[..., None] - others[:, :, None]
    level = np.sqrt(x * x + y * y)
    strains = np.square(level - level[0]) + np.square(z - z[0])
    return np.sort(strains)[..., others.shape[2] // 2]


def _find_turns(
    a: FloatArray, b: FloatArray, weights: FloatArray, core: CountingCore
) -> tuple[FloatArray, FloatArray]:
    """Return the cosines and sines (h, 1) of the turns about z that take centred `b` to `a`.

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
