"""Polls: on which rotation do most links of a group agree?

Each link votes for a rotation q, as the pure state q qᵀ. The winner is the dominant eigenvector of
the mixture of the largest faction. A mixture of all votes would lie between the factions.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.qubits import find_dominant_rotations
from tmesh.fusion.sheaf.motions import add_projector, get_rotation, measure_chord
from tmesh.fusion.sheaf.walks import sort_keys
from tmesh.support.compiled import compiled

#: A poll hears so many factions, by the weight of their leading vote.
_MAX_FACTIONS = 32


class Polls(NamedTuple):
    """The results of p polls among k votes."""

    rotations: FloatArray  #: (4, p): the winners
    support: FloatArray  #: (p,): the weight of the votes for each winner
    agrees: BoolArray  #: (k,): those votes


def hold_polls(
    polls: IntArray, votes: FloatArray, weights: FloatArray, limit: float, core: CountingCore
) -> Polls:
    """Count `votes` (4, k) with positive `weights`, which agree within the squared chord `limit`.

    `polls` (k,) has the number of each vote's poll, and every poll has a vote.
    """
    sizes = np.bincount(polls)
    factions, leaders = np.full(len(polls), -1), np.empty_like(sizes)
    mixtures, order = np.zeros((len(sizes), 4, 4)), sort_keys(polls, len(sizes))
    _mix_factions(sizes, order, votes, weights, limit, factions, leaders, mixtures)
    agrees, rotations = factions == leaders[polls], votes.take(leaders, axis=1)
    if len(mixed := np.flatnonzero(np.bincount(polls, agrees) > 1)):
        rotations[:, mixed] = find_dominant_rotations(mixtures[mixed].transpose(1, 2, 0), core)
    return Polls(rotations, np.bincount(polls, weights * agrees).astype(np.float64), agrees)


@compiled
def _mix_factions(
    sizes: IntArray,
    order: IntArray,
    votes: FloatArray,
    weights: FloatArray,
    limit: float,
    factions: IntArray,
    leaders: IntArray,
    mixtures: FloatArray,
) -> None:
    """Name each vote's faction by its leader; write each winning faction's leader and mixture."""
    end = 0
    for poll in range(len(sizes)):
        voters, end, most = order[end : end + sizes[poll]], end + sizes[poll], 0.0
        for _ in range(_MAX_FACTIONS):
            leader, undecided, support = -1, 0.0, 0.0
            for vote in voters:
                if factions[vote] < 0:
                    undecided += weights[vote]
                    leader = vote if leader < 0 or weights[vote] > weights[leader] else leader
            if undecided <= most:
                break
            for vote in voters:
                chord = measure_chord(get_rotation(votes, leader), get_rotation(votes, vote))
                if factions[vote] < 0 and (chord <= limit or vote == leader):
                    factions[vote], support = leader, support + weights[vote]
            if support > most:
                most, leaders[poll] = support, leader
        for vote in voters:
            if factions[vote] == leaders[poll]:
                add_projector(mixtures[poll], get_rotation(votes, vote), weights[vote] / most)
