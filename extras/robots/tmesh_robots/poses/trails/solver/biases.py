"""The priors of the radios' biases as residuals, whose centres can differ between hypotheses.

RELAX's own springs pull each bias to zero, and so hide an offset that no range reveals.
"""

import functools

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.maps.sightings import USUAL_BIAS
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.ranks import find_supported
from tmesh_robots.poses.trails.graph.scales import MAX_POINT_UNITS
from tmesh_robots.poses.trails.graph.tables import join_tables
from tmesh_robots.poses.trails.solver.logarithms import to_logarithm
from tmesh_robots.poses.trails.solver.rounded import FRACTION
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import Framework, X

#: `tie_biases` appends at least this many frozen bodies. They must all have the same pose.
POSTS = 4

#: Orthogonal signs (patterns, h) for the samples of the biases. The first is the antenna delay that
#: radios of one make share. Each radio also has one of the others, which are Walsh functions.
_PATTERNS = np.zeros((6, relax.HYPOTHESES))
_PATTERNS[0, 1:] = np.resize([1, 1, -1, -1], relax.HYPOTHESES - 1)
_PATTERNS[1:, 1:25] = np.tile(functools.reduce(np.kron, [np.array([[1, 1], [1, -1]])] * 3)[3:], 3)


def draw_biases(graph: FactorGraph, offsets: FloatArray) -> IntArray:
    """Sample the biases (nodes, h) in the core's steps, for the σ `offsets` of a range.

    All radios share one such σ, and differ by about as much. An unusual σ needs over f authors.
    """
    most = max(find_supported(graph.window.noise["bias"], graph.window.faults), USUAL_BIAS)
    units = np.minimum(np.minimum(offsets, most) / (2 * graph.unit), MAX_POINT_UNITS / 2)
    own = np.resize(_PATTERNS[1:], (len(units), relax.HYPOTHESES))
    signs = _PATTERNS[0] + own - own[graph.group].mean(axis=0)
    return np.asarray(np.rint(FRACTION * units[:, None] * signs), np.int64)


@compiled
def project_offsets(errors: FloatArray) -> FloatArray:
    """Return the part of the sampled `errors` (nodes, axes, h) that is linear in those biases."""
    part = np.zeros(errors.shape)
    for n, axis, k in np.ndindex(len(errors), errors.shape[1], len(_PATTERNS)):
        total = count = 0.0
        for h in range(relax.HYPOTHESES):
            total += errors[n, axis, h] * _PATTERNS[k, h]
            count += abs(_PATTERNS[k, h])
        for h in range(relax.HYPOTHESES):
            part[n, axis, h] += total / count * _PATTERNS[k, h]
    return part


def tie_biases(
    framework: Framework, radios: IntArray, sigmas: FloatArray, weight: float = 1.0
) -> Framework:
    """Replace the springs by residuals that hold the summed biases of each pair of `radios` at 0.

    The first radio (m, 2) is free. The second is frozen, and has the negated centre of the prior.
    Each residual is an exact range between two posts, and has its entry of `sigmas` in the core's
    units. Both pairs of posts take turns, so that the engine does not stall.
    """
    links, rows = np.zeros(len(radios), relax.LINK), np.zeros(len(radios), relax.ROW)
    rows["range"] = rows["b"][:, X] = MAX_POINT_UNITS
    rows["deviation"] = to_logarithm(np.minimum(np.maximum(sigmas, 1), MAX_POINT_UNITS))
    links["ends"] = len(framework.bodies) + np.arange(radios.size).reshape(radios.shape) % POSTS
    links["radios"], links["rows"], links["deviation"] = radios, 1, rows["deviation"]
    last = framework.links[-1]  # all links have the same sum of gain and deviation
    links["gain"] = last["gain"] + last["deviation"] + to_logarithm(weight) - links["deviation"]
    posts = max(POSTS, int(radios.max(initial=0)) + 1 - len(framework.bodies))
    bodies = join_tables(framework.bodies, np.zeros(posts, relax.BODY))
    bodies["spring"] = bodies["mobility"][-posts:] = relax.OFF
    return Framework(bodies, join_tables(framework.links, links), join_tables(framework.rows, rows))
