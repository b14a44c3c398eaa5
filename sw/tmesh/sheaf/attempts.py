"""The search of arithmetic 3: poses that explain the links and blame the fewest agents.

Links are consistent if their motions compose to the identity round each cycle. A cycle that stays
open has a false link, but does not show which. The search therefore makes several attempts with
`tmesh.sheaf.joining`, and compares whom they blame: colluders can invent links, but not agents.
"""

import dataclasses
from collections.abc import Callable

import numpy as np

from tmesh.numeric import BoolArray, FloatArray, IntArray
from tmesh.sheaf import motions
from tmesh.sheaf.joining import join_groups
from tmesh.sheaf.links import LINK_LIMIT, Links, Poses

ATTEMPTS = 8

#: An attempt scores nearly as well as the best if its blame is at most this many times as great.
RIVAL_RATIO = 1.25

#: The most links of a short cycle, and the steps of the search for it.
MAX_CYCLE, _CYCLE_STEPS = 24, 512

#: Multiplies two batches of rotations (4, m). A collapse passes the core's 4×4 MAC.
Compose = Callable[[FloatArray, FloatArray], FloatArray]

#: Counts each agent's statements that poses contradict, given the mask of the explained links.
CountFaults = Callable[[Poses, BoolArray], FloatArray]


@dataclasses.dataclass(frozen=True)
class Finding:
    """The result of a search."""

    poses: Poses
    kept: BoolArray  #: (m,): the links that the poses explain
    ambiguous: bool  #: whether doubt about links moves more than f agents


def search_poses(
    links: Links, trust: FloatArray, count_faults: CountFaults, faults: int, compose: Compose
) -> Finding:
    """Find rough poses for the agents of a connected mesh, and the links that they explain.

    `trust` (m,), from 2⁻²⁰ to 1, is what the caller knows of each link beforehand.
    """
    closed, total = _count_cycles(links, compose)
    trust = trust * (closed + 0.25) / (total + 0.5)
    attempts: list[tuple[float, Poses, BoolArray]] = []
    for number in range(ATTEMPTS):
        weights = trust
        if number:
            first, second = _draw_fractions(links.agents, number)[links.ends]
            weights = trust * first * second
        if number % 2:  # if the best attempt is wrong, the truth lies among its pruned links
            weights = np.where(attempts[0][2], weights, 16 * weights)
        poses = join_groups(links, (weights * 2**40).astype(np.int64) + 1)
        explained = links.mark_explained(poses)
        if explained.all():
            return Finding(poses, explained, ambiguous=False)
        counts = count_faults(poses, explained)
        attempts.append((motions.sum_all(counts / (counts + 2)), poses, explained))
        attempts.sort(key=lambda attempt: attempt[0])

    least, poses, explained = attempts[0]
    kept = links.mark_explained(poses, along_cycles=True)
    rivals = (
        links.mark_explained(rival, along_cycles=True)
        for blame, rival, others in attempts
        if blame <= RIVAL_RATIO * least and (others & ~kept).any()
    )
    ambiguous = _rests_on_disputed_bridge(links, kept, faults) or any(
        _count_moved(links, kept, rival) > faults for rival in rivals
    )
    return Finding(poses, kept, ambiguous)


def _count_cycles(links: Links, compose: Compose) -> tuple[FloatArray, FloatArray]:
    """Close one short cycle through each link. Count the closed and all cycles on each link."""
    count = len(links)
    every = np.arange(count)
    lengths, paths = links.adjacency.trace_cycles(links.ends, every, every >= 0, _CYCLE_STEPS)
    offsets = np.cumsum(lengths) - lengths
    is_short = (lengths > 0) & (lengths < MAX_CYCLE)
    # Carry each link's rotation and anchor from its second end along the path, to its first.
    agents, points, turns = links.ends[1].copy(), links.anchors[1].copy(), links.rotations.copy()
    turn_variances, shift_variances = links.turn_variances.copy(), links.shift_variances.copy()
    for position in range(lengths.max(where=is_short, initial=0)):
        cycles = np.flatnonzero(is_short & (lengths > position))
        steps = paths[offsets[cycles] + position]
        side = (links.ends[1, steps] == agents[cycles]).astype(np.int64)
        rotations = links.rotations[:, steps]
        rotations[0] *= 2 * side - 1  # now from the present agent's frame into the next one's
        arms = points[:, cycles] - links.anchors[side, :, steps].T
        points[:, cycles] = links.anchors[1 - side, :, steps].T + motions.rotate(rotations, arms)
        turns[:, cycles] = compose(turns[:, cycles], np.array(motions.invert(rotations)))
        agents[cycles] = links.ends[1 - side, steps]
        turn_variances[cycles] += links.turn_variances[steps]
        shift_variances[cycles] += links.shift_variances[steps]
        shift_variances[cycles] += links.turn_variances[steps] * motions.dot(arms, arms)
    gaps = points - links.anchors[0]
    closes = is_short & (4 * motions.dot(turns[1:], turns[1:]) <= LINK_LIMIT / 2 * turn_variances)
    closes &= motions.dot(gaps, gaps) <= LINK_LIMIT / 2 * shift_variances
    members = np.concatenate([every, paths])
    cycles = np.concatenate([every, np.repeat(every, lengths)])
    closed, total = motions.sum_groups(members, (closes[cycles], is_short[cycles]), count)
    return closed, total


def _draw_fractions(count: int, stream: int) -> FloatArray:
    """Draw numbers from 0 to 1 that do not depend on the evidence."""
    return ((_hash_numbers(np.arange(count) + (stream << 32)) >> 11) + 1) / 2.0**53


def _hash_numbers(numbers: IntArray) -> IntArray:
    """Scramble integers into 64 bits without a sign, by SplitMix64 (Steele, Lea, Flood 2014)."""
    bits = (numbers.astype(np.uint64) + 1) * 0x9E3779B97F4A7C15
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB
    return bits ^ bits >> 31


def _count_moved(links: Links, kept: BoolArray, rival: BoolArray) -> int:
    """Count the agents that two attempts place differently against the largest common part."""
    return int(
        np.count_nonzero(links.mark_largest_part(kept) & ~links.mark_largest_part(kept & rival))
    )


def _rests_on_disputed_bridge(links: Links, kept: BoolArray, faults: int) -> bool:
    """Tell whether one kept link alone holds over f agents, against a link that was pruned."""
    forest = links.adjacency.span_forest(kept)
    inside = forest.mark_largest_part()
    labels = (_hash_numbers(np.arange(len(links))) >> 28).astype(np.int64) + 1

    def sum_crossings(selected: BoolArray) -> IntArray:
        """Sum labels with opposite signs at both ends, so that only links out of a subtree count."""
        sums = np.zeros(links.agents, np.int64)
        selected = selected & inside[links.ends].all(axis=0)
        np.add.at(sums, links.ends[0, selected], labels[selected])
        np.subtract.at(sums, links.ends[1, selected], labels[selected])
        return np.abs(forest.sum_subtrees(sums))

    bridges = inside & (forest.parents >= 0) & (sum_crossings(kept) == labels[forest.links])
    if not bridges.any():
        return False
    sizes = forest.sum_subtrees(inside)
    held = np.minimum(sizes, np.count_nonzero(inside) - sizes)
    return bool((bridges & (held > faults) & (sum_crossings(~kept) != 0)).any())
