"""Agents' opinions on a decision, and the integer function that updates them in each round.

Agents compute with it, auditors recompute it, and fraud proofs rest on it. With m outcomes an agent
holds m − 1 opinions, one for each branching of a binary tree over the outcomes (`Tree`).
"""

import dataclasses
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

import numpy as np

from tmesh.errors import InvalidInput
from tmesh.genesis import SwarmRules

#: The least lead of an opening, in units of 2⁻ᶠ for each agent. One unit is too little: an agent
#: with few drawn links weighs less than others, and each mean is rounded.
UNITS_PER_AGENT = 4

#: No lead is raised beyond this, so weak evidence stays weak in large swarms and narrow formats.
LARGEST_RAISED_LEAD = 1 / 64


class Work(NamedTuple):
    """One update of an opinion, for a device. All opinions are z components in units of 2⁻ᶠ.

    - own: the author's previous opinion.
    - heard: the opinions that it cites.
    - order: 1 for the mean alone, κ to purify the mean with that order, or 0 for interference.
    """

    own: int
    heard: tuple[int, ...]
    order: int


class Opinions(NamedTuple):
    """An agent's opinions in one statement, with one entry for each branching.

    - z: in units of 2⁻ᶠ, positive for the lower outcomes.
    - streak: the consecutive amplified updates with entropy below ε. At β the opinion is settled.
    - amplified: a bitmask of the branchings that the agent amplifies.
    """

    z: tuple[int, ...]
    streak: tuple[int, ...]
    amplified: int

    @classmethod
    def opening(cls, z: Sequence[int]) -> "Opinions":
        """Opinions before the first update."""
        return cls(tuple(z), (0,) * len(z), 0)


class Branching(NamedTuple):
    """A node of the outcome tree: outcomes `low` to `middle` − 1 against `middle` to `high` − 1."""

    low: int
    middle: int
    high: int


@dataclasses.dataclass(frozen=True)
class Tree:
    """A binary tree that splits a decision's outcomes by their numbers' bits, highest first."""

    outcomes: int

    @cached_property
    def branchings(self) -> tuple[Branching, ...]:
        """All inner nodes of the tree, parents before their children."""
        if self.outcomes < 2:
            raise InvalidInput(f"outcomes: {self.outcomes} leave nothing to decide")
        branchings, left = list[Branching](), [(0, self.outcomes)]
        while left:
            low, high = left.pop()
            if high - low > 1:
                middle = low + (1 << ((high - low - 1).bit_length() - 1))
                branchings.append(Branching(low, middle, high))
                left += [(middle, high), (low, middle)]
        return tuple(branchings)

    def opening(
        self, evidence: Sequence[float], rules: SwarmRules, agents: int = 1
    ) -> tuple[int, ...]:
        """Turn an agent's probabilities (outcomes,) into its opening in a decision of `agents`.

        Each branching opens with the difference between the greatest probabilities of its sides.
        So the signs lead to the agent's favourite, and an undecided agent opens with zeros. Sums
        would favour the side with more outcomes.
        """
        if len(evidence) != self.outcomes:
            raise InvalidInput(f"evidence: {len(evidence)} numbers for {self.outcomes} outcomes")
        weights = np.array(evidence, dtype=np.float64)
        total = float(weights.sum())
        if not (np.all(weights >= 0) and np.all(weights <= 1) and abs(total - 1) <= 1e-6):
            raise InvalidInput(f"evidence: it sums to {total:.6g}, or is not from 0 to 1")
        chances = weights.tolist()
        return tuple(
            quantise_lead(max(chances[low:middle]) - max(chances[middle:high]), rules, agents)
            for low, middle, high in self.branchings
        )

    def certain(self, outcome: int, rules: SwarmRules) -> tuple[int, ...]:
        """Return the opinions of an agent that is certain of `outcome`: ±1 on its path, else 0."""
        return tuple(
            0 if not low <= outcome < high else rules.one if outcome < middle else -rules.one
            for low, middle, high in self.branchings
        )

    def outcome(self, opinions: Opinions, rules: SwarmRules) -> int | None:
        """Return the outcome that the opinions select, or None until those on its path settle."""
        settled = [
            z if streak >= rules.beta else 0
            for z, streak in zip(opinions.z, opinions.streak, strict=True)
        ]
        return self.leaning(settled)

    def leaning(self, z: Sequence[int]) -> int | None:
        """Follow the signs of `z` down the tree to an outcome. Return None at a zero."""
        low, high = 0, self.outcomes
        for place, (first, middle, last) in enumerate(self.branchings):
            if (first, last) == (low, high):
                if not z[place]:
                    return None
                low, high = (low, middle) if z[place] > 0 else (middle, high)
        return low


def quantise_lead(lead: float, rules: SwarmRules, agents: int) -> int:
    """Turn a difference of probabilities into an opinion in units of 2⁻ᶠ, at most the cap.

    A narrow lead is raised in proportion to the decision's `agents`. Otherwise its mean with
    undecided agents would round to zero, and a coin would choose the outcome.
    """
    if lead == 0:
        return 0
    floor = min(UNITS_PER_AGENT * agents, int(LARGEST_RAISED_LEAD * rules.one))
    units = min(max(round(abs(lead) * rules.one), floor), rules.most)
    return units if lead > 0 else -units


def updates(
    own: Opinions, heard: Sequence[Opinions], amplified: int, rules: SwarmRules
) -> list[Work]:
    """Return one round's work for the device: an update for each unsettled opinion."""
    high = rules.kappa if rules.amplify == "purify" else 0
    return [
        Work(z, tuple(other.z[place] for other in heard), high if amplified >> place & 1 else 1)
        for place, z in enumerate(own.z)
        if own.streak[place] < rules.beta
    ]


def updated(own: Opinions, results: Sequence[int], amplified: int, rules: SwarmRules) -> Opinions:
    """Return the next opinions, given the device's results for the work from `updates`."""
    left, z, streaks = iter(results), list[int](), list[int]()
    for place, streak in enumerate(own.streak):
        if streak >= rules.beta:
            z.append(own.z[place])
            streaks.append(streak)
            continue
        z.append(next(left))
        certain = amplified >> place & 1 and abs(z[-1]) >= rules.certain
        streaks.append(min(rules.beta, streak + 1) if certain else 0)
    return Opinions(tuple(z), tuple(streaks), amplified)


def evaluate(works: Sequence[Work], f: int) -> list[int]:
    """Compute updates in integers with `f` fractional bits, exactly as a bit-exact device does.

    These are the formulas of `tmesh.golden.fractions` for states along z.
    """
    return [_evaluate_update(work, f) for work in works]


def _evaluate_update(work: Work, f: int) -> int:
    mean = _divide_saturating(work.own + sum(work.heard), len(work.heard) + 1, f)
    if not work.order:
        return _shorten(_interfere(work.own, _shorten(mean, f), f), f)
    for _ in range(work.order.bit_length() - 1):  # ρ²/Tr ρ²
        mean = _divide_saturating(mean << (2 * f + 1), (1 << 2 * f) + mean * mean, f)
    return _shorten(mean, f)


def _interfere(a: int, b: int, f: int) -> int:
    """Return 2 (a + b) / (3 + a·b), in units of 2⁻ᶠ."""
    denominator = max((3 << 2 * f) + a * b, 2 << 2 * f)
    return _shorten(_divide_saturating((a + b) << (2 * f + 1), denominator, f), f)


def _divide_saturating(n: int, d: int, f: int) -> int:
    """Return n/d, rounded half to even and saturated below ±2 in units of 2⁻ᶠ."""
    magnitude = min(_divide_rounding(abs(n), d), (2 << f) - 1)
    return magnitude if n > 0 else -magnitude


def _shorten(z: int, f: int) -> int:
    """Pull an opinion whose magnitude exceeds 1 back towards 1, by at most a quarter of itself."""
    if abs(z) <= 1 << f:
        return z
    excess = (z * z - (1 << 2 * f) + (1 << f)) >> (f + 1)
    less = _divide_rounding(min(excess, 1 << (f - 2)) * abs(z), 1 << f)
    return z - less if z > 0 else z + less


def _divide_rounding(n: int, d: int) -> int:
    """Return n/d rounded half to even, for n ≥ 0."""
    quotient, rest = divmod(n, d)
    return quotient + (2 * rest > d or (2 * rest == d and quotient & 1))


@lru_cache(maxsize=64)
def tree(outcomes: int) -> Tree:
    """Return the cached `Tree` for this number of outcomes."""
    return Tree(outcomes)
