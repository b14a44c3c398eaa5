"""Conversion and clean-up of results, so that a device returns only valid states."""

import logging

import numpy as np

from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.operands.matrices import (
    TOLERANCE,
    length,
    lowest_eigenvalue,
    on_grid,
)
from tmesh.support.errors import InvalidInput, NotSupported

log = logging.getLogger("tmesh")

#: Weights below this are refused: the result would be noise.
MINIMUM_WEIGHT = 2.0**-WEIGHT_BITS

#: From this weight on, the division leaves a step's error within the bound of a single call.
BOUNDED_WEIGHT = 1 / 8


class CapacityExceeded(NotSupported):
    """A call does not fit a chip's memories, or a number does not fit its format."""


def convert_matrices(y: IntArray, q: Q) -> ComplexArray:
    """Convert integers (..., 2) of the format `q` to complex numbers (...)."""
    return np.multiply(y, q.lsb, order="C").view(np.complex128)[..., 0]


def states(rho: ComplexArray, q: Q) -> ComplexArray:
    """Correct computed density matrices `rho` (m, 2, 2) for rounding, so that they are valid.

    The results have trace 1 and a diagonal between 0 and 1. If an eigenvalue lies over `TOLERANCE`
    LSB below 0, the Bloch vector is scaled to length 1, rounding towards zero in the format `q`.
    """
    half = (rho[..., 0, 0].real - rho[..., 1, 1].real) / 2
    across, long, limit = rho[..., 0, 1], length(rho), TOLERANCE * q.lsb
    result = _assemble(half, across)
    # Rounding to the format can lengthen the vector.
    outside = (long > 1 + 2 * limit) | (lowest_eigenvalue(on_grid(result, q)) < -limit)
    if outside.any():
        scale = 1 / np.maximum(long[outside], 1)
        z, re, im = (
            np.trunc(part[outside] * scale * 2.0**q.f) * q.lsb + 0.0  # an integer has no −0
            for part in (half, across.real, across.imag)
        )
        result[outside] = _assemble(z, re + 1j * im)
    return result


def _assemble(half: FloatArray, across: ComplexArray) -> ComplexArray:
    """Build the matrices of trace 1 with ρ₀₀ = ½ + `half`, clipped, and ρ₀₁ = `across`."""
    result = np.empty((*half.shape, 2, 2), dtype=np.complex128)
    result[..., 0, 0] = first = np.clip(0.5 + half, 0, 1)
    result[..., 0, 1], result[..., 1, 0] = across, np.conj(across)
    result[..., 1, 1] = 1 - first
    return result


def check_weight(p: FloatArray) -> FloatArray:
    """Return the traces `p` of evolved two-qubit states, if they are large enough to divide by.

    Raises `InvalidInput` with the index of the first trace below 2⁻⁸.
    """
    if (faults := ~(p >= MINIMUM_WEIGHT)).any():
        index = np.argwhere(faults)[0].tolist()
        place = f" of pair {index}" if index else ""
        raise InvalidInput(
            f"u: the weight {p[faults][0]:.6g}{place} is below 2⁻⁸: "
            "U leaves too little of these states to normalise"
        )
    return p


def warn_of_vanished(steps: int) -> None:
    """Log a warning if any `steps` of a sweep or a weighing had too little weight to normalise."""
    if steps:
        log.warning(
            "the weight of %d steps vanished, so they gave maximally mixed qubits: "
            "pass qubits of trace 1, unit quaternions, and couplings with cos² + sin² = 1",
            steps,
        )


def refuse_vanished(weights: FloatArray, vanished: IntArray, lead: tuple[int, ...], q: Q) -> None:
    """Raise the error of `check_weight` if the core reports `vanished` rows of a batch.

    The batch has the shape `lead`, and `weights` has an entry for each vanished row.
    """
    if len(vanished):
        p = np.ones(lead)
        p.flat[vanished] = np.minimum(weights, MINIMUM_WEIGHT - q.lsb)  # rounding can reach 2⁻⁸
        check_weight(p)
