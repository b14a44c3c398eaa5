"""Gossip on Bloch vectors: the core's Pauli-transfer arithmetic in integers, bit for bit.

A 4×4 operator U combines an agent's Bloch vector, `own`, with its partner's, `other`. Write
r = (1, own) and t = (1, other), and σ for the Pauli matrices with σ_0 = I. Each component of the
agent's new vector is a real bilinear form of r and t::

    own'_i = Σ_jk C_ijk r_j t_k,   C_ijk = ¼ Tr[(σ_i⊗I) U (σ_j⊗σ_k) U†]

The partner's new vector has the same form, with own and other exchanged. The core first sums over
k, which gives a matrix M, and then over j. For a unitary U, these two steps take 36 and 9
multiplications. The table shows where values are rounded, for the core's format Q(2, f):

===========================  ================  ===============================  ================
value                        format            rounded                          overflow
===========================  ================  ===============================  ================
C, own, other                Q(2, f)           by the host                      host refuses
M_ij = Σ_k C_ijk t_k, j ≥ 1  Q(1, f+1)         once, from the full sum          clips, flagged
M_i0                         2f fraction bits  never (full width)               cannot
own'_i = M_i0 + Σ_j M_ij r_j Q(2, f)           once, from the full sum          clips, flagged
renormalised own'            Q(2, f)           once, the amount subtracted      cannot
===========================  ================  ===============================  ================

Rounding can leave a vector longer than 1. Renormalising subtracts e·2⁻ᶠ times the vector, where e
is the excess length in LSB, rounded and capped at 15. The roundings in the table cannot add more
than that. Since e has only four bits, the hardware needs no multiplier for this product.

The integers are held in float64, which is exact below 2⁵³. NumPy multiplies float64 matrices much
faster than integer ones.
"""

from typing import TypeVar

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.golden import reference
from tmesh_legacy.resident.levels import in_levels

#: Units of 2^-(f+1) by which M may exceed 1.0, clipped and not flagged. Identity and swap have
#: entries of exactly 1, and operators are admitted to within 4 LSB.
SLACK = 64

#: The most LSB by which a vector is shortened.
LONGEST = 15

_Number = TypeVar("_Number", np.int64, np.float64)

_SIGMA: ComplexArray = np.array(
    [[[1, 0], [0, 1]], [[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]],
    dtype=np.complex128,
)
_PAIRS = np.einsum("jab,kcd->jkacbd", _SIGMA, _SIGMA).reshape(4, 4, 4, 4)


def transfer(u: ComplexArray) -> FloatArray:
    """Convert two-qubit operators `u` (..., 4, 4) to real coefficients that act on Bloch vectors.

    An operator turns the Bloch vectors of two agents into two new ones. Write r for (1, x, y, z) of
    one agent's old vector, and t for the same of its partner's. Each component of that agent's new
    vector is then rᵀ C t, for a real 4×4 matrix C.

    Returns these matrices as (..., 2, 3, 4, 4), indexed by agent and then by component.
    """
    moved = reference.conjugate(u[..., None, None, :, :], _PAIRS)
    first = np.einsum("iab,...jkba->...ijk", _PAIRS[1:, 0], moved).real / 4
    second = np.einsum("iab,...jkba->...ikj", _PAIRS[0, 1:], moved).real / 4
    return np.stack([first, second], axis=-4)


def weights(u: ComplexArray) -> FloatArray:
    """Return the real coefficients that give the trace of a gossip result from two Bloch vectors.

    An operator U turns two agents' density matrices a and b into U(a⊗b)U†, which must then be
    divided by its trace. Write r for (1, x, y, z) of one agent's Bloch vector, and t for the same
    of its partner's. The trace is rᵀ W t, for a real 4×4 matrix W.

    For operators `u` (..., 4, 4), returns W for each of the two agents, as (..., 2, 4, 4).
    """
    gram = reference.dagger(u) @ u
    first = np.einsum("jkab,...ba->...jk", _PAIRS, gram).real / 4
    return np.stack([first, np.swapaxes(first, -1, -2)], axis=-3)


def rows(u: ComplexArray) -> FloatArray:
    """Convert an operator (4, 4) to the coefficients (8, 16) that the engine stores.

    The operator updates two agents' Bloch vectors. Write r for (1, x, y, z) of one agent, and t for
    the same of its partner. Each row is a flattened 4×4 matrix C, which gives one number, rᵀ C t.

    Rows 0 to 2 give the first agent's new x, y and z, and rows 3 to 5 the second's. Rows 6 and 7
    give the trace by which the first and the second result are divided.
    """
    return np.concatenate([transfer(u).reshape(6, 16), weights(u).reshape(2, 16)])


def forms(rows: npt.NDArray[_Number]) -> npt.NDArray[_Number]:
    """Regroup by agent the coefficients (8, 16) that the engine stores for a two-agent operator.

    The result (2, 4, 4, 4) has four 4×4 matrices C for each of the two agents. Write r for
    (1, x, y, z) of that agent's old Bloch vector, and t for the same of its partner's. For the
    first three matrices, rᵀ C t is the agent's new x, y and z. For the fourth, it is the trace by
    which these are divided.
    """
    split = rows.reshape(8, 4, 4)
    return np.stack([split[[0, 1, 2, 6]], split[[3, 4, 5, 7]]])


def evolve(
    c: FloatArray, own: FloatArray, other: FloatArray, f: int
) -> tuple[FloatArray, BoolArray]:
    """Combine the Bloch vectors `own` and `other` (3, m) under a unitary, as a lane does.

    `c` (3, 4, 4) has the unitary's coefficients for one agent; see the function `transfer`. With
    r = (1, own) and t = (1, other), component i of the new vector is rᵀ c[i] t.

    Returns the new `own` (3, m) and its saturation flags (m,). All numbers are integers of Q(2, f),
    held in float64.
    """
    moved = c[..., 1:].reshape(12, 3) @ other
    moved = moved.reshape(3, 4, -1) + c[..., :1] * 2.0**f
    fine, outside = _round_and_clip(moved[:, 1:] * 2.0 ** -(f - 1), f, SLACK)
    total = 2 * moved[:, 0] + np.sum(fine * own, axis=1)
    result, beyond = _round_and_clip(total * 2.0 ** -(f + 1), f, 0)
    return renormalise(result, f), np.any(outside, axis=(0, 1)) | np.any(beyond, axis=0)


def _round_and_clip(x: FloatArray, f: int, slack: int) -> tuple[FloatArray, BoolArray]:
    """Round `x` to integers, and saturate them to signed numbers of f + 2 bits.

    Also returns a mask of the values that were out of range by more than `slack` LSB.
    """
    rounded, limit = np.rint(x), 2.0 ** (f + 1)
    outside = np.abs(rounded + 0.5) > limit + slack
    return np.clip(rounded, -limit, limit - 1), outside


def renormalise(r: FloatArray, f: int, longest: int = LONGEST) -> FloatArray:
    """Scale the Bloch vectors `r` (3, m) back to length 1, if rounding has made them longer.

    An excess below ½ LSB is ignored. `longest` caps the correction, in LSB, so a vector with a
    larger excess stays too long.
    """
    excess = np.sum(r * r, axis=0) - 2.0 ** (2 * f)
    k = np.clip(np.floor((excess + 2.0**f) * 2.0 ** -(f + 1)), 0, longest)
    return np.asarray(r - np.rint(k * r * 2.0**-f))


def gossip(
    r: IntArray, rows: IntArray, pairs: IntArray, both: bool, f: int
) -> tuple[IntArray, int]:
    """Apply a two-agent unitary to pairs of the Bloch vectors `r` (n, 3), one pair after another.

    `rows` (8, 16) describes the unitary, in the layout of the function `rows`. Its first six rows
    have 16 coefficients each for the new x, y and z of the two agents. The last two are unused.

    `pairs` (m, 2) has the agents' numbers. Only the first agent of each pair is updated, unless
    `both` is true. In that case, both updates use the old vectors.

    Returns the new vectors, and the number of updates that saturated.
    """
    states, c = r.T.astype(np.float64), rows[:6].reshape(2, 3, 4, 4).astype(np.float64)
    saturations = 0
    for _, meetings in in_levels(pairs, both, len(r)):
        a, b = meetings.T
        own, other = states[:, a], states[:, b]
        states[:, a], flags = evolve(c[0], own, other, f)
        saturations += int(np.count_nonzero(flags))
        if both:
            states[:, b], flags = evolve(c[1], other, own, f)
            saturations += int(np.count_nonzero(flags))
    return states.T.astype(np.int64), saturations
