"""Agents' opinions on a decision, and the integer function that updates them in each round.

A decision's m outcomes are the leaves of a binary tree (`Tree`). An agent holds one opinion for
each of the m − 1 inner nodes, whose sign says which subtree it favours. Authors, auditors and
verifiers of fraud proofs all compute updates with the same function, so they get the same bits.
"""

import dataclasses
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

import numpy as np

from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.rules import SwarmRules

#: The least lead of an opening, in units of 2⁻ᶠ for each agent. One unit is too little: an agent
#: with few drawn links weighs less than others, and each mean is rounded.
UNITS_PER_AGENT = 4

#: No lead is raised beyond this, so weak evidence stays weak in large swarms and narrow formats.
LARGEST_RAISED_LEAD = 1 / 64


class Work(NamedTuple):
    """The inputs from which a device computes an author's next opinion. All are integers.

    The device first averages `own` and `heard`, and may then amplify that mean.

    - own: the author's previous opinion, in fixed point.
    - heard: the opinions of the neighbours that it cites.
    - order: how to amplify the mean.

      - With order 1, the mean is not amplified.
      - With order κ = 2, 4, 8, …, its density matrix ρ is purified to ρ^κ/Tr ρ^κ.
      - With order 0, it is amplified to 2 (own + mean) / (3 + own·mean).
    """

    own: int
    heard: tuple[int, ...]
    order: int


class Opinions(NamedTuple):
    """An agent's opinions in one round, one for each branching of the decision's outcomes.

    - z: each opinion in fixed point. A positive one favours the outcomes with lower numbers.
    - streak: for each opinion, how many amplified updates in a row have left it close to ±1. The
      opinion has *settled* when this count reaches the swarm's parameter `beta`.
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
    """A two-way choice between ranges of a decision's outcomes, on which agents hold an opinion.

    A positive opinion favours the outcomes in `range(low, middle)`, and a negative one those in
    `range(middle, high)`.
    """

    low: int
    middle: int
    high: int


@dataclasses.dataclass(frozen=True)
class Tree:
    """A binary tree that reduces a choice among many outcomes to a series of two-way choices.

    The leaves are the outcomes, numbered from 0. The root splits them by the highest bit of their
    numbers, and the nodes below it by lower bits.
    """

    outcomes: int

    @cached_property
    def branchings(self) -> tuple[Branching, ...]:
        """The tree's inner nodes, parents first. Each splits a range of outcomes in two."""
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
        """Turn an agent's probability for each outcome, `evidence`, into its initial opinions.

        The outcomes are the leaves of this binary tree, and each inner node gets one opinion. It is
        the probability of the likeliest outcome in the left subtree, minus that in the right one.
        Following the signs from the root thus leads to the likeliest outcome.

        The opinions are in fixed point. Very weak ones are strengthened, so that an average over
        all agents does not round them to zero. `agents` is the number of agents in the decision.
        """
        if len(evidence) != self.outcomes:
            raise InvalidInput(f"evidence: {len(evidence)} numbers for {self.outcomes} outcomes")
        weights = np.array(evidence, dtype=np.float64)
        total = float(weights.sum())
        if not (np.all(weights >= 0) and np.all(weights <= 1) and abs(total - 1) <= 1e-6):
            raise InvalidInput(f"evidence: it sums to {total:.6g}, or is not from 0 to 1")
        # Compare maxima, because sums would favour the subtree with more outcomes.
        chances = weights.tolist()
        return tuple(
            quantise_lead(max(chances[low:middle]) - max(chances[middle:high]), rules, agents)
            for low, middle, high in self.branchings
        )

    def certain(self, outcome: int, rules: SwarmRules) -> tuple[int, ...]:
        """Return the opinions of an agent that is certain of `outcome`, in fixed point.

        The outcomes are the leaves of this binary tree, and each inner node has one opinion. It is
        1 if `outcome` is in the node's left subtree, −1 if in the right one, and otherwise 0.
        """
        return tuple(
            0 if not low <= outcome < high else rules.one if outcome < middle else -rules.one
            for low, middle, high in self.branchings
        )

    def outcome(self, opinions: Opinions, rules: SwarmRules) -> int | None:
        """Return the outcome that an agent's opinions have settled on, or None if they have not.

        The outcomes are the leaves of this binary tree. Only the opinions at the nodes between the
        root and the chosen leaf need to be settled.
        """
        settled = [
            z if streak >= rules.beta else 0
            for z, streak in zip(opinions.z, opinions.streak, strict=True)
        ]
        return self.leaning(settled)

    def leaning(self, z: Sequence[int]) -> int | None:
        """Return the outcome that the opinions `z` favour, whether or not they have settled.

        The outcomes are the leaves of this binary tree. From the root, a positive opinion leads
        left and a negative one right. Returns None if an opinion on the way is zero.
        """
        low, high = 0, self.outcomes
        for place, (first, middle, last) in enumerate(self.branchings):
            if (first, last) == (low, high):
                if not z[place]:
                    return None
                low, high = (low, middle) if z[place] > 0 else (middle, high)
        return low


def quantise_lead(lead: float, rules: SwarmRules, agents: int) -> int:
    """Turn `lead`, the difference of two outcomes' probabilities, into a fixed-point opinion.

    The magnitude is clipped to `rules.cap`. A tiny nonzero lead is raised to a minimum that grows
    with the number of `agents`. Otherwise averaging with undecided agents would round it to zero,
    and cause a false tie.
    """
    if lead == 0:
        return 0
    floor = min(UNITS_PER_AGENT * agents, int(LARGEST_RAISED_LEAD * rules.one))
    units = min(max(round(abs(lead) * rules.one), floor), rules.most)
    return units if lead > 0 else -units


def updates(
    own: Opinions, heard: Sequence[Opinions], amplified: int, rules: SwarmRules
) -> list[Work]:
    """List the updates that an agent's device must compute in a round, one per unsettled opinion.

    `own` has the agent's previous opinions, and `heard` those of the neighbours that it cites.
    `amplified` is a bitmask of the opinions to amplify after averaging.
    """
    high = rules.kappa if rules.amplify == "purify" else 0
    return [
        Work(z, tuple(other.z[place] for other in heard), high if amplified >> place & 1 else 1)
        for place, z in enumerate(own.z)
        if own.streak[place] < rules.beta
    ]


def updated(own: Opinions, results: Sequence[int], amplified: int, rules: SwarmRules) -> Opinions:
    """Build an agent's next opinions from its previous ones, `own`, and the device's `results`.

    `results` has a new value for each opinion that has not settled. Settled ones stay unchanged.
    `amplified` is a bitmask of the opinions that this update amplified. An opinion settles once
    `rules.beta` amplified updates in a row have left it close to ±1.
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
    """Compute the new opinion for each update in `works`, with the same bits as the tensor core.

    An update averages an agent's opinion with its neighbours' opinions, and may then amplify the
    mean. Opinions are integers with `f` fraction bits.
    """
    return [_evaluate_update(work, f) for work in works]


def _evaluate_update(work: Work, f: int) -> int:
    # The formulas of `tmesh_legacy.resident.fractions`, restricted to Bloch vectors along the z
    # axis.
    mean = _divide_saturating(work.own + sum(work.heard), len(work.heard) + 1, f)
    if not work.order:
        return _shorten(_interfere(work.own, _shorten(mean, f), f), f)
    for _ in range(work.order.bit_length() - 1):  # ρ²/Tr ρ²
        mean = _divide_saturating(mean << (2 * f + 1), (1 << 2 * f) + mean * mean, f)
    return _shorten(mean, f)


def _interfere(a: int, b: int, f: int) -> int:
    """Merge two opinions into 2 (a + b) / (3 + a·b), which amplifies the sign that they share.

    The opinions and the result are integers with `f` fraction bits.
    """
    denominator = max((3 << 2 * f) + a * b, 2 << 2 * f)
    return _shorten(_divide_saturating((a + b) << (2 * f + 1), denominator, f), f)


def _divide_saturating(n: int, d: int, f: int) -> int:
    """Divide the integer n by d > 0, round half to even, and clip to ±(2^(f+1) − 1).

    `f` only sets that limit, which is the largest number in Q(2, f). The quotient is not scaled.
    """
    magnitude = min(_divide_rounding(abs(n), d), (2 << f) - 1)
    return magnitude if n > 0 else -magnitude


def _shorten(z: int, f: int) -> int:
    """Scale an opinion `z` back to about ±1, if rounding has pushed it beyond ±1.

    `z` and the result have `f` fraction bits.
    """
    if abs(z) <= 1 << f:
        return z
    # Multiply by 1 − (z² − 1)/2, which approximates 1/|z|, but by no less than 3/4.
    excess = (z * z - (1 << 2 * f) + (1 << f)) >> (f + 1)
    less = _divide_rounding(min(excess, 1 << (f - 2)) * abs(z), 1 << f)
    return z - less if z > 0 else z + less


def _divide_rounding(n: int, d: int) -> int:
    """Return n/d rounded half to even, for n ≥ 0."""
    quotient, rest = divmod(n, d)
    return quotient + (2 * rest > d or (2 * rest == d and quotient & 1))


@lru_cache(maxsize=64)
def tree(outcomes: int) -> Tree:
    """Return the binary tree whose leaves are a decision's `outcomes`. The result is cached."""
    return Tree(outcomes)
