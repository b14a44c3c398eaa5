"""A baseline which shows that averaging alone cannot bring a swarm to a decision.

N = 5 agents start in random pure qubit states. Then, 15 times, a random pair averages its states. A
decision would need all agents to reach the same pure state. But averaging never lowers the entropy,
and it conserves the swarm's mean state ρ̄. So the coherence Tr ρ̄², which is 1 for a decided swarm,
stays constant. Its expected value is (1 + 1/N)/2 = 0.6.
"""

import dataclasses

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.core.numeric.states import density
from tmesh.core.tensor.golden.reference import entropy
from tmesh.support import checks

AGENTS, STEPS = 5, 15


@dataclasses.dataclass(frozen=True)
class Linear:
    """The results of a baseline in which agents only average their states, as means over runs.

    Coherence is the purity Tr ρ̄² of the swarm's mean state ρ̄, and entropy is that of a single
    agent's state. Both are given before and after the averaging.
    """

    seeds: int
    coherence_before: float
    coherence_after: float
    coherence_error: float
    entropy_before: float
    entropy_after: float


def linear(seeds: int = 10_000, seed: int = 0) -> Linear:
    """Simulate `seeds` runs of a baseline in which random pairs of agents average their states.

    Returns two figures, each before and after the averaging, as means over the runs. They are an
    agent's entropy, and the *coherence*: the purity of the swarm's mean state.
    """
    seeds, seed = checks.integer("seeds", seeds, least=1), checks.seed("seed", seed)
    rng = np.random.default_rng(seed)
    r = rng.normal(size=(seeds, AGENTS, 3))
    r /= np.linalg.norm(r, axis=-1, keepdims=True)
    before = _measure_coherence(r)
    entropy_before = float(np.mean(entropy(density(r))))
    rows = np.arange(seeds)
    for _ in range(STEPS):
        pairs = rng.permuted(np.tile(np.arange(AGENTS), (seeds, 1)), axis=1)[:, :2]
        mean = (r[rows, pairs[:, 0]] + r[rows, pairs[:, 1]]) / 2
        r[rows, pairs[:, 0]] = r[rows, pairs[:, 1]] = mean
    after = _measure_coherence(r)
    return Linear(
        seeds=seeds,
        coherence_before=float(before.mean()),
        coherence_after=float(after.mean()),
        coherence_error=float(after.std() / np.sqrt(seeds)),
        entropy_before=entropy_before,
        entropy_after=float(np.mean(entropy(density(r)))),
    )


def _measure_coherence(r: FloatArray) -> FloatArray:
    return np.asarray((1 + np.sum(r.mean(axis=1) ** 2, axis=-1)) / 2)
