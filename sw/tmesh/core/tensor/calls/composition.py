"""Products of quaternions by CONJUGATE, for a tensor engine, which lacks the command COMPOSE.

Write the quaternions a and b as the complex 2×2 matrices A and B. With X = [[0, A], [A†, 0]] and
U = diag(I, B†), the upper right block of U X U† is A B. The MAC rounds that block only once, so it
has the bits of COMPOSE.
"""

from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import algebra, operations


def compose_by_conjugation(
    conjugate: Callable[[IntArray, IntArray], operations.Reply], a: IntArray, b: IntArray, f: int
) -> IntArray:
    """Return the products a b of unit quaternions (m, 4) in Q(2, f), by `conjugate(u, x)`."""
    u = operations.block_diagonal(algebra.identity(2, f), algebra.dagger(_to_matrices(b)))
    x = np.zeros_like(u)
    x[:, :2, 2:] = _to_matrices(a)
    x[:, 2:, :2] = algebra.dagger(x[:, :2, 2:])
    return np.ascontiguousarray(conjugate(u, x).y[:, 0, 2:]).reshape(-1, 4)


def _to_matrices(quaternions: IntArray) -> IntArray:
    w, x, y, z = quaternions.T
    return np.stack([w, x, y, z, -y, z, w, -x], axis=-1).reshape(-1, 2, 2, 2)
