"""One *tick* of the ensemble filter. No step that `run_tick` calls changes its arguments."""

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.acquisition.stages import acquire_swarm
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.tracking.assessment import assess
from tmesh_robots.poses.trails.tracking.audit import (
    audit_track,
    forget_scales,
    is_weak,
    needs_audit,
)
from tmesh_robots.poses.trails.tracking.bank import drop_rivals
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.joins import can_track, drop_contradicted, join_nodes
from tmesh_robots.poses.trails.tracking.prediction import predict
from tmesh_robots.poses.trails.tracking.update import build_graph, update
from tmesh_robots.poses.trails.tracking.upright import lower_doubt
from tmesh_robots.relax.commands import Table


def run_tick(
    state: Ensemble, audit: bool | None, core: PoseCore
) -> tuple[SwarmEstimate, Ensemble | None]:
    """Bring `state` from its checkpoint to the newest reports. `audit` forces an audit.

    Returns the estimate, and the new state if the tick advances the checkpoint.
    """
    advances = _is_checkpoint_due(state, bool(audit))
    prior, motion = predict(state)
    graph = build_graph(prior)
    if np.count_nonzero(strays := _mark_strays(prior, motion, graph.length)):
        prior.drop_tracks(strays)
        graph = build_graph(prior)
    posterior = update(prior, motion, graph, advances, core)
    if advances:
        drop_rivals(posterior, core)
        lower_doubt(posterior, core)
    posterior, estimate = assess(posterior, graph, core)

    if (audit and advances) or needs_audit(posterior, estimate, advances):
        acquired = acquire_swarm(posterior.clear_window, core, posterior.params)
        if can_track(acquired) and (better := audit_track(posterior, estimate, acquired, core)):
            return better
    if not advances:
        return estimate, None
    if not can_track(estimate):  # the old track stays until an acquisition succeeds
        return estimate, forget_scales(posterior)
    if not is_weak(posterior, estimate):
        posterior = drop_contradicted(posterior, estimate)
    return join_nodes(posterior, estimate, core)


def _mark_strays(prior: Ensemble, motion: Table, length: float) -> BoolArray:
    """Mark the robots that have drifted by half an edge's `length` while they sent no reports.

    Their hypotheses would fall into different minima, and blur the others. So they join again.
    """
    if np.count_nonzero(strays := (prior.present["age"] > 0) & prior.window.is_robot):
        x, y, _ = motion["chord"].T
        variances = motion["drift"] + motion["yaw_drift"] * (x * x + y * y) / 3
        strays[: len(variances)] &= 4 * variances > length * length
    return np.asarray(strays)


def _is_checkpoint_due(ensemble: Ensemble, is_audited: bool) -> bool:
    """Tell whether over f robots have a block of new keyframes. A newcomer is tried at once."""
    window, times = ensemble.window, ensemble.nodes["time"][: ensemble.window.robots]
    has_block = window.count_keyframes(times) >= ensemble.params.block
    is_urgent = is_audited or np.count_nonzero(times == -NEVER) > 0
    is_ready = has_block | (window.latest["time"] < times) | is_urgent
    return bool(np.count_nonzero(is_ready) > window.faults)
