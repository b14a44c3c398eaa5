"""Acquires a swarm in stages, so that doubtful or useless measurements cost no robot its pose."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.acquire import acquire_poses
from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph, build_factor_graph
from tmesh_robots.poses.trails.graph.known import Known, fix_anchors
from tmesh_robots.poses.trails.graph.residuals import join_residuals
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.poses.trails.integrity.checks import check_backbone, check_gaps, combine_grants
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.gaps import mark_unconfirmed
from tmesh_robots.poses.trails.integrity.outliers import judge_edges


def acquire_swarm(
    window: Window, core: PoseCore, params: AcquisitionParams, *, traced: bool = False
) -> SwarmEstimate:
    """Acquire the robots, and then the landmarks that only one of them measures.

    A gap in a robot's odometry may hide a restart. So its earlier measurements count only if the
    later ones give it no pose, and confirm the result.
    """
    known = fix_anchors(window)
    recent = build_team_graph(window, dataclasses.replace(known, since=window.resumed), params)
    estimate = acquire_poses(recent, core, params, traced=traced)
    if ((window.resumed > -NEVER) & ~estimate.grants.has_pose).any():
        whole = acquire_poses(build_team_graph(window, known, params), core, params, traced=traced)
        gaps = check_gaps(mark_unconfirmed(whole, core, params))
        grants = combine_grants(whole.graph, whole.grants, gaps)
        grants, backed = check_backbone(whole.graph, whole.fit, grants)
        if np.count_nonzero(grants.has_pose) > np.count_nonzero(estimate.grants.has_pose):
            estimate = dataclasses.replace(whole, grants=grants, backed=backed)
    private = estimate.graph.known.since == NEVER
    if private.any() and estimate.grants.has_pose.any():
        return _add_landmarks(estimate, private, core, params)
    return estimate


def build_team_graph(window: Window, known: Known, params: AcquisitionParams) -> FactorGraph:
    """Build the factor graph without the landmarks of a single free robot, unless it is alone.

    Such a landmark says nothing about the robot's pose, but its mass slows the search.
    """
    observers = np.zeros(window.nodes, np.int64)
    for robot, report in enumerate(window.reports):
        landmarks = [window.index[key] for key in report.targets if isinstance(key, str)]
        observers[landmarks] += 1 + known.nodes[robot]
    if (private := (observers == 1) & ~known.nodes).any():
        shared = dataclasses.replace(known, since=np.where(private, NEVER, known.since))
        graph = build_factor_graph(window, shared, params)
        if np.count_nonzero(graph.group[: window.robots]) > 1:
            return graph
    return build_factor_graph(window, known, params)


def _add_landmarks(
    team: SwarmEstimate, private: BoolArray, core: PoseCore, params: AcquisitionParams
) -> SwarmEstimate:
    """Search for the `private` landmarks against the frozen poses of the `team`."""
    first, window, has_pose = team.graph, team.graph.window, team.grants.has_pose
    since = np.where(has_pose | private, window.resumed, NEVER)
    # A frozen trail cannot bend, so only a landmark's last block of sightings counts.
    for report in window.reports:
        for target, keyframe in dict(report.sightings[:, :2].tolist()).items():
            if isinstance(key := report.targets[target], str) and private[window.index[key]]:
                since[window.index[key]] = report.times[keyframe] - params.block * window.step
    known = Known(has_pose, np.zeros_like(has_pose), team.poses, since)
    second = build_factor_graph(window, known, params)
    landmarks = acquire_poses(second, core, params)
    edges = np.append(first.edge_of_residual, second.edge_of_residual + len(first.ends))
    graph = dataclasses.replace(
        first,
        residuals=join_residuals(first.residuals, second.residuals),
        edge_of_residual=edges,
        ends=np.vstack([first.ends, second.ends]),
        shares=np.append(first.shares, second.shares),
        firm=np.append(first.firm, second.firm),
    )
    fit = judge_edges(graph, np.append(team.fit.losses, landmarks.fit.losses), params)
    has_position = np.where(private, landmarks.grants.has_position, team.grants.has_position)
    return dataclasses.replace(
        team,
        graph=graph,
        fit=dataclasses.replace(fit, group=team.fit.group),
        poses=np.where(private[:, None, None], landmarks.poses, team.poses),
        grants=team.grants._replace(has_position=has_position),
    )
