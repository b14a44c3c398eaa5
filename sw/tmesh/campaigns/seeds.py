"""Independent seeds for the runs of a campaign."""

import numpy as np

from tmesh import checks

#: Bits of a seed. Spreadsheets keep 15 digits of a number, and would change a longer seed.
BITS = 48


def spawn_seeds(seed: int, count: int) -> list[int]:
    """Derive `count` seeds from one, by the spawn keys of `numpy.random.SeedSequence`.

    A larger count appends seeds and keeps the first ones. Neighbouring values of `seed` give
    unrelated lists. Raises `InvalidInput` for a negative seed or count.
    """
    root = np.random.SeedSequence(checks.seed("seed", seed))
    children = root.spawn(checks.integer("count", count, least=0))
    return [int(one.generate_state(1, np.uint64)[0]) >> (64 - BITS) for one in children]
