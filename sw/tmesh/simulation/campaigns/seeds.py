"""Independent seeds for the runs of a campaign."""

import numpy as np

from tmesh.simulation.campaigns.campaign import MAX_RUNS
from tmesh.support import checks

#: Bits of a seed. Spreadsheets keep 15 digits of a number, and would change a longer seed.
BITS = 48


def spawn_seeds(seed: int, count: int) -> list[int]:
    """Derive `count` independent seeds from `seed`, with `numpy.random.SeedSequence`.

    A larger `count` only appends to the list. Consecutive values of `seed` give unrelated lists.
    Raises `InvalidInput` for a negative seed, or a count above `MAX_RUNS`.
    """
    entropy = checks.seed("seed", seed)
    numbers = range(checks.integer("count", count, least=0, most=MAX_RUNS))
    # `SeedSequence.spawn` gives the same children, but holds them all at once.
    children = (np.random.SeedSequence(entropy, spawn_key=(number,)) for number in numbers)
    return [int(child.generate_state(1, np.uint64)[0]) >> (64 - BITS) for child in children]
