"""Update: builds the graph of the new measurements, corrects the hypotheses, and smooths losses."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh.fusion.trails.integrity.anchoring import is_steerable
from tmesh.fusion.trails.integrity.gaps import mark_confirmed, mark_slipped
from tmesh.fusion.trails.integrity.outliers import mark_silenced
from tmesh.fusion.trails.messages.checkpoint import Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.correction import correct_poses
from tmesh.fusion.trails.tracking.ensemble import Ensemble, find_newest
from tmesh.fusion.trails.tracking.prediction import Motion


def build_graph(ensemble: Ensemble) -> FactorGraph:
    """Build the factor graph among the tracked nodes, from shortly before the checkpoint on."""
    window, params, tracked = ensemble.window, ensemble.params, ensemble.status > Track.LOST
    receivers = sum(len(report.positions) > 0 for report in window.reports)
    tracked[window.frame] = ensemble.anchored and receivers > window.faults
    new = window.count_keyframes(ensemble.nodes["time"][: window.robots])
    recent = window.keep_keyframes(np.maximum(new + 2, params.block))
    return build_factor_graph(recent, ensemble.to_known(tracked, tracked, frozen=False), params)


def update(prior: Ensemble, motion: Motion, graph: FactorGraph, core: CountingCore) -> Ensemble:
    """Correct `prior` by the residuals that it does not include yet, and judge each odometry."""
    params, edges = prior.params, prior.find_edges(graph.ends)
    fresh = _mark_fresh(prior, graph, edges["time"])
    excess = edges["loss"] / (params.max_loss * MILLI)
    inliers, unconfirmed = excess < 1, prior.status == Track.UNCONFIRMED
    silenced = mark_silenced(graph, inliers, params) | unconfirmed
    # An outlier still pulls weakly, so that a robot that liars have dragged can return.
    weights = 1 / np.square(np.maximum(excess * params.weaken_outliers, 1))
    posterior, losses = correct_poses(prior, motion, graph, fresh, weights, silenced, core)

    counts = np.bincount(graph.edge_of_residual[fresh], minlength=len(edges))
    shares = counts / (counts + params.loss_memory)
    edges["loss"] = np.rint(edges["loss"] * (1 - shares) + losses * MILLI * shares)
    edges["time"], edges["age"] = find_newest(graph), 0
    posterior.store_edges(edges[counts > 0])

    status, counts = posterior.status, counts * inliers
    if unconfirmed.any():
        status[unconfirmed & mark_confirmed(graph, losses, counts, params)] = Track.POSE
    slipped = mark_slipped(graph, counts > 0, posterior.poses, params)
    status[(status == Track.POSE) & slipped] = Track.UNCONFIRMED
    posterior.move_into_frame(slice(1))
    return posterior


def _mark_fresh(prior: Ensemble, graph: FactorGraph, times: IntArray) -> BoolArray:
    """Mark the residuals that are newer than their edges' `times`, without GPS that liars steer."""
    # A keyframe's measurement is a median, whose time still moves while samples arrive.
    fresh = graph.residuals.times > times[graph.edge_of_residual] + graph.window.step // 4
    if prior.anchored and is_steerable(graph, graph.known.poses, prior.params):
        return fresh & (graph.residuals.ends[0] != graph.window.frame)
    return fresh
