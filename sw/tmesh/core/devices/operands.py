"""Validation and rounding of a device's operands.

A device rounds its operands to multiples of one LSB, so the limits apply to the rounded values. The
float64 device computes without rounding, but refuses the same operands. A failed check raises
`InvalidInput` with the argument's `name`.
"""

import numpy as np

from tmesh.core.devices import norms
from tmesh.core.golden.reference import partial_trace, trace
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: LSBs by which a trace, an operator norm or a Bloch vector may exceed 1.
TOLERANCE = 4


#: The exponents κ that a purification ρ^κ/Tr ρ^κ may have.
KAPPAS = (1, 2, 4, 8)

#: The noun in errors about agents that are not loaded.
RESIDENT = "resident agents"


def matrices(name: str, value: object, *sizes: int) -> ComplexArray:
    """Validate `value` as finite complex matrices (..., n, n), with n one of `sizes`.

    Real and imaginary parts must lie within ±2, the range of the core's format. Huge ones would
    overflow in the later checks of norms.
    """
    array = checks.matrices(name, value, *sizes)
    parts = _parts(array)
    if not (parts.min(initial=0) >= -2 and parts.max(initial=0) <= 2):
        outside = parts[np.abs(parts) > 2]
        raise InvalidInput(f"{name} must have parts from −2 to 2, not {outside[0]:.6g}")
    return array


def bounded(name: str, array: ComplexArray, q: Q) -> ComplexArray:
    """Return the matrices `array` unchanged if the core can represent them safely.

    Raises `InvalidInput` if one has a spectral norm of 2 or more, once rounded to the format `q`.
    """
    # Rounding adds at most n/√2 LSB to the Frobenius norm, so most need not be rounded here.
    doubtful = ~(norms.frobenius(array) < 2 - array.shape[-1] * q.lsb)
    check_norm(name, on_grid(array[doubtful], q))
    return array


def check_norm(name: str, rounded: ComplexArray) -> None:
    """Raise `InvalidInput` if a matrix in `rounded` has a spectral norm of 2 or more.

    A smaller norm guarantees that every entry fits the core's number format.
    """
    norm = norms.largest_beyond(rounded, 2)
    if not norm < 2:
        raise InvalidInput(f"{name} must have a spectral norm below 2, not {norm:.6g}")


def hermitian(name: str, array: ComplexArray, q: Q) -> ComplexArray:
    """Return (X + X†)/2 of matrices X; refuse any that differs from X† by over half an LSB."""
    scratch = np.conj(np.swapaxes(array, -1, -2), order="C")
    scratch -= array
    parts = _parts(scratch)
    # Parts are cheaper than moduli, and a modulus is less than twice its larger part.
    if not max(parts.max(initial=0), -parts.min(initial=0)) <= q.lsb / 4:
        checks.hermitian(name, array, q.lsb / 2)
    np.conj(np.swapaxes(array, -1, -2), out=scratch)
    scratch += array
    parts *= 0.5
    return scratch


def density_matrix(name: str, value: object, q: Q, *sizes: int) -> ComplexArray:
    """Validate `value` as density matrices, and return their Hermitian part.

    After rounding to the format `q`, the trace must be within 4 LSB of 1, and no eigenvalue may be
    below −4 LSB.
    """
    array = hermitian(name, matrices(name, value, *sizes), q)
    rounded = on_grid(array, q)
    traces = trace(rounded).real
    off = np.abs(traces - 1)
    if not np.all(off <= TOLERANCE * q.lsb):
        raise InvalidInput(f"{name} must have trace 1, not {traces.flat[np.argmax(off)]:.6g}")
    if array.shape[-1] == 2:
        lowest = float(np.min(lowest_eigenvalue(rounded), initial=0.0))
    else:
        doubtful = ~norms.is_positive_definite(rounded + TOLERANCE * q.lsb * np.eye(4))
        lowest = float(np.linalg.eigvalsh(rounded[doubtful]).min()) if doubtful.any() else 0.0
    if not lowest >= -TOLERANCE * q.lsb:
        raise InvalidInput(f"{name} must not have negative eigenvalues, found {lowest:.6g}")
    return array


def contraction(name: str, value: object, q: Q) -> ComplexArray:
    """Validate `value` as operators (..., 4, 4) with a spectral norm of at most 1 + 4 LSB."""
    array, limit = matrices(name, value, 4), 1 + TOLERANCE * q.lsb
    norm = norms.largest_beyond(on_grid(array, q), limit)
    if not norm <= limit:
        raise InvalidInput(f"{name} must have a spectral norm of at most 1, not {norm:.6g}")
    return array


def check_reduced(name: str, array: ComplexArray, keep: int, q: Q) -> None:
    """Raise `InvalidInput` if a partial trace of the 4×4 matrices `array` might overflow the core.

    The matrices are rounded to the fixed-point format `q`, and reduced to the qubit `keep`. Each
    result must have a spectral norm below 2, which guarantees that its entries fit the format.
    """
    reduced = partial_trace(on_grid(array, q), keep)
    check_norm(f"the partial trace of {name}", reduced)


def pairs(name: str, value: object, loaded: int) -> IntArray:
    """Return `value` as an array (m, 2) of agent numbers, or raise `InvalidInput`.

    Each row must name two different agents, among the `loaded` ones whose states the device holds.
    """
    array = checks.numbered(name, checks.rows(name, value, 2), loaded, RESIDENT)
    return checks.different(name, array)


def broadcast(*arrays: ComplexArray) -> tuple[tuple[ComplexArray, ...], tuple[int, ...]]:
    """Broadcast arrays of matrices (..., n, n) against each other, and flatten them to (m, n, n).

    Returns the flattened arrays, and the broadcast shape of the leading axes.
    """
    try:
        lead = np.broadcast_shapes(*(x.shape[:-2] for x in arrays))
    except ValueError:
        shapes = ", ".join(str(x.shape) for x in arrays)
        raise InvalidInput(f"leading axes do not broadcast: {shapes}") from None
    batches = tuple(
        np.broadcast_to(x, (*lead, *x.shape[-2:])).reshape(-1, *x.shape[-2:]) for x in arrays
    )
    return batches, lead


def on_grid(array: ComplexArray, q: Q) -> ComplexArray:
    """Round real and imaginary parts to multiples of an LSB, without clipping them."""
    parts = np.rint(_parts(array) * 2.0**q.f) * q.lsb
    return parts.view(np.complex128)[..., 0]


def integers(array: ComplexArray, q: Q) -> IntArray:
    """Round complex matrices (..., n, n) to the fixed-point format `q`, as raw integers.

    The result is (..., n, n, 2), with the real and imaginary parts on the last axis.
    """
    return q.quantise(_parts(array))


def length(array: ComplexArray) -> FloatArray:
    """Return the Bloch vector's length for each Hermitian matrix (..., 2, 2).

    It equals the difference between the matrix's two eigenvalues.
    """
    z = array[..., 0, 0].real - array[..., 1, 1].real
    return np.asarray(np.hypot(z, 2 * np.abs(array[..., 0, 1])))


def lowest_eigenvalue(array: ComplexArray) -> FloatArray:
    """Return the lower eigenvalue of each Hermitian matrix (..., 2, 2)."""
    return np.asarray((trace(array).real - length(array)) / 2)


def _parts(array: ComplexArray) -> FloatArray:
    """View complex numbers as (real, imaginary) pairs, (..., 2), without a copy if possible."""
    return np.ascontiguousarray(array, dtype=np.complex128)[..., None].view(np.float64)
