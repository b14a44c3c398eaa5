"""Sums and ratios of the weights (m,) of links, whose `ends` are (2, m)."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled_when_hot


def sum_weights(ends: IntArray, weights: FloatArray | BoolArray, agents: int) -> FloatArray:
    """Sum the weights at each agent."""
    return _gather(ends, weights, agents)[0]


def find_best_weights(ends: IntArray, weights: FloatArray, agents: int) -> FloatArray:
    """Return the greatest weight at each agent."""
    return _gather(ends, weights, agents)[1]


def balance_weights(ends: IntArray, weights: FloatArray, agents: int) -> FloatArray:
    """Divide each weight by the greatest at its ends, so that each agent has a strong link."""
    best = find_best_weights(ends, weights, agents)
    return weights / np.sqrt(best[ends[0]] * best[ends[1]])


def share_weights(ends: IntArray, weights: FloatArray, totals: FloatArray) -> FloatArray:
    """Return each link's share of the greater of its ends' `totals` (n,)."""
    return weights / np.maximum(totals[ends[0]], totals[ends[1]])


def raise_weights(weights: FloatArray, exponent: int) -> FloatArray:
    """Raise `weights` to a power by multiplication, since libm's bits differ between machines."""
    powers = weights.copy() if exponent else np.ones_like(weights)
    for _ in range(exponent - 1):
        powers *= weights
    return powers


def _gather(
    ends: IntArray, weights: FloatArray | BoolArray, agents: int
) -> tuple[FloatArray, FloatArray]:
    sums = np.zeros(agents)
    best = np.zeros(agents)
    _add_weights(np.ascontiguousarray(ends), np.ascontiguousarray(weights, float), sums, best)
    return sums, best


@compiled_when_hot
def _add_weights(ends: IntArray, weights: FloatArray, sums: FloatArray, best: FloatArray) -> None:
    for link in range(len(weights)):
        for agent in ends[0, link], ends[1, link]:
            sums[agent] += weights[link]
            best[agent] = max(best[agent], weights[link])
