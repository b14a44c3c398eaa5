"""Metrics of a swarm's opinions, each given as the z component of an agent's Bloch vector."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_legacy.resident import fractions
from tmesh_legacy.sheaf import CellularSheaf


def agreement(z: FloatArray) -> float:
    """Return 1 − mean|z_i − z̄|/2 for opinions z (agents,) in [−1, 1]; 1 is full agreement."""
    return float(1 - np.mean(np.abs(z - z.mean())) / 2)


def purity(z: FloatArray) -> float:
    """Return how certain the agents are on average: the mean of (1 + z²)/2, from ½ to 1.

    `z` (agents,) holds the opinions. Each term is the purity Tr ρ² of one agent's density matrix ρ.
    """
    return float(np.mean((1 + z**2) / 2))


def coherence(z: FloatArray) -> float:
    """Return how strongly the swarm as a whole leans to one side: (1 + z̄²)/2, from ½ to 1.

    z̄ is the mean of the opinions `z` (agents,). The result equals the purity Tr ρ² of the agents'
    mean density matrix ρ.
    """
    return float((1 + z.mean() ** 2) / 2)


def entropies(z: IntArray, f: int) -> FloatArray:
    """Return how undecided each opinion is: the entropy of the probabilities ½(1 ± z), in nats.

    `z` (agents,) holds the opinions as integers in units of 2⁻ᶠ. The calculation uses the core's
    fixed-point arithmetic.
    """
    r = np.stack([0 * z, 0 * z, z], axis=1)
    return np.asarray(fractions.outcome_entropy(r, f) / 2.0**f)


def consistency_radius(z: FloatArray, links: list[tuple[int, int]]) -> float:
    """Return the largest difference of opinion between two agents that share a link.

    `z` has each agent's opinion. The result is 0 if all linked agents agree.
    """
    if not links:
        return 0.0
    sheaf = CellularSheaf.on_graph(len(z), links, dim=1)
    return float(sheaf.consistency_radius(z))


def obstruction(z: FloatArray, heard: FloatArray, links: list[tuple[int, int]]) -> float:
    """Measure how far the agents' views of their neighbours' opinions contradict each other.

    `z` has each agent's opinion. For each link (i, j), `heard` has the opinion of j as i last heard
    it, so i sees the difference ``heard − z[i]``. One opinion per agent is fitted to all these
    differences by least squares. The result is the norm of that fit's residual, so 0 means no
    contradiction.
    """
    if not links:
        return 0.0
    first = np.array([a for a, _ in links])
    sheaf = CellularSheaf.on_graph(len(z), links, dim=1)
    return float(sheaf.obstruction(heard - z[first])[0])
