"""Update: builds the graph of the new measurements, corrects the hypotheses, and smooths losses."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh.fusion.trails.graph.poses import RADIAN, move_into, subtract_states
from tmesh.fusion.trails.integrity.anchoring import is_steerable
from tmesh.fusion.trails.integrity.gaps import mark_confirmed, mark_slipped
from tmesh.fusion.trails.integrity.gps_errors import follow_gps_errors
from tmesh.fusion.trails.integrity.protection import square_distances
from tmesh.fusion.trails.messages.checkpoint import RESIDUAL_STEPS, Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.bank import correct_bank
from tmesh.fusion.trails.tracking.correction import Block, correct_layer
from tmesh.fusion.trails.tracking.ensemble import Ensemble, find_newest
from tmesh.fusion.trails.tracking.layers import FILTER
from tmesh.fusion.trails.tracking.prediction import Motion, add_drift_after, add_drift_before
from tmesh.fusion.trails.tracking.priors import average
from tmesh.fusion.trails.tracking.walls import RangeSteps, find_blocked, renew_doubts


def build_graph(ensemble: Ensemble) -> FactorGraph:
    """Build the factor graph among the tracked nodes, from shortly before the checkpoint on."""
    window, params, tracked = ensemble.window, ensemble.params, ensemble.status > Track.LOST
    tracked[window.frame] = ensemble.anchored and window.receivers > window.faults
    new = window.count_keyframes(ensemble.nodes["time"][: window.robots])
    recent = window.keep_keyframes(np.maximum(new + 2, params.block))
    return build_factor_graph(recent, ensemble.to_known(tracked, tracked, frozen=False), params)


def update(
    prior: Ensemble, motion: Motion, graph: FactorGraph, advances: bool, core: CountingCore
) -> Ensemble:
    """Correct `prior` by the residuals that it does not include yet, and judge each odometry.

    The bank is corrected only if the tick `advances` the checkpoint.
    """
    params, edges = prior.params, prior.find_edges(graph.ends)
    fresh = _mark_fresh(prior, graph, edges["time"])
    block = clear = Block.select(graph, motion, fresh)
    middles = block.middles[: graph.window.robots]
    posterior, losses = add_drift_before(prior, motion, middles), np.zeros(len(edges))
    steps = RangeSteps.measure(posterior, block)
    blocked, edges["excess"] = find_blocked(block, edges, steps, params)
    posterior.present["doubt"] = renew_doubts(posterior, block, steps, blocked)
    if blocked.any():
        fresh[fresh] = ~blocked
        clear = Block.select(graph, motion, fresh)._replace(middles=block.middles)

    ratios, robots = edges["loss"] / (params.max_loss * MILLI), prior.status >= Track.UNCONFIRMED
    inliers, unconfirmed = ratios < 1, prior.status == Track.UNCONFIRMED
    if prior.anchored and robots.any() and (graph.window.receivers or prior.displacement.any()):
        poses, counted = posterior.poses, fresh & graph.residuals_of(inliers)
        poses = move_into(poses, poses[graph.window.frame])
        posterior.displacement = follow_gps_errors(
            graph, counted, poses, prior.displacement, robots
        )
    if clear.counts.any():
        operands = clear, params.correct, _weigh_edges(ratios), unconfirmed[:, None], core
        corrected, [judged] = correct_layer(posterior, FILTER, *operands)
        corrected.present["surprise"] = _smooth_surprises(posterior, corrected, clear)
        posterior, losses = corrected, judged[:, 0]
    if block.counts.any() and advances:
        posterior, means = correct_bank(posterior, block, core)
        shares = block.counts / (block.counts + params.loss_memory)
        changes = (means * RESIDUAL_STEPS - edges["residuals"]) * shares[:, None]
        edges["residuals"] = np.rint(edges["residuals"] + changes)
    posterior = add_drift_after(posterior, motion, middles)

    shares = clear.counts / (clear.counts + params.loss_memory)
    edges["loss"] = np.rint(edges["loss"] * (1 - shares) + losses * MILLI * shares)
    edges["time"], edges["age"] = find_newest(graph), 0
    posterior.store_edges(edges[block.counts > 0])

    status, counts = posterior.status, clear.counts * inliers
    if unconfirmed.any():
        status[unconfirmed & mark_confirmed(graph, losses, counts, params)] = Track.POSE
    is_clear = (counts > 0) & (clear.counts == block.counts)
    # Measurements can be new although their stamps are not, if each trail restarts its clock.
    restated = inliers & (block.counts == 0) & (edges["excess"] == 0)
    slipped = mark_slipped(graph, is_clear | restated, posterior.poses, params)
    status[(status == Track.POSE) & slipped] = Track.UNCONFIRMED
    posterior.move_into_frame(slice(1))
    return posterior


def _smooth_surprises(prior: Ensemble, posterior: Ensemble, block: Block) -> FloatArray:
    """Compare each robot's correction with those of the samples, which have the stated noise.

    Odometry that is worse than stated leaves small residuals, but needs large corrections.
    """
    graph, params, old = block.graph, prior.params, prior.present["surprise"]
    changes = subtract_states(posterior.poses, prior.poses)
    actual = square_distances(changes[..., :1], 0 * changes)[..., 0]
    expected = average(square_distances(changes, changes[..., :1]))
    least = np.square([graph.unit, graph.unit, 1 / RADIAN])
    level, _, heading = np.minimum(actual / (expected + least), params.max_surprise).T
    is_judged = (prior.status == Track.POSE) & (graph.count_edges(block.counts > 0) > 0)
    new = (level + heading) * (MILLI / 2)
    return np.rint(old + is_judged * (new - old) / params.surprise_memory)


def _weigh_edges(ratios: FloatArray) -> FloatArray:
    """Let an outlier still pull weakly, so that a robot that liars have dragged can return."""
    return 1 / np.square(np.maximum(ratios, 1))


def _mark_fresh(prior: Ensemble, graph: FactorGraph, times: IntArray) -> BoolArray:
    """Mark the residuals that are newer than their edges' `times`, without GPS that liars steer."""
    # A keyframe's measurement is a median, whose time still moves while samples arrive.
    fresh = graph.residuals.times > times[graph.edge_of_residual] + graph.window.step // 4
    if prior.anchored and is_steerable(graph, graph.known.poses, prior.params):
        return fresh & (graph.residuals.ends[0] != graph.window.frame)
    return fresh
