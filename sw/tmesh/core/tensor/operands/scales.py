"""The *gains* that bring the eigensolver's operands into its range. Each is a power of two.

A matrix keeps the gain 1 if its spectral norm is below 2, and its Frobenius norm about ¼ or more.
Any other gets a Frobenius norm from 0.95 to 1.9. Every machine finds the same gains.
"""

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.core.tensor.operands import norms
from tmesh.core.tensor.operands.matrices import MatrixOperand, on_grid, require_hermitian
from tmesh.support.errors import InvalidInput

#: The least squared Frobenius norm of a matrix that keeps the gain 1.
LEAST_KEPT = 0.06

#: A scaled matrix has a squared Frobenius norm from this to four times as much.
LEAST_SCALED = 0.9

#: A small matrix may differ from its adjoint by half an LSB before its scaling, unless that is more
#: than this share of its scale.
_MAX_SKEW = 2.0**-6

#: Float64 leaves a difference of two states this far from Hermitian, however small that is.
_NOISE = 1e-14

#: The greatest exponent of float64.
_MAX_EXPONENT = 1023


@np.errstate(all="ignore")
def find_gains(x: MatrixOperand) -> FloatArray:
    """Return each matrix's gain. Raise `InvalidInput` unless it is Hermitian at that scale."""
    n = x.order
    parts = x.array.reshape(-1, n * n).view(np.float64)
    if not (is_finite := np.isfinite(parts)).all():
        name = x.name_first(~is_finite.all(axis=1).reshape(x.lead))
        raise InvalidInput(f"{name} holds {parts[~is_finite][0]}")
    _, exponents = np.frexp(abs(parts).max(axis=1))
    units = np.ldexp(parts, -exponents[:, None])  # their squares cannot overflow
    squares = np.square(units).sum(axis=1)
    shifts = -exponents - (np.frexp(squares / LEAST_SCALED)[1] - 1) // 2

    matrices = x.array.reshape(-1, n, n)
    is_kept = (np.ldexp(squares, 2 * exponents.clip(max=2)) >= LEAST_KEPT) & (exponents <= 2)
    means = (matrices[is_kept] + matrices[is_kept].conj().mT) * 0.5
    is_kept[is_kept] = norms.measure_beyond(on_grid(means, x.q), 2) < 2
    shifts[is_kept | (squares == 0)] = 0
    gains = np.ldexp(1.0, shifts.clip(max=_MAX_EXPONENT))

    skews: FloatArray = np.max(abs(matrices - matrices.conj().mT), axis=(1, 2))
    limits = np.maximum(x.q.lsb / 2 / gains, np.clip(_MAX_SKEW / gains, _NOISE, x.q.lsb / 2))
    require_hermitian(x, skews.reshape(x.lead), limits.reshape(x.lead))
    return gains.reshape(x.lead)
