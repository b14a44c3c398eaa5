"""The two-body datapath's commands of `golden.operations`, on raw integers."""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.compiler.tracing import BatchRow, Real, for_each_row
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.twin import formulas
from tmesh.core.tensor.twin.formulas import (
    ZERO,
    Matrix,
    block_diagonal,
    list_parts,
    narrow,
    read_matrix,
    scale,
)


def execute(opcode: Opcode, u: IntArray, x: IntArray, f: int) -> operations.Reply:
    """Answer a command for the operands `u` and `x`. Both are (m, 4, 4, 2), and within Q(2, f)."""
    y, notes = np.empty(x.shape, dtype=np.int64), np.empty((len(x), 3), dtype=np.int64)
    tables = (u, x, y) if opcode in (Opcode.CONJUGATE, Opcode.EVOLVE) else (x, y)
    _KERNELS[opcode](2.0**f, *(to_plain(table).reshape(-1, 32) for table in tables), notes)
    weight, saturated, vanished = notes.T
    values, entropy = np.zeros((len(x), 4), dtype=np.int64), np.zeros_like(weight)
    return operations.Reply(y, weight.copy(), values, entropy, saturated != 0, vanished != 0)


@for_each_row
def _kron(one: Real, x: BatchRow, y: BatchRow, notes: BatchRow) -> Real:
    a, b = _read_blocks(x)
    return _reply(y, notes, *narrow(formulas.kron(scale(a, 1 / one), b), one))


@for_each_row
def _conjugate(one: Real, u: BatchRow, x: BatchRow, y: BatchRow, notes: BatchRow) -> Real:
    operator = scale(read_matrix(u, 4), 1 / one)
    return _reply(y, notes, *formulas.conjugate(operator, read_matrix(x, 4), one))


@for_each_row
def _partial_trace(one: Real, x: BatchRow, y: BatchRow, notes: BatchRow) -> Real:
    traces = block_diagonal(*formulas.partial_traces(read_matrix(x, 4)))
    return _reply(y, notes, *narrow(traces, one))


@for_each_row
def _evolve(one: Real, u: BatchRow, x: BatchRow, y: BatchRow, notes: BatchRow) -> Real:
    a, b = _read_blocks(x)
    states, weight, saturated, vanished = formulas.evolve(
        scale(read_matrix(u, 4), 1 / one), a, b, one
    )
    return _reply(y, notes, block_diagonal(*states), saturated, weight, vanished)


@for_each_row
def _square(one: Real, x: BatchRow, y: BatchRow, notes: BatchRow) -> Real:
    states, weight, saturated, vanished = formulas.square(_read_blocks(x)[0], one)
    return _reply(y, notes, block_diagonal(*states), saturated, weight, vanished)


def _read_blocks(row: BatchRow) -> tuple[Matrix, Matrix]:
    x = read_matrix(row, 4)
    return [line[:2] for line in x[:2]], [line[2:] for line in x[2:]]


def _reply(
    y: BatchRow,
    notes: BatchRow,
    result: Matrix,
    saturated: Real,
    weight: Real = ZERO,
    vanished: Real = ZERO,
) -> Real:
    y.write(list_parts(result))
    notes.write([weight, saturated, vanished])
    return saturated


_KERNELS = {
    Opcode.KRON: _kron,
    Opcode.CONJUGATE: _conjugate,
    Opcode.PARTIAL_TRACE: _partial_trace,
    Opcode.EVOLVE: _evolve,
    Opcode.SQUARE: _square,
}
