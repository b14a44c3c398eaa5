"""The golden model of the Kronecker product."""

from tmesh.core.numeric import BoolArray, IntArray, any_flag, round_shift, saturate
from tmesh.core.tensor.golden.algebra import SLACK, complex_multiply


def kron(a: IntArray, b: IntArray, f: int, fine: bool) -> tuple[IntArray, BoolArray]:
    """Return the Kronecker products a ⊗ b of 2×2 matrices, and an overflow flag for each.

    `a` and `b` are (..., 2, 2, 2) in Q(2, f), with real and imaginary parts on the last axis. The
    product is rounded to Q(2, f), or to Q(1, f+1) if `fine` is set.
    """
    full = complex_multiply(a[..., :, None, :, None, :], b[..., None, :, None, :, :])
    full = full.reshape(*full.shape[:-5], 4, 4, 2)
    rounded = round_shift(full, f - 1 if fine else f)
    k, flag = saturate(rounded, f + 2, SLACK if fine else 0)
    return k, any_flag(flag, (-1, -2, -3))
