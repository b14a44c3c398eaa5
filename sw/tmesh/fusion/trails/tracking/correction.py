"""The correction: RELAX fits the hypotheses to new measurements, while priors hold the prediction.

Each measured node is a free body, and its prediction is a second, frozen body. In all hypotheses
but 0, the measurements get random errors: an ensemble filter with perturbed observations
(Burgers, van Leeuwen and Evensen 1998). The priors get none, since the predictions differ already.
"""

import dataclasses
import math
from typing import NamedTuple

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
from tmesh.fusion.trails.solver.biases import tie_biases
from tmesh.fusion.trails.solver.framework import build_framework, to_logarithm
from tmesh.fusion.trails.solver.parameters import Phase
from tmesh.fusion.trails.solver.schedule import plan_sweeps
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.layers import ENSEMBLE, FILTER, Layer
from tmesh.fusion.trails.tracking.parameters import TrackingParams
from tmesh.fusion.trails.tracking.prediction import Motion
from tmesh.fusion.trails.tracking.priors import (
    append_priors,
    average,
    sample_prior_errors,
    tie_poses,
)

#: The number of RELAX's seeds besides 0, which an acquisition uses.
_SEEDS = (1 << relax.SEED_BITS) - 1


class Block(NamedTuple):
    """The measurements that no checkpoint includes yet."""

    graph: FactorGraph
    motion: Motion
    residuals: Residuals  #: with the odometry's drift
    edges: IntArray  #: of each residual
    counts: IntArray  #: of each edge's residuals
    middles: IntArray  #: each node's keyframe at which its rigid trail fits best

    @classmethod
    def select(cls, graph: FactorGraph, motion: Motion, fresh: BoolArray) -> "Block":
        """Take the `fresh` residuals of `graph`."""
        residuals, edges = graph.select(fresh)
        residuals = add_drift(graph.window, residuals)
        counts = np.bincount(edges, minlength=len(graph.ends))
        return cls(graph, motion, residuals, edges, counts, _find_middles(graph.window, residuals))

    def add_up(self, values: FloatArray | BoolArray) -> FloatArray:
        """Sum the residuals' `values` for each edge."""
        return np.asarray(np.bincount(self.edges, values, len(self.counts)), np.float64)


def correct_layer(
    prior: Ensemble,
    layer: Layer,
    block: Block,
    phase: Phase,
    weights: FloatArray,
    silenced: BoolArray,
    core: CountingCore,
) -> tuple[Ensemble, list[FloatArray]]:
    """Fit the hypotheses of `layer` to `block`. Also return the losses (edges, h) of each RELAX.

    `weights` scales each edge. The `silenced` nodes (nodes, h) follow the others, but move nobody.
    """
    graph, motion, residuals, edges, _, middles = block
    window, params, posterior, count = graph.window, prior.params, prior.copy(), len(graph.ends)
    is_measured = np.bincount(residuals.ends.ravel(), minlength=window.nodes) > 0
    nodes, ends = np.flatnonzero(is_measured), (np.cumsum(is_measured) - 1)[residuals.ends]
    free, predicted = np.arange(len(nodes)), prior.states[nodes]

    # The framework: the measurements' links, and then those of the priors
    priors, variances = tie_poses(prior, graph, nodes, middles[nodes], layer)
    biases = np.sqrt(average(np.square(sample_prior_errors(prior, predicted, layer)[:, BIAS])))
    rounded = build_framework(
        graph,
        join_residuals(residuals, priors),
        ends=np.hstack([ends, priors.ends]),
        edges=np.append(edges, count + priors.ends[1]),
        radios=np.arange(2 * len(nodes)),
        biases=np.tile(biases, 2),
    )
    bodies, links = rounded.framework.bodies, rounded.framework.links
    bodies["mobility"][len(nodes) :] = OFF
    bodies["mobility"][free[prior.anchors[nodes]], :BIAS] = OFF
    bodies["mobility"][free[window.grounded[nodes]], Z] = OFF
    edge_of_link = rounded.edges[np.cumsum(links["renew"]) - 1]
    measured = np.flatnonzero(edge_of_link < count)
    links["gain"][measured] += to_logarithm(weights[edge_of_link[measured]])
    radios = free[bodies["mobility"][free, BIAS] != OFF]
    pairs = np.column_stack([radios, radios + len(nodes)])
    framework = tie_biases(rounded.framework, pairs, biases[radios] / graph.unit)

    # A far vaguer prediction tells the others nothing, and its hypotheses may end in false minima.
    typical = max(float(find_median(variances)), graph.sigma * graph.sigma)
    is_vague = (variances > np.square(params.max_vagueness) * typical) & window.is_robot[nodes]
    mute = np.zeros((len(framework.bodies), HYPOTHESES), np.bool_)
    mute[free] = silenced[nodes] | (is_vague & (layer == FILTER))[:, None]  # liars can blur twins

    phase = _widen_losses(phase, np.add(*variances[ends]) / residuals.variances, params)
    losses = []
    for among in [ENSEMBLE] if layer == FILTER else layer:
        start = rounded.to_coordinates(np.tile(predicted[..., among], (2, 1, 1)))
        reply = core.relax(
            framework,
            append_priors(start, len(nodes)),
            mute,
            plan_sweeps(phase, params.tick_sweeps, window.flat),
            noisy=among == layer.samples,
            seed=1 + prior.count % _SEEDS,
            exempt=np.arange(len(framework.links)) >= len(measured),
            judged=1 if layer == FILTER else HYPOTHESES,
            bodies=free,
        )
        # Only the change counts, so that a node beyond the core's range keeps its position.
        moved, unmoved = (rounded.to_poses(side, free) for side in (reply.coordinates, start[free]))
        posterior.states[nodes, :SCALE, among] += subtract_states(moved, unmoved)
        losses.append(rounded.average_losses(reply.losses[: len(links)], count, phase))
        if window.noise.scale.any():
            scales = _correct_scales(prior, posterior, layer, among, motion)
            posterior.states[: window.robots, SCALE, among] = scales
    return posterior, losses


def _find_middles(window: Window, residuals: Residuals) -> IntArray:
    """Return each node's keyframe at which its rigid trail fits best, or else its newest."""
    ends, newest = residuals.ends.ravel(), window.newest
    weights = np.tile(1 / residuals.variances, 2)
    ages = np.bincount(ends, weights * (newest[ends] - residuals.keyframes.ravel()), window.nodes)
    masses = np.maximum(np.bincount(ends, weights, window.nodes), 1e-30)
    return np.asarray(newest - np.rint(ages / masses).astype(np.int64))


def _widen_losses(phase: Phase, ratios: FloatArray, params: TrackingParams) -> Phase:
    """Return a phase whose losses start wide enough for the prediction, as after an outage.

    `ratios` has each residual's predicted variance, divided by that of its measurement.
    """
    widest = params.search[0].row_widths[0]
    width = min(round(params.start_spreads * math.sqrt(find_median(ratios))), widest)
    if width <= phase.row_widths[0]:
        return phase
    rows, links = ((max(width, start), end) for start, end in (phase.row_widths, phase.link_widths))
    return dataclasses.replace(phase, length=2 * phase.length, row_widths=rows, link_widths=links)


def _correct_scales(
    prior: Ensemble, posterior: Ensemble, layer: Layer, among: slice, motion: Motion
) -> FloatArray:
    """Return each odometry's scale, with its share of the correction along the robot's chord."""
    before, after = (each.states[: prior.window.robots] for each in (prior, posterior))
    ahead = rotate_points(motion.chords[..., None], round_angles(before)[:, layer.estimates])
    errors, changes = layer.sample_errors(before), (after - before)[..., among]
    predicted, corrected = (
        sum_all((shifts[:, XYZ] * ahead).swapaxes(1, 2)) for shifts in (errors, changes)
    )
    squares, limit = sum_all(np.square(motion.chords)), prior.params.max_scale
    explained = average(np.square(errors[:, SCALE])) * squares
    gains = explained / (np.maximum(average(np.square(predicted)), explained * squares) + 1e-9)
    return np.clip(before[:, SCALE, among] + gains[:, None] * corrected, 1 / limit - 1, limit - 1)
