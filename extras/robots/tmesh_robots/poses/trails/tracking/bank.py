"""The bank of subfilters and their twins: its start from a window, its correction, and its levels.

Liars can steer the estimate, and with it the outlier test. So no verdict on an edge applies here.

Liars can force a join, so a subfilter that still fits a robot starts from its own pose. A landmark
is silent wherever all robots that placed it are.
"""

import dataclasses
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.frontend.odometry import KEPT_KEYFRAMES
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import (
    move_into,
    round_poses,
    square_distances,
    subtract_states,
)
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import RANGE, evaluate_hypotheses, to_frames
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.integrity.alignment import align_in_place, align_states
from tmesh_robots.poses.trails.integrity.challenge import Challenge
from tmesh_robots.poses.trails.integrity.covariances import measure_unseen_yaw
from tmesh_robots.poses.trails.integrity.estimate import Grants, SwarmEstimate
from tmesh_robots.poses.trails.integrity.folds import mark_folded
from tmesh_robots.poses.trails.integrity.protection import (
    VERTICAL,
    Bank,
    cover_peaks,
    mark_loose,
    measure_levels,
    measure_offsets,
    pool_twins,
    raise_peaks,
)
from tmesh_robots.poses.trails.integrity.spread import get_limits
from tmesh_robots.poses.trails.messages.checkpoint import FULL_POSE, LOST, RESIDUAL_STEPS, SCALE
from tmesh_robots.poses.trails.solver.biases import project_offsets
from tmesh_robots.poses.trails.solver.bodies import Bodies
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import BANK, ENSEMBLE, FILTER, SUBFILTERS, TWINS
from tmesh_robots.poses.trails.tracking.silence import (
    check_bank,
    mark_silent,
    mark_vouched,
    silence_newcomers,
)
from tmesh_robots.poses.trails.tracking.upright import measure_flips
from tmesh_robots.relax.commands import BIAS, HYPOTHESES, Table

#: A residual counts with at most this many σ, so that one echo refutes no subfilter.
_MAX_SIGMAS = 4


def start_nodes(
    ensemble: Ensemble, acquired: SwarmEstimate, solved: BoolArray, core: PoseCore
) -> Ensemble:
    """Track the `solved` nodes, and solve them again from the window in each subfilter and twin.

    A subfilter that vouches for a node starts from its own pose, since liars can force a join.
    """
    started, params = ensemble.copy(), ensemble.params
    graph, window = acquired.graph, acquired.graph.window
    started.adopt_nodes(acquired, solved)
    states, vouched = started.layers[:, :, :SCALE], mark_vouched(ensemble)
    np.copyto(states[BANK:], ensemble.layers[BANK:, :, :SCALE], where=vouched[:, None])
    usable = (started.status > LOST) & (graph.known.since < NEVER)
    edges = np.logical_and(*usable[graph.ends.T]) & np.logical_or(*solved[graph.ends.T])
    newcomers = solved & ~vouched.any(axis=1)
    outside = window.is_presumed
    if window.faults:
        outside |= mark_folded(acquired, ensemble.present["silent"] > 0, started.status > LOST)
    silence_newcomers(started, newcomers, outside, graph.ends[edges])
    # With no fault to cover, each subfilter is the filter itself.
    if not (edges.any() and (window.faults or started.anchors.any())):
        return started

    silent, poses = mark_silent(started), round_poses(states[BANK])
    challenge = Challenge(graph, edges, silent, core, params) if window.faults else None
    if challenge and not graph.is_join:
        poses, rivals = challenge.find_rivals(poses)
        states[TWINS, solved] += subtract_states(rivals, poses)[solved]
        doubts = started.present["doubt"]
        retries = params.rival_checkpoints if window.robots <= params.rival_robots else 0
        doubts[window.floor] = retries * (rivals != poses).any()
        if any(challenge.fits_upside_down(poses, sign) for sign in (-1, 1)):
            doubts[window.frame] = params.upright_checkpoints + 1 - challenge.is_upright(poses)
    bodies = Bodies(graph, edges, params.bank_pieces, params)
    poses = _solve_bank(started, bodies, poses, solved, core)
    started.add_unseen_yaw(acquired.unseen_yaw * solved, TWINS)
    if challenge and graph.is_join and len(robots := np.flatnonzero(newcomers & window.is_robot)):
        started.present["silent"][challenge.list_two_sided(poses, robots)] = True
    return started


def drop_rivals(ensemble: Ensemble, core: PoseCore) -> None:
    """Start a young bank again in place, if the window now refutes all rivals of its first map.

    A twin would take minutes to leave a false minimum. The floor's `doubt` counts the tries left.
    A search costs tens of ticks, so it is repeated only while the twins lie far off.
    """
    window, params, states = ensemble.window, ensemble.params, ensemble.layers
    if not (floor := ensemble.present[window.floor])["doubt"]:
        return
    is_repeat = floor["doubt"] < params.rival_checkpoints
    floor["doubt"] -= 1
    is_full = find_median(window.lengths[: window.robots]) >= KEPT_KEYFRAMES
    if is_full and window.robots > params.patient_robots:
        floor["doubt"] = 0
    if not len((graph := ensemble.build_whole_graph()).ends):
        return
    if is_repeat and not _are_twins_far(ensemble, graph):
        return
    edges = np.ones_like(graph.votes)
    solved = graph.count_edges(edges) > 0
    challenge = Challenge(graph, edges, mark_silent(ensemble), core, params)
    poses, rivals = challenge.find_rivals(round_poses(states[BANK]))
    if np.array_equal(poses, rivals):
        # The window tells nothing about the other robots, so they must enter the bank again.
        silent, is_apart = ensemble.nodes["silent"], (ensemble.status > LOST) & ~solved
        silent[window.nodes :] = silent[np.flatnonzero(is_apart & window.is_robot)] = True
        states[TWINS, solved] = (states[BANK] + FILTER.sample_errors(states))[solved]
        bodies = Bodies(graph, edges, params.bank_pieces, params)
        _solve_bank(ensemble, bodies, poses, solved, core)
        ensemble.add_unseen_yaw(measure_unseen_yaw(window, params.pieces), TWINS)
        floor["doubt"], ensemble.peaks = 0, np.zeros_like(ensemble.peaks)


def _are_twins_far(ensemble: Ensemble, graph: FactorGraph) -> bool:
    """Tell whether half of the robots lie so far from a twin that a search is worth its cost."""
    params, is_robot = ensemble.params, ensemble.window.is_robot
    poses, twins = (round_poses(ensemble.layers[layer]) for layer in (BANK, TWINS))
    active = ~mark_silent(ensemble) & is_robot[:, None]
    level, _, angles = square_distances(align_states(twins, poses, active), poses).swapaxes(0, 1)
    metres, radians = np.square(get_limits(graph, params, params.retry_limits * is_robot.sum()))
    is_far = (level / metres + angles / radians > 1) & active
    return bool(2 * is_far.any(axis=1).sum() >= active.any(axis=1).sum())


def _solve_bank(
    ensemble: Ensemble, bodies: Bodies, start: FloatArray, solved: BoolArray, core: PoseCore
) -> FloatArray:
    """Fit the `solved` nodes of all subfilters and twins in place, and return the subfilters."""
    params, states, silent = ensemble.params, ensemble.layers[:, :, :SCALE], mark_silent(ensemble)
    length = params.bank_share * params.restart.length
    phase = dataclasses.replace(params.restart, length=length, rows=params.bank_rows)
    poses = bodies.converge(start, phase, core, silent).poses
    # A twin keeps the error that it starts with where the window observes nothing.
    states[TWINS, solved] += subtract_states(poses, states[BANK])[solved]
    states[BANK, solved], start = poses[solved], round_poses(states[TWINS])
    twins = bodies.converge(start, phase, core, silent, noisy=True, offset=True).poses
    states[TWINS, solved] = twins[solved]
    return poses


def finish_bank(ensemble: Ensemble, block: Block, excess: FloatArray, edges: Table) -> None:
    """Smooth the mean residuals in `edges`, and restart the twins that are in false minima.

    `excess` (edges, h) is by how much a twin's loss exceeds its subfilter's. Where only the twin
    fails an edge, that node returns to its subfilter.
    """
    states, params = ensemble.layers, ensemble.params
    frames, memory = to_frames(states[BANK]), float(params.loss_memory)
    _smooth_residuals(block.residuals.table, block.edges, block.counts, frames, memory, edges)
    failed, hypotheses = (excess > params.gross_loss).nonzero()
    if len(failed) and (oriented := ensemble.status == FULL_POSE).any():
        silent, ends = mark_silent(ensemble), block.graph.ends[failed].T
        stuck = np.zeros_like(silent)
        np.logical_or.at(stuck, (ends, hypotheses), ~silent[ends[::-1], hypotheses])
        stuck &= (ensemble.window.is_physical & ~ensemble.anchors)[:, None]
        restarted = states[BANK] + find_median(SUBFILTERS.sample_errors(states[:, oriented]))
        np.copyto(states[TWINS, :, :BIAS], restarted[:, :BIAS], where=stuck[:, None])


def protect_poses(ensemble: Ensemble, grants: Grants, covariances: FloatArray) -> FloatArray:
    """Return each node's levels. This aligns the bank, and widens the `covariances`, in place."""
    window, params, states = ensemble.window, ensemble.params, ensemble.states
    own, bank, twins = states[ENSEMBLE, ..., :1].copy(), states[BANK], states[TWINS]
    (active, counting, vouching), present = check_bank(ensemble), slice(window.nodes)
    counting &= active.any(axis=1, keepdims=True)  # a node that all silence is outside the bank
    if not np.count_nonzero(ensemble.anchors):
        placed = np.zeros((len(active), 1))
        placed[present, 0] = grants.has_position
        align_in_place(bank, own, placed * np.maximum(active, vouching / 10))
        align_in_place(twins, bank, placed * active)
    noise = pool_twins(aligned := _to_bank(ensemble, own, bank, twins))
    if window.faults:
        sampled = active[present] & grants.has_pose[:, None]
        loose = mark_loose(ensemble.edges, own, active, window.floor)[present]
        stored, ensemble.peaks = _to_bank(ensemble, *ensemble.stored), ensemble.peaks.copy()
        # The covariances have the shift by the anchors' biases, so a peak would count it again.
        is_biased = ensemble.anchors.any() and window.noise["bias"].any()
        shift = project_offsets(FILTER.sample_errors(ensemble.layers)) if is_biased else 0
        before, now = (measure_offsets(a, b - shift, sampled) for _, a, b in (stored, aligned))
        ensemble.peaks[present] = raise_peaks(ensemble.peaks[present], before, now, noise, loose)
        cover_peaks(noise, ensemble.peaks[present], loose, sampled)
    noise *= max(ensemble.misfit, bool(window.faults))  # liars could fit better than they state
    levels = measure_levels(aligned, noise, counting, covariances, params)
    levels[:, VERTICAL] += measure_flips(ensemble, grants.has_position)
    return levels


def _to_bank(ensemble: Ensemble, *layers: FloatArray) -> Bank:
    """Take the window's nodes. In an anchored map, their errors include that of the anchoring."""
    bank = Bank._make(each[: ensemble.window.nodes] for each in layers)
    return Bank._make(move_into(each, each[-1]) for each in bank) if ensemble.anchored else bank


@compiled
def _smooth_residuals(
    residuals: Any, owners: IntArray, counts: IntArray, frames: Any, memory: float, edges: Any
) -> None:
    """Average in σ over each edge. A long range is positive, and so is any other sort's error."""
    sums, values = np.zeros((len(edges), HYPOTHESES)), np.empty(HYPOTHESES)
    for n in range(len(residuals)):
        evaluate_hypotheses(residuals[n], frames, values)
        scale = 1 / np.sqrt(residuals[n].variance)
        is_range = residuals[n].source == RANGE
        own = sums[owners[n]]
        for h in range(HYPOTHESES):
            error = (-values[h] if is_range else abs(values[h])) * scale
            own[h] += min(max(error, -_MAX_SIGMAS), _MAX_SIGMAS)
    for n in range(len(edges)):
        old, share = edges[n].residuals, 1 / (counts[n] + memory)
        for h in range(1, HYPOTHESES):
            change = (sums[n, h] * RESIDUAL_STEPS - old[h - 1] * counts[n]) * share
            old[h - 1] = np.rint(old[h - 1] + change)
