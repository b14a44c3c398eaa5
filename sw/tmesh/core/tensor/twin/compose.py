"""COMPOSE, with the bits of the robots' golden model."""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.compiler.tracing import BatchRow, Real, for_each_row
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.twin.formulas import ComplexLanes, list_parts, narrow


def compose(a: IntArray, b: IntArray, f: int) -> tuple[IntArray, BoolArray]:
    """Return the products a b of quaternions (m, 4) in Q(2, f), and a mask (m,) of clipped ones."""
    products, clipped = np.empty(a.shape, dtype=np.int64), np.empty((len(a), 1), dtype=np.int64)
    _multiply(2.0**f, to_plain(a), to_plain(b), products, clipped)
    return products, clipped[:, 0] != 0


@for_each_row
def _multiply(one: Real, a: BatchRow, b: BatchRow, product: BatchRow, flag: BatchRow) -> Real:
    (aw, ax, ay, az), (bw, bx, by, bz) = (part * (1 / one) for part in a.read(4)), b.read(4)
    w = aw * bw - ax * bx - ay * by - az * bz
    x = ax * bw + aw * bx - az * by + ay * bz
    y = ay * bw + az * bx + aw * by - ax * bz
    z = az * bw - ay * bx + ax * by + aw * bz
    rounded, is_clipped = narrow([[ComplexLanes(w, x), ComplexLanes(y, z)]], one)
    product.write(list_parts(rounded))
    flag.write([is_clipped])
    return is_clipped
