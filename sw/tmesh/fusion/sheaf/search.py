"""The search for poses that explain the links and blame the fewest agents.

Links are consistent if their motions compose to the identity round each cycle. A cycle that stays
open has a false link, but does not show which. The search therefore makes several attempts with
`tmesh.fusion.sheaf.joining`, and compares whom they blame: colluders can invent links, but not
agents.
"""

import dataclasses
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.joining import join_groups
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.recipe import RECIPE

#: Tells how much poses blame each agent, (n,).
Blame = Callable[[Poses], FloatArray]


@dataclasses.dataclass(frozen=True)
class Finding:
    """The result of a search."""

    poses: Poses
    kept: BoolArray  #: (m,): the links that the poses explain
    rivals: list[Poses]  #: the other attempts that are nearly as good


def search_poses(links: Links, trusts: Sequence[FloatArray], blame: Blame) -> Finding:
    """Find rough poses for the agents of a connected mesh, and the links that they explain.

    Each of the `trusts` (m,) is a positive trust in each link, by what the caller knows. They take
    turns, so that a lie has to deceive all of them.
    """
    attempts: list[tuple[FloatArray, Poses]] = []
    for poses in attempt_poses(links, trusts):
        if not attempts and (explained := links.mark_explained(poses)).all():
            return Finding(poses, explained, [])
        attempts.append((blame(poses), poses))
    attempts.sort(key=lambda attempt: motions.sum_all(attempt[0]))

    (least, poses), *others = attempts
    rivals = [rival for blames, rival in others if _is_nearly_as_good(blames, least)]
    return Finding(poses, links.mark_explained(poses, along_cycles=True), rivals)


def attempt_poses(links: Links, trusts: Sequence[FloatArray]) -> Iterator[Poses]:
    """Yield the rough poses of each attempt of `search_poses`."""
    # Chance weakens whole agents, since a liar's links are false together.
    draws = _draw_fractions(RECIPE.attempts * len(trusts) * links.agents)
    chances = np.square(draws).reshape(-1, links.agents)
    chances[0] = 1
    first, second = links.ends
    for chance, trust in zip(chances, itertools.cycle(trusts), strict=False):
        yield join_groups(links, trust * chance[first] * chance[second])


def share_trust(links: Links, prior: FloatArray) -> FloatArray:
    """Divide each link's trust by the totals at its ends, so that inventing links gains little."""
    least = RECIPE.least_trust * prior.max(initial=0)
    totals = np.bincount(links.ends.ravel(), np.tile(prior, 2)) + least
    return prior / (totals[links.ends[0]] * totals[links.ends[1]])


def _is_nearly_as_good(blames: FloatArray, least: FloatArray) -> bool:
    added, lifted = motions.sum_all(np.maximum([blames - least, least - blames], 0))
    return bool(added <= RECIPE.rival_ratio * lifted)


def _draw_fractions(count: int) -> FloatArray:
    """Draw numbers from 0 to 1 that do not depend on the evidence."""
    return ((hash_numbers(np.arange(count)) >> 11) + 1) / 2.0**53


def hash_numbers(numbers: IntArray) -> npt.NDArray[np.uint64]:
    """Scramble integers into 64 bits without a sign, by SplitMix64 (Steele, Lea, Flood 2014)."""
    bits: Any = (numbers.astype(np.uint64) + 1) * 0x9E3779B97F4A7C15
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB
    return bits ^ bits >> 31
