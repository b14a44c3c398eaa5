"""Opinions of one decision, and the one integer function that moves them from round to round.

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
    """One update for a device. All opinions are z components in units of 2⁻ᶠ.

    own: the author's last opinion. heard: the opinions that it cites. order: 1 for the mean alone,
    κ for the mean and purification of that order, 0 for the mean and interference.
    """

    own: int
    heard: tuple[int, ...]
    order: int


class Opinions(NamedTuple):
    """An agent's opinions in one statement, one entry for each branching.

    z: in units of 2⁻ᶠ, positive for the lower outcomes. streak: amplified updates in a row whose
    entropy was below ε, at most β; an opinion with β is settled. amplified: branchings that the
    agent amplifies, as the bits of a number.
    """

    z: tuple[int, ...]
    streak: tuple[int, ...]
    amplified: int

    @classmethod
    def opening(cls, z: Sequence[int]) -> "Opinions":
        """Opinions before the first update."""
        return cls(tuple(z), (0,) * len(z), 0)


class Branching(NamedTuple):
    """Outcomes from `low` on and below `middle` against those below `high`."""

    low: int
    middle: int
    high: int


@dataclasses.dataclass(frozen=True)
class Tree:
    """A binary tree over `outcomes` outcomes: that of their numbers' bits, the highest first."""

    outcomes: int

    @cached_property
    def branchings(self) -> tuple[Branching, ...]:
        """All branchings, each before those below it."""
        if self.outcomes < 2:
            raise InvalidInput(f"outcomes: {self.outcomes} leave nothing to decide")
        found, left = list[Branching](), [(0, self.outcomes)]
        while left:
            low, high = left.pop()
            if high - low > 1:
                middle = low + (1 << ((high - low - 1).bit_length() - 1))
                found.append(Branching(low, middle, high))
                left += [(middle, high), (low, middle)]
        return tuple(found)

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
        """Opinions of an agent that is certain of an outcome; zero off the path to it."""
        return tuple(
            0 if not low <= outcome < high else rules.one if outcome < middle else -rules.one
            for low, middle, high in self.branchings
        )

    def outcome(self, opinions: Opinions, rules: SwarmRules) -> int | None:
        """The outcome that settled opinions lead to, None as long as one of them is open."""
        settled = [
            z if streak >= rules.beta else 0
            for z, streak in zip(opinions.z, opinions.streak, strict=True)
        ]
        return self.leaning(settled)

    def leaning(self, z: Sequence[int]) -> int | None:
        """The outcome that the signs of opinions lead to, None if one on the way is 0."""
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
    """The work of one round: an update for each opinion that is not settled."""
    high = rules.kappa if rules.amplify == "purify" else 0
    return [
        Work(z, tuple(one.z[place] for one in heard), high if amplified >> place & 1 else 1)
        for place, z in enumerate(own.z)
        if own.streak[place] < rules.beta
    ]


def updated(own: Opinions, results: Sequence[int], amplified: int, rules: SwarmRules) -> Opinions:
    """The next opinions, from the results of `updates`."""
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
    """The results of updates in whole numbers, the bits of every exact device.

    These are the formulas of `tmesh.golden.fractions` for states along z.
    """
    return [_evaluated(work, f) for work in works]


def _evaluated(work: Work, f: int) -> int:
    mean = _quotient(work.own + sum(work.heard), len(work.heard) + 1, f)
    if not work.order:
        return _shortened(_interfered(work.own, _shortened(mean, f), f), f)
    for _ in range(work.order.bit_length() - 1):  # ρ²/Tr ρ²
        mean = _quotient(mean << (2 * f + 1), (1 << 2 * f) + mean * mean, f)
    return _shortened(mean, f)


def _interfered(a: int, b: int, f: int) -> int:
    """2 (a + b) / (3 + a·b)."""
    denominator = max((3 << 2 * f) + a * b, 2 << 2 * f)
    return _shortened(_quotient((a + b) << (2 * f + 1), denominator, f), f)


def _quotient(n: int, d: int, f: int) -> int:
    """n/d rounded half to even, in units of 2⁻ᶠ: less than 2."""
    found = min(_rounded(abs(n), d), (2 << f) - 1)
    return found if n > 0 else -found


def _shortened(z: int, f: int) -> int:
    """A state longer than 1 by half a unit or more, moved back to 1 by at most a quarter."""
    if abs(z) <= 1 << f:
        return z
    excess = (z * z - (1 << 2 * f) + (1 << f)) >> (f + 1)
    less = _rounded(min(excess, 1 << (f - 2)) * abs(z), 1 << f)
    return z - less if z > 0 else z + less


def _rounded(n: int, d: int) -> int:
    """n/d rounded half to even, of n ≥ 0."""
    found, rest = divmod(n, d)
    return found + (2 * rest > d or (2 * rest == d and found & 1))


@lru_cache(maxsize=64)
def tree(outcomes: int) -> Tree:
    """The tree over this number of outcomes."""
    return Tree(outcomes)
