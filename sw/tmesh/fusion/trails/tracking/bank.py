"""The bank of subfilters and their twins: its start from a window, its correction, and its levels.

Liars can steer the estimate, and with it the outlier test. So no verdict on an edge applies here.
"""

import numpy as np

from tmesh.core.isa.relax import BIAS
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.trails.graph.poses import move_into, round_poses, subtract_states
from tmesh.fusion.trails.graph.ranks import find_median
from tmesh.fusion.trails.graph.residuals import evaluate_residuals
from tmesh.fusion.trails.graph.window import NEVER
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.protection import (
    align_states,
    measure_noise,
    protect_poses,
    raise_peaks,
    square_distances,
)
from tmesh.fusion.trails.integrity.rivals import list_two_sided
from tmesh.fusion.trails.messages.checkpoint import SCALE, Track
from tmesh.fusion.trails.solver.bodies import Bodies
from tmesh.fusion.trails.tracking.correction import Block, correct_layer
from tmesh.fusion.trails.tracking.ensemble import START, Ensemble
from tmesh.fusion.trails.tracking.layers import BANK, SUBFILTERS, TWINS, round_halves
from tmesh.fusion.trails.tracking.silence import (
    check_bank,
    mark_silent,
    mark_vouched,
    silence_newcomers,
)

#: A residual counts with at most this many σ, so that one echo refutes no subfilter.
_MAX_SIGMAS = 4


def start_nodes(
    ensemble: Ensemble, acquired: SwarmEstimate, solved: BoolArray, core: CountingCore
) -> Ensemble:
    """Track the `solved` nodes, and solve them again from the window in each subfilter and twin.

    A subfilter that vouches for a node starts from its own pose, since liars can force a join.
    """
    started, params = ensemble.copy(), ensemble.params
    graph, window = acquired.graph, acquired.graph.window
    started.adopt_nodes(acquired, solved)
    states, vouched = started.states[: len(solved), :SCALE], mark_vouched(ensemble)
    for among in BANK, TWINS:
        old = ensemble.states[: len(solved), :SCALE, among]
        np.copyto(states[..., among], old, where=vouched[:, None])
    usable = (started.status > Track.LOST) & (graph.known.since < NEVER)
    edges = np.logical_and(*usable[graph.ends.T]) & np.logical_or(*solved[graph.ends.T])
    newcomers = solved & ~vouched.any(axis=1)
    silence_newcomers(started, newcomers, graph.ends[edges])
    if not edges.any():
        return started

    bodies, silent = Bodies(graph, edges, params.pieces, params), mark_silent(started)
    poses = bodies.converge(round_poses(states[..., BANK]), params.restart, core, silent).poses
    # A twin keeps the error that it starts with where the window observes nothing.
    states[solved, :, TWINS] += subtract_states(poses, states[..., BANK])[solved]
    states[solved, :, BANK] = poses[solved]
    # The prior would pull each twin's bias to 0, and so hide one that the window cannot observe.
    start, robots = round_poses(states[..., TWINS]), np.flatnonzero(newcomers & window.is_robot)
    signs = started.draw_signs(START)[robots, BIAS, TWINS]
    start[robots, BIAS] += signs * window.noise.bias[robots, None]
    bodies.release_biases()
    twins = bodies.converge(start, params.restart, core, silent, noisy=True).poses
    states[solved, :, TWINS] = twins[solved]
    started.add_unseen_yaw(acquired, solved, TWINS)

    if graph.is_join and window.faults and len(robots):
        doubtful = list_two_sided(graph, edges, poses, robots, silent, core, params)
        started.present["silent"][doubtful] = True
    return started


def correct_bank(prior: Ensemble, block: Block, core: CountingCore) -> tuple[Ensemble, FloatArray]:
    """Fit the bank to `block`. Also return each edge's mean residual (edges, subfilters) in σ."""
    ends, params, silent = block.graph.ends, prior.params, mark_silent(prior)
    weights = np.ones(len(ends))
    posterior, losses = correct_layer(prior, SUBFILTERS, block, params.bank, weights, silent, core)

    # Where only a twin fails an edge, it is in a false minimum. That node returns to its subfilter.
    states, stuck = posterior.states[: len(silent)], np.zeros_like(silent)
    for own, other in ends.T, ends.T[::-1]:
        np.logical_or.at(stuck, own, (losses[1] - losses[0] > params.gross_loss) & ~silent[other])
    oriented = prior.status == Track.POSE
    stuck &= (prior.window.is_physical & ~prior.anchors & oriented.any())[:, None]
    restarted = states[..., BANK] + find_median(SUBFILTERS.sample_errors(states[oriented]))
    np.copyto(states[:, :BIAS, TWINS], restarted[:, :BIAS], where=stuck[:, None])
    return posterior, _average_residuals(block, states[..., BANK][..., 1:])


def protect_estimate(ensemble: Ensemble, estimate: SwarmEstimate) -> tuple[Ensemble, SwarmEstimate]:
    """Align the bank with the estimate, and give levels to each robot that a subfilter covers."""
    aligned, window = ensemble.copy(), ensemble.window
    active, counting, vouching, degrees = check_bank(ensemble)
    states, members = aligned.states[:, :SCALE], np.zeros((len(active), 1), np.bool_)
    own, bank, twins = states[..., :1], states[..., BANK][..., 1:], states[..., TWINS][..., 1:]
    members[: window.nodes, 0] = estimate.grants.has_position
    if not ensemble.anchors.any():
        bank[:] = align_states(bank, own, members * np.where(active, 1, vouching / 10))
        twins[:] = align_states(twins, bank, members * active)
    own, bank, twins = (each[: window.nodes] for each in (own, bank, twins))
    if ensemble.anchored:  # the levels then include the error of the anchoring
        own, bank, twins = (move_into(each, each[window.frame]) for each in (own, bank, twins))
    present = slice(window.nodes)
    active, counting, degrees = active[present], counting[present], degrees[present]
    sampled, loose = active & estimate.grants.has_pose[:, None], (degrees < 2) & (window.faults > 0)
    peaks = raise_peaks(ensemble.present["peaks"].astype(np.float64), bank, twins, sampled, loose)
    aligned.present["peaks"] = round_halves(peaks)
    noise = measure_noise(bank, twins, sampled, degrees)
    noise = np.maximum(noise, np.square(np.maximum(peaks, peaks[window.frame])))
    counting &= active.any(axis=1, keepdims=True)
    squares, noise = square_distances(own, bank), noise * max(ensemble.misfit, 1)
    return aligned, protect_poses(estimate, squares, noise, counting, ensemble.params)


def _average_residuals(block: Block, subfilters: FloatArray) -> FloatArray:
    """Average over each edge. A long range is positive, and so is any other sort's error."""
    residuals, shape = block.residuals, (len(block.graph.ends), subfilters.shape[2])
    errors = evaluate_residuals(residuals, subfilters) / np.sqrt(residuals.variances)[:, None]
    errors = np.where(residuals.planar[:, None], np.abs(errors), -errors)
    shares = errors.clip(-_MAX_SIGMAS, _MAX_SIGMAS) / block.counts[block.edges, None]
    cells = block.edges[:, None] * shape[1] + np.arange(shape[1])
    sums = np.bincount(cells.ravel(), shares.ravel(), shape[0] * shape[1])
    return np.asarray(sums.reshape(shape), np.float64)
