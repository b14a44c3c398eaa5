"""Agents' opinions on a decision, and the integer function that updates them in each round.

Authors, auditors and verifiers of fraud proofs all compute this same function. With m outcomes an
agent holds m − 1 opinions. Each belongs to a *branching*: an inner node of a binary tree over the
outcomes (`Tree`).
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
    """The inputs of one opinion update for a device, as Bloch z components in fixed point.

    - own: the author's previous opinion.
    - heard: the opinions of the neighbours that it cites.
    - order: 1 only averages these opinions. A higher order κ then purifies the mean to ρ^κ/Tr ρ^κ.
      0 amplifies by the swarm's alternative rule, `interfere`.
    """

    own: int
    heard: tuple[int, ...]
    order: int


class Opinions(NamedTuple):
    """An agent's opinions in one statement: one for each inner node of the tree of outcomes.

    - z: each opinion in fixed point. A positive one favours the outcomes with lower numbers.
    - streak: for each opinion, the consecutive amplified updates that left it nearly certain. The
      opinion has *settled* when its streak reaches the swarm's rule `beta`.
    - amplified: a bitmask of the opinions that the agent amplifies.
    """

    z: tuple[int, ...]
    streak: tuple[int, ...]
    amplified: int

    @classmethod
    def opening(cls, z: Sequence[int]) -> "Opinions":
        """Build the opinions of round 0 from the values `z`: none is amplified or settled yet."""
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
        """Turn an agent's probability for each outcome into its initial opinions.

        Each inner node of the tree gets one opinion: the greatest probability in its lower subtree
        minus the greatest in its upper one. The signs thus lead to the most probable outcome,
        whereas sums would favour the larger subtree. `agents` is the number of agents in the
        decision.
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
        """Return the opinions of an agent that is certain of `outcome`, in fixed point.

        They are ±1 at the tree's nodes between the root and that outcome, and 0 elsewhere.
        """
        return tuple(
            0 if not low <= outcome < high else rules.one if outcome < middle else -rules.one
            for low, middle, high in self.branchings
        )

    def outcome(self, opinions: Opinions, rules: SwarmRules) -> int | None:
        """Return the outcome that an agent's opinions have settled on, or None if they have not.

        Only the opinions on the tree's path from the root to that outcome need to be settled.
        """
        settled = [
            z if streak >= rules.beta else 0
            for z, streak in zip(opinions.z, opinions.streak, strict=True)
        ]
        return self.leaning(settled)

    def leaning(self, z: Sequence[int]) -> int | None:
        """Return the outcome that the opinions `z` favour, by following their signs from the root.

        Returns None if an opinion on that path is zero.
        """
        low, high = 0, self.outcomes
        for place, (first, middle, last) in enumerate(self.branchings):
            if (first, last) == (low, high):
                if not z[place]:
                    return None
                low, high = (low, middle) if z[place] > 0 else (middle, high)
        return low


def quantise_lead(lead: float, rules: SwarmRules, agents: int) -> int:
    """Turn a difference of two probabilities into a fixed-point opinion, limited to `rules.cap`.

    A small nonzero difference is raised to a minimum that grows with the number of `agents`.
    Otherwise averaging with undecided agents would round it to zero, and cause a false tie.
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
    """Build an agent's next opinions from its previous ones, `own`, and the device's `results`.

    `results` has a new value for each opinion that has not settled. The others stay unchanged.
    """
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
    """Amplify the agreement of two opinions as 2 (a + b) / (3 + a·b), with `f` fraction bits."""
    denominator = max((3 << 2 * f) + a * b, 2 << 2 * f)
    return _shorten(_divide_saturating((a + b) << (2 * f + 1), denominator, f), f)


def _divide_saturating(n: int, d: int, f: int) -> int:
    """Return n/d rounded half to even, with its magnitude below 2.0 at `f` fraction bits."""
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
