"""The outcomes that most agents prefer at the start of a decision."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray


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


def _count_favourites(
    belief: FloatArray, there: BoolArray
) -> np.ndarray[tuple[int], np.dtype[np.int64]]:
    favourites = np.argmax(belief[there], axis=1)
    return np.bincount(favourites, minlength=belief.shape[1])
