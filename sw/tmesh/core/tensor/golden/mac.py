"""The golden model of the multiply-accumulate unit (MAC), which applies an operator."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, any_flag, round_shift, saturate
from tmesh.core.tensor.golden.algebra import SLACK, dagger, matmul


def operator_mac(
    left: IntArray, x: IntArray, right: IntArray, f: int, hermitian: bool
) -> tuple[IntArray, BoolArray]:
    """Multiply three 4×4 matrices to Y = L X R†; return Y unrounded, and its overflow flags.

    L = `left` and R = `right` are in Q(2, f), and X = `x` is in any format of f + 2 bits. All have
    the shape (..., 4, 4, 2), with real and imaginary parts on the last axis. The intermediate
    product L X is rounded to the format of X, and may overflow. Y has f more fraction bits than X.

    With `hermitian`, Y is made Hermitian by mirroring its upper triangle and keeping the real part
    of its diagonal. Use this if L = R and X is Hermitian.
    """
    t, flag = saturate(round_shift(matmul(left, x), f), f + 2, SLACK)
    y = matmul(t, dagger(right))
    if hermitian:
        upper = np.triu(np.ones((4, 4), dtype=np.int64), 1)[..., None]
        diagonal = np.eye(4, dtype=np.int64)[..., None] * np.array([1, 0])
        y = y * diagonal + y * upper + dagger(y * upper)
    return y, any_flag(flag, (-1, -2, -3))
