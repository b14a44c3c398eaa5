"""Widens the spread of each z and heading that the measurements fix only weakly.

Long level ranges hardly resist a vertical shift, and a short trail hardly resists a rotation. Such
weak forces take more sweeps than any bound of work allows. The hypotheses then stay where they
began, and agree although the measurements say little.
"""

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, Z
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import RADIAN, HypothesisPoses, subtract_states
from tmesh.fusion.trails.graph.residuals import place_rows
from tmesh.fusion.trails.graph.window import Paths, find_median
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.solver.bodies import add_drift, estimate_stretches


def widen_hypotheses(
    survey: TrailSurvey, kept: BoolArray, poses: HypothesisPoses, recipe: TrailRecipe
) -> HypothesisPoses:
    """Give each free robot's z and heading at least the variance that the `kept` edges allow."""
    paths, states = survey.paths, poses.to_states()
    length = survey.length + survey.deviation
    priors = np.diag(1 / np.square([length, length, length, 1]))  # they only keep the bound finite
    information = _measure_information(survey, kept, poses, recipe) / recipe.widening
    least = _invert_diagonals(information + priors) * [0, 0, 1, RADIAN * RADIAN]
    least[paths.grounded, Z] = least[survey.known.nodes] = least[paths.robots :] = 0
    errors = subtract_states(states, states[..., :1])[:, :BIAS]
    variances = sum_all(np.square(errors)) / (HYPOTHESES - 1)
    factors = np.sqrt(np.maximum(least / np.maximum(variances, 1e-12), 1))
    states[:, :BIAS] += errors * (factors[..., None] - 1)
    return HypothesisPoses.from_states(states)


def widen_heights(survey: TrailSurvey, located: BoolArray, samples: FloatArray) -> FloatArray:
    """Return the errors (nodes, h) of z in `samples`, where none from ranges alone is sharp.

    The ensemble samples only a few tilts of the swarm, and a robot near their axes seems certain.
    So does a newcomer, whose z hardly follows those of its neighbours. Each such robot therefore
    gets at least their median variance.
    """
    paths, errors = survey.paths, samples[:, Z].copy()
    is_robot = np.arange(paths.nodes) < paths.robots
    if (ranged := located & is_robot & ~_mark_measured_heights(paths, survey.rows)).any():
        squares = np.maximum(sum_all(np.square(errors[ranged])), 1e-12)
        errors[ranged] *= np.sqrt(np.maximum(find_median(squares) / squares, 1))[:, None]
    return errors


def _mark_measured_heights(paths: Paths, rows: Rows) -> BoolArray:
    """Mark the nodes whose z follows from the ground, a height, a position or a sighting."""
    marked = paths.grounded.copy()
    marked[rows.ends[:, rows.normals[Z] != 0]] = True
    return marked


def _measure_information(
    survey: TrailSurvey, kept: BoolArray, poses: HypothesisPoses, recipe: TrailRecipe
) -> FloatArray:
    """Return the Fisher information (nodes, 4, 4) about each pose, if all others were known."""
    paths, chosen = survey.paths, kept[survey.link_of_row]
    rows, newest = survey.rows.select(chosen), paths.lengths[survey.rows.ends[:, chosen]] - 1
    # A wrong scale mimics the very motion that reveals a pose, so it does not average out.
    stretches = estimate_stretches(survey, rows, newest, recipe)
    weights = 1 / (add_drift(paths, rows, newest).variances + stretches)
    gradients = _compute_gradients(rows, poses)

    # An edge's bias absorbs a part of the mean of its ranges. A tilt of the swarm absorbs all of
    # that mean along z, unless something else holds the other end's z.
    sides = 2 * survey.link_of_row[chosen] + (rows.ends > rows.ends[::-1])
    ranging = np.tile(weights * ~rows.planar, 2)
    masses = np.bincount(sides.ravel(), ranging)[sides] + 1e-30
    absorbed = 1 - 1 / np.sqrt(1 + masses * np.square(find_median(paths.noise.bias)))
    is_held = survey.known.nodes | _mark_measured_heights(paths, rows)
    for axis, gradient in enumerate(gradients):
        means = np.bincount(sides.ravel(), gradient.ravel() * ranging)[sides] / masses
        shares = np.where(is_held[rows.ends[::-1]], absorbed, 1) if axis == Z else absorbed
        gradient -= means * shares * ~rows.planar

    products = (gradients[:, None] * (gradients * weights)).reshape(16, -1)
    sums = [np.bincount(rows.ends.ravel(), product, paths.nodes) for product in products]
    return np.array(sums, np.float64).T.reshape(-1, 4, 4)


def _compute_gradients(rows: Rows, poses: HypothesisPoses) -> FloatArray:
    """Return how each residual changes (4, 2, m) with x, y, z and the heading of both its ends."""
    a, b, normals = place_rows(rows, poses)
    distances = np.sqrt(sum_all(np.square(b - a)))[:, None] + 1e-9
    directions = np.where(rows.planar[:, None], normals, (b - a) / distances).T
    x, y, _ = np.moveaxis(b - poses.places[rows.ends, :, 0], 2, 0)
    gradients = np.empty((4, *rows.ends.shape))
    gradients[:HEADING] = directions[:, None]
    gradients[HEADING] = x * directions[1] - y * directions[0]
    return gradients * [[-1], [1]]


def _invert_diagonals(matrices: FloatArray) -> FloatArray:
    """Return the diagonals of the inverses (m, 4), by Gauss–Jordan steps in a fixed order."""
    both = np.concatenate([matrices * (1 + 1e-9 * np.eye(4)), 0 * matrices + np.eye(4)], axis=2)
    for k in range(4):
        pivots = both[:, k] / both[:, k, k, None]
        both -= both[..., k, None] * pivots[:, None]
        both[:, k] = pivots
    return both[..., 4:].diagonal(axis1=1, axis2=2).copy()
