"""Clean-up of computed density matrices, so that a device returns only valid states."""

import numpy as np

from tmesh.core.devices.operands import TOLERANCE, length, lowest_eigenvalue, on_grid
from tmesh.core.numeric import ComplexArray, FloatArray, Q


def states(rho: ComplexArray, q: Q) -> ComplexArray:
    """Correct computed density matrices `rho` (..., 2, 2) for rounding, so that they are valid.

    The results have trace 1 and a diagonal between 0 and 1. A Bloch vector that is too long for a
    device's operand is scaled to length 1, rounding towards zero in the format `q`.
    """
    half = (rho[..., 0, 0].real - rho[..., 1, 1].real) / 2
    across, long, limit = rho[..., 0, 1], length(rho), TOLERANCE * q.lsb
    result = _assemble(half, across)
    # A device judges an operand after rounding it, and rounding can lengthen the vector.
    outside = (long > 1 + 2 * limit) | (lowest_eigenvalue(on_grid(result, q)) < -limit)
    if not np.any(outside):
        return result
    scale = 1 / np.maximum(long, 1)

    def shorten(part: FloatArray) -> FloatArray:
        return np.where(outside, np.trunc(part * scale * 2.0**q.f) * q.lsb, part)

    return _assemble(shorten(half), shorten(across.real) + 1j * shorten(across.imag))


def _assemble(half: FloatArray, across: ComplexArray) -> ComplexArray:
    """Build the matrices of trace 1 with ρ₀₀ = ½ + `half`, clipped, and ρ₀₁ = `across`."""
    result = np.empty((*half.shape, 2, 2), dtype=np.complex128)
    result[..., 0, 0] = first = np.clip(0.5 + half, 0, 1)
    result[..., 0, 1], result[..., 1, 0] = across, np.conj(across)
    result[..., 1, 1] = 1 - first
    return result
