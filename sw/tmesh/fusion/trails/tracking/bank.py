"""The bank of subfilters and their twins: starts it from a window, and compares it with the map.

Liars can steer the estimate, and with it the outlier test. So no verdict on an edge applies here.
"""


import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.poses import move_into, round_poses, subtract_states
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.protection import (
    align_states,
    check_subfilters,
    measure_separation,
    protect_poses,
)
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.solver.bodies import Bodies
from tmesh.fusion.trails.tracking.ensemble import BANK, TWINS, Ensemble


def start_bank(
    ensemble: Ensemble, acquired: SwarmEstimate, solved: BoolArray, core: CountingCore
) -> Ensemble:
    """Solve the `solved` nodes again in each subfilter and twin, from the window's measurements."""
    started, graph, params = ensemble.copy(), acquired.graph, ensemble.params
    usable = (ensemble.status > Track.LOST) & graph.known.mark_listed()
    edges = usable[graph.ends].all(axis=1) & solved[graph.ends].any(axis=1)
    started.silence_nodes(solved, graph.ends[edges])
    if not edges.any():
        return started
    states, silenced = started.states[: graph.window.nodes, :SCALE], started.mark_silent()
    bodies = Bodies(graph, edges, params.pieces, params)
    poses = bodies.converge(round_poses(states[..., BANK]), params.bank_start, core, silenced).poses
    # A twin starts with the ensemble's error, and keeps it where the window observes nothing.
    states[solved, :, TWINS] += subtract_states(poses, states[..., BANK])[solved]
    states[solved, :, BANK] = poses[solved]
    start = round_poses(states[..., TWINS])
    twins = bodies.converge(start, params.bank_start, core, silenced, noisy=True).poses
    states[solved, :, TWINS] = twins[solved]
    started.add_unseen_yaw(acquired, solved, TWINS)
    return started


def protect_estimate(ensemble: Ensemble, estimate: SwarmEstimate) -> tuple[Ensemble, SwarmEstimate]:
    """Align the bank with the estimate, and give levels to each robot that a subfilter covers."""
    aligned, window, params = ensemble.copy(), ensemble.window, ensemble.params
    states, status = aligned.states[:, :SCALE], ensemble.nodes["status"][:, None]
    active = ~ensemble.nodes["silent"].astype(np.bool_) & (status > Track.LOST)
    active &= status != Track.UNCONFIRMED
    counting = check_subfilters(ensemble.edges, active, params)

    own, bank, twins = states[..., :1], states[..., BANK][..., 1:], states[..., TWINS][..., 1:]
    members = np.zeros_like(status, np.bool_)
    members[: window.floor, 0] = estimate.grants.has_position[: window.floor]
    if not ensemble.anchors.any():
        weights = members * np.where(active, 10, counting * (counting.sum(axis=0) > 0))
        bank[:] = align_states(bank, own, weights, estimate.graph.sigma)
        twins[:] = align_states(twins, bank, members * active, estimate.graph.sigma)
    present = [each[: window.nodes] for each in (own, bank, twins)]
    if ensemble.anchored:  # the levels then include the error of the anchoring
        present = [move_into(each, each[window.frame]) for each in present]
    is_sampled = active[: window.nodes] & estimate.grants.has_pose[:, None]
    separation = measure_separation(*present, is_sampled)
    counting = counting[: window.nodes]
    return aligned, protect_poses(estimate, separation, counting, ensemble.misfit, params)
