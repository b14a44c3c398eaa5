"""*Weigh*: measures how far a link contradicts its two agents, and turns that into a level.

A step at full swap carries the second agent's qubits along the link. The *residual* is their
squared distance from the first agent's qubits. Frames that miss the link by the angle θ have the
residual 2 · `UNIT`² · (2 sin ½θ)², where `UNIT` is that of `tmesh.core.tensor.golden.purify`.
`tmesh.core.tensor.golden.bounds.WEIGH` bounds the error of its root.

A link's weight in a sweep is 2^−level, and the level `SKIPPED` leaves the link out.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, any_flag, saturate
from tmesh.core.tensor.commands import FRACTION, WEIGHTS, WIDTH

SKIPPED = WEIGHTS

#: The cos η and sin η of a full swap.
FULL_SWAP = 0, 1 << FRACTION

#: The couplings of one sweep that swaps fully at every level.
FULL_SWAPS = np.tile(FULL_SWAP, (1, WEIGHTS, 1))

#: The bits of a residual or a threshold. Each takes two unsigned numbers of a quad, low bits first.
RESIDUAL_BITS = 2 * WIDTH

#: The numbers of a packed qubit that are compared. Its trace fixes ρ₁₁.
COMPARED = 0, 2, 3


def measure_residuals(own: IntArray, carried: IntArray) -> tuple[IntArray, BoolArray]:
    """Return the residuals (m,) between two sets of packed qubits (m, 3, 4), and overflow flags.

    Nothing is rounded. Each difference is clipped to 17 bits before it is squared.
    """
    differences, clipped = saturate((carried - own)[..., COMPARED], WIDTH - 1)
    return np.square(differences).sum(axis=(1, 2)), any_flag(clipped, (-1, -2))


def choose_levels(residuals: IntArray, thresholds: IntArray, bases: IntArray | int) -> IntArray:
    """Add to each link's base level the number of the eight `thresholds` below its residual.

    The links share the thresholds (8,), or each has its own (m, 8).
    """
    exceeded = np.count_nonzero(residuals[:, None] > thresholds, axis=1)
    return np.minimum(bases + exceeded, SKIPPED)


def split_residuals(residuals: IntArray) -> IntArray:
    """Return the two numbers (m, 2) of each residual or threshold."""
    return np.stack(np.divmod(residuals, 1 << WIDTH)[::-1], axis=-1)


def join_residuals(quads: IntArray) -> IntArray:
    """Return the residual or threshold that starts each of the `quads` (m, 4)."""
    numbers = quads & (1 << WIDTH) - 1
    return numbers[:, 0] | numbers[:, 1] << WIDTH
