"""Starts a track from an acquisition, drops the nodes that lose theirs, and lets others join."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.acquire import acquire_poses
from tmesh_robots.poses.trails.acquisition.stages import build_team_graph
from tmesh_robots.poses.trails.graph.ranks import find_upper_median
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.outliers import blame_robots
from tmesh_robots.poses.trails.integrity.widening import widen_newcomers
from tmesh_robots.poses.trails.messages.checkpoint import LOST, POSITION_ONLY, SCALE
from tmesh_robots.poses.trails.tracking.assessment import assess
from tmesh_robots.poses.trails.tracking.bank import protect_poses, start_nodes
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.parameters import TrackingParams
from tmesh_robots.poses.trails.tracking.silence import mark_vouched
from tmesh_robots.poses.trails.tracking.update import build_graph


def can_track(estimate: SwarmEstimate) -> bool:
    """Tell whether over f robots have poses. In a team, a single pose needs an anchored frame."""
    window = estimate.graph.window
    needs_partner = window.robots > 1 and not estimate.anchored
    return bool(np.count_nonzero(estimate.grants.has_pose) > max(window.faults, needs_partner))


def start_track(
    acquired: SwarmEstimate, old: Ensemble | None, core: PoseCore, params: TrackingParams
) -> tuple[SwarmEstimate, Ensemble]:
    """Make the hypotheses of an acquisition the filter's ensemble, in place of an `old` one."""
    window, solved = acquired.graph.window, _mark_solved(acquired)
    ensemble = Ensemble(window, None, params)
    ensemble.anchored, ensemble.backed = acquired.anchored, acquired.backed
    ensemble.nodes["point"][window.frame] = acquired.graph.origin * acquired.anchored
    ensemble.nodes["since"], solved[window.frame] = window.resumed, acquired.anchored
    ensemble.anchors = acquired.graph.known.anchors & solved & acquired.anchored
    ensemble.note_reasons(acquired, window.is_robot)
    if acquired.displacement is not None:
        ensemble.displacement = acquired.displacement
    # Only a map from short trails needs the early audits.
    blocks = int(find_upper_median(window.lengths[: window.robots])) // params.block
    ensemble.count = old.count if old else blocks
    ensemble = start_nodes(ensemble, acquired, solved, core)
    if old:  # the odometry's scales and surprises stay valid
        robots = np.flatnonzero(old.status[: window.robots])
        ensemble.states[:, robots, SCALE] = old.states[:, robots, SCALE]
        ensemble.present["surprise"] = old.present["surprise"]
    levels = protect_poses(ensemble, acquired.grants, covariances := acquired.covariances.copy())
    return dataclasses.replace(acquired, covariances=covariances, levels=levels), ensemble


def drop_contradicted(ensemble: Ensemble, track: SwarmEstimate) -> Ensemble:
    """Forget the nodes with too many outliers, and their measurements until the checkpoint."""
    if not np.count_nonzero(lost := track.fit.contradicted & ~ensemble.anchors):
        return ensemble
    ensemble, lost = ensemble.copy(), lost & ~mark_vouched(ensemble).any(axis=1)
    lost[ensemble.window.frame] = False
    ensemble.present["since"][lost] = ensemble.present["time"][lost]
    ensemble.note_reasons(track, lost)
    ensemble.drop_tracks(lost)
    return ensemble


def join_nodes(
    ensemble: Ensemble, track: SwarmEstimate, core: PoseCore
) -> tuple[SwarmEstimate, Ensemble]:
    """Acquire the nodes that the `track` does not publish, against those that it does."""
    window, params = ensemble.window, ensemble.params
    published = np.where(window.is_robot, track.grants.has_pose, track.grants.has_position)
    published[window.floor :] = track.graph.known.nodes[window.floor :]
    published = (published & (ensemble.status > LOST)) | ensemble.anchors
    # A robot that all subfilters silence may have a rival, and is tried until it has none.
    published &= ~(ensemble.present["silent"].all(axis=1) & window.is_robot) | window.is_presumed
    wanted = ~published
    wanted[window.floor :] &= [any(len(report.heights) for report in window.reports), False]
    if not wanted.any():
        return track, ensemble
    frozen = published & _mark_references(ensemble, track)
    if not frozen[: window.robots].any():
        return track, ensemble
    known = ensemble.to_known(frozen, frozen | wanted, frozen=True)
    acquired = acquire_poses(build_team_graph(ensemble.clear_window, known, params), core, params)

    # A position alone replaces neither a tracked pose nor a published position.
    is_vacant = (ensemble.status <= POSITION_ONLY) & ~track.grants.has_position
    solved = wanted & _mark_solved(acquired) & (acquired.grants.has_pose | is_vacant)
    joined = ensemble.copy()
    joined.note_reasons(acquired, wanted)
    if solved.any():
        joined.drop_edges(solved & ~track.grants.has_pose)  # a wrong pose fakes walls
        poses = widen_newcomers(acquired.graph, acquired.poses)
        joined = start_nodes(joined, dataclasses.replace(acquired, poses=poses), solved, core)
        joined, track = assess(joined, build_graph(joined), core)
    return dataclasses.replace(track, rivals=acquired.rivals, search=acquired), joined


def _mark_references(ensemble: Ensemble, track: SwarmEstimate) -> BoolArray:
    """Mark the nodes that are neither blamed, nor landmarks that f robots could have placed.

    Liars would otherwise keep their victims from joining. The blame takes one outlier more than in
    a search, so that two liars do not disqualify two of their victims.
    """
    graph, window, params = track.graph, ensemble.window, ensemble.params
    excused = track.fit.inliers | track.fit.blocked
    blamed = blame_robots(graph, excused[:, None], params)[:, 0]
    blamed &= graph.count_edges(~excused) > params.blames
    is_supported = (graph.count_edges(track.fit.kept) > window.faults) | ensemble.anchors
    return ~blamed & (is_supported | window.is_robot | ~window.is_physical)


def _mark_solved(estimate: SwarmEstimate) -> BoolArray:
    """Mark the nodes with positions, and the floor if the heights of more than f of them agree."""
    graph, solved = estimate.graph, estimate.grants.has_position.copy()
    edges = estimate.fit.kept & solved[graph.ends[:, 0]]
    solved[graph.window.floor] = np.count_nonzero(edges & graph.height_edges) > graph.window.faults
    return solved
