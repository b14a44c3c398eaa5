"""The passes for `kron` and `partial_trace` beyond two qubits, with the bits of `calls.blocks`.

They take one matrix after the other, and a vector holds two neighbours in a row. The Frobenius norm
screens each matrix. It bounds the spectral norm, and is at most 1 for a density matrix.
"""

from typing import Any

from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.tensor.operands.joint_states import SIZES
from tmesh.core.tensor.twin.screening import MARGIN

_ENTRY, _TWO_ENTRIES = ir.VectorType(FLOAT, 2), ir.VectorType(FLOAT, 4)

#: Below this squared norm, no entry of a product rounds to 2.
_SAFE_PRODUCT = 3.9

#: Below this squared norm, no sum of two entries reaches 2.
_SAFE_SUMS = 1.9


@EmittedKernel
def kron(code: Routine, *symbols: Symbol) -> Symbol:
    """Write the products y = a ⊗ b of matrices with the sizes `left` and `right`."""
    one, left, right, rows, a, b, y, marks = symbols
    room = SIZES[-2] ** 2 // 2
    first, second, turned = (code.allocate(_TWO_ENTRIES, room) for _ in range(3))
    lsb, vectors, doubts = _invert(one), right >> 1, code.allocate(INT64)
    doubts[0] = 0
    with code.loop(0, rows) as row:
        factors = a.skip(row * left * left * 2), b.skip(row * right * right * 2)
        a_square = _round_factor(factors[0], left, one, first)
        b_square = _round_factor(factors[1], right, one, second)
        is_safe = a_square < _SAFE_PRODUCT
        is_safe &= (b_square < _SAFE_PRODUCT) & (a_square * b_square < _SAFE_PRODUCT)
        marks[row] = _count(~is_safe)
        doubts[0] += marks[row]
        with code.loop(0, right * vectors) as n:  # i times b
            swapped = code.shuffle(second[n].value, second[n].value, (1, 0, 3, 2))
            turned[n] = Symbol(code, swapped) * Symbol(code, _TWO_ENTRIES([-1.0, 1.0] * 2))
        product = y.view(_TWO_ENTRIES).skip(row * left * left * right * vectors)
        with code.loop(0, left) as i, code.loop(0, left) as j:
            entry = first.view(FLOAT).skip((i * left + j) * 2)
            re, im = (_broadcast(entry.load(part) * lsb) for part in (0, 1))
            with code.loop(0, right) as k:
                target = product.skip(((i * right + k) * left + j) * vectors)
                with code.loop(0, vectors) as n:
                    place = k * vectors + n
                    target[n] = round(re * second[place] + im * turned[place]) * lsb + 0.0
    return doubts[0]


@EmittedKernel
def partial_trace(code: Routine, *symbols: Symbol) -> Symbol:
    """Write the partial traces y of matrices x with that `size`.

    The pass sums over so many qubits, and `bits` has the value of each one's bit in an index.
    """
    one, size, qubits, bits, memory, rows, x, y, marks = symbols
    small, lsb, doubts = size >> qubits, _invert(one), code.allocate(INT64)
    doubts[0] = 0
    entries, is_safe = memory.view(_ENTRY), code.allocate(ir.IntType(1))
    with code.loop(0, rows) as row:
        given = x.skip(row * size * size * 2)
        skew, square = _round_hermitian(given, size, one, memory)
        limit = one * one * _SAFE_SUMS
        is_safe[0] = (skew * one * one < (1 - MARGIN) / 4) & (square < limit)
        with code.loop(0, qubits) as level:
            square = _trace_qubit(entries, size >> level, bits[level])
            is_safe[0] = is_safe.load(0) & (square < limit)
        marks[row] = _count(~is_safe.load(0))
        doubts[0] += marks[row]
        with code.loop(0, small * small) as n:
            y.view(_ENTRY)[row * small * small + n] = entries[n] * lsb + 0.0
    return doubts[0]


class _SumOfSquares:
    """Emits the sum of the squares of all lanes of some vectors."""

    def __init__(self, code: Routine, vector: Any) -> None:
        self._lanes = code.allocate(vector)
        self._lanes[0] = 0.0

    def add(self, first: Symbol, second: Symbol | None = None) -> None:
        squares = first * first if second is None else first * first + second * second
        self._lanes[0] += squares

    @property
    def total(self) -> Symbol:
        code, lanes = self._lanes.code, self._lanes[0].value
        return Symbol(
            code, code.call(f"vector.reduce.fadd.v{lanes.type.count}f64", FLOAT(0), lanes)
        )


def _round_factor(x: Symbol, size: Symbol, one: Symbol, steps: Symbol) -> Symbol:
    """Round a matrix to `steps` of its format, and return its squared norm."""
    square = _SumOfSquares(x.code, _TWO_ENTRIES)
    with x.code.loop(0, size * size >> 1) as n:
        steps[n] = rounded = round(x.view(_TWO_ENTRIES)[n] * one)
        square.add(rounded)
    return square.total / (one * one)


def _round_hermitian(x: Symbol, size: Symbol, one: Symbol, steps: Symbol) -> tuple[Symbol, Symbol]:
    """Round (X + X†)/2 to `steps`, by 2×2 blocks. Return bounds on two squares.

    They are those of an entry of X − X†, and of the result's norm.
    """
    code, half = x.code, _broadcast(one * 0.5)
    skew, square = _SumOfSquares(code, _TWO_ENTRIES), _SumOfSquares(code, _TWO_ENTRIES)

    def locate(matrix: Symbol, i: Symbol, j: Symbol) -> list[Symbol]:
        return [matrix.skip(((i + n) * size + j) * 2).view(_TWO_ENTRIES) for n in (0, 1)]

    def find_adjoint(upper: Symbol, lower: Symbol) -> list[Symbol]:
        signs = Symbol(code, _TWO_ENTRIES([1.0, -1.0] * 2))
        columns = (code.shuffle(upper.value, lower.value, (n, n + 1, n + 4, n + 5)) for n in (0, 2))
        return [Symbol(code, column) * signs for column in columns]

    with code.loop(0, size, 2) as i, code.loop(i, size, 2) as j:
        own = [line[0] for line in locate(x, i, j)]
        mirrored = find_adjoint(*(line[0] for line in locate(x, j, i)))
        skew.add(own[0] - mirrored[0], own[1] - mirrored[1])
        means = [round((a + b) * half) for a, b in zip(own, mirrored, strict=True)]
        lines = *locate(steps, i, j), *locate(steps, j, i)
        for line, mean in zip(lines, (*means, *find_adjoint(*means)), strict=True):
            line[0] = mean
        square.add(*means)
        with code.when(j > i):
            square.add(*means)
    return skew.total, square.total


def _trace_qubit(entries: Symbol, size: Symbol, bit: Symbol) -> Symbol:
    """Sum over the qubit of a `bit` in place, and return the result's squared norm."""
    code, small = entries.code, size >> 1
    square = _SumOfSquares(code, _ENTRY)
    with code.loop(0, small) as i:
        line = entries.skip((i + (i & -bit)) * size)
        other = line.skip(bit * size + bit)
        with code.loop(0, small) as j:
            column = j + (j & -bit)
            entries[i * small + j] = total = line[column] + other[column]
            square.add(total)
    return square.total


def _broadcast(number: Symbol) -> Symbol:
    return Symbol(number.code, number.code.convert(number, _TWO_ENTRIES))


def _invert(number: Symbol) -> Symbol:
    return Symbol(number.code, FLOAT(1)) / number


def _count(condition: Symbol) -> Symbol:
    return Symbol(condition.code, condition.code.builder.zext(condition.value, INT64))
