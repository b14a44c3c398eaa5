"""COMPOSE, with the bits of `tmesh.core.golden.compose`."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tuned.helpers import round_even, to_plain
from tmesh.support.compiled import compiled


def compose(a: IntArray, b: IntArray, f: int) -> tuple[IntArray, BoolArray]:
    """Return the products a b of quaternions (m, 4) in Q(2, f), and a mask (m,) of clipped ones."""
    products, clipped = np.empty(a.shape, dtype=np.int64), np.zeros(len(a), dtype=np.bool_)
    _multiply(to_plain(a), to_plain(b), f, products, clipped)
    return products, clipped


@compiled
def _multiply(a: IntArray, b: IntArray, f: int, products: IntArray, clipped: BoolArray) -> None:
    limit = 2 << f
    for n in range(len(a)):
        aw, ax, ay, az = a[n, 0], a[n, 1], a[n, 2], a[n, 3]
        bw, bx, by, bz = b[n, 0], b[n, 1], b[n, 2], b[n, 3]
        sums = (
            aw * bw - ax * bx - ay * by - az * bz,
            ax * bw + aw * bx - az * by + ay * bz,
            ay * bw + az * bx + aw * by - ax * bz,
            az * bw - ay * bx + ax * by + aw * bz,
        )
        for k in range(4):
            product = round_even(sums[k], f)
            if not -limit <= product < limit:
                product, clipped[n] = -limit if product < 0 else limit - 1, True
            products[n, k] = product
