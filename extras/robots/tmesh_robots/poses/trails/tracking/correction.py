"""The correction: RELAX fits the hypotheses to new measurements, while priors hold the prediction.

Each measured node is a free body, and its prediction is a second, frozen body. In all hypotheses
but 0, the measurements get random errors: an ensemble filter with perturbed observations
(Burgers, van Leeuwen and Evensen 1998). The priors get none, since the predictions differ already.
"""

import dataclasses
import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.poses import XYZ, rotate_points, round_angles
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import join_residuals
from tmesh_robots.poses.trails.graph.scales import MAX_RANGE_UNITS
from tmesh_robots.poses.trails.messages.checkpoint import SCALE
from tmesh_robots.poses.trails.solver.biases import tie_biases
from tmesh_robots.poses.trails.solver.framework import build_framework
from tmesh_robots.poses.trails.solver.logarithms import to_logarithm
from tmesh_robots.poses.trails.solver.parameters import Phase
from tmesh_robots.poses.trails.solver.rounded import Rounded
from tmesh_robots.poses.trails.solver.schedule import plan_sweeps
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import FILTER, Filter
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams
from tmesh_robots.poses.trails.tracking.priors import Priors, average, tie_poses
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import BIAS, Framework, RelaxCall, RelaxReply, Z

#: The number of RELAX's seeds besides 0, which an acquisition uses.
_SEEDS = (1 << relax.SEED_BITS) - 1


class Correction(NamedTuple):
    """The calls of RELAX that fit some layers to a block, and what is needed to read them."""

    layers: Filter
    block: Block
    phase: Phase
    rounded: Rounded
    calls: dict[int, RelaxCall]  #: by layer


class Corrected(NamedTuple):
    """The outcome of one layer's correction."""

    changes: FloatArray  #: of the poses of the block's nodes
    losses: FloatArray  #: (edges, h), or the estimate's alone


def plan_correction(
    prior: Ensemble,
    layers: Filter,
    block: Block,
    silenced: BoolArray,
    weights: FloatArray | None = None,
    blocked: BoolArray | None = None,
) -> Correction:
    """Prepare to fit the hypotheses of `layers` to `block`.

    The `silenced` nodes (nodes, h) follow the others, but move nobody. `weights` scales each edge,
    and the `blocked` residuals get the greatest σ. Each filter has rows of its own: its priors set
    the bodies' centres, and a correction about other centres converges too slowly.
    """
    graph, params, nodes, size = block.graph, prior.params, block.nodes, len(block.nodes)
    priors, free = tie_poses(prior, block, layers), np.arange(size)
    rounded, framework = _tie_block(prior, block, priors, blocked)
    measured = np.count_nonzero(rounded.edges < len(graph.ends))
    if weights is not None:
        framework.links["gain"][:measured] += to_logarithm(weights[rounded.edges[:measured]])

    mute = np.zeros((len(framework.bodies), relax.HYPOTHESES), np.bool_)
    mute[:size] = silenced[nodes]
    if layers == FILTER:  # liars can blur twins, so the bank mutes nobody for that
        mute[:size] |= _mark_vague(block, priors.spreads, params)[:, None]
    phase = _widen_losses(
        params.correct if layers == FILTER else params.bank, block, priors, params
    )
    schedule = plan_sweeps(phase, params.tick_sweeps, graph.window.flat)
    seed, exempt = 1 + prior.count % _SEEDS, np.arange(len(framework.links)) >= measured
    judged = 1 if layers == FILTER else relax.HYPOTHESES
    bodies = np.concatenate([nodes, nodes])
    calls = {}
    # The estimate is hypothesis 0 of the ensemble, so the filter's layers need only one call.
    for layer in [layers.samples] if layers == FILTER else layers:
        start = rounded.to_coordinates(prior.states[layer], bodies, len(mute) - 2 * size)
        start[size : 2 * size, BIAS] *= -1  # as `tie_biases` needs it
        noisy = layer == layers.samples
        calls[layer] = RelaxCall(
            framework, start, mute, schedule, noisy, seed, exempt, judged, free
        )
    return Correction(layers, block, phase, rounded, calls)


def apply_correction(
    ensemble: Ensemble, correction: Correction, replies: Iterator[RelaxReply]
) -> list[Corrected]:
    """Change `ensemble` in place by the next `replies`, which answer the calls of `correction`."""
    layers, block, phase, rounded, calls = correction
    has_scales, outcomes = np.count_nonzero(ensemble.window.noise["scale"]), []
    gains = _weigh_scales(ensemble, layers, block) if has_scales else None
    for (layer, call), reply in zip(calls.items(), replies, strict=False):
        changes = rounded.add_changes(
            ensemble.states[layer], block.nodes, call.coordinates, reply.coordinates
        )
        outcomes.append(
            Corrected(changes, rounded.average_losses(reply.losses, len(block.counts), phase))
        )
        if gains is not None:
            robots, limit = block.nodes[: len(gains)], ensemble.params.max_scale
            scales = ensemble.states[layer, : ensemble.window.robots, SCALE]
            scales[robots] += sum_all((changes[: len(gains), XYZ] * gains).swapaxes(1, 2))
            scales.clip(1 / limit - 1, limit - 1, scales)
    return outcomes


def _tie_block(
    prior: Ensemble, block: Block, priors: Priors, blocked: BoolArray | None
) -> tuple[Rounded, Framework]:
    """Return the framework without the priors of the biases, and with them."""
    graph = block.graph
    nodes = block.nodes
    size = len(block.nodes)
    tied = priors.residuals.table["ends"]
    frozen = np.ones((2 * size, relax.COORDINATES), np.bool_)
    frozen[:size, :BIAS], frozen[:size, BIAS] = prior.anchors[nodes, None], False
    frozen[:size, Z] |= graph.window.grounded[nodes]
    residuals = join_residuals(block.residuals, priors.residuals)
    vague = MAX_RANGE_UNITS * graph.unit
    if blocked is not None:
        residuals.variances[blocked.nonzero()] = vague * vague
    rounded = build_framework(
        graph,
        residuals,
        ends=np.concatenate([block.ends, tied]),
        edges=np.concatenate([block.edges, len(graph.ends) + tied[:, 1]]),
        radios=np.arange(2 * size),
        biases=np.concatenate([priors.biases, priors.biases]),
        frozen=frozen,
    )
    bodies = rounded.framework.bodies
    bodies["spring"], [radios] = relax.OFF, (bodies["mobility"][:size, BIAS] != relax.OFF).nonzero()
    if not len(radios):
        return rounded, rounded.framework
    pairs, sigmas = radios[:, None] + (0, size), priors.biases[radios] / graph.unit
    return rounded, tie_biases(rounded.framework, pairs, sigmas)


def _mark_vague(block: Block, spreads: FloatArray, params: TrackingParams) -> BoolArray:
    """Mark the far vaguer robots. They tell the others nothing, and may end in false minima."""
    typical = max(float(find_median(spreads)), block.graph.sigma * block.graph.sigma)
    limit = params.max_vagueness * params.max_vagueness * typical
    return (spreads > limit) & (block.nodes < block.graph.window.robots)


def _widen_losses(phase: Phase, block: Block, priors: Priors, params: TrackingParams) -> Phase:
    """Return a phase whose losses start wide enough for the prediction, as after an outage."""
    spreads, widest = priors.spreads.take(block.ends), params.search[0].row_widths[0]
    ratio = find_median((spreads[:, 0] + spreads[:, 1]) / block.residuals.variances)
    width = min(round(params.start_spreads * math.sqrt(ratio)), widest)
    if width <= phase.row_widths[0]:
        return phase
    rows, links = ((max(width, start), end) for start, end in (phase.row_widths, phase.link_widths))
    return dataclasses.replace(phase, length=2 * phase.length, row_widths=rows, link_widths=links)


def _weigh_scales(prior: Ensemble, layers: Filter, block: Block) -> FloatArray:
    """Return how each measured robot's scale follows a shift (robots, 3, h): along its chord."""
    robots: IntArray = block.nodes[block.nodes < prior.window.robots]
    states, chords = prior.states[:, robots], block.motion["chord"][robots]
    ahead = rotate_points(chords[..., None], round_angles(layers.get_estimates(states)))
    errors, squares = layers.sample_errors(states), sum_all(np.square(chords))
    predicted = sum_all((errors[:, XYZ] * ahead).swapaxes(1, 2))
    explained = average(np.square(errors[:, SCALE])) * squares
    gains = explained / (np.maximum(average(np.square(predicted)), explained * squares) + 1e-9)
    return np.asarray(gains[:, None, None] * ahead)
