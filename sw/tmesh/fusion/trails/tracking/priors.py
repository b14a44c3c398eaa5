"""The priors of a correction: residuals that tie each free body to its frozen prediction.

Of 2n bodies, the first n are free, and the others are their predictions in the same order.
"""

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OFF, Framework, X
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import MAX_POINT_UNITS, TrailSurvey
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import RADIAN, round_angles, subtract_states, turn_points
from tmesh.fusion.trails.messages.checkpoint import Track
from tmesh.fusion.trails.solver.bodies import tie_bodies
from tmesh.fusion.trails.solver.framework import to_logarithm
from tmesh.fusion.trails.tracking.ensemble import Ensemble


def tie_poses(
    ensemble: Ensemble, survey: TrailSurvey, nodes: IntArray, keyframes: IntArray
) -> tuple[Rows, FloatArray]:
    """Return the priors of the poses of `nodes` at their `keyframes`, with the ensemble's spread.

    Also returns each node's predicted variance along x or y.
    """
    paths, recipe, states = ensemble.paths, ensemble.recipe, ensemble.states[nodes]
    points, angles = paths.points[:, nodes, keyframes], round_angles(states)
    states[:, :HEADING] += turn_points(points.T[..., None], angles)
    errors = subtract_states(states, states[..., :1])[:, :BIAS]
    has_heading = ((nodes < paths.robots) | (nodes == paths.frame))[:, None]
    errors[:, HEADING] *= has_heading / RADIAN
    least = np.square(recipe.min_prior * survey.deviation)

    # No edge observes an error that all nodes share, so it would only weaken each prior.
    sharing = np.where(
        nodes < paths.robots, ensemble.status[nodes] == Track.POSE, nodes < paths.floor
    )
    if recipe.relative_priors and np.count_nonzero(sharing) > 1:
        squares = average(np.square(errors)) * [1, 1, 1, survey.length * survey.length]
        weights = sharing / (sum_all(squares) + least)
        weights /= sum_all(weights)
        errors -= sum_all(errors.transpose(1, 2, 0) * weights)
        errors /= np.sqrt(np.maximum(1 - weights, 1e-9))[:, None, None]  # its own share of the mean

    x, y, z = turn_points(errors, -angles[:, :1]).swapaxes(0, 1)
    turn = errors[:, HEADING] * has_heading
    products = np.array([(x * x + y * y) / 2, z * z, turn * turn, x * turn, y * turn])
    spreads, vertical, swerve, x_turn, y_turn = average(products)
    # The errors of position and heading are independent about one pivot, which lies behind a robot.
    swerve += 1 / (RADIAN * RADIAN)
    pivots = points + np.array([-y_turn, x_turn, np.zeros_like(swerve)]) / swerve
    level = spreads - (x_turn * x_turn + y_turn * y_turn) / (2 * swerve)
    level, vertical = recipe.prior_share * np.maximum([level, vertical], 0) + least
    ends = np.arange(len(nodes)) + np.array([[len(nodes)], [0]])
    return tie_bodies(survey, ends, pivots, level, vertical, swerve), spreads


def tie_biases(framework: Framework, deviations: FloatArray) -> Framework:
    """Add the priors of the free bodies' biases, whose `deviations` are in the core's units.

    Each is an exact range between two of four further frozen bodies, which must have the same pose.
    Both pairs take turns, so that the engine does not stall. One of a range's radios is the free
    body. The other is its prediction, which must hold the negated bias.
    """
    size, last = len(deviations), framework.links[-1]
    free = np.flatnonzero(framework.bodies["mobility"][:size, BIAS] != OFF)
    links, rows = np.zeros(len(free), relax.LINK), np.zeros(len(free), relax.ROW)
    rows["range"] = rows["b"][:, X] = MAX_POINT_UNITS
    rows["deviation"] = to_logarithm(deviations[free].clip(1, MAX_POINT_UNITS))
    links["ends"] = 2 * size + np.resize(range(4), (len(free), 2))
    links["radios"] = np.column_stack([free, free + size])
    links["rows"], links["deviation"] = 1, rows["deviation"]
    links["gain"] = last["gain"] + last["deviation"] - links["deviation"]  # all links have this sum
    return Framework(
        np.concatenate([framework.bodies, framework.bodies[[-1] * 4]]),
        np.concatenate([framework.links, links]),
        np.concatenate([framework.rows, rows]),
    )


def average(products: FloatArray) -> FloatArray:
    """Average products of deviations from hypothesis 0 over the other hypotheses."""
    return np.asarray(sum_all(products) / (HYPOTHESES - 1))
