"""Executes a command on one matrix, such as KRON or EVOLVE, by the blocks' golden models."""

import dataclasses

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import BoolArray, IntArray, Q, any_flag, round_shift, saturate
from tmesh.core.tensor.golden import entropy, jacobi
from tmesh.core.tensor.golden.algebra import identity
from tmesh.core.tensor.golden.fixed import evolve, square
from tmesh.core.tensor.golden.kronecker import kron
from tmesh.core.tensor.golden.mac import operator_mac
from tmesh.core.tensor.golden.normalise import Normalised
from tmesh.core.tensor.golden.partial_trace import partial_trace
from tmesh.support.errors import InvalidInput


@dataclasses.dataclass(frozen=True)
class Reply:
    """The core's answer to a batch of matrix operations; fields that are not computed are zero.

    `y` is (..., 4, 4, 2), with real and imaginary parts on the last axis. It is the 4×4 result, or
    holds two 2×2 states as its diagonal blocks. `values` (..., 4) are the input's eigenvalues.

    The other fields have one entry for each operation. `weight` is the result's trace before it was
    normalised. `saturated` flags an overflow, and `vanished` a trace too small to divide by.
    """

    y: IntArray
    weight: IntArray
    values: IntArray
    entropy: IntArray
    saturated: BoolArray
    vanished: BoolArray


def block_diagonal(a: IntArray, b: IntArray) -> IntArray:
    """Return 4×4 matrices with the 2×2 matrices `a` and `b` as their diagonal blocks.

    `a` and `b` are (..., 2, 2, 2), with real and imaginary parts on the last axis.
    """
    a, b = np.broadcast_arrays(a, b)
    x = np.zeros((*a.shape[:-3], 4, 4, 2), dtype=np.int64)
    x[..., :2, :2, :] = a
    x[..., 2:, 2:, :] = b
    return x


def execute(opcode: Opcode, u: IntArray, x: IntArray, f: int) -> Reply:
    """Execute one matrix operation of the core on a batch; return the results and their flags.

    `u` is the operator, and `x` the matrix to work on. Both are (..., 4, 4, 2), with real and
    imaginary parts on the last axis. An operation on two qubit states finds them in the two
    diagonal 2×2 blocks of `x`.

    Raises ``ValueError`` for operands that are not integers of Q(2, f).
    """
    u, x = check_operand("u", u, f), check_operand("x", x, f)
    a, b = x[..., :2, :2, :], x[..., 2:, 2:, :]
    zeros = np.zeros(x.shape[:-3], dtype=np.int64)
    blank = Reply(
        y=np.zeros_like(x),
        weight=zeros,
        values=np.zeros((*zeros.shape, 4), dtype=np.int64),
        entropy=zeros,
        saturated=zeros == 1,
        vanished=zeros == 1,
    )
    match opcode:
        case Opcode.EVOLVE | Opcode.SQUARE:
            return reply_to_step(evolve(u, a, b, f) if opcode == Opcode.EVOLVE else square(a, f))
        case Opcode.KRON:
            y, saturated = kron(a, b, f, fine=False)
        case Opcode.CONJUGATE | Opcode.JOINT:
            if opcode == Opcode.JOINT:
                x, k_flag = kron(a, b, f, fine=False)
            full, t_flag = operator_mac(u, x, u, f, hermitian=True)
            y, y_flag = round_joint(full, f)
            saturated = t_flag | y_flag | (k_flag if opcode == Opcode.JOINT else False)
        case Opcode.PARTIAL_TRACE:
            eye = identity(4, f)
            full, t_flag = operator_mac(eye, x, eye, f, hermitian=True)  # exact: Y = X, Hermitian
            traces = block_diagonal(partial_trace(full, 0), partial_trace(full, 1))
            y, saturated = round_joint(traces, f)
        case _:
            return _solve_eigensystem(opcode, x, f, blank)
    return dataclasses.replace(blank, y=y, saturated=saturated)


def reply_to_step(step: Normalised) -> Reply:
    """Return the reply that holds the two states of a `step`."""
    y = block_diagonal(step.states[..., 0, :, :, :], step.states[..., 1, :, :, :])
    no_values, no_entropy = np.zeros((*step.weight.shape, 4), np.int64), np.zeros_like(step.weight)
    return Reply(y, step.weight, no_values, no_entropy, step.saturated, step.vanished)


def check_operand(name: str, value: IntArray, f: int) -> IntArray:
    """Return the matrices `value` (..., 4, 4, 2) of Q(2, f) as int64, or raise ``ValueError``."""
    array = Q(2, f).fitting(name, value, " (..., 4, 4, 2)")
    if array.ndim < 3 or array.shape[-3:] != (4, 4, 2):
        raise InvalidInput(f"{name} must be integers (..., 4, 4, 2), not of shape {array.shape}")
    return array


def round_joint(y: IntArray, f: int) -> tuple[IntArray, BoolArray]:
    """Round matrices with 2f fraction bits to Q(2, f); return them with their overflow flags."""
    rounded, flag = saturate(round_shift(y, f), f + 2)
    return rounded, any_flag(flag, (-1, -2, -3))


def _solve_eigensystem(opcode: Opcode, x: IntArray, f: int, blank: Reply) -> Reply:
    n = 2 if opcode in (Opcode.EIGENVALUES_2, Opcode.EIGENVECTORS_2) else 4
    vectors = opcode in (Opcode.EIGENVECTORS_2, Opcode.EIGENVECTORS_4)
    spectrum = jacobi.eigh(x[..., :n, :n, :], f, vectors=vectors)
    y = blank.y.copy()
    if spectrum.vectors is not None:
        y[..., :n, :n, :] = jacobi.to_format(spectrum.vectors, f)[0]
    rounded, flags = jacobi.to_format(spectrum.values, f)
    values = blank.values.copy()
    values[..., :n] = rounded
    return dataclasses.replace(
        blank,
        y=y,
        values=values,
        entropy=entropy.entropy(spectrum.values, f),
        saturated=spectrum.saturated | any_flag(flags, (-1,)),
    )
