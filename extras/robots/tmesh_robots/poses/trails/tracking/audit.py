"""The audit: compares a doubtful track with a fresh acquisition, and mends or replaces it.

Liars can cause the doubt, but no reset: the clean subfilter still fits, and so defends the track.
The one exception is a first anchoring, for which their receivers may complete the number.

An acquisition replaces the track if it differs from each subfilter, is better anchored, or has
twice the poses that the track and its subfilters hold. A subfilter that differs from it, but fits
its own robots' edges about as well, prevents that. If the acquisition agrees with a subfilter while
outliers withhold most poses, the estimate continues from it, with the same frame and bank.
"""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.graph.poses import round_poses, square_distances
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.integrity.alignment import align_states
from tmesh_robots.poses.trails.integrity.anchoring import list_spoofed
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.messages.checkpoint import FULL_POSE, LOST, SCALE, UNCONFIRMED
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.poses.trails.tracking.assessment import assess
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.joins import can_track, start_track
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE, SUBFILTERS, TWINS
from tmesh_robots.poses.trails.tracking.priors import average
from tmesh_robots.poses.trails.tracking.silence import check_bank, mark_silent, mark_vouched


def needs_audit(ensemble: Ensemble, track: SwarmEstimate, advances: bool) -> bool:
    """Tell whether the track is gone or weak, no subfilter holds, or it lacks a stated frame.

    The last two can last, so they cause an audit only now and then.
    """
    window = ensemble.window
    if not can_track(track) and _count_absent(ensemble) < window.robots:
        return True
    if not (advances and ensemble.params.is_audit_due(ensemble.count - 1)):
        return advances and is_weak(ensemble, track)
    stating = sum(bool(len(own.positions) or own.anchors) for own in window.reports)
    dissenting = len(list_spoofed(track)) if track.anchored else stating
    return is_weak(ensemble, track) or dissenting > window.faults or not check_bank(ensemble).holds


def audit_track(
    ensemble: Ensemble, track: SwarmEstimate, acquired: SwarmEstimate, core: PoseCore
) -> tuple[SwarmEstimate, Ensemble] | None:
    """Return the estimate and the state that follow from the map `acquired`, if it is better.

    A map that agrees with any subfilter must be better anchored, or have twice as many poses. In
    any case, no subfilter that differs from it may fit as well.
    """
    if _is_outdated(acquired, ensemble.params.block):
        return None
    new, is_robot = acquired.grants.has_pose, ensemble.window.is_robot
    disputed = track.fit.disputed | (ensemble.status == UNCONFIRMED)
    held = disputed & mark_vouched(ensemble).any(axis=1)  # liars may have withheld these poses
    old, tracked = track.grants.has_pose | (held & is_robot), track.fit.group | held
    wins = bool(np.count_nonzero(new) >= 2 * np.count_nonzero(old))
    members = acquired.grants.has_position & tracked
    if 2 * np.count_nonzero(new & tracked) > np.count_nonzero(old) and members.sum() > 1:
        subfilters = round_poses(ensemble.layers[BANK])
        distances = _measure_distances(subfilters, ensemble, acquired, members)
        if wins or not (distances <= 1).any() or _is_better_anchored(acquired, track):
            wins = not _has_rival(ensemble, acquired, members, core)
        elif is_weak(ensemble, track) and (held & new).any():
            nearest = 1 + int(np.nanargmin(distances))
            restarted = _restart_estimate(ensemble, acquired, held & new, nearest)
            return assess(restarted, track.graph, core)[::-1]
    return start_track(acquired, ensemble, core, ensemble.params) if wins else None


def is_weak(ensemble: Ensemble, track: SwarmEstimate) -> bool:
    """Tell whether at most half of the robots have positions."""
    count = np.count_nonzero(track.grants.has_position[: ensemble.window.robots])
    return bool(2 * count + _count_absent(ensemble) <= ensemble.window.robots)


def forget_scales(ensemble: Ensemble) -> Ensemble:
    """Reset the scales of a failed track now and then, since wrong ones would fail each audit."""
    ensemble = ensemble.copy()
    if ensemble.params.is_audit_due(ensemble.count):
        ensemble.reset_scales(ensemble.status > LOST)
    return ensemble


def _is_outdated(acquired: SwarmEstimate, keyframes: int) -> bool:
    """Tell whether the last `keyframes` have no measurement, so that the track knows as much."""
    graph, window = acquired.graph, acquired.graph.window
    times = graph.residuals.times[graph.residuals_of(acquired.fit.kept & ~graph.height_edges)]
    return not (times >= find_median(window.latest["time"]) - keyframes * window.step).any()


def _count_absent(ensemble: Ensemble) -> int:
    """Count the tracked robots without reports. Omitting reports must not end a track."""
    return int(np.count_nonzero(ensemble.nodes["status"][ensemble.window.nodes :] == FULL_POSE))


def _measure_distances(
    subfilters: FloatArray, ensemble: Ensemble, acquired: SwarmEstimate, members: BoolArray
) -> FloatArray:
    """Return how far each subfilter's active robots lie from `acquired`. Noise explains up to 1.

    A subfilter that has no active robot with a pose gets NaN.
    """
    states, poses = ensemble.layers, acquired.poses[..., :1].copy()
    noise = average(square_distances(states[TWINS], states[BANK]))
    noise += average(square_distances(to_plain(acquired.poses), poses))
    limits = np.square(ensemble.params.audit_sigmas) * noise
    active = members[:, None] & ~mark_silent(ensemble)
    squares = square_distances(align_states(subfilters, poses, active), poses)
    ratios = (squares / (limits[..., None] + 1e-9)).max(axis=1)
    return np.asarray(
        np.fmax.reduce(np.where(active, ratios, np.nan)[acquired.grants.has_pose])[1:]
    )


def _has_rival(
    ensemble: Ensemble, acquired: SwarmEstimate, members: BoolArray, core: PoseCore
) -> bool:
    """Tell whether a subfilter fits its active robots' window about as well as `acquired` does.

    The filter has never fitted the whole window, so each subfilter first settles. One that then
    slides to the new map is no rival.
    """
    graph, params, silent = acquired.graph, ensemble.params, mark_silent(ensemble)
    if not (edges := np.logical_and(*members[graph.ends.T])).any():
        return True
    poses = round_poses(ensemble.layers[BANK])
    poses[..., 0] = acquired.poses[..., 0]
    poses, losses = Bodies(graph, edges, 1, params).relax(poses, [params.settle], core, silent)
    costs = np.minimum(losses, params.max_loss) * (graph.shares * edges)[:, None]
    excess = sum_all(((costs - costs[:, :1]) * ~silent[graph.ends].any(axis=1)).T)[1:]
    is_apart = _measure_distances(poses, ensemble, acquired, members) > 1
    return bool((is_apart & (excess <= params.margin)).any())


def _is_better_anchored(acquired: SwarmEstimate, track: SwarmEstimate) -> bool:
    """Tell whether only `acquired` is anchored, or over f more receivers agree with its frame."""
    if not (acquired.anchored and track.anchored):
        return acquired.anchored
    return len(list_spoofed(track)) - len(list_spoofed(acquired)) > track.graph.window.faults


def _restart_estimate(
    ensemble: Ensemble, acquired: SwarmEstimate, confirmed: BoolArray, subfilter: int
) -> Ensemble:
    """Continue the track from `acquired`, in the frame of a `subfilter` that agrees with it."""
    restarted, states = ensemble.copy(), ensemble.states
    robots = np.flatnonzero(acquired.grants.has_pose & (ensemble.status > LOST))
    own, active = states[BANK][..., [subfilter]], ~mark_silent(ensemble)[:, [subfilter]]
    restarted.states[ENSEMBLE] = own + SUBFILTERS.sample_errors(states)
    # Each sample keeps the error that its robots share, which the acquisition may not show.
    samples = restarted.states[ENSEMBLE, robots]
    poses = align_states(acquired.poses[robots], samples, active[robots])
    restarted.states[ENSEMBLE, robots, :SCALE] = poses
    restarted.status[confirmed] = FULL_POSE
    edges = ensemble.find_edges(acquired.graph.ends)
    edges["loss"], edges["age"] = np.rint(acquired.fit.losses * MILLI), 0
    restarted.store_edges(edges[confirmed[acquired.graph.ends].any(axis=1)])
    return restarted
