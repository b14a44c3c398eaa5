"""Cracks: pruned links that share one residual.

If a group of agents is turned wrongly, its true links to the rest form such a crack. Single-linkage
clustering connects two pruned links if they meet at an agent, and agree on its rotation. The
residuals of the largest connected cracks come first, so scattered decoys cannot hide one.
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import Parts, invert, measure_chord
from tmesh.fusion.sheaf.search import hash_numbers
from tmesh.support.compiled import compiled_when_hot, inlined

#: Comparing all pairs of so few pruned links is quicker than finding that they have no crack.
_FEW_PRUNED = 64


class Crack(NamedTuple):
    """All k pruned links whose residual is one rotation, or its inverse."""

    rotation: FloatArray  #: (4,)
    links: IntArray  #: (k,): their numbers
    ends: IntArray  #: (2, k)
    steps: IntArray  #: (k,): 1 for the rotation, and −1 for its inverse
    connected: BoolArray  #: (k,): the links of connected cracks that no single agent explains

    def mark_mended(self, heights: IntArray) -> BoolArray:
        """Mark the links (k,) that fit if each agent turns by `rotation`, `heights` (n,) times."""
        return np.asarray(heights[self.ends[1]] - heights[self.ends[0]] == self.steps)


def list_cracks(
    links: Links, frames: FloatArray, fitting: BoolArray, pruned: BoolArray, votes: FloatArray
) -> Iterator[Crack]:
    """Yield the cracks among the `pruned` links, by the `votes` of their largest connected part."""
    radius = THRESHOLDS.crack_radius * links.limit
    is_few = np.count_nonzero(pruned) <= _FEW_PRUNED
    if is_few and not has_shared_residual(links, frames, pruned, radius):
        return
    outliers = links.select(pruned)
    residuals = outliers.find_residuals(frames)
    sizes = _measure_cracks(outliers, residuals, votes[pruned], radius)
    connected = sizes > 0
    for _ in range(THRESHOLDS.max_cracks):
        if not np.count_nonzero(sizes):
            return
        seed = sizes.argmax()
        rotation = _shift_to_mean(residuals, residuals[:, seed], radius)
        forwards = measure_chord(residuals, rotation) <= radius
        backwards = measure_chord(residuals, invert(rotation)) <= radius
        members = forwards | backwards
        sizes[members] = sizes[seed] = 0
        ends = outliers.ends[:, members]
        if (forwards & backwards).any():
            steps = _orient_half_turn(links, fitting, ends)
        else:
            steps = np.where(forwards[members], 1, -1)
        yield Crack(rotation, np.flatnonzero(pruned)[members], ends, steps, connected[members])


def has_shared_residual(links: Links, frames: FloatArray, pruned: BoolArray, radius: float) -> bool:
    """Tell whether any two `pruned` links (m,) agree within a `radius`, wherever they lie."""
    return _compare_residuals(links.find_residuals(frames), pruned.nonzero()[0], radius)


@compiled_when_hot
def _compare_residuals(residuals: FloatArray, numbers: IntArray, radius: float) -> bool:
    for index in range(len(numbers)):
        forwards = motions.get_rotation(residuals, numbers[index])
        backwards = invert(forwards)
        for earlier in range(index):
            other = motions.get_rotation(residuals, numbers[earlier])
            if min(measure_chord(forwards, other), measure_chord(backwards, other)) <= radius:
                return True
    return False


def _measure_cracks(
    outliers: Links, residuals: FloatArray, votes: FloatArray, radius: float
) -> FloatArray:
    """Sum the `votes` in each link's connected crack (k,); 0 if a single agent explains that."""
    adjacency = outliers.adjacency
    cracks = np.arange(len(outliers))
    meetings = np.zeros((2, len(outliers)), np.bool_)
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours, residuals
    _join_cracks(*arrays, radius, THRESHOLDS.max_crack_comparisons, cracks, meetings)
    # A star has no link that meets others at both of its ends.
    is_inner = meetings[0] & meetings[1]
    return np.where(np.bincount(cracks, is_inner) > 0, np.bincount(cracks, votes), 0.0)[cracks]


@compiled_when_hot
def _join_cracks(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    residuals: FloatArray,
    radius: float,
    max_comparisons: int,
    cracks: IntArray,
    meetings: BoolArray,
) -> None:
    """Name each link's connected crack by its lowest link, by union-find in `cracks`.

    `meetings` (2, k) marks the lower and the higher end, if the link agrees with another one there.
    """
    for agent in range(len(starts) - 1):
        for slot in range(starts[agent], starts[agent + 1]):
            own = _orient_residual(residuals, links[slot], neighbours[slot] - agent)
            for other in range(slot + 1, min(slot + 1 + max_comparisons, starts[agent + 1])):
                candidate = _orient_residual(residuals, links[other], neighbours[other] - agent)
                if measure_chord(own, candidate) <= radius:
                    meetings[int(neighbours[slot] < agent), links[slot]] = True
                    meetings[int(neighbours[other] < agent), links[other]] = True
                    first = _find_root(cracks, links[slot])
                    second = _find_root(cracks, links[other])
                    cracks[max(first, second)] = min(first, second)
    for link in range(len(cracks)):
        cracks[link] = cracks[cracks[link]]


@inlined
def _orient_residual(residuals: FloatArray, link: int, direction: int) -> Parts:
    w, x, y, z = motions.get_rotation(residuals, link)
    return (w if direction > 0 else -w), x, y, z


@inlined
def _find_root(parents: IntArray, node: int) -> int:
    while parents[node] != node:
        parents[node] = parents[parents[node]]
        node = parents[node]
    return node


def _shift_to_mean(residuals: FloatArray, centre: FloatArray, radius: float) -> FloatArray:
    """Take one step of mean shift from `centre`, among the `residuals` and their inverses."""
    both = np.hstack([residuals, invert(residuals)])
    near = both.compress(measure_chord(both, centre) <= radius, axis=1)
    total = motions.sum_all(near * np.sign(motions.overlap(near, centre)))
    return np.array(motions.normalise(total))


def _orient_half_turn(links: Links, fitting: BoolArray, ends: IntArray) -> IntArray:
    """Return the steps of a crack whose residual is its own inverse, and so shows no direction.

    Power iteration on a signed graph separates the crack's two banks. Fitting links attract their
    ends, and the links of the crack repel theirs.
    """
    count = ends.shape[1]
    on_bank = np.bincount(ends.ravel(), minlength=links.agents) > 0
    along = links.ends.compress(fitting & on_bank[links.ends].any(axis=0), axis=1)
    agents, pairs = np.unique(np.hstack([ends, along]), return_inverse=True)
    weights = np.tile(np.repeat([-THRESHOLDS.bank_repulsion, 1.0], [count, along.shape[1]]), 2)
    near = pairs.ravel()
    far = pairs[::-1].ravel()
    totals = np.bincount(near, np.abs(weights))
    sides = hash_numbers(agents) / 2.0**63 - 1
    for _ in range(THRESHOLDS.bank_iterations):
        sides += np.bincount(near, weights * sides[far]) / totals
    first, second = sides[pairs[:, :count]]
    return np.where(first < second, 1, -1)
