"""Correct: RELAX fits each hypothesis to the new measurements, while priors hold its prediction.

Each measured node is a free body, and its prediction is a second, frozen body. In every hypothesis
but the first, the measurements get random errors: an ensemble filter with perturbed observations
(Burgers, van Leeuwen and Evensen 1998). The priors get none, since the predictions differ already.
"""

import dataclasses
import math

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OFF, Framework
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.bodies import add_drift, tie_bodies
from tmesh.fusion.trails.checkpoint import SCALE
from tmesh.fusion.trails.ensemble import Ensemble
from tmesh.fusion.trails.framework import build_framework, to_logarithm
from tmesh.fusion.trails.paths import find_median
from tmesh.fusion.trails.poses import RADIAN, HypothesisPoses, subtract_states, turn_points
from tmesh.fusion.trails.prediction import Motion, add_drift_after, add_drift_before
from tmesh.fusion.trails.rows import Rows
from tmesh.fusion.trails.schedule import plan_sweeps
from tmesh.fusion.trails.survey import MAX_POINT_UNITS, TrailSurvey

X = {}
_SEEDS = 1 << 16


def correct_poses(
    ensemble: Ensemble,
    motion: Motion,
    survey: TrailSurvey,
    fresh: BoolArray,
    outliers: BoolArray,
    silenced: BoolArray,
    core: CountingCore,
) -> FloatArray:
    """Add the drift of `motion`, fit the `fresh` residuals, and return each edge's mean loss.

    The edges `outliers` are only judged. The `silenced` nodes follow the others, but move nobody.
    """
    paths, rows = survey.paths, survey.rows.select(fresh)
    rows = add_drift(paths, rows, paths.lengths[rows.ends] - 1)
    # A rigid trail fits best at the weighted middle of its measurements.
    ends, weights = rows.ends.ravel(), np.tile(1 / rows.variances, 2)
    masses = np.maximum(np.bincount(ends, weights, paths.nodes), 1e-30)
    ages = np.bincount(
        ends, weights * (paths.lengths[ends] - 1 - rows.instants.ravel()), paths.nodes
    )
    middles = paths.lengths - 1 - np.rint(ages / masses).astype(np.int64)
    add_drift_before(ensemble, motion, middles[: paths.robots])
    losses = np.zeros(len(survey.ends))
    if fresh.any():
        before = ensemble.states[: paths.robots].copy()
        edges = survey.link_of_row[fresh]
        losses = _relax_nodes(ensemble, survey, rows, edges, middles, outliers, silenced, core)
        if paths.noise.scale.any():
            _correct_scales(ensemble.states[: paths.robots], before, motion)
    add_drift_after(ensemble, motion, middles[: paths.robots])
    return losses


def _relax_nodes(
    ensemble: Ensemble,
    survey: TrailSurvey,
    rows: Rows,
    edges: IntArray,
    middles: IntArray,
    outliers: BoolArray,
    silenced: BoolArray,
    core: CountingCore,
) -> FloatArray:
    """Run RELAX for `rows`, which belong to the survey's `edges`."""
    paths, recipe, count = survey.paths, ensemble.recipe, len(survey.ends)
    is_measured = np.bincount(rows.ends.ravel(), minlength=paths.nodes) > 0
    nodes, ends = np.flatnonzero(is_measured), (np.cumsum(is_measured) - 1)[rows.ends]
    size, states = len(nodes), ensemble.states[nodes]
    priors, variances = build_priors(ensemble, survey, nodes, middles[nodes])
    biases = np.sqrt(_average(np.square(states[:, BIAS] - states[:, BIAS, :1])))
    rounded = build_framework(
        survey,
        Rows.join(rows, priors),
        np.hstack([ends, priors.ends]),
        np.append(edges, count + priors.ends[1]),
        radios=np.arange(2 * size),
        biases=np.tile(biases, 2),
    )
    framework = rounded.framework
    framework.bodies["spring"] = framework.bodies["mobility"][size:] = OFF
    framework.bodies["mobility"][np.flatnonzero(ensemble.anchors[nodes]), :BIAS] = OFF
    edge_of_link = rounded.links[np.cumsum(framework.links["renew"]) - 1]
    measured = np.flatnonzero(edge_of_link < count)
    if X.get("off", 1):
        framework.links["gain"][measured[outliers[edge_of_link[measured]]]] = OFF
    start = rounded.to_coordinates(HypothesisPoses.from_states(np.tile(states, (2, 1, 1))))
    start[size:, BIAS] *= -1
    framework = _tie_biases(framework, biases / survey.unit)
    coordinates = np.concatenate([start, 0 * start[:2]])
    mute = np.zeros((len(coordinates), HYPOTHESES), np.bool_)
    mute[:size] = silenced[nodes, None]

    # The loss starts wide enough for the prediction's error, as after an outage.
    spread = math.sqrt(find_median((variances[ends[0]] + variances[ends[1]]) / rows.variances))
    phase = recipe.correct
    if (width := min(round(recipe.start_spreads * spread), 1000)) > phase.row_widths[0]:
        widths = width, phase.row_widths[1]
        phase = dataclasses.replace(phase, length=2, row_widths=widths, link_widths=widths)
    reply = core.relax(
        framework,
        coordinates,
        mute,
        plan_sweeps(phase, recipe.tick_sweeps, paths.flat),
        noisy=True,
        seed=1 + ensemble.count % (_SEEDS - 1),
        exempt=np.arange(len(framework.links)) >= len(measured),
        judged=1,
        bodies=np.arange(size),
    )
    # Only the change counts, so that a node beyond the core's range keeps its position.
    moved, unmoved = (
        rounded.to_poses(side, np.arange(size)).to_states()
        for side in (reply.coordinates, start[:size])
    )
    ensemble.states[nodes, :SCALE] += subtract_states(moved, unmoved)
    return rounded.average_losses(reply.losses[: len(edge_of_link)], count, phase)[:, 0]


def build_priors(
    ensemble: Ensemble, survey: TrailSurvey, nodes: IntArray, middles: IntArray
) -> tuple[Rows, FloatArray]:
    paths, recipe, states = ensemble.paths, ensemble.recipe, ensemble.states[nodes]
    size, bound = len(nodes), MAX_POINT_UNITS * survey.unit / 2
    points, angles = paths.points[:, nodes, middles], HypothesisPoses.from_states(states).angles
    states[:, :HEADING] += turn_points(points.T[..., None], angles)
    errors = subtract_states(states, states[..., :1])[:, :BIAS]
    has_heading = (nodes < paths.robots) | (nodes == paths.frame)
    errors[:, HEADING] *= has_heading[:, None] / RADIAN
    least = np.square(recipe.min_prior * survey.deviation)
    if X.get("common",1):
        weights = (nodes < paths.floor) / (_average(errors[:,0]**2+errors[:,1]**2)+least)
        weights *= (nodes >= paths.robots) | (ensemble.status[nodes] == 3)
        if np.count_nonzero(weights) > 1:
            weights /= sum_all(weights)
            errors -= sum_all(errors.transpose(1,2,0) * weights)
            if X.get("unb",1): errors /= np.sqrt(1 - weights)[:, None, None]
    x, y, z = turn_points(errors, -angles[:, :1]).transpose(1, 0, 2)
    turn = errors[:, HEADING] * has_heading[:, None]
    spreads, vertical, swing, xt, yt = _average(np.array([(x*x+y*y)/2, z*z, turn*turn, x*turn, y*turn]))
    swing += 1e-8
    level = np.maximum(spreads - (xt * xt + yt * yt) / (2 * swing), 0)
    pivots = (points + np.array([-yt, xt, 0 * xt]) / swing).clip(-bound, bound)
    ends = np.arange(size) + np.array([[size], [0]])
    pv=X.get("pv",1)
    return tie_bodies(survey, ends, pivots, level*pv + least, vertical*pv + least, swing*X.get("tv",1)), spreads


def _tie_biases(framework: Framework, deviations: FloatArray) -> Framework:
    """Add the priors of the free bodies' biases, whose `deviations` are in the core's units.

    Each is an exact range between two further frozen bodies. One of its radios is the free body,
    and the other is its prediction, which holds the negated bias.
    """
    size, first = len(deviations), framework.links[0]
    free = np.flatnonzero(framework.bodies["mobility"][:size, BIAS] != OFF)
    links, rows = np.zeros(len(free), relax.LINK), np.zeros(len(free), relax.ROW)
    rows["range"] = rows["b"][:, 0] = MAX_POINT_UNITS
    rows["deviation"] = to_logarithm(deviations[free].clip(1, MAX_POINT_UNITS))
    links["ends"], links["radios"] = (2 * size, 2 * size + 1), free[:, None] + [0, size]
    links["rows"], links["deviation"] = 1, rows["deviation"]
    last = framework.links[-1]
    links["gain"] = last["gain"] + last["deviation"] - links["deviation"]
    return Framework(
        np.concatenate([framework.bodies, framework.bodies[-2:]]),
        np.concatenate([framework.links, links]),
        np.concatenate([framework.rows, rows]),
    )


def _correct_scales(states: FloatArray, before: FloatArray, motion: Motion) -> None:
    """Regress each odometry's scale on the correction of its position along its chord."""
    ahead = turn_points(motion.chords[..., None], HypothesisPoses.from_states(before).angles[:, :1])
    errors = before - before[..., :1]
    predicted, corrected = (
        sum_all((shifts[:, :HEADING] * ahead).swapaxes(1, 2))
        for shifts in (errors, states - before)
    )
    gains = _average(errors[:, SCALE] * predicted) / (_average(predicted * predicted) + 1e-9)
    if X.get("sc", 0):
        gains = (
            _average(errors[:, SCALE] ** 2)
            * (motion.chords**2).sum(1)
            / (_average(predicted * predicted) + 1e-9)
        )
    states[:, SCALE] = (states[:, SCALE] + gains[:, None] * corrected).clip(-0.75, 3)


def _average(products: FloatArray) -> FloatArray:
    """Average products of deviations from hypothesis 0 over the other hypotheses."""
    return np.asarray(sum_all(products) / (HYPOTHESES - 1))
