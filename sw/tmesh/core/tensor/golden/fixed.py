"""The core's arithmetic in integer NumPy, equal to the gateware bit for bit.

A complex integer matrix is one int64 array with a last axis of 2 (real, imaginary part). A 2×2
matrix is (..., 2, 2, 2), a 4×4 one (..., 4, 4, 2). The format Q(i, f) has i integer bits, including
the sign, and f fraction bits.

The main operation applies a 4×4 operator U to two qubit states a and b. It computes Y = U(a⊗b)U†,
takes both partial traces Tr_i, and divides them by the weight p = Tr Y. The numerators of this
division are the Bloch components of each Tr_i. First, the numerators and p are scaled by the power
of two, 2^s, that brings p into [½, 1). The table shows where values are rounded:

===========  =====================  =======================================  ==================
value        format                 rounded                                  overflow
===========  =====================  =======================================  ==================
U, a, b      Q(2, f)                by the host, to f fraction bits          refused by the host
K = a ⊗ b    Q(1, f+1)              once, from the full product              clips, flagged
T = U K      Q(1, f+1)              once, from the full 4-term sum           clips, flagged
Y = T U†     2f+1 fraction bits     never (full width)                       cannot
Tr Y, Tr_i   2f+1 fraction bits     never (full width)                       cannot
numerators   Q(1, f+1), scaled      once, after scaling by 2^s (½ ≤ 2^s p)   clips, flagged
1/(2^s p)    f+2 fraction bits      truncated, from p truncated to f+5 bits  clips at 2 − 2^-(f+2)
results      Q(2, f)                once, from the full product              cannot
===========  =====================  =======================================  ==================

A result is a density matrix, whose entries hold half of each Bloch component. A component's
rounding error is therefore halved in the result.
"""

import dataclasses

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import BoolArray, IntArray, Q, any_flag, round_shift, saturate
from tmesh.core.tensor.golden import entropy, jacobi
from tmesh.support.errors import InvalidInput

#: The steps of Q(1, f+1) by which a value may exceed 1.0 and be clipped without a flag. Valid
#: operands can do so, since traces and norms may be 4 LSB off. Normalisation makes the clip
#: harmless.
SLACK = 64

#: The most fraction bits for which a step stays within int64, whatever its operands are.
MAX_FRACTION = 24


@dataclasses.dataclass(frozen=True)
class Normalised:
    """The result of `normalise`: groups of 2×2 density matrices, each divided by its trace.

    `states` has the shape (..., k, 2, 2, 2): k matrices per group, with real and imaginary parts on
    the last axis. It is in Q(2, f). The other fields have one entry per group. `weight` is the
    trace that each of its matrices had before the division. `saturated` flags an overflow, and
    `vanished` a trace too small to divide by.
    """

    states: IntArray
    weight: IntArray
    saturated: BoolArray
    vanished: BoolArray


def identity(n: int, f: int) -> IntArray:
    """Return the n×n identity in Q(2, f), as (n, n, 2) with real and imaginary parts last."""
    eye = np.zeros((n, n, 2), dtype=np.int64)
    eye[..., 0] = np.eye(n, dtype=np.int64) << f
    return eye


def complex_multiply(a: IntArray, b: IntArray, conjugate: bool = False) -> IntArray:
    """Multiply complex numbers (..., 2) without rounding: a·b, or a·b* with `conjugate`."""
    sign = -1 if conjugate else 1
    re = a[..., 0] * b[..., 0] - sign * a[..., 1] * b[..., 1]
    im = a[..., 1] * b[..., 0] + sign * a[..., 0] * b[..., 1]
    return np.stack([re, im], axis=-1)


def dagger(x: IntArray) -> IntArray:
    """Conjugate and transpose matrices (..., n, n, 2), with real and imaginary parts last."""
    return np.asarray(np.swapaxes(x, -2, -3) * np.array([1, -1]))


def matmul(a: IntArray, b: IntArray) -> IntArray:
    """Multiply integer matrices (..., n, n, 2), with real and imaginary parts last, exactly."""
    re = a[..., 0] @ b[..., 0] - a[..., 1] @ b[..., 1]
    im = a[..., 0] @ b[..., 1] + a[..., 1] @ b[..., 0]
    return np.stack([re, im], axis=-1)


def kron(a: IntArray, b: IntArray, f: int, fine: bool) -> tuple[IntArray, BoolArray]:
    """Return the Kronecker products a ⊗ b of 2×2 matrices, and an overflow flag for each.

    `a` and `b` are (..., 2, 2, 2) in Q(2, f), with real and imaginary parts on the last axis. The
    product is rounded to Q(2, f), or to Q(1, f+1) if `fine` is set.
    """
    full = complex_multiply(a[..., :, None, :, None, :], b[..., None, :, None, :, :])
    full = full.reshape(*full.shape[:-5], 4, 4, 2)
    rounded = round_shift(full, f - 1 if fine else f)
    k, flag = saturate(rounded, f + 2, SLACK if fine else 0)
    return k, any_flag(flag, (-1, -2, -3))


def operator_mac(
    left: IntArray, x: IntArray, right: IntArray, f: int, hermitian: bool
) -> tuple[IntArray, BoolArray]:
    """Multiply three 4×4 matrices to Y = L X R†; return Y unrounded, and its overflow flags.

    L = `left` and R = `right` are in Q(2, f), and X = `x` is in any format of f + 2 bits. All have
    the shape (..., 4, 4, 2), with real and imaginary parts on the last axis. The intermediate
    product L X is rounded to the format of X, and may overflow. Y has f more fraction bits than X.

    With `hermitian`, Y is made Hermitian by mirroring its upper triangle and keeping the real part
    of its diagonal. Use this if L = R and X is Hermitian.
    """
    t, flag = saturate(round_shift(matmul(left, x), f), f + 2, SLACK)
    y = matmul(t, dagger(right))
    if hermitian:
        upper = np.triu(np.ones((4, 4), dtype=np.int64), 1)[..., None]
        diagonal = np.eye(4, dtype=np.int64)[..., None] * np.array([1, 0])
        y = y * diagonal + y * upper + dagger(y * upper)
    return y, any_flag(flag, (-1, -2, -3))


def partial_trace(x: IntArray, keep: int) -> IntArray:
    """Reduce two-qubit matrices to the 2×2 matrices of qubit `keep` (0 or 1), without rounding.

    `x` is (..., 4, 4, 2), with real and imaginary parts on the last axis.
    """
    tensor = x.reshape(*x.shape[:-3], 2, 2, 2, 2, 2)
    if keep == 0:
        return tensor[..., :, 0, :, 0, :] + tensor[..., :, 1, :, 1, :]
    return tensor[..., 0, :, 0, :, :] + tensor[..., 1, :, 1, :, :]


def reciprocal(p: IntArray, f: int) -> IntArray:
    """Return 1/p in fixed point with f + 2 fraction bits, rounded down and clipped to below 2.

    `p` is a number in [½, 1) with f + 5 fraction bits.
    """
    return np.minimum((1 << (2 * f + 7)) // p, (1 << (f + 3)) - 1)


def normalise(y: IntArray, f: int) -> Normalised:
    """Divide groups of Hermitian 2×2 matrices by their trace, to get density matrices in Q(2, f).

    `y` is (..., k, 2, 2, 2): k matrices per group, with real and imaginary parts on the last axis.
    It has 2f + 1 fraction bits. All matrices of a group must have the same trace.

    A trace below 2⁻⁸ sets the result's flag `vanished`, and gives maximally mixed states. A trace
    of 2 or more sets `saturated`.
    """
    full = 2 * f + 2
    p = y[..., 0, 0, 0, 0] + y[..., 0, 1, 1, 0]
    vanished = p < 1 << (2 * f + 1 - WEIGHT_BITS)
    overflow = p >= 1 << full
    weight, _ = saturate(round_shift(p, f + 1), f + 2)
    bounded = np.where(vanished, 1 << (full - 1), np.minimum(p, (1 << full) - 1))
    shift = np.zeros(bounded.shape, dtype=np.int64)
    for bit in range(1, WEIGHT_BITS + 2):
        shift += bounded < 1 << (full - bit)
    g = reciprocal((bounded << shift) >> (f - 3), f)
    numerators = np.stack(
        [y[..., 0, 0, 0] - y[..., 1, 1, 0], 2 * y[..., 0, 1, 0], 2 * y[..., 0, 1, 1]], axis=-1
    )
    numerators = np.where(vanished[..., None, None], np.int64(0), numerators)
    # A larger numerator saturates all the same, but its shift could overflow int64.
    limit = 1 << 61 - WEIGHT_BITS
    numerators = np.clip(numerators, -limit, limit)
    scaled, flag = saturate(round_shift(numerators << shift[..., None, None], f + 1), f + 2, SLACK)
    products = scaled * g[..., None, None]
    z = round_shift((1 << (2 * f + 3)) + products[..., 0], f + 4)
    re, im = (round_shift(products[..., k], f + 4) for k in (1, 2))
    zero = np.zeros_like(z)
    rows = [z, zero, re, im, re, -im, (1 << f) - z, zero]
    states = np.stack(rows, axis=-1).reshape(*z.shape, 2, 2, 2)
    return Normalised(states, weight, any_flag(flag, (-1, -2)) | overflow, vanished)


def evolve(u: IntArray, a: IntArray, b: IntArray, f: int) -> Normalised:
    """Apply the 4×4 operator U = `u` to the qubit states `a` and `b`, as the core does.

    `u` is (..., 4, 4, 2), and `a` and `b` are (..., 2, 2, 2). All are in Q(2, f), with real and
    imaginary parts on the last axis.

    The result's `weight` is the trace of U(a⊗b)U†. Its `states` are the two partial traces divided
    by that weight: the new a and b, stacked as (..., 2, 2, 2, 2).
    """
    k, k_flag = kron(a, b, f, fine=True)
    y, t_flag = operator_mac(u, k, u, f, hermitian=True)
    result = normalise(np.stack([partial_trace(y, 0), partial_trace(y, 1)], axis=-4), f)
    return dataclasses.replace(result, saturated=result.saturated | k_flag | t_flag)


def square(a: IntArray, f: int) -> Normalised:
    """Purify the qubit state ρ = `a` to ρ²/Tr ρ², with the same bits as the core.

    The core reuses its datapath for two qubits, so the result holds two states. The first is
    ρ²/Tr ρ², and the second is always |0⟩⟨0|. The square is exact, and only the division by the
    trace rounds.
    """
    eye = identity(2, f)
    # The datapath computes L X R†, here with L = I, X = ρ ⊗ |0⟩⟨0| and R = ρ ⊗ I.
    zero_state = eye * np.array([[1, 0], [0, 0]])[..., None]
    k, clipped = kron(a, zero_state, f, fine=True)
    right, _ = kron(a, eye, f, fine=False)  # these two are exact
    y, _ = operator_mac(identity(4, f), k, right, f, hermitian=True)
    result = normalise(np.stack([partial_trace(y, 0), partial_trace(y, 1)], axis=-4), f)
    return dataclasses.replace(result, saturated=result.saturated | clipped)


def round_joint(y: IntArray, f: int) -> tuple[IntArray, BoolArray]:
    """Round matrices with 2f fraction bits to Q(2, f); return them with their overflow flags."""
    rounded, flag = saturate(round_shift(y, f), f + 2)
    return rounded, any_flag(flag, (-1, -2, -3))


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
            n = evolve(u, a, b, f) if opcode == Opcode.EVOLVE else square(a, f)
            y = block_diagonal(n.states[..., 0, :, :, :], n.states[..., 1, :, :, :])
            return dataclasses.replace(
                blank, y=y, weight=n.weight, saturated=n.saturated, vanished=n.vanished
            )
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
            y, flags = saturate(round_shift(traces, f), f + 2)
            saturated = any_flag(flags, (-1, -2, -3))
        case _:
            return _solve_eigensystem(opcode, x, f, blank)
    return dataclasses.replace(blank, y=y, saturated=saturated)


def check_operand(name: str, value: IntArray, f: int) -> IntArray:
    """Return the matrices `value` (..., 4, 4, 2) of Q(2, f) as int64, or raise ``ValueError``."""
    array = Q(2, f).fitting(name, value, " (..., 4, 4, 2)")
    if array.ndim < 3 or array.shape[-3:] != (4, 4, 2):
        raise InvalidInput(f"{name} must be integers (..., 4, 4, 2), not of shape {array.shape}")
    return array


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
