"""Update: builds the graph of the new measurements, corrects the hypotheses, and smooths losses."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh_robots.poses.trails.graph.poses import move_into, square_offset, wrap_angle
from tmesh_robots.poses.trails.integrity.anchoring import is_steerable
from tmesh_robots.poses.trails.integrity.gaps import mark_confirmed, mark_slipped
from tmesh_robots.poses.trails.integrity.gps_errors import follow_gps_errors
from tmesh_robots.poses.trails.messages.checkpoint import FULL_POSE, LOST, UNCONFIRMED
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.bank import finish_bank
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.correction import (
    Correction,
    apply_correction,
    plan_correction,
)
from tmesh_robots.poses.trails.tracking.ensemble import DRIFT_AFTER, DRIFT_BEFORE, Ensemble
from tmesh_robots.poses.trails.tracking.layers import ENSEMBLE, FILTER, SUBFILTERS
from tmesh_robots.poses.trails.tracking.prediction import add_drift
from tmesh_robots.poses.trails.tracking.silence import mark_silent
from tmesh_robots.poses.trails.tracking.walls import RangeSteps, find_blocked, renew_doubts
from tmesh_robots.relax.commands import HEADING, HYPOTHESES, Table, X, Y


def build_graph(ensemble: Ensemble) -> FactorGraph:
    """Build the factor graph among the tracked nodes, from shortly before the checkpoint on."""
    window, params, tracked = ensemble.window, ensemble.params, ensemble.status > LOST
    tracked[window.frame] = ensemble.anchored and window.receivers > window.faults
    new = window.count_keyframes(ensemble.nodes["time"][: window.robots])
    recent = window.keep_keyframes(np.maximum(new + 2, params.block))
    return build_factor_graph(recent, ensemble.to_known(tracked, tracked, frozen=False), params)


def update(
    prior: Ensemble, motion: Table, graph: FactorGraph, advances: bool, core: PoseCore
) -> Ensemble:
    """Correct `prior` by the residuals that it does not include yet, and judge each odometry.

    The bank is corrected only if the tick `advances` the checkpoint.
    """
    posterior, params, edges = prior.copy(), prior.params, prior.find_edges(graph.ends)
    fresh = _mark_fresh(prior, graph, edges["time"])
    block = Block.select(graph, motion, fresh)
    add_drift(posterior, motion, block.middles, DRIFT_BEFORE)
    steps = RangeSteps.measure(posterior, block, edges)
    blocked, edges["excess"] = find_blocked(block, edges, steps)
    renew_doubts(posterior, block, steps, blocked)

    ratios = edges["loss"] / (params.max_loss * MILLI)
    inliers, losses = ratios < 1, np.zeros(len(edges))
    counts = np.bincount(block.edges[~blocked], minlength=len(edges))
    if prior.anchored:
        fresh[fresh] = ~blocked
        posterior.displacement = _follow_gps(posterior, graph, fresh & graph.residuals_of(inliers))
    if len(block.edges):
        unconfirmed = posterior.status[:, None] == UNCONFIRMED
        own = plan_correction(posterior, FILTER, block, unconfirmed, _weigh_edges(ratios), blocked)
        losses = _correct(posterior, own, counts, edges, advances, core)
    add_drift(posterior, motion, block.middles, DRIFT_AFTER)
    is_clear = _smooth_losses(edges, losses, counts, block, params.loss_memory)
    posterior.store_edges(edges.compress(block.counts))

    status = posterior.status
    if np.count_nonzero(unconfirmed := status == UNCONFIRMED):
        status[unconfirmed & mark_confirmed(graph, losses, counts * inliers, params)] = FULL_POSE
    slipped = mark_slipped(graph, inliers & is_clear, posterior.layers[ENSEMBLE], params)
    if np.count_nonzero(slipped):
        status[(status == FULL_POSE) & slipped] = UNCONFIRMED
    posterior.move_into_frame(each=False)
    return posterior


def _correct(
    ensemble: Ensemble,
    own: Correction,
    counts: IntArray,
    edges: Table,
    with_bank: bool,
    core: PoseCore,
) -> FloatArray:
    """Run the ensemble's `own` correction in place, and in the same exchange that of the bank.

    Returns the estimate's mean loss on each edge, over the `counts` residuals that no wall blocks.
    """
    params, block, plans = ensemble.params, own.block, [own]
    if with_bank:
        plans.append(plan_correction(ensemble, SUBFILTERS, block, mark_silent(ensemble)))
    replies = iter(core.relax_batch([call for plan in plans for call in plan.calls.values()]))
    [(changes, losses)] = apply_correction(ensemble, own, replies)
    limits = block.graph.unit, float(params.max_surprise), float(params.surprise_memory)
    _smooth_surprises(
        ensemble.nodes, block.nodes, block.graph.count_edges(counts > 0), changes, limits
    )
    if with_bank:
        subfilters, twins = apply_correction(ensemble, plans[1], replies)
        finish_bank(ensemble, block, twins.losses - subfilters.losses, edges)
    return np.asarray(losses[:, 0] * block.counts / np.maximum(counts, 1))


def _follow_gps(ensemble: Ensemble, graph: FactorGraph, counted: BoolArray) -> FloatArray:
    """Return the displacement of an anchored map after the `counted` residuals."""
    robots, displacement = ensemble.status >= UNCONFIRMED, ensemble.displacement
    if not (robots.any() and (graph.window.receivers or displacement.any())):
        return displacement
    poses = move_into(poses := ensemble.poses, poses[graph.window.frame])
    return follow_gps_errors(graph, counted, poses, displacement, robots)


def _weigh_edges(ratios: FloatArray) -> FloatArray | None:
    """Let an outlier still pull weakly, so that a robot that liars have dragged can return."""
    return 1 / np.square(np.maximum(ratios, 1)) if np.count_nonzero(ratios > 1) else None


def _mark_fresh(prior: Ensemble, graph: FactorGraph, times: IntArray) -> BoolArray:
    """Mark the residuals that are newer than their edges' `times`, without GPS that liars steer."""
    # A keyframe's measurement is a median, whose time still moves while samples arrive.
    fresh = graph.residuals.times > (times + graph.window.step // 4)[graph.edge_of_residual]
    if prior.anchored and is_steerable(graph, graph.known.poses, prior.params):
        fresh &= graph.residuals.ends[0] != graph.window.frame
    return np.asarray(fresh)


def _smooth_losses(
    edges: Table, losses: FloatArray, clear: IntArray, block: Block, memory: float
) -> BoolArray:
    """Blend in the mean `losses` of the `clear` residuals, and mark the edges without a wall."""
    shares = clear / (clear + memory)
    edges["loss"] = np.rint(edges["loss"] * (1 - shares) + losses * MILLI * shares)
    edges["time"], edges["age"] = block.newest, 0
    # Measurements can be new although their stamps are not, if each trail restarts its clock.
    return np.where(block.counts, clear == block.counts, edges["excess"] == 0)


@compiled
def _smooth_surprises(
    records: Any, nodes: IntArray, degrees: IntArray, changes: FloatArray, limits: tuple[float, ...]
) -> None:
    """Compare each robot's correction with those of the samples, which have the stated noise.

    Odometry that is worse than stated leaves small residuals, but needs large corrections.
    """
    unit, most, memory = limits
    for n in range(len(nodes)):
        node, x, y, angle = records[nodes[n]], changes[n, X], changes[n, Y], changes[n, HEADING]
        levels = headings = 0.0
        for h in range(1, HYPOTHESES):
            level, _, heading = square_offset(
                x[h] - x[0], y[h] - y[0], 0.0, wrap_angle(angle[h] - angle[0])
            )
            levels, headings = levels + level, headings + heading
        level, _, heading = square_offset(x[0], y[0], 0.0, angle[0])
        least_level, _, least_heading = square_offset(unit, 0.0, 0.0, 1.0)
        surprise = min(level / (levels / (HYPOTHESES - 1) + least_level), most)
        surprise += min(heading / (headings / (HYPOTHESES - 1) + least_heading), most)
        if node.status == FULL_POSE and degrees[nodes[n]]:
            node.surprise = np.rint(
                node.surprise + (surprise * (MILLI / 2) - node.surprise) / memory
            )
