"""Clean-up of computed density matrices, so that a device returns only valid states."""

import numpy as np

from tmesh.core.devices.operands import TOLERANCE, length
from tmesh.core.numeric import ComplexArray, FloatArray, Q


def states(rho: ComplexArray, q: Q) -> ComplexArray:
    """Correct computed density matrices `rho` (..., 2, 2) for rounding, so that they are valid.

    The results have trace 1 and a diagonal between 0 and 1. Rounding may also leave a Bloch vector
    so far above length 1 that a device would refuse it as input. Such a vector is scaled to length
    1, rounding towards zero in the format `q`.
    """
    half = (rho[..., 0, 0].real - rho[..., 1, 1].real) / 2
    across, long = rho[..., 0, 1], length(rho)
    outside = long > 1 + 2 * TOLERANCE * q.lsb
    if np.any(outside):
        scale = np.where(outside, 1 / np.maximum(long, 1), 1.0)

        def shortened(part: FloatArray) -> FloatArray:
            return np.where(outside, np.trunc(part * scale * 2.0**q.f) * q.lsb, part)

        half = shortened(half)
        across = shortened(across.real) + 1j * shortened(across.imag)
    result = np.empty(rho.shape, dtype=np.complex128)
    result[..., 0, 0] = first = np.clip(0.5 + half, 0, 1)
    result[..., 0, 1], result[..., 1, 0] = across, np.conj(across)
    result[..., 1, 1] = 1 - first
    return result
