"""`eigh` and `eigvalsh` for floating-point matrices, with their checks and conversions.

In NumPy, the checks of `tmesh.core.devices.operands` take longer than the eigenvalues. The checks
here only accept. They leave a doubtful batch to those, which know the exact limits and name the
fault.
"""

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tuned import spectra
from tmesh.core.tuned.helpers import to_plain
from tmesh.support.compiled import compiled

#: Matrices that are converted and solved at a time, so that they stay in the processor's cache.
CHUNK = 2048

#: Eigenvalues up to this magnitude show that a norm is below 2. The solver errs by a few LSB.
SAFE_NORM = 1.95


def solve_if_valid(
    x: ComplexArray, config: CoreConfig, *, vectors: bool
) -> tuple[FloatArray, ComplexArray] | None:
    """Return the eigenvalues (..., n) and eigenvectors (..., n, n) of matrices `x` (..., n, n).

    Without `vectors`, the eigenvectors have no columns. Returns None unless all matrices are
    clearly Hermitian, and have a spectral norm clearly below 2.
    """
    n, f, lsb = x.shape[-1], config.f, 2.0**-config.f
    matrices, columns = x.reshape(-1, n, n), n if vectors else 0
    values, parts = np.empty((len(matrices), n)), np.empty((len(matrices), n, columns, 2))
    for start in range(0, len(matrices), CHUNK):
        rows = slice(start, start + CHUNK)
        chunk = to_plain(np.asarray(matrices[rows], dtype=np.complex128))
        rounded = np.empty((len(chunk), 4, 4, 2), dtype=np.int64)
        if not _round_triangles(chunk, 2.0**f, rounded):
            return None
        reply = spectra.solve(rounded, n, f, config.arithmetic, vectors=vectors, entropies=False)
        np.multiply(reply.values[:, :n], lsb, out=values[rows])
        np.multiply(reply.y[:, :n, :columns], lsb, out=parts[rows])
        if reply.saturated.any() or np.abs(values[rows]).max() > SAFE_NORM:
            return None
    return values.reshape(x.shape[:-1]), parts.view(np.complex128).reshape(*x.shape[:-1], columns)


@compiled
def _round_triangles(x: ComplexArray, one: float, rounded: IntArray) -> bool:
    """Round the upper triangle of each (X + X†)/2. Tell whether all fit, and each X is near X†."""
    for k in range(len(x)):
        for i in range(x.shape[1]):
            for j in range(i, x.shape[1]):
                upper, lower = x[k, i, j], x[k, j, i]
                re = np.rint((upper.real + lower.real) * 0.5 * one)
                im = np.rint((upper.imag - lower.imag) * 0.5 * one)
                skew = abs(upper.real - lower.real) + abs(upper.imag + lower.imag)
                if not (skew * one < 0.25 and re * re + im * im < 4 * one * one):
                    return False
                rounded[k, i, j, 0], rounded[k, i, j, 1] = re, im
    return True
