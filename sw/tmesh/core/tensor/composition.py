"""Products of quaternions by CONJUGATE, for a tensor engine, which lacks the command COMPOSE.

Write the quaternions a and b as the complex 2×2 matrices A and B. With X = [[0, A], [A†, 0]] and
U = diag(I, B†), the upper right block of U X U† is A B. The MAC rounds that block only once, so it
has the bits of COMPOSE.
"""

from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import fixed


def compose_by_conjugation(
    conjugate: Callable[[IntArray, IntArray], fixed.Reply], a: IntArray, b: IntArray, f: int
) -> IntArray:
    """Return the products a b of unit quaternions (m, 4) in Q(2, f), by `conjugate(u, x)`."""
    u = fixed.block_diagonal(fixed.identity(2, f), fixed.dagger(_to_matrices(b)))
    x = np.zeros_like(u)
    x[:, :2, 2:] = _to_matrices(a)
    x[:, 2:, :2] = fixed.dagger(x[:, :2, 2:])
    return np.ascontiguousarray(conjugate(u, x).y[:, 0, 2:]).reshape(-1, 4)


def _to_matrices(quaternions: IntArray) -> IntArray:
    w, x, y, z = quaternions.T
    return np.stack([w, x, y, z, -y, z, w, -x], axis=-1).reshape(-1, 2, 2, 2)
