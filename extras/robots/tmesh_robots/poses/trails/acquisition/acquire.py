"""An acquisition: finds poses from one factor graph alone. The robots' method.md has the steps."""

import dataclasses

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.acquisition.search import refine_hypotheses, search_hypotheses
from tmesh_robots.poses.trails.acquisition.snapshots import trace_rival, trace_search
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.integrity.alignment import remove_gauge
from tmesh_robots.poses.trails.integrity.anchoring import change_frame, is_anchored
from tmesh_robots.poses.trails.integrity.checks import (
    check_acquisition,
    check_backbone,
    check_company,
    check_connection,
    check_outliers,
    combine_grants,
)
from tmesh_robots.poses.trails.integrity.covariances import measure_misfit, sample_acquired_errors
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.gaps import mark_slipped
from tmesh_robots.poses.trails.integrity.gps_errors import follow_gps_errors
from tmesh_robots.poses.trails.integrity.outliers import GraphFit, fail_offsets, judge_edges
from tmesh_robots.poses.trails.integrity.rivals import Candidates, find_rivals
from tmesh_robots.poses.trails.integrity.spread import get_limits, judge_spread
from tmesh_robots.poses.trails.integrity.widening import widen_hypotheses
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.relax.commands import HYPOTHESES


def acquire_poses(
    graph: FactorGraph, core: PoseCore, params: AcquisitionParams, *, traced: bool = False
) -> SwarmEstimate:
    """Search from random starts for the nodes of `graph` that are not known."""
    if not len(graph.ends):
        return _estimate_nothing(graph, judge_edges(graph, np.zeros(0), params))

    # Start, descend, and reject outliers
    rigid = Bodies(graph, np.ones_like(graph.votes), 1, params)
    candidates = search_hypotheses(graph, rigid, core, params)
    losses = fail_offsets(graph, candidates.losses[:, 0], candidates.poses, params)
    fit = judge_edges(graph, losses, params)
    if not fit.kept.any():
        return _estimate_nothing(graph, fit)

    # Refine
    poses, losses = refine_hypotheses(graph, fit, candidates, core, params)
    misfit = measure_misfit(graph, fit.kept, losses[:, 0], params) or 1.0
    slipped = mark_slipped(graph, fit.kept, poses, params)

    # Compare
    poses, candidates, anchored = _align(graph, fit, poses, candidates, params)
    # The allowance for an offset widens the covariances, but must withhold no pose.
    offset = float(find_median(graph.window.noise["bias"]))
    judged = widen_hypotheses(graph, fit.kept, poses, 0.0, params)
    if graph.window.noise["bias"].any():
        poses = Bodies(graph, fit.kept, 1, params).add_offsets(poses, core)
    poses = widen_hypotheses(graph, fit.kept, poses, offset, params)
    displacement = (
        follow_gps_errors(graph, graph.residuals_of(fit.kept), poses) if anchored else None
    )
    errors = sample_acquired_errors(graph, poses, misfit, displacement, params)
    metres, radians = get_limits(graph, params)
    # An offset that only later motion will reveal must not keep the track from starting.
    metres = max(metres, params.track_spread * min(metres, offset))
    sharpness = judge_spread(judged, fit.group, (metres, radians), core)
    rivals = find_rivals(graph, fit, candidates, params)

    # Decide what is published
    tested = check_acquisition(graph, fit, poses, slipped, rigid.levers, rivals, sharpness, params)
    grants = combine_grants(graph, tested, check_company(tested, fit.group))
    grants, backed = (grants, False) if graph.is_join else check_backbone(graph, fit, grants)

    estimate = SwarmEstimate(
        graph, fit, poses, grants, *errors, sharpness.entropy, anchored, backed
    )
    shown = trace_rival(graph, fit, candidates, rivals, tested)
    estimate = dataclasses.replace(estimate, displacement=displacement, rivals=shown)
    return trace_search(estimate, rigid, candidates, core, params) if traced else estimate


def _align(
    graph: FactorGraph,
    fit: GraphFit,
    poses: FloatArray,
    candidates: Candidates,
    params: AcquisitionParams,
) -> tuple[FloatArray, Candidates, bool]:
    """Choose the map's frame, and align each set of hypotheses. Tell whether it is anchored."""
    if graph.is_join:
        return poses, candidates, False
    anchored = is_anchored(graph, fit.kept, poses, params)
    poses = change_frame(graph, fit.members, poses, anchored)
    if anchored and (graph.known.anchors & fit.group).any():  # these hold all hypotheses
        return poses, candidates, True
    # Anchors that only f robots measure follow those robots, and must not outvote the others.
    is_loose = graph.known.anchors & (graph.count_edges(fit.inliers) <= graph.window.faults)
    members = fit.members & ~is_loose
    poses = remove_gauge(poses, members, graph.sigma)
    # A node without any inlier may lie anywhere in a rival, and must not seem to move the rest.
    astray = np.column_stack([graph.count_edges(inliers) == 0 for inliers in candidates.inliers.T])
    aligned = remove_gauge(candidates.poses, members, graph.sigma, astray)
    return poses, candidates._replace(poses=aligned), anchored


def _estimate_nothing(graph: FactorGraph, fit: GraphFit) -> SwarmEstimate:
    nobody = np.zeros_like(fit.group)
    tests = check_outliers(fit.contradicted), check_connection(graph, nobody)
    covariances, samples = (np.zeros((len(nobody), 4, size)) for size in (4, HYPOTHESES - 1))
    grants = combine_grants(graph, *tests)
    return SwarmEstimate(graph, fit, graph.known.poses, grants, covariances, samples)
