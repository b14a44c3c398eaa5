"""Helpers to set up a run: the outcomes that agents prefer, and the links of a mesh."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.simulation.network import Mesh


def preferred(belief: FloatArray, there: BoolArray) -> int:
    """Return the outcome that is the favourite of most agents in the mask `there` (agents,).

    `belief` holds probabilities (agents, outcomes).
    """
    return int(np.argmax(_count_favourites(belief, there)))


def rival(belief: FloatArray, there: BoolArray) -> int:
    """Return the outcome that is the second most common favourite of the agents in mask `there`.

    `belief` holds probabilities (agents, outcomes).
    """
    counts = _count_favourites(belief, there)
    counts[np.argmax(counts)] = -1
    return int(np.argmax(counts))


def links_of(mesh: Mesh) -> list[tuple[int, int]] | None:
    """Return the pairs of agents that ever hear each other; None for a complete or moving mesh."""
    if mesh.topology.speed or all(len(near) == mesh.agents - 1 for near in mesh.ever):
        return None
    return [
        (agent, other)
        for agent, near in enumerate(mesh.ever)
        for other in np.sort(near).tolist()
        if agent < other
    ]


def _count_favourites(
    belief: FloatArray, there: BoolArray
) -> np.ndarray[tuple[int], np.dtype[np.int64]]:
    favourites = np.argmax(belief[there], axis=1)
    return np.bincount(favourites, minlength=belief.shape[1])
