"""Assess: judges the edges, aligns the corrected hypotheses, and decides what is published.

The ensemble samples only a few tilts of the swarm, so a height that only ranges fix gets at least
the median variance of such heights.
"""

import dataclasses

import numpy as np

from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import subtract_states
from tmesh_robots.poses.trails.integrity.alignment import keep_gauge
from tmesh_robots.poses.trails.integrity.bank_check import mark_cleared
from tmesh_robots.poses.trails.integrity.checks import check_backbone, check_tick
from tmesh_robots.poses.trails.integrity.covariances import measure_misfit, sample_tracked_errors
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.outliers import (
    GraphFit,
    fail_offsets,
    judge_edges,
    mark_gross,
)
from tmesh_robots.poses.trails.integrity.spread import get_limits, judge_spread
from tmesh_robots.poses.trails.messages.checkpoint import LOST, UNCONFIRMED
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.solver.biases import project_offsets
from tmesh_robots.poses.trails.tracking.bank import protect_poses
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import ENSEMBLE
from tmesh_robots.poses.trails.tracking.silence import check_bank
from tmesh_robots.relax.commands import X, Y


def assess(
    posterior: Ensemble, graph: FactorGraph, core: PoseCore
) -> tuple[Ensemble, SwarmEstimate]:
    """Return the aligned ensemble, and its estimate with covariances."""
    window, params, anchored = posterior.window, posterior.params, posterior.anchored
    aligned = posterior.copy()
    nodes = posterior.present
    status = posterior.status
    is_free = ~posterior.anchors
    fit = _judge_smoothed_edges(posterior, graph)
    misfit = measure_misfit(graph, fit.kept, fit.losses, params) or posterior.misfit
    tracked = (status > LOST) & window.is_physical & is_free
    trusted = tracked & ~fit.contradicted & (status != UNCONFIRMED)
    relative = aligned.states[ENSEMBLE]
    if np.count_nonzero(posterior.anchors):
        relative = relative.copy()
    keep_gauge(relative, trusted & fit.members, graph, params)

    # The error that the whole swarm has against its anchors widens the covariances, but withholds
    # no pose. A swarm would otherwise lose its poses by hearing an anchor after a long way.
    poses, limits = aligned.poses, get_limits(graph, params, params.track_spread)
    if window.noise["bias"].any():  # nor does the allowance for the radios' offsets
        relative = relative - project_offsets(subtract_states(relative, relative[..., :1]))
    sharpness = judge_spread(relative, tracked, limits, core)
    sharpness.positions[posterior.anchors] = True
    tested = check_tick(graph, fit, nodes, sharpness, anchored)
    grants, backed = check_backbone(graph, fit, tested)
    # Odometry carries a backed map across a lack of edges, as long as none of them is an outlier.
    if posterior.backed and not backed and not fit.outliers.any():
        backed = bool(np.count_nonzero(tested.has_pose) > 2 * window.faults)

    # Precise measurements do not narrow the drift of a robot that has none.
    misfits = np.maximum(misfit, nodes["surprise"] / MILLI)
    misfits = np.maximum(misfits, graph.count_edges(fit.kept & graph.relative_edges) == 0)
    displacement = posterior.displacement if anchored else None
    covariances, samples = sample_tracked_errors(
        graph, poses, misfits, tested, displacement, params
    )
    if np.count_nonzero(doubts := nodes["doubt"] * window.is_robot):
        covariances[:, [X, Y], [X, Y]] += np.square(doubts / (2 * MILLI))[:, None]
    if np.count_nonzero(fit.suspects):
        is_cleared = mark_cleared(aligned.edges, check_bank(aligned))[: window.robots]
        is_cleared &= ~mark_gross(graph, fit, params)
        fit = dataclasses.replace(fit, suspects=fit.suspects & ~is_cleared)
    aligned.misfit, aligned.backed = misfit, backed
    levels = protect_poses(aligned, grants, covariances)
    errors = covariances, samples, sharpness.entropy
    return aligned, SwarmEstimate(
        graph, fit, poses, grants, *errors, anchored, backed, True, levels
    )


def _judge_smoothed_edges(ensemble: Ensemble, graph: FactorGraph) -> GraphFit:
    """Run the outlier test. A lost robot has no edges, but stays a suspect until it joins again."""
    edges, params = ensemble.find_edges(graph.ends), ensemble.params
    losses = fail_offsets(graph, edges["loss"] / MILLI, ensemble.states[ENSEMBLE], params)
    fit = judge_edges(graph, losses, params, edges["excess"] > 0)
    robots = ensemble.nodes[: graph.window.robots]
    if not np.count_nonzero(robots["suspect"]):
        return fit
    remembered = (robots["suspect"] > 0) & (robots["status"] == LOST)
    return dataclasses.replace(fit, suspects=fit.suspects | remembered)
