"""The *collapse*: measures how the aligned hypotheses disagree about each node."""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import round_angle, to_headings
from tmesh_robots.poses.trails.graph.window import DEGREE
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.relax.commands import HEADING, X, Y, Z

#: A position is the pure state (1, x, y, z), in units of this many limits of its spread.
LIMITS_PER_STATE = 4


class Sharpness(NamedTuple):
    """Whether the hypotheses agree about each node."""

    positions: BoolArray
    headings: BoolArray
    entropy: float  #: the mean over the positions, in nat


def get_limits(
    graph: FactorGraph, params: IntegrityParams, factor: float = 1.0
) -> tuple[float, float]:
    """Return `factor` times the limits of the spread, in metres and in radians."""
    metres = max(params.limit_metres, params.limit_share * graph.length)
    return factor * metres, factor * (params.limit_degrees * DEGREE)


def judge_spread(
    poses: FloatArray, chosen: BoolArray, limits: tuple[float, float], core: PoseCore
) -> Sharpness:
    """Mark the `chosen` nodes whose position has a low entropy, and those whose heading has.

    The greatest entropies are those of a spread by the `limits`: along one axis, and about z.
    """
    (metres, radians), nodes, one = limits, chosen.nonzero()[0], 2.0**core.f
    mixtures, lengths = _mix_hypotheses(poses, nodes, float(LIMITS_PER_STATE * metres), one)
    entropies = core.measure_entropies(mixtures)
    positions, headings = np.zeros((2, len(chosen)), np.bool_)
    positions[nodes] = entropies[:-1] <= entropies[-1]
    headings[nodes] = lengths >= 1 - radians * radians / 2
    return Sharpness(positions, headings, sum(entropies[:-1].tolist()) / one / max(len(nodes), 1))


@compiled
def sample_errors(poses: FloatArray) -> FloatArray:
    """Return the errors (nodes, 4, h − 1) of x, y, z and heading that hypothesis 0's others sample.

    A heading's error is its chord, which is about its angle in radians.
    """
    errors = np.empty((len(poses), 4, poses.shape[2] - 1))
    for n in range(len(poses)):
        for h in range(1, poses.shape[2]):
            x, y, z, cos, sin = _compare_with_first(poses[n], h)
            errors[n, X, h - 1], errors[n, Y, h - 1], errors[n, Z, h - 1] = x, y, z
            errors[n, HEADING, h - 1] = np.copysign(np.sqrt((1 - cos) * (1 - cos) + sin * sin), sin)
    return errors


@compiled
def estimate_covariances(samples: FloatArray) -> FloatArray:
    """Return the mean products (nodes, k, k) of contiguous `samples` (nodes, k, h)."""
    nodes, size, count = samples.shape
    covariances = np.empty((nodes, size, size))
    for n in range(nodes):
        for i in range(size):
            for j in range(i + 1):
                total = 0.0
                for h in range(count):
                    total += samples[n, i, h] * samples[n, j, h]
                covariances[n, i, j] = covariances[n, j, i] = total / count
    return covariances


@compiled
def _mix_hypotheses(
    poses: FloatArray, nodes: IntArray, metres: float, one: float
) -> tuple[IntArray, FloatArray]:
    """Return the density matrix of each node's position in fixed point, and last that of the limit.

    A heading is the qubit (cos θ/2, sin θ/2), whose entropy falls as its Bloch vector grows. The
    second result has the length of that vector.
    """
    mixtures, lengths = np.zeros((len(nodes) + 1, 4, 4, 2), np.int64), np.empty(len(nodes))
    sums, count = np.zeros((len(nodes), 4, 4)), poses.shape[2] - 1
    for n in range(len(nodes)):
        cosines = sines = 0.0
        for h in range(1, count + 1):
            x, y, z, cos, sin = _compare_with_first(poses[nodes[n]], h)
            ket, share = (metres, x, y, z), 1 / (metres * metres + x * x + y * y + z * z)
            for i in range(4):
                for j in range(4):
                    sums[n, i, j] += ket[i] * ket[j] * share
            cosines, sines = cosines + cos, sines + sin
        lengths[n] = np.sqrt(cosines * cosines + sines * sines) / count
        for i in range(4):
            for j in range(4):
                mixtures[n, i, j, 0] = np.rint(sums[n, i, j] / count * one)
    outside = 1 / (1 + LIMITS_PER_STATE * LIMITS_PER_STATE)
    mixtures[-1, 0, 0, 0] = np.rint((1 - outside) * one)
    mixtures[-1, 1, 1, 0] = np.rint(outside * one)
    return mixtures, lengths


@inlined
def _compare_with_first(pose: FloatArray, h: int) -> tuple[float, float, float, float, float]:
    """Return a hypothesis' shift from hypothesis 0, and the cosine and sine of its rotation."""
    cos, sin = to_headings(round_angle(pose[HEADING, h]) - round_angle(pose[HEADING, 0]))
    return pose[X, h] - pose[X, 0], pose[Y, h] - pose[Y, 0], pose[Z, h] - pose[Z, 0], cos, sin
