"""Kernels for `operands.check_joint_state`, and for the conversions of `joint.states`."""

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.joint import states as plain
from tmesh.core.tensor.joint.states import FORMAT, GUARD_BITS, count_qubits
from tmesh.core.tensor.operands import MatrixOperand, find_state_limit

#: A state this close to a limit is in doubt, since the kernel rounds differently from NumPy.
_MARGIN = 1e-9

#: A call on more entries than this releases the GIL.
_MANY_ENTRIES = 1 << 16

#: The elimination works on so many neighbours in a row at once.
_WIDTH = 8
_NEIGHBOURS = ir.VectorType(FLOAT, _WIDTH)


def check_states(x: MatrixOperand) -> ComplexArray:
    """Return ``x.check()`` as a batch (m, n, n). Only a doubtful operand takes that slower way."""
    given = np.ascontiguousarray(x.flatten(x.array))
    count, size, _ = given.shape
    states = np.empty_like(given)
    limits = x.q.lsb / 4, find_state_limit(x.q) - _MARGIN
    scratch = np.empty(2 * size * (size + _WIDTH) + _WIDTH)
    arrays = given.view(np.float64), states.view(np.float64), scratch
    is_doubtful = _check(count, size, *limits, *arrays, is_long=given.size > _MANY_ENTRIES)
    return x.flatten(x.check()) if is_doubtful else states


def round_states(x: ComplexArray) -> IntArray:
    """Do the work of `joint.states.round_states`."""
    qubits = count_qubits(x.shape[-1])
    places, signs = plain.list_entries(qubits)
    tensors = np.empty((len(x), len(places)), dtype=np.int64)
    arrays = places, signs, np.ascontiguousarray(x).view(np.float64), np.empty(len(places)), tensors
    if _round(len(x), qubits, *arrays, is_long=x.size > _MANY_ENTRIES):
        return plain.round_states(x)  # this names the overflow
    return tensors.reshape(len(x), *[4] * qubits)


def convert_states(tensors: IntArray) -> ComplexArray:
    """Do the work of `joint.states.convert_states`."""
    qubits = tensors.ndim - 1
    places, scales = plain.list_numbers(qubits)
    numbers = np.ascontiguousarray(tensors).reshape(len(tensors), len(places))
    x = np.empty((len(tensors), 1 << qubits, 1 << qubits), dtype=np.complex128)
    arrays = places, scales, numbers, np.empty(len(places)), x.view(np.float64)
    _convert(len(x), qubits, *arrays, is_long=x.size > _MANY_ENTRIES)
    return x


@EmittedKernel
def _check(code: Routine, *symbols: Symbol) -> None:
    """Write each state's (X + X†)/2. Return nonzero at the first one that is in doubt."""
    count, size, skew, limit, given, states, scratch = symbols
    planes = _Planes(size, scratch)
    trace = code.allocate(FLOAT)
    with code.loop(0, count) as number:
        start = number * size * size * 2
        code.return_if(_symmetrise(code, skew, given.skip(start), states.skip(start), planes))
        trace[0] = 0
        with code.loop(0, size) as row:
            diagonal, _ = planes.locate(row, row)
            trace[0] = trace.load(0) + diagonal.load(0)
            diagonal[0] = diagonal.load(0) + limit
        _return_unless(code, trace.load(0) < limit + 1)
        _eliminate(code, planes)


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


def _eliminate(code: Routine, planes: _Planes) -> None:
    """Eliminate in the upper triangle. Return from the kernel unless all pivots are positive.

    A vector may start left of the diagonal. The stale numbers there reach no pivot.
    """
    size = planes.size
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
def _round(code: Routine, *symbols: Symbol) -> None:
    """Fill the `tensors`. Return nonzero at a number beyond the format."""
    count, qubits, places, signs, states, sums, tensors = symbols
    size = code.shift_one(qubits * 2)
    with code.loop(0, count * size, size) as start:
        with code.loop(0, size) as n:
            entry = states.skip((start + places[n]) * 2)
            sums[n] = round((entry.load(0) + entry.load(1)) * 2.0 ** (FRACTION + GUARD_BITS))
        _add_butterflies(code, qubits, size, sums)
        with code.loop(0, size) as n:
            tensors[start + n] = round(sums.load(n) * signs.load(n) * 2.0**-GUARD_BITS)
            number = tensors[start + n]
            _return_unless(code, (number > FORMAT.min - 1) & (number < FORMAT.max + 1))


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
