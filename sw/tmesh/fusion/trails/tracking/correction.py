"""Correct: RELAX fits each hypothesis to the new measurements, while priors hold its prediction.

Each measured node is a free body, and its prediction is a second, frozen body. In every hypothesis
but the first, the measurements get random errors: an ensemble filter with perturbed observations
(Burgers, van Leeuwen and Evensen 1998). The priors get none, since the predictions differ already.
"""

import dataclasses
import math

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES, OFF
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import (
    HypothesisPoses,
    round_angles,
    subtract_states,
    turn_points,
)
from tmesh.fusion.trails.graph.window import Paths, find_median
from tmesh.fusion.trails.messages.checkpoint import SCALE
from tmesh.fusion.trails.recipe import Phase, TrailRecipe
from tmesh.fusion.trails.solver.bodies import add_drift
from tmesh.fusion.trails.solver.framework import build_framework, to_logarithm
from tmesh.fusion.trails.solver.schedule import plan_sweeps
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.prediction import Motion, add_drift_after, add_drift_before
from tmesh.fusion.trails.tracking.priors import average, tie_biases, tie_poses

#: RELAX has so many seeds beside 0, which an acquisition uses.
_SEEDS = (1 << relax.SEED_BITS) - 1


def correct_poses(
    ensemble: Ensemble,
    motion: Motion,
    survey: TrailSurvey,
    fresh: BoolArray,
    weights: FloatArray,
    silenced: BoolArray,
    core: CountingCore,
) -> FloatArray:
    """Add the drift of `motion`, fit the `fresh` residuals, and return each edge's mean loss.

    `weights` scales each edge. The `silenced` nodes follow the others, but move nobody.
    """
    paths, rows = survey.paths, survey.rows.select(fresh)
    rows = add_drift(paths, rows, paths.lengths[rows.ends] - 1)
    middles = _find_middles(paths, rows)
    add_drift_before(ensemble, motion, middles[: paths.robots])
    losses = np.zeros(len(survey.ends))
    if fresh.any():
        before = ensemble.states[: paths.robots].copy()
        edges = survey.link_of_row[fresh]
        losses = _relax_nodes(ensemble, survey, rows, edges, middles, weights, silenced, core)
        if paths.noise.scale.any():
            _correct_scales(ensemble.states[: paths.robots], before, motion, ensemble.recipe)
    add_drift_after(ensemble, motion, middles[: paths.robots])
    return losses


def _relax_nodes(
    ensemble: Ensemble,
    survey: TrailSurvey,
    rows: Rows,
    edges: IntArray,
    middles: IntArray,
    weights: FloatArray,
    silenced: BoolArray,
    core: CountingCore,
) -> FloatArray:
    """Run RELAX for `rows`, which belong to the survey's `edges`."""
    paths, recipe, count = survey.paths, ensemble.recipe, len(survey.ends)
    is_measured = np.bincount(rows.ends.ravel(), minlength=paths.nodes) > 0
    nodes, ends = np.flatnonzero(is_measured), (np.cumsum(is_measured) - 1)[rows.ends]
    size, states = len(nodes), ensemble.states[nodes]
    priors, variances = tie_poses(ensemble, survey, nodes, middles[nodes])
    biases = np.sqrt(average(np.square(states[:, BIAS] - states[:, BIAS, :1])))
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
    framework.bodies["mobility"][np.flatnonzero(paths.grounded[nodes]), relax.Z] = OFF
    edge_of_link = rounded.links[np.cumsum(framework.links["renew"]) - 1]
    measured = np.flatnonzero(edge_of_link < count)
    framework.links["gain"][measured] += to_logarithm(weights[edge_of_link[measured]])
    start = rounded.to_coordinates(HypothesisPoses.from_states(np.tile(states, (2, 1, 1))))
    start[size:, BIAS] *= -1
    framework = tie_biases(framework, biases / survey.unit)
    coordinates = np.concatenate([start, 0 * start[:4]])
    mute = np.zeros((len(coordinates), HYPOTHESES), np.bool_)
    # A far vaguer prediction tells the others nothing, and its hypotheses may end in false minima.
    typical = max(float(find_median(variances)), survey.deviation * survey.deviation)
    is_vague = variances > np.square(recipe.max_vagueness) * typical
    mute[:size] = (silenced[nodes] | (is_vague & (nodes < paths.robots)))[:, None]

    phase = _widen_losses((variances[ends[0]] + variances[ends[1]]) / rows.variances, recipe)
    reply = core.relax(
        framework,
        coordinates,
        mute,
        plan_sweeps(phase, recipe.tick_sweeps, paths.flat),
        noisy=True,
        seed=1 + ensemble.count % _SEEDS,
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


def _find_middles(paths: Paths, rows: Rows) -> IntArray:
    """Return each node's keyframe at which its rigid trail fits `rows` best, or else its newest."""
    ends, weights, newest = rows.ends.ravel(), np.tile(1 / rows.variances, 2), paths.lengths - 1
    ages = np.bincount(ends, weights * (newest[ends] - rows.instants.ravel()), paths.nodes)
    masses = np.maximum(np.bincount(ends, weights, paths.nodes), 1e-30)
    return np.asarray(newest - np.rint(ages / masses).astype(np.int64))


def _widen_losses(ratios: FloatArray, recipe: TrailRecipe) -> Phase:
    """Return a phase whose losses start wide enough for the prediction, as after an outage.

    `ratios` has each residual's predicted variance, divided by that of its measurement.
    """
    phase, widest = recipe.correct, recipe.search[0].row_widths[0]
    width = min(round(recipe.start_spreads * math.sqrt(find_median(ratios))), widest)
    if width <= phase.row_widths[0]:
        return phase
    rows, links = ((max(width, start), end) for start, end in (phase.row_widths, phase.link_widths))
    return dataclasses.replace(phase, length=2 * phase.length, row_widths=rows, link_widths=links)


def _correct_scales(
    states: FloatArray, before: FloatArray, motion: Motion, recipe: TrailRecipe
) -> None:
    """Give each odometry's scale its share of the correction along the robot's chord."""
    ahead = turn_points(motion.chords[..., None], round_angles(before)[:, :1])
    errors = before - before[..., :1]
    predicted, corrected = (
        sum_all((shifts[:, :HEADING] * ahead).swapaxes(1, 2))
        for shifts in (errors, states - before)
    )
    squares = sum_all(np.square(motion.chords))
    explained = average(np.square(errors[:, SCALE])) * squares
    gains = explained / (np.maximum(average(np.square(predicted)), explained * squares) + 1e-9)
    states[:, SCALE] += gains[:, None] * corrected
    states[:, SCALE] = states[:, SCALE].clip(1 / recipe.max_scale - 1, recipe.max_scale - 1)
