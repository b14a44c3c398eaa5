"""The search of arithmetic 3: poses that explain the links and blame the fewest agents.

Links are consistent if their motions compose to the identity round each cycle. A cycle that stays
open has a false link, but does not show which. The search therefore makes several attempts with
`tmesh.fusion.sheaf.joining`, and compares whom they blame: colluders can invent links, but not
agents.
"""

import dataclasses
import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.joining import join_groups
from tmesh.fusion.sheaf.links import LINK_LIMIT, Links, Poses

ATTEMPTS_PER_PRIOR = 8

#: An attempt is nearly as good as the best if it adds at most this much blame to some agents, for
#: each unit that it lifts from others.
RIVAL_RATIO = 1.5

#: The most links of a short cycle, and the steps of the search for it.
MAX_CYCLE, _CYCLE_STEPS = 24, 512

#: Multiplies two batches of rotations (4, m). A collapse passes the core's 4×4 MAC.
Compose = Callable[[FloatArray, FloatArray], FloatArray]

#: Tells how much poses blame each agent, (n,).
Blame = Callable[[Poses], FloatArray]


@dataclasses.dataclass(frozen=True)
class Finding:
    """The result of a search."""

    poses: Poses
    kept: BoolArray  #: (m,): the links that the poses explain
    rivals: list[Poses]  #: the other attempts that are nearly as good


def search_poses(
    links: Links, priors: Sequence[FloatArray], blame: Blame, compose: Compose
) -> Finding:
    """Find rough poses for the agents of a connected mesh, and the links that they explain.

    Each of the `priors` (m,) is a positive trust in each link, by what the caller knows. They take
    turns, so that a lie has to deceive all of them.
    """
    closed, total = _count_cycles(links, compose)
    trusts = [_share_trust(links, prior) * (closed + 0.25) / (total + 0.5) for prior in priors]
    # Chance weakens whole agents, since a liar's links are false together.
    draws = _draw_fractions(ATTEMPTS_PER_PRIOR * len(priors) * links.agents)
    chances = np.square(draws).reshape(-1, links.agents)
    chances[0] = 1
    attempts: list[tuple[FloatArray, Poses]] = []
    for chance, trust in zip(chances, itertools.cycle(trusts), strict=False):
        poses = join_groups(links, trust * chance[links.ends[0]] * chance[links.ends[1]])
        if not attempts and (explained := links.mark_explained(poses)).all():
            return Finding(poses, explained, [])
        attempts.append((blame(poses), poses))
    attempts.sort(key=lambda attempt: motions.sum_all(attempt[0]))

    (least, poses), *others = attempts
    rivals = [rival for blames, rival in others if _is_nearly_as_good(blames, least)]
    return Finding(poses, links.mark_explained(poses, along_cycles=True), rivals)


def _share_trust(links: Links, prior: FloatArray) -> FloatArray:
    """Divide each link's trust by the totals at its ends, so that inventing links gains little."""
    totals = np.bincount(links.ends.ravel(), np.tile(prior, 2)) + 0.3 * prior.max(initial=0)
    return prior / (totals[links.ends[0]] * totals[links.ends[1]])


def _is_nearly_as_good(blames: FloatArray, least: FloatArray) -> bool:
    added, lifted = motions.sum_all(np.maximum([blames - least, least - blames], 0))
    return bool(added <= RIVAL_RATIO * lifted)


def _count_cycles(links: Links, compose: Compose) -> tuple[FloatArray, FloatArray]:
    """Close one short cycle through each link. Count the closed and all cycles on each link."""
    count = len(links)
    every = np.arange(count)
    lengths, paths = links.adjacency.trace_cycles(
        links.ends, every, every >= 0, _CYCLE_STEPS, MAX_CYCLE - 1
    )
    offsets = np.cumsum(lengths) - lengths
    # Each link has a column for either direction: first towards its second end, then back.
    rotations = np.hstack([links.rotations, motions.invert(links.rotations)])
    departures, arrivals = np.hstack([*links.anchors]), np.hstack([*links.anchors[::-1]])
    # Carry each link's rotation and anchor from its second end along the path, to its first.
    agents, points, turns = links.ends[1].copy(), links.anchors[1].copy(), links.rotations.copy()
    turn_variances, shift_variances = links.turn_variances.copy(), links.shift_variances.copy()
    for position in range(lengths.max(initial=0)):
        cycles = np.flatnonzero(lengths > position)
        steps = paths[offsets[cycles] + position]
        hops = steps + count * (links.ends[1, steps] == agents[cycles])
        agents[cycles], rotation = links.ends[::-1].take(hops), rotations.take(hops, axis=1)
        turns[:, cycles] = compose(turns.take(cycles, axis=1), rotation)
        turn_variances[cycles] += links.turn_variances[steps]
        if links.anchors.any():
            arms = points.take(cycles, axis=1) - departures.take(hops, axis=1)
            turned = motions.rotate(motions.invert(rotation), arms)
            points[:, cycles] = arrivals.take(hops, axis=1) + turned
            levers = links.turn_variances[steps] * motions.dot(arms, arms)
            shift_variances[cycles] += links.shift_variances[steps] + levers
    gaps = points - links.anchors[0]
    closes = (lengths > 0) & (
        4 * motions.dot(turns[1:], turns[1:]) <= LINK_LIMIT / 2 * turn_variances
    )
    closes &= motions.dot(gaps, gaps) <= LINK_LIMIT / 2 * shift_variances
    members = np.concatenate([every, paths])
    cycles = np.concatenate([every, np.repeat(every, lengths)])
    closed, total = motions.sum_groups(members, (closes[cycles], lengths[cycles] > 0), count)
    return closed, total


def _draw_fractions(count: int) -> FloatArray:
    """Draw numbers from 0 to 1 that do not depend on the evidence."""
    return ((hash_numbers(np.arange(count)) >> 11) + 1) / 2.0**53


def hash_numbers(numbers: IntArray) -> npt.NDArray[np.uint64]:
    """Scramble integers into 64 bits without a sign, by SplitMix64 (Steele, Lea, Flood 2014)."""
    bits: Any = (numbers.astype(np.uint64) + 1) * 0x9E3779B97F4A7C15
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB
    return bits ^ bits >> 31
