"""Which nodes each subfilter silences, and for which it counts.

A *silent* node follows the active ones, and moves nobody. A robot that all subfilters silence is
outside the bank, and has no levels.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.trails.graph.window import NEVER
from tmesh.fusion.trails.integrity.coverings import cover_anchors, cover_robots
from tmesh.fusion.trails.integrity.protection import BankCheck, check_subfilters
from tmesh.fusion.trails.messages.checkpoint import Track
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.layers import seed_bank


def mark_silent(ensemble: Ensemble) -> BoolArray:
    """Mark the silent nodes (nodes, h) of the window, for each hypothesis of `BANK`."""
    return np.pad(~_mark_active(ensemble)[: ensemble.window.nodes], [(0, 0), (1, 0)])


def check_bank(ensemble: Ensemble) -> BankCheck:
    """Judge the subfilters for all nodes, the absent robots included."""
    return check_subfilters(
        ensemble.edges, _mark_active(ensemble), ensemble.window.floor, ensemble.params
    )


def mark_vouched(ensemble: Ensemble) -> BoolArray:
    """Mark the nodes (nodes, h) of the window whose poses still fit a hypothesis of `BANK`."""
    window, (active, _, vouching, _) = ensemble.window, check_bank(ensemble)
    vouched = (vouching & active.any(axis=1, keepdims=True))[: window.nodes]
    vouched[window.is_robot & (ensemble.status == Track.POSITION)] = False
    return np.pad(vouched, [(0, 0), (1, 0)])


def silence_newcomers(ensemble: Ensemble, new: BoolArray, ends: IntArray) -> None:
    """Choose the subfilters that silence the `new` nodes, which the edges `ends` have placed.

    A landmark, the floor or the frame is silent where all robots that placed it are.
    """
    window, silent = ensemble.window, ensemble.present["silent"]
    robots = np.flatnonzero(new & window.is_robot)
    silent[robots] = cover_robots(window.members, window.protected)[window.agents][robots]
    unseen, placed = np.ones_like(silent), new & ~window.is_robot & ~ensemble.anchors
    np.minimum.at(unseen, ends[:, 1], silent[ends[:, 0]])
    silent[placed] = unseen[placed]
    silence_anchors(ensemble)


def silence_anchors(ensemble: Ensemble) -> None:
    """Without liars to cover, let each subfilter silence an anchor, which may have moved."""
    anchors, silent = ensemble.anchors & ensemble.window.is_physical, ensemble.present["silent"]
    silent[anchors] = 0 if ensemble.window.faults else cover_anchors(silent[anchors] > 0)


def renew_covering(ensemble: Ensemble) -> None:
    """Seed the bank from the estimate if its covering is that of another f or size of the swarm."""
    window, keys, silent = ensemble.window, ensemble.keys, ensemble.nodes["silent"]
    robots = [*range(window.robots), *range(window.nodes, len(keys))]
    agents = np.array([keys[robot] for robot in robots])
    planned = cover_robots(max(window.members, int(agents.max()) + 1), window.protected)[agents]
    is_covered = (ensemble.nodes["status"][robots] > Track.LOST) & ~silent[robots].all(axis=1)
    if (silent[robots] != planned)[is_covered].any():
        silent[robots], ensemble.states = planned, seed_bank(ensemble.states)
        ensemble.edges = ensemble.edges.copy()
        ensemble.edges["residuals"] = 0


def _mark_active(ensemble: Ensemble) -> BoolArray:
    """Mark the nodes (keys, subfilters) that move others. A robot's gap may hide a jump.

    Liars can make a robot seem to have slipped, but cannot give it a gap.
    """
    status, window = ensemble.nodes["status"], ensemble.window
    has_gap = status == Track.UNCONFIRMED
    has_gap[: window.nodes] &= window.resumed > -NEVER
    is_known = (status > Track.LOST) & ~has_gap
    return np.asarray((ensemble.nodes["silent"] == 0) & is_known[:, None])
