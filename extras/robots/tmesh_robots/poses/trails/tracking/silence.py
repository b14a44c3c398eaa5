"""Which nodes each subfilter silences, and for which it counts.

A *silent* node follows the active ones, and moves nobody. A robot that all subfilters silence is
outside the bank, and has no levels.
"""

from typing import cast

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh_robots.poses.trails.graph.poses import square_distances, subtract_states
from tmesh_robots.poses.trails.graph.tables import join_tables
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.integrity.bank_check import BankCheck, check_subfilters
from tmesh_robots.poses.trails.integrity.coverings import cover_anchors, cover_robots
from tmesh_robots.poses.trails.messages.checkpoint import LOST, POSITION_ONLY, UNCONFIRMED
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import ENSEMBLE, TWINS, seed_bank
from tmesh_robots.relax.commands import HYPOTHESES, Z

#: A heading's error of one radian ranks like a shift by this many metres.
_LEVER = 10


def mark_silent(ensemble: Ensemble) -> BoolArray:
    """Mark the silent nodes (nodes, h) of the window, for each hypothesis of `BANK`."""
    silent = ~_mark_active(ensemble)[: ensemble.window.nodes]
    silent[:, 0] = False
    return silent


def check_bank(ensemble: Ensemble) -> BankCheck:
    """Judge the subfilters for all nodes, the absent robots included."""
    return check_subfilters(ensemble.edges, _mark_active(ensemble), ensemble.params)


def mark_vouched(ensemble: Ensemble) -> BoolArray:
    """Mark the nodes (nodes, h) of the window whose poses still fit a hypothesis of `BANK`."""
    window, (active, _, vouching) = ensemble.window, check_bank(ensemble)
    vouched = (vouching & active.any(axis=1, keepdims=True))[: window.nodes]
    vouched[window.is_robot & (ensemble.status == POSITION_ONLY)] = False
    return np.asarray(vouched)


def silence_newcomers(
    ensemble: Ensemble, new: BoolArray, outside: BoolArray, ends: IntArray
) -> None:
    """Choose the subfilters that silence the `new` nodes, which the edges `ends` have placed.

    All silence the robots that stay `outside`. A landmark, the floor or the frame is silent where
    all robots that placed it are.
    """
    window, silent = ensemble.window, ensemble.present["silent"]
    robots = np.flatnonzero(new & window.is_robot)
    silent[robots] = cover_robots(window.members, window.protected)[window.agents][robots]
    silent[new & outside] = True
    unseen, placed = np.ones_like(silent), new & ~window.is_robot & ~ensemble.anchors
    np.minimum.at(unseen, ends[:, 1], silent[ends[:, 0]])
    silent[placed] = unseen[placed]
    silence_anchors(ensemble)


def silence_anchors(ensemble: Ensemble) -> None:
    """Without liars to cover, let each subfilter silence an anchor, which may have moved."""
    anchors, silent = ensemble.anchors & ensemble.window.is_physical, ensemble.present["silent"]
    silent[anchors] = 0 if ensemble.window.faults else cover_anchors(silent[anchors] > 0)


def renew_covering(ensemble: Ensemble) -> None:
    """Restart the bank if its covering is that of another f or size of the swarm.

    The subfilters start from the estimate, which liars may have dragged. So each twin inherits the
    greatest error that the old bank allowed, and keeps it until honest edges remove it.
    """
    window, keys, silent = ensemble.window, ensemble.keys, ensemble.nodes["silent"]
    robots = np.array([*range(window.robots), *range(window.nodes, len(keys))])
    agents = [*window.agents, *cast("list[int]", keys[window.nodes :])]
    planned = cover_robots(max(window.members, max(agents) + 1), window.protected).take(
        agents, axis=0
    )
    if not np.count_nonzero(differs := silent.take(robots, axis=0) != planned):
        return
    is_covered = (ensemble.nodes["status"][robots] > LOST) & ~silent[robots].all(axis=1)
    if differs[is_covered].any():
        planned[[agent in ensemble.presumed for agent in agents]] = True
        errors = _find_greatest_errors(ensemble)
        silent[robots], ensemble.states = planned, seed_bank(ensemble.states[ENSEMBLE])
        ensemble.states[TWINS, ..., 1:] += errors[..., None]
        ensemble.edges = join_tables(ensemble.edges)
        ensemble.edges["residuals"] = 0


def _find_greatest_errors(ensemble: Ensemble) -> FloatArray:
    """Return the offsets (keys, coordinates) of the farthest twins: one for z, one for the rest."""
    (active, counting, _), states = check_bank(ensemble), ensemble.states
    estimate = states[ENSEMBLE, ..., :1].copy()
    offsets = subtract_states(states[TWINS], estimate) * counting[:, None]
    squares = square_distances(states[TWINS], estimate) * (active & counting)[:, None]
    level, vertical, angles = squares.max(axis=0)
    errors = offsets[..., np.argmax(level + angles * _LEVER * _LEVER)]
    errors[:, Z] = offsets[:, Z, vertical.argmax()]
    return np.asarray(errors)


def _mark_active(ensemble: Ensemble) -> BoolArray:
    """Mark the nodes (keys, h) that move others. A robot's gap may hide a jump.

    Liars can make a robot seem to have slipped, but cannot give it a gap.
    """
    status, window = ensemble.nodes["status"], ensemble.window
    has_gap = status == UNCONFIRMED
    has_gap[: window.nodes] &= window.resumed > -NEVER
    is_known, active = (status > LOST) & ~has_gap, np.zeros((len(status), HYPOTHESES), np.bool_)
    active[:, 1:] = (ensemble.nodes["silent"] == 0) & is_known[:, None]
    return active
