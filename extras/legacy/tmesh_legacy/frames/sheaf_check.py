"""The sheaf check: prune links until the rotations around every cycle compose to the identity.

Each link carries the reported rotation between the frames of two agents. If the rotations around a
cycle do not compose to the identity, one of its links is false, but the cycle does not show which.
The check therefore searches for a frame for each agent, such that the mismatched links involve the
fewest *agents*. Counting links instead would favour colluders: they can invent links but not
agents. Frames that fit all remaining links are a *global section* of the mesh's sheaf.

This search runs before the gossip, and gives its start. After the gossip, the check is only
`Cocycle.mark_explained`.
"""

import hashlib
import itertools
import math
from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, quaternions
from tmesh.fusion.density.cocycle import Cocycle, Compose
from tmesh_legacy.frames.search import FrameSearch

#: Attempts of each of the two searches.
ATTEMPTS = 4

_DRAW_BITS = 32
_TRIANGLES_PER_BATCH = 4096


def check_cycles(cocycle: Cocycle, tolerance: int, compose: Compose) -> tuple[IntArray, BoolArray]:
    """Find the links whose rotations are consistent around the cycles of a connected mesh.

    It searches for a rough frame for each of the n agents that fits the m links. Returns these
    frames as quaternions (n, 4), and a mask (m,) of the links to keep. A link is kept if it matches
    the frames within `tolerance`, in hundredths of a degree.

    Honest noise adds up along a cycle, so a link that fails gets a second test. Let L be the length
    of the shortest cycle that it forms with links that passed. It is kept if it matches within
    `tolerance` · √(L/2).
    """
    frames = _find_best_frames(cocycle, tolerance, compose)
    fit = cocycle.measure_fit(frames, compose)
    kept = fit >= quaternions.to_overlap(tolerance)
    for link, length in _measure_cycles(cocycle, kept).items():
        kept[link] = fit[link] >= quaternions.to_overlap(math.isqrt(tolerance**2 * length // 2))
    return frames, kept


def _find_best_frames(cocycle: Cocycle, tolerance: int, compose: Compose) -> IntArray:
    """Search several times for frames (n, 4) that match the links, and return the best.

    The best frames are those whose mismatched links involve the fewest agents, as scored by
    `_score_suspicion`.
    """
    by_suspicion: dict[int, IntArray] = {}
    for frames in _attempt_frames(cocycle, tolerance, compose):
        explained = cocycle.mark_explained(frames, tolerance, quaternions.multiply)
        if explained.all():
            return frames
        by_suspicion.setdefault(_score_suspicion(cocycle.pairs[~explained]), frames)
    return by_suspicion[min(by_suspicion)]


def _score_suspicion(unexplained: IntArray) -> int:
    """Score how many agents a list of inconsistent links puts under suspicion; lower is better.

    `unexplained` has one pair of agents for each link. The score adds two counts: all agents on
    these links, and the liars needed to explain them, estimated by a greedy vertex cover. For
    example, one liar with false links to ten neighbours scores 11 + 1. False links among eleven
    agents score more if they need several liars.
    """
    score = len(np.unique(unexplained))
    while len(unexplained):
        culprit = np.argmax(np.bincount(unexplained.ravel()))
        unexplained = unexplained[(unexplained != culprit).all(axis=1)]
        score += 1
    return score


def _attempt_frames(cocycle: Cocycle, tolerance: int, compose: Compose) -> Iterator[IntArray]:
    search = FrameSearch(cocycle, tolerance)
    draws = _draw_numbers(cocycle)
    for draw in draws[:, 0].tolist():
        yield search.grow_frames(root=draw % len(cocycle.agents))
    closed, total = _count_triangles(cocycle, tolerance, compose)
    # Invented links close triangles with each other. But they also crowd their ends, so the trust
    # in a link is its share of closed triangles, divided by the links at both ends.
    crowding = np.bincount(cocycle.pairs.ravel())[cocycle.pairs].sum(axis=1)
    for fractions in draws[:, 1:]:
        # Each link gets one more triangle, which closes by a drawn fraction. That varies the
        # attempts most where real triangles are few.
        trust = ((closed << _DRAW_BITS) + fractions) // ((total + 1) * crowding)
        yield search.join_frames(np.argsort(-trust, kind="stable").tolist())


def _draw_numbers(cocycle: Cocycle) -> IntArray:
    """Return pseudo-random numbers that vary the repeated searches for the agents' frames.

    The numbers are a hash of the links' rotations, so every agent draws the same ones. The result
    has one row for each search: a number to pick its starting agent, and then one for each link.
    """
    count = ATTEMPTS * (1 + len(cocycle.pairs))
    stream = hashlib.shake_128(cocycle.rotations.astype(">i4").tobytes())
    numbers = np.frombuffer(stream.digest(count * _DRAW_BITS // 8), dtype=">u4")
    return numbers.astype(np.int64).reshape(ATTEMPTS, -1)


def _count_triangles(
    cocycle: Cocycle, tolerance: int, compose: Compose
) -> tuple[IntArray, IntArray]:
    """Count, for each link, the consistent triangles and all triangles that contain it.

    Returns two arrays (m,). A triangle is consistent if its three rotations compose to the identity
    within the tolerance.
    """
    closed, total = np.zeros((2, len(cocycle.pairs)), dtype=np.int64)
    triangles = cocycle.graph.walk_triangles()
    while batch := list(itertools.islice(triangles, _TRIANGLES_PER_BATCH)):
        links = np.array(batch)
        q_ij, q_jk, q_ik = cocycle.rotations[links.T]
        closes = quaternions.are_within(compose(q_ij, q_jk), q_ik, tolerance)
        np.add.at(closed, links[closes], 1)
        np.add.at(total, links, 1)
    return closed, total


def _measure_cycles(cocycle: Cocycle, explained: BoolArray) -> dict[int, int]:
    """For each suspect link, find the length of the shortest cycle that it forms with good links.

    The mask `explained` marks the good links, and all others are suspect. The result maps link
    indices to lengths, and leaves out links without such a cycle.
    """
    graph = cocycle.select_links(explained).graph
    far_ends = defaultdict(set)
    for low, high in cocycle.pairs[~explained].tolist():
        far_ends[low].add(high)
    return {
        cocycle.graph.neighbours[low][high]: distance + 1
        for low, targets in far_ends.items()
        for high, distance in graph.measure_distances(low, targets).items()
    }
