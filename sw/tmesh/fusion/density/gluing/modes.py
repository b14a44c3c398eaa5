"""Mode finding: the rotation on which most links of a group agree.

Each link gives a candidate rotation q, as the pure state q qᵀ. The leader algorithm (Hartigan,
1975) clusters the candidates. The mode is the dominant eigenvector of the heaviest cluster's
mixture, which is its chordal mean (Markley, Cheng, Crassidis and Oshman, 2007).
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gossip.qubits import find_dominant_rotations
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.graphs.walks import sort_keys
from tmesh.fusion.sheaf.motions import add_projector, get_rotation, measure_chord
from tmesh.support.compiled import compiled_when_hot


class RotationModes(NamedTuple):
    """The modes of g groups of k candidates in all."""

    rotations: FloatArray  #: (4, g)
    support: FloatArray  #: (g,): the weight of each mode's inliers
    inliers: BoolArray  #: (k,)


def find_modes(
    groups: IntArray, candidates: FloatArray, weights: FloatArray, radius: float, core: FusionCore
) -> RotationModes:
    """Cluster `candidates` (4, k) with positive `weights`, within the squared chord `radius`.

    `groups` (k,) has the number of each candidate's group, and no group is empty.
    """
    sizes = np.bincount(groups)
    order = sort_keys(groups, len(sizes))
    clusters = np.full(len(groups), -1)
    leaders = np.empty_like(sizes)
    mixtures = np.zeros((len(sizes), 4, 4))
    limits = radius, THRESHOLDS.max_clusters
    _mix_clusters(sizes, order, candidates, weights, *limits, clusters, leaders, mixtures)

    inliers = clusters == leaders[groups]
    rotations = candidates.take(leaders, axis=1)
    if len(mixed := np.flatnonzero(np.bincount(groups, inliers) > 1)):
        rotations[:, mixed] = find_dominant_rotations(mixtures[mixed].transpose(1, 2, 0), core)
    support = np.bincount(groups, weights * inliers).astype(np.float64)
    return RotationModes(rotations, support, inliers)


@compiled_when_hot
def _mix_clusters(
    sizes: IntArray,
    order: IntArray,
    candidates: FloatArray,
    weights: FloatArray,
    radius: float,
    max_clusters: int,
    clusters: IntArray,
    leaders: IntArray,
    mixtures: FloatArray,
) -> None:
    """Name each candidate's cluster by its leader; write each group's best leader and mixture."""
    start = 0
    for group in range(len(sizes)):
        members = order[start : start + sizes[group]]
        start += sizes[group]
        best_support = 0.0
        for _ in range(max_clusters):
            leader = -1
            remaining = 0.0
            for member in members:
                if clusters[member] < 0:
                    remaining += weights[member]
                    if leader < 0 or weights[member] > weights[leader]:
                        leader = member
            if remaining <= best_support:
                break
            centre = get_rotation(candidates, leader)
            support = 0.0
            for member in members:
                chord = measure_chord(centre, get_rotation(candidates, member))
                if clusters[member] < 0 and (chord <= radius or member == leader):
                    clusters[member] = leader
                    support += weights[member]
            if support > best_support:
                best_support = support
                leaders[group] = leader
        for member in members:
            if clusters[member] == leaders[group]:
                share = weights[member] / best_support
                add_projector(mixtures[group], get_rotation(candidates, member), share)
