"""The audit: decides whether a fresh acquisition replaces the track.

A mirrored swarm fits each short step, so the filter alone never notices it.
"""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.acquisition.stages import acquire_swarm
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.graph.residuals import MIN_SIGMA
from tmesh.fusion.trails.integrity.anchoring import list_spoofed
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.rivals import find_doubted
from tmesh.fusion.trails.integrity.spread import align_hypotheses
from tmesh.fusion.trails.messages.checkpoint import Track
from tmesh.fusion.trails.solver.bodies import Bodies
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.joins import can_track
from tmesh.fusion.trails.tracking.parameters import TrackingParams


def challenge_track(
    ensemble: Ensemble, track: SwarmEstimate, advances: bool, audit: bool | None, core: CountingCore
) -> SwarmEstimate | None:
    """Acquire the swarm if its `track` is gone, weak or due for an audit. Return a better map."""
    window, params = ensemble.window, ensemble.params
    is_gone = not can_track(track) and _count_absent(ensemble) < window.robots
    is_due = params.is_audit_due(ensemble.count - 1) if audit is None else audit
    if not (is_gone or (advances and (is_due or is_weak(ensemble, track)))):
        return None
    acquired = acquire_swarm(window, core, params)
    return acquired if can_track(acquired) and _is_better(acquired, track, ensemble, core) else None


def is_weak(ensemble: Ensemble, track: SwarmEstimate) -> bool:
    """Tell whether at most half of the robots have positions."""
    count = np.count_nonzero(track.grants.has_position[: ensemble.window.robots])
    return bool(2 * count + _count_absent(ensemble) <= ensemble.window.robots)


def forget_scales(ensemble: Ensemble) -> Ensemble:
    """Reset the scales of a failed track before its next audit, which wrong ones would fail too."""
    ensemble = ensemble.copy()
    if ensemble.params.is_audit_due(ensemble.count):
        ensemble.reset_scales(ensemble.status > Track.LOST)
    return ensemble


def _count_absent(ensemble: Ensemble) -> int:
    """Count the tracked robots without reports. Omitting reports must not end a track."""
    return int(np.count_nonzero(ensemble.nodes["status"][ensemble.window.nodes :] == Track.POSE))


def _is_better(
    acquired: SwarmEstimate, track: SwarmEstimate, ensemble: Ensemble, core: CountingCore
) -> bool:
    """Tell whether the map `acquired` should replace the `track` of `ensemble`.

    If both differ, it must fit the window better even without the edges of any f robots. If they
    agree, it must have far more poses, be newly anchored, or be clearly more precise. With far more
    poses and no outlier, it always wins.
    """
    graph, new, old = acquired.graph, acquired.grants.has_pose, track.grants.has_pose
    params, has_more = ensemble.params, np.count_nonzero(new) >= 2 * np.count_nonzero(old)
    # Withheld poses are compared too, since liars may have caused that.
    common, members = new & track.fit.group, acquired.grants.has_position & track.fit.group
    if 2 * np.count_nonzero(common) <= np.count_nonzero(old) or np.count_nonzero(members) < 2:
        return bool(has_more)
    both = np.stack([acquired.poses[..., 0], track.poses[..., 0]], axis=2)

    def measure_squares(poses: FloatArray) -> FloatArray:
        """Return each common robot's mean squared deviation (3, m): level, vertical and yaw."""
        samples = align_hypotheses(poses, members, graph.sigma, core).to_samples()
        x, y, z, yaw = sum_all(np.square(samples[common])).T / samples.shape[2]
        return np.array([x + y, z, yaw]) + MIN_SIGMA * MIN_SIGMA

    apart, fresh, tracked = map(measure_squares, (both, acquired.poses, track.poses))
    if (apart > np.square(params.audit_sigmas) * (fresh + tracked)).any():
        is_undisputed = has_more and not acquired.fit.outliers.any()
        return bool(is_undisputed) or _refutes_track(acquired, track, both, core, params)
    if has_more or acquired.anchored != track.anchored:
        return bool(has_more) or acquired.anchored
    spoofed = len(list_spoofed(track)) - len(list_spoofed(acquired)) if track.anchored else 0
    if spoofed > graph.window.faults:
        return True  # the track's frame is wrong, as when drones bring the first altitudes
    loses_none = (new >= old).all() and not _count_absent(ensemble)
    gains = (tracked[0] + tracked[1]) / (fresh[0] + fresh[1])
    return bool(loses_none and find_median(gains) > np.square(params.audit_gain))


def _refutes_track(
    acquired: SwarmEstimate,
    track: SwarmEstimate,
    both: FloatArray,
    core: CountingCore,
    params: TrackingParams,
) -> bool:
    """Tell whether the track, which is the second of `both`, is no rival of the acquisition."""
    graph, faults = acquired.graph, acquired.graph.window.faults
    edges = np.logical_and(*(acquired.fit.group & track.fit.group)[graph.ends.T])
    if not edges.any():
        return False
    poses = both[..., np.arange(HYPOTHESES) % 2]
    losses = Bodies(graph, edges, 1, params).measure_losses(poses, 2, params.settle, core)
    costs = np.minimum(losses, params.max_loss) * graph.shares[:, None]
    # The question is asked for the frame's node, so that the edges of any robot may be left out.
    asked = np.arange(graph.window.nodes)[:, None] == graph.window.frame
    excess, suspects = costs[:, 1:] - costs[:, :1], track.fit.suspects
    doubted = find_doubted(excess, graph.ends, asked, suspects, faults, params.margin)
    return not doubted.any()
