"""The exact checks of a device's operands. They alone refuse a matrix, and name its fault.

A device rounds its operands to multiples of one LSB, so the limits apply to the rounded values. In
a long batch, these checks see only the matrices that `tmesh.core.tensor.twin.screening` doubts.
"""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.golden.reference import partial_trace, trace
from tmesh.core.tensor.operands import norms
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: LSBs by which one rounding may move a trace, an eigenvalue or a norm. No limit is tighter.
TOLERANCE = 4

#: How far many roundings may have moved a state's trace from 1, or an eigenvalue below 0.
STATE_DRIFT = 2.0**-7

#: How far many roundings may have moved an operator's spectral norm above 1.
OPERATOR_DRIFT = 2.0**-10

#: The exponents κ that a purification ρ^κ/Tr ρ^κ may have.
KAPPAS = (1, 2, 4, 8)

_COMPLEX = np.dtype(np.complex128)

_SCALE = "scale it down, and the results up"
_NORMALISE = "normalise it by dividing by its trace"
_SHRINK = "divide it by its norm, or take the nearest unitary"


class MatrixOperand(NamedTuple):
    """An argument's matrices, of the right type and shape. Their numbers are not checked yet."""

    name: str
    array: ComplexArray  #: (..., n, n)
    q: Q
    rule: "Rule"
    lead: tuple[int, ...]  #: the leading axes of the call's results, to which `array` broadcasts
    #: Whether these states are valid in float64, so that only the core's rounding has moved them.
    is_trusted: bool = False

    @property
    def rows(self) -> int:
        """The number of matrices in the call's batch."""
        return math.prod(self.lead)

    @property
    def order(self) -> int:
        """The n of these n×n matrices."""
        return self.array.shape[-1]

    @property
    def is_shared(self) -> bool:
        """Whether one matrix serves the whole batch."""
        return self.array.size == self.order**2

    def check(self) -> ComplexArray:
        """Return the matrices (..., n, n) to compute with, or raise `InvalidInput`."""
        return self.rule(self)

    def flatten(self, array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Broadcast an `array` with this argument's leading axes to the batch, as (rows, ...).

        A shared matrix is not copied: its first stride is 0.
        """
        entry = array.shape[self.array.ndim - 2 :]
        if array.shape != self.lead + entry:
            array = np.broadcast_to(array, self.lead + entry)
        return array.reshape(-1, *entry)

    def name_first(self, faults: BoolArray) -> str:
        """Name the first matrix that `faults` marks in this argument or the batch, as ``x[3]``."""
        shape = np.array(self.array.shape[:-2], dtype=np.int64)
        index = np.argwhere(faults)[0]
        return f"{self.name}{(index[len(index) - len(shape) :] % shape).tolist() or ''}"


#: A function that checks the numbers of an operand, and returns the matrices to compute with.
Rule = Callable[[MatrixOperand], ComplexArray]


def convert(name: str, value: Any) -> ComplexArray:
    """Return the argument `name` as a C-contiguous array of complex numbers, of any shape.

    `States` that are such an array stay as they are, since kernels read only their memory.
    """
    is_array = type(value) is np.ndarray or isinstance(value, checks.PlainArray)
    if is_array and value.dtype is _COMPLEX and value.flags.c_contiguous:
        return value
    return np.asarray(checks.complexes_or_nan(name, value), order="C")


def read(name: str, array: ComplexArray, q: Q, rule: Rule, *sizes: int) -> MatrixOperand:
    """Check the shape of an argument's `array`, and attach the `rule` for its numbers."""
    check_size(name, array, rule, *sizes)
    return MatrixOperand(name, array, q, rule, array.shape[:-2])


def check_size(name: str, array: ComplexArray, rule: Rule, *sizes: int) -> int:
    """Return the n of matrices (..., n, n), which must be one of `sizes`."""
    shape = array.shape
    if len(shape) < 2 or shape[-1] not in sizes or shape[-2] != shape[-1]:
        checks.square(name, array, sizes, _suggest_shape(shape, rule, sizes))
    return shape[-1]


def _suggest_shape(shape: tuple[int, ...], rule: Rule, sizes: tuple[int, ...]) -> str:
    """Guess what an argument of a wrong `shape` holds, and say how to convert it."""
    *_, height, width = 1, 1, *shape
    if height == width and 3 in sizes:  # only the eigensolver takes that size
        return "numpy.linalg solves other sizes"
    if height == width > 2 and 64 in sizes:
        return "k qubits have the size 2^k, and the core joins up to six qubits"
    if height == width > 4 or height == width == 3:
        return (
            "this call works on one or two qubits"
            if 4 in sizes
            else "this call takes single qubits"
        )
    if rule is check_operator:
        return "a gate g on qubit 0 is np.kron(g, np.eye(2))" if height == width == 2 else ""
    if height == width == 2:
        return "kron joins two qubits"
    if height == width == 4:
        return "partial_trace reduces two qubits to one"
    if width == 3:
        return "tmesh.density converts Bloch vectors"
    is_ket = (height if width == 1 else width) in (2, 4, *sizes)
    return "the density matrix of a ket ψ is np.outer(ψ, ψ.conj())" if is_ket else ""


def broadcast(*arguments: MatrixOperand) -> list[MatrixOperand]:
    """Give all `arguments` of a call the leading axes to which they broadcast."""
    try:
        lead = np.broadcast_shapes(*(x.lead for x in arguments))
    except ValueError:
        shapes = ", ".join(f"{x.name} {x.array.shape}" for x in arguments)
        raise InvalidInput(f"leading axes do not broadcast: {shapes}") from None
    return [x._replace(lead=lead) for x in arguments]


def check_operator(u: MatrixOperand) -> ComplexArray:
    """Accept operators whose spectral norm exceeds 1 by at most `OPERATOR_DRIFT`."""
    _check_parts(u, _SHRINK)
    limit = 1 + max(OPERATOR_DRIFT, TOLERANCE * u.q.lsb)
    norm = norms.measure_beyond(on_grid(u.array, u.q), limit)
    _require(norm <= limit, u, "must have a spectral norm of at most 1, not", norm, _SHRINK)
    return u.array


def check_factor(x: MatrixOperand) -> ComplexArray:
    """Accept matrices with a spectral norm below 2, which guarantees that they fit the format."""
    _check_parts(x, _SCALE)
    _check_norm(x, on_grid(x.array, x.q))
    return x.array


def check_product(a: MatrixOperand, b: MatrixOperand) -> None:
    """Raise `InvalidInput` unless a ⊗ b has a spectral norm below 2. Check the factors first."""
    first, second = (norms.measure_spectral(on_grid(x.array, x.q)) for x in (a, b))
    norm = np.asarray(first * second)
    if (faults := ~(norm < 2)).any():
        raise InvalidInput(
            f"{a.name_first(faults)} ⊗ {b.name_first(faults)} must have a spectral norm below 2, "
            f"not {norm[faults][0]:.6g}: scale a factor down, and the result up"
        )


def check_hermitian(x: MatrixOperand) -> ComplexArray:
    """Accept Hermitian matrices with a spectral norm below 2, and return (X + X†)/2."""
    array = _symmetrise(x, _SCALE)
    _check_norm(x, on_grid(array, x.q))
    return array


def check_reducible(x: MatrixOperand, keep: int) -> ComplexArray:
    """Apply `check_hermitian` to 4×4 matrices, and to their reductions to the qubit `keep`."""
    array = check_hermitian(x)
    reduced = partial_trace(on_grid(array, x.q), keep)
    _check_norm(x._replace(name=f"the partial trace of {x.name}"), reduced)
    return array


def check_state(x: MatrixOperand) -> ComplexArray:
    """Accept density matrices whose trace and eigenvalues are off by at most `STATE_DRIFT`.

    Returns (X + X†)/2. That is divided by its trace if the trace misses 1 by over `TOLERANCE` LSB.
    """
    q, array = x.q, _symmetrise(x, _NORMALISE)
    rounded, limit = on_grid(array, q), find_state_limit(q)
    if x.is_trusted:
        limit = 7 / 8 / (x.order - 1)  # even then, no eigenvalue reaches 2
    traces = trace(rounded).real
    _require(np.abs(traces - 1) <= limit, x, "must have trace 1, not", traces, _NORMALISE)
    if (drifted := np.abs(traces - 1) > TOLERANCE * q.lsb).any():
        # The compiled pass adds the diagonal in the same order, and gets the same bits.
        gains = 1 / sum(array[drifted][:, i, i].real for i in range(x.order))
        array[drifted] *= np.reshape(gains, (-1, 1, 1))
        rounded[drifted] = on_grid(array[drifted], q)
    lowest = lowest_eigenvalue(rounded) if x.order == 2 else norms.find_below(rounded, -limit)
    remedy = "clip them to 0, and normalise it"
    _require(lowest >= -limit, x, "must not have negative eigenvalues, found", lowest, remedy)
    return array


def check_joint_state(x: MatrixOperand) -> ComplexArray:
    """Accept density matrices with any trace up to 1, within `STATE_DRIFT`. Return (X + X†)/2."""
    array = _symmetrise(x, _NORMALISE)
    if x.is_trusted:
        return array
    limit = find_state_limit(x.q)
    traces = trace(array).real
    _require(traces <= 1 + limit, x, "must have a trace of at most 1, not", traces, _NORMALISE)
    if not norms.are_above(array, -limit):
        lowest = np.linalg.eigvalsh(array).astype(np.float64)[..., 0]
        demand = "must not have negative eigenvalues, found"
        _require(lowest >= -limit, x, demand, lowest, "clip them to 0")
    return array


def find_state_limit(q: Q) -> float:
    """Return how far a state's trace and eigenvalues may be off in the format `q`."""
    return max(STATE_DRIFT, TOLERANCE * q.lsb)


def require_hermitian(x: MatrixOperand, skews: FloatArray, limits: FloatArray | float) -> None:
    """Raise `InvalidInput` if the `skews`, by which each X differs from X†, exceed their limits."""
    demand = "is not Hermitian: it differs from its adjoint by"
    _require(skews <= limits, x, demand, skews, "if that is noise, pass (X + X†)/2")


def _require(
    is_met: BoolArray, x: MatrixOperand, demand: str, values: FloatArray, remedy: str
) -> None:
    """Raise `InvalidInput` for the first matrix of `x` that fails a demand, with its value."""
    if not is_met.all():
        faults = ~is_met
        raise InvalidInput(f"{x.name_first(faults)} {demand} {values[faults][0]:.6g}: {remedy}")


def _check_parts(x: MatrixOperand, remedy: str) -> None:
    """Refuse real and imaginary parts beyond ±2. Huge ones would overflow in the later checks."""
    parts = _parts(x.array)
    if not (parts.min(initial=0) >= -2 and parts.max(initial=0) <= 2):
        outside = ~(np.abs(parts) <= 2)
        name, part = x.name_first(np.asarray(outside.any(axis=(-3, -2, -1)))), parts[outside][0]
        if not np.isfinite(part):
            raise InvalidInput(f"{name} holds {part}")
        raise InvalidInput(f"{name} must have parts from −2 to 2, not {part:.6g}: {remedy}")


def _check_norm(x: MatrixOperand, rounded: ComplexArray) -> None:
    norm = norms.measure_beyond(rounded, 2)
    _require(norm < 2, x, "must have a spectral norm below 2, not", norm, _SCALE)


def _symmetrise(x: MatrixOperand, remedy: str) -> ComplexArray:
    """Return (X + X†)/2; refuse a matrix X that differs from X† by over half an LSB."""
    _check_parts(x, remedy)
    scratch = np.conj(np.swapaxes(x.array, -1, -2), order="C")
    scratch -= x.array
    parts = _parts(scratch)
    # Parts are cheaper than moduli, and a modulus is less than twice its larger part.
    if not max(parts.max(initial=0), -parts.min(initial=0)) <= x.q.lsb / 4:
        require_hermitian(x, np.abs(scratch).max(axis=(-2, -1)), x.q.lsb / 2)
    np.conj(np.swapaxes(x.array, -1, -2), out=scratch)
    scratch += x.array
    parts *= 0.5
    return scratch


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
