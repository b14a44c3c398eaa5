"""Assess: judges the edges, aligns the corrected hypotheses, and decides what is published."""

import dataclasses

import numpy as np

from tmesh.core.isa.relax import X, Y
from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.poses import XYZ, round_poses
from tmesh.fusion.trails.graph.ranks import find_median, find_upper_median
from tmesh.fusion.trails.integrity.checks import check_backbone, check_tick
from tmesh.fusion.trails.integrity.covariances import measure_misfit, sample_tracked_errors
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.outliers import GraphFit, fail_offsets, judge_edges
from tmesh.fusion.trails.integrity.spread import get_limits, judge_spread, remove_gauge
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.bank import protect_estimate
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.layers import ENSEMBLE


def assess(
    posterior: Ensemble, graph: FactorGraph, core: CountingCore
) -> tuple[Ensemble, SwarmEstimate]:
    """Return the aligned ensemble, and its estimate with covariances."""
    window, params, anchored = posterior.window, posterior.params, posterior.anchored
    fit = _judge_smoothed_edges(posterior, graph)
    misfit = measure_misfit(graph, fit.kept, fit.losses, params) or posterior.misfit
    tracked = (posterior.status > Track.LOST) & window.is_physical
    trusted = tracked & ~fit.contradicted & (posterior.status != Track.UNCONFIRMED)
    relative = _fix_gauge(posterior, graph, trusted & fit.members & ~posterior.anchors, core)
    aligned = posterior.copy() if posterior.anchors.any() else relative

    # The error that the whole swarm has against its anchors widens the covariances, but withholds
    # no pose. A swarm would otherwise lose its poses by hearing an anchor after a long way.
    poses, limits = aligned.poses, get_limits(graph, params, params.track_spread)
    sharpness = judge_spread(relative.poses, tracked & ~posterior.anchors, limits, core)
    sharpness.positions[posterior.anchors] = True
    tested = check_tick(graph, fit, aligned.present, sharpness, anchored)
    grants, backed = check_backbone(graph, fit, tested)
    # Odometry carries a backed map across a lack of edges, as long as none of them is an outlier.
    is_carried = not fit.outliers.any() and np.count_nonzero(tested.has_pose) > 2 * window.faults
    backed = backed or (posterior.backed and bool(is_carried))

    # Precise measurements do not narrow the drift of a robot that has none.
    misfits = np.maximum(misfit, posterior.present["surprise"] / MILLI)
    misfits = np.maximum(misfits, graph.count_edges(fit.kept & graph.relative_edges) == 0)
    displacement = posterior.displacement if anchored else None
    errors = sample_tracked_errors(graph, poses, misfits, tested, displacement, params)
    errors[0][:, [X, Y], [X, Y]] += np.square(posterior.present["doubt"] / (2 * MILLI))[:, None]
    aligned.misfit, aligned.backed = misfit, backed
    estimate = SwarmEstimate(
        graph, fit, poses, grants, *errors, sharpness.entropy, anchored, backed, tracked=True
    )
    return protect_estimate(aligned, estimate)


def _judge_smoothed_edges(ensemble: Ensemble, graph: FactorGraph) -> GraphFit:
    """Run the outlier test. A lost robot has no edges, but stays a suspect until it joins again."""
    edges, params = ensemble.find_edges(graph.ends), ensemble.params
    losses = fail_offsets(graph, edges["loss"] / MILLI, ensemble.states, params)
    fit = judge_edges(graph, losses, params, edges["excess"] > 0)
    robots = ensemble.nodes[: graph.window.robots]
    remembered = (robots["suspect"] > 0) & (robots["status"] == Track.LOST)
    return dataclasses.replace(fit, suspects=fit.suspects | remembered)


def _fix_gauge(
    ensemble: Ensemble, graph: FactorGraph, members: BoolArray, core: CountingCore
) -> Ensemble:
    """Return a copy without each hypothesis' common shift and rotation."""
    aligned, chosen = ensemble.copy(), np.flatnonzero(members)
    if len(chosen) < 2:
        return aligned
    # ALIGN has 16 bits, so liars that fly far away must not set its scale.
    positions, near = ensemble.states[chosen, XYZ, ENSEMBLE], members.copy()
    extents = np.abs(positions - find_median(positions)).max(axis=(1, 2))
    typical = max(find_upper_median(extents), graph.length)
    near[chosen] = extents <= ensemble.params.reach_ratio * typical
    poses = round_poses(ensemble.states[..., ENSEMBLE])
    aligned.states[:, :SCALE, ENSEMBLE] = remove_gauge(poses, near, graph.sigma, core)
    return aligned
