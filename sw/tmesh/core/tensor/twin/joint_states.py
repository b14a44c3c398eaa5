"""Kernels for `matrices.check_joint_state`, and for the conversions of `joint_states`."""

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.operands import joint_states as plain
from tmesh.core.tensor.operands.joint_states import FORMAT, GUARD_BITS, count_qubits
from tmesh.core.tensor.operands.matrices import MatrixOperand, find_state_limit

#: A state this close to a limit is in doubt, since the kernel rounds differently from NumPy.
_MARGIN = 1e-9

#: A call on more entries than this releases the GIL.
_MANY_ENTRIES = 1 << 16

#: The elimination works on so many neighbours in a row at once.
_WIDTH = 8
_NEIGHBOURS = ir.VectorType(FLOAT, _WIDTH)


def round_states(x: MatrixOperand) -> IntArray | None:
    """Do the work of `Rounding.round_joint_states`, or return None at any doubt."""
    given = np.ascontiguousarray(x.flatten(x.array))
    count, size, _ = given.shape
    qubits = count_qubits(size)
    tensors = np.empty((count, *[4] * qubits), dtype=np.int64)
    limits = x.q.lsb / 4, find_state_limit(x.q) - _MARGIN
    scratch = np.empty(2 * size * (size + _WIDTH) + _WIDTH), np.empty(3 * size * size)
    arrays = *plain.list_entries(qubits), given.view(np.float64), *scratch, tensors.reshape(-1)
    is_doubtful = _round(count, qubits, *limits, *arrays, is_long=given.size > _MANY_ENTRIES)
    return None if is_doubtful else tensors


def convert_states(tensors: IntArray) -> ComplexArray:
    """Do the work of `joint_states.convert_states`."""
    qubits = tensors.ndim - 1
    places, scales = plain.list_numbers(qubits)
    numbers = np.ascontiguousarray(tensors).reshape(len(tensors), len(places))
    x = np.empty((len(tensors), 1 << qubits, 1 << qubits), dtype=np.complex128)
    arrays = places, scales, numbers, np.empty(len(places)), x.view(np.float64)
    _convert(len(x), qubits, *arrays, is_long=x.size > _MANY_ENTRIES)
    return x


@EmittedKernel
def _round(code: Routine, *symbols: Symbol) -> None:
    """Fill the `tensors`. Return nonzero at the first state that is in doubt."""
    count, qubits, skew, limit, places, signs, given, planar, sums, tensors = symbols
    planes = _Planes(code.shift_one(qubits), planar)
    size = planes.size * planes.size
    state = sums.skip(size)
    with code.loop(0, count * size, size) as start:
        code.return_if(_symmetrise(code, skew, given.skip(start * 2), state, planes))
        _check_state(code, limit, planes)
        with code.loop(0, size) as n:
            entry = state.skip(places[n] * 2)
            sums[n] = round((entry.load(0) + entry.load(1)) * 2.0 ** (FRACTION + GUARD_BITS))
        _add_butterflies(code, qubits, size, sums)
        with code.loop(0, size) as n:
            tensors[start + n] = round(sums.load(n) * signs.load(n) * 2.0**-GUARD_BITS)
            number = tensors[start + n]
            _return_unless(code, (number > FORMAT.min - 1) & (number < FORMAT.max + 1))


class _Planes:
    """The real and the imaginary parts of a matrix. Each row has room for whole vectors."""

    def __init__(self, size: Symbol, memory: Symbol) -> None:
        self.size = size
        self._pitch = (size + _WIDTH) & -_WIDTH
        self._real = memory.align()
        with size.code.loop(0, size * self._pitch * 2, _WIDTH) as n:
            self._real.skip(n).view(_NEIGHBOURS)[0] = 0

    def locate(self, row: Symbol, column: Symbol) -> tuple[Symbol, Symbol]:
        """Return both parts' arrays from an entry on."""
        real = self._real.skip(row * self._pitch + column)
        return real, real.skip(self.size * self._pitch)


def _symmetrise(code: Routine, skew: Symbol, x: Symbol, state: Symbol, planes: _Planes) -> Symbol:
    """Write (X + X†)/2 to `state` and to the `planes`.

    Returns nonzero if a part is large or NaN, or if X − X† reaches `skew`.
    """
    size = planes.size
    doubts = code.allocate(INT64)
    doubts[0] = 0
    with code.loop(0, size) as row, code.loop(row, size) as column:
        upper = (row * size + column) * 2
        lower = (column * size + row) * 2
        for part, sign in enumerate((1, -1)):
            own = x.load(upper + part)
            mirrored = x.load(lower + part) * sign
            is_good = (abs(own) < 1.5) & (abs(own - mirrored) < skew)
            doubts[0] |= ~is_good
            mean = (own + mirrored) * 0.5
            state[lower + part] = mean * sign
            state[upper + part] = mean
            planes.locate(row, column)[part][0] = mean
    return doubts[0]


def _check_state(code: Routine, limit: Symbol, planes: _Planes) -> None:
    """Return from the kernel unless the trace and the eigenvalues are within their `limit`.

    It eliminates in the upper triangle. A vector may start left of the diagonal, but the stale
    numbers there reach no pivot.
    """
    size, trace = planes.size, code.allocate(FLOAT)
    trace[0] = 0
    with code.loop(0, size) as row:
        diagonal, _ = planes.locate(row, row)
        trace[0] = trace.load(0) + diagonal.load(0)
        diagonal[0] = diagonal.load(0) + limit
    _return_unless(code, trace.load(0) < limit + 1)
    with code.loop(0, size) as k:
        pivot = planes.locate(k, k)[0].load(0)
        _return_unless(code, pivot > 0)
        inverse = Symbol(code, FLOAT(1)) / pivot
        with code.loop(k + 1, size) as row:
            a, b = (part.load(0) * inverse for part in planes.locate(k, row))
            with code.loop(row & -_WIDTH, size, _WIDTH) as column:
                c, d = (part.view(_NEIGHBOURS)[0] for part in planes.locate(k, column))
                real, imaginary = (part.view(_NEIGHBOURS) for part in planes.locate(row, column))
                # Subtract (a − ib)(c + id).
                real[0] = real[0] - c * a - d * b
                imaginary[0] = imaginary[0] - d * a + c * b


def _return_unless(code: Routine, condition: Symbol) -> None:
    code.return_if(Symbol(code, code.convert(~condition, INT64)))


@EmittedKernel
def _convert(code: Routine, *symbols: Symbol) -> None:
    count, qubits, places, scales, tensors, sums, states = symbols
    order = code.shift_one(qubits)
    size = order * order
    with code.loop(0, count * size, size) as start:
        with code.loop(0, size) as n:
            sums[n] = scales.load(n) * tensors[start + n] + 0  # the sum turns −0 into 0
        _add_butterflies(code, qubits, size, sums)
        with code.loop(0, order) as row, code.loop(0, order) as column:
            own = sums.load(places[row * order + column])
            mirrored = sums.load(places[column * order + row])
            entry = states.skip((start + row * order + column) * 2)
            entry[0] = own + mirrored
            entry[1] = own - mirrored


def _add_butterflies(code: Routine, qubits: Symbol, size: Symbol, numbers: Symbol) -> None:
    """Replace the last two numbers of each line of a tensor by their sum and their difference."""
    with code.loop(0, qubits) as axis:
        stride = code.shift_one(axis * 2)
        with code.loop(0, size >> 2) as line:
            first = numbers.skip(line + (line & -stride) * 3 + stride * 2)
            a, b = first.load(0), first.load(stride)
            first[0] = a + b
            first[stride] = a - b
