"""The golden model of the block that builds a link's operator from its rotation."""

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.golden import sweeps

#: A partial swap is built only if its sine and its exchange's diagonal are below 1.25.
SWAP_LIMIT = 5 << FRACTION - 2


def build_partial_swaps(rotations: IntArray, couplings: IntArray) -> IntArray:
    """Return the operators (m, 4, 4, 2) for `rotations` (m, 4), each with its cos η and sin η.

    An operator that might overflow is zero instead, so that its steps vanish.
    """
    exchanges = sweeps.build_exchanges(rotations, FRACTION)
    sizes = np.column_stack([exchanges[:, 0, 0, 0], exchanges[:, 1, 1, 0], couplings[:, 1]])
    fits = np.all((sizes >= -SWAP_LIMIT) & (sizes < SWAP_LIMIT), axis=1)
    swaps = sweeps.build_operators(exchanges, couplings[:, 0], couplings[:, 1], FRACTION)
    return swaps * fits[:, None, None, None]
