"""The correction: RELAX fits the hypotheses to new measurements, while priors hold the prediction.

Each measured node is a free body, and its prediction is a second, frozen body. In all hypotheses
but 0, the measurements get random errors: an ensemble filter with perturbed observations
(Burgers, van Leeuwen and Evensen 1998). The priors get none, since the predictions differ already.
"""

import dataclasses
import math

import numpy as np

from tmesh.core.isa import relax
from tmesh.core.isa.relax import BIAS, HYPOTHESES, OFF, Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.odometry_noise import add_drift
from tmesh.fusion.trails.graph.poses import XYZ, rotate_points, round_angles, subtract_states
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.graph.residuals import Residuals, join_residuals
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.messages.checkpoint import SCALE
from tmesh.fusion.trails.solver.framework import build_framework, to_logarithm
from tmesh.fusion.trails.solver.parameters import Phase
from tmesh.fusion.trails.solver.schedule import plan_sweeps
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.parameters import TrackingParams
from tmesh.fusion.trails.tracking.prediction import Motion, add_drift_after, add_drift_before
from tmesh.fusion.trails.tracking.priors import average, tie_biases, tie_poses

#: The number of RELAX's seeds besides 0, which an acquisition uses.
_SEEDS = (1 << relax.SEED_BITS) - 1


def correct_poses(
    prior: Ensemble,
    motion: Motion,
    graph: FactorGraph,
    fresh: BoolArray,
    weights: FloatArray,
    silenced: BoolArray,
    core: CountingCore,
) -> tuple[Ensemble, FloatArray]:
    """Add the drift of `motion`, and fit the `fresh` residuals. Also return each edge's mean loss.

    `weights` scales each edge. The `silenced` nodes follow the others, but move nobody.
    """
    window, robots = graph.window, slice(graph.window.robots)
    residuals, edges = graph.select(fresh)
    residuals = add_drift(window, residuals)
    middles = _find_middles(window, residuals)
    ensemble, losses = add_drift_before(prior, motion, middles[robots]), np.zeros(len(graph.ends))
    if fresh.any():
        states, losses = _relax_nodes(
            ensemble, graph, residuals, edges, middles, weights, silenced, core
        )
        if window.noise.scale.any():
            before, after = ensemble.states[robots], states[robots]
            after[:, SCALE] = _correct_scales(before, after, motion, prior.params)
        ensemble.states = states
    return add_drift_after(ensemble, motion, middles[robots]), losses


def _relax_nodes(
    ensemble: Ensemble,
    graph: FactorGraph,
    residuals: Residuals,
    edges: IntArray,
    middles: IntArray,
    weights: FloatArray,
    silenced: BoolArray,
    core: CountingCore,
) -> tuple[FloatArray, FloatArray]:
    """Run RELAX for `residuals` of the graph's `edges`. Return the new states, and the losses."""
    window, params, count = graph.window, ensemble.params, len(graph.ends)
    is_measured = np.bincount(residuals.ends.ravel(), minlength=window.nodes) > 0
    nodes, ends = np.flatnonzero(is_measured), (np.cumsum(is_measured) - 1)[residuals.ends]
    free, predicted = np.arange(len(nodes)), ensemble.states[nodes]

    # The framework: the measurements' links, and then those of the priors
    priors, variances = tie_poses(ensemble, graph, nodes, middles[nodes])
    biases = np.sqrt(average(np.square(predicted[:, BIAS] - predicted[:, BIAS, :1])))
    rounded = build_framework(
        graph,
        join_residuals(residuals, priors),
        ends=np.hstack([ends, priors.ends]),
        edges=np.append(edges, count + priors.ends[1]),
        radios=np.arange(2 * len(nodes)),
        biases=np.tile(biases, 2),
    )
    bodies, links = rounded.framework.bodies, rounded.framework.links
    bodies["spring"] = bodies["mobility"][len(nodes) :] = OFF
    bodies["mobility"][free[ensemble.anchors[nodes]], :BIAS] = OFF
    bodies["mobility"][free[window.grounded[nodes]], Z] = OFF
    edge_of_link = rounded.edges[np.cumsum(links["renew"]) - 1]
    measured = np.flatnonzero(edge_of_link < count)
    links["gain"][measured] += to_logarithm(weights[edge_of_link[measured]])
    start = rounded.to_coordinates(np.tile(predicted, (2, 1, 1)))
    framework, start = tie_biases(rounded.framework, start, biases / graph.unit)

    # A far vaguer prediction tells the others nothing, and its hypotheses may end in false minima.
    typical = max(float(find_median(variances)), graph.sigma * graph.sigma)
    is_vague = (variances > np.square(params.max_vagueness) * typical) & window.is_robot[nodes]
    mute = np.zeros((len(start), HYPOTHESES), np.bool_)
    mute[free] = (silenced[nodes] | is_vague)[:, None]

    phase = _widen_losses(np.add(*variances[ends]) / residuals.variances, params)
    reply = core.relax(
        framework,
        start,
        mute,
        plan_sweeps(phase, params.tick_sweeps, window.flat),
        noisy=True,
        seed=1 + ensemble.count % _SEEDS,
        exempt=np.arange(len(framework.links)) >= len(measured),
        judged=1,
        bodies=free,
    )
    # Only the change counts, so that a node beyond the core's range keeps its position.
    moved, unmoved = (rounded.to_poses(side, free) for side in (reply.coordinates, start[free]))
    states = ensemble.states.copy()
    states[nodes, :SCALE] += subtract_states(moved, unmoved)
    return states, rounded.average_losses(reply.losses[: len(links)], count, phase)[:, 0]


def _find_middles(window: Window, residuals: Residuals) -> IntArray:
    """Return each node's keyframe at which its rigid trail fits best, or else its newest."""
    ends, newest = residuals.ends.ravel(), window.newest
    weights = np.tile(1 / residuals.variances, 2)
    ages = np.bincount(ends, weights * (newest[ends] - residuals.keyframes.ravel()), window.nodes)
    masses = np.maximum(np.bincount(ends, weights, window.nodes), 1e-30)
    return np.asarray(newest - np.rint(ages / masses).astype(np.int64))


def _widen_losses(ratios: FloatArray, params: TrackingParams) -> Phase:
    """Return a phase whose losses start wide enough for the prediction, as after an outage.

    `ratios` has each residual's predicted variance, divided by that of its measurement.
    """
    phase, widest = params.correct, params.search[0].row_widths[0]
    width = min(round(params.start_spreads * math.sqrt(find_median(ratios))), widest)
    if width <= phase.row_widths[0]:
        return phase
    rows, links = ((max(width, start), end) for start, end in (phase.row_widths, phase.link_widths))
    return dataclasses.replace(phase, length=2 * phase.length, row_widths=rows, link_widths=links)


def _correct_scales(
    before: FloatArray, after: FloatArray, motion: Motion, params: TrackingParams
) -> FloatArray:
    """Return each odometry's scale, with its share of the correction along the robot's chord."""
    ahead = rotate_points(motion.chords[..., None], round_angles(before)[:, :1])
    errors = before - before[..., :1]
    predicted, corrected = (
        sum_all((shifts[:, XYZ] * ahead).swapaxes(1, 2)) for shifts in (errors, after - before)
    )
    squares = sum_all(np.square(motion.chords))
    explained = average(np.square(errors[:, SCALE])) * squares
    gains = explained / (np.maximum(average(np.square(predicted)), explained * squares) + 1e-9)
    scales = after[:, SCALE] + gains[:, None] * corrected
    return scales.clip(1 / params.max_scale - 1, params.max_scale - 1)
