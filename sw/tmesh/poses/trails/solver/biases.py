"""The priors of the radios' biases as residuals, whose centres can differ between hypotheses.

RELAX's own springs pull each bias to zero, and so hide an offset that no range reveals.
"""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.relax import commands as relax
from tmesh.core.relax.commands import Framework, X
from tmesh.poses.trails.graph.scales import MAX_POINT_UNITS
from tmesh.poses.trails.graph.tables import join_tables
from tmesh.poses.trails.solver.logarithms import to_logarithm

#: The frozen bodies that `tie_biases` appends. They must all have the same pose.
POSTS = 4

#: Radios of one make share their antenna delay. Each hypothesis gives that offset this sign.
OFFSET_SIGNS = np.append(0, np.resize([1, 1, -1, -1], relax.HYPOTHESES - 1))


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
    bodies = join_tables(framework.bodies, np.zeros(POSTS, relax.BODY))
    bodies["spring"] = bodies["mobility"][-POSTS:] = relax.OFF
    return Framework(bodies, join_tables(framework.links, links), join_tables(framework.rows, rows))
