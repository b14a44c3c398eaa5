"""An integer model of the core's operations on Bloch vectors that end in a division.

Each operation divides a vector by a number, and rounds the exact quotient once to Q(2, f). In the
table, r, a and b are Bloch vectors, and ρ is the density matrix of r.

=================================  =======================
operation                          numerator / denominator
=================================  =======================
mean of a vector and k others      Σ r / (k + 1)
a swap test that succeeds          2 (a + b) / (3 + a·b)
any operator U with ‖U‖ ≤ 1        C_i(a, b) / C_0(a, b)
a step of purifying, ρ²/Tr ρ²      2 r / (1 + |r|²)
=================================  =======================

Each quotient is a new Bloch vector. Applying U to the states a and b gives the two-qubit matrix
U(a⊗b)U†. C_0 is its trace, and C_i is component i of the first qubit's new Bloch vector before the
division. Both are bilinear in a and b, see `tmesh_legacy.resident.pauli`.

Rounding can leave a vector longer than 1. If the excess is e LSB, and e ≥ ½, a last step multiplies
the vector by 1 − e·2⁻ᶠ.
"""

import dataclasses

import numpy as np

from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import BoolArray, IntArray, round_shift, saturate
from tmesh.core.tensor.golden import entropy as entropies
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_legacy.resident import pauli


@dataclasses.dataclass(frozen=True)
class Fraction:
    """A batch of m Bloch vectors before their final division, as numerators and denominators.

    Vector i is ``numerator[i] / denominator[i]``, with the shapes (m, 3) and (m,). The mask
    `saturated` (m,) marks vectors whose calculation overflowed. The mask `vanished` (m,) marks
    denominators that were too small to divide by, and were raised to the minimum of 2⁻⁸.
    """

    numerator: IntArray
    denominator: IntArray
    saturated: BoolArray
    vanished: BoolArray


@dataclasses.dataclass(frozen=True)
class Observation:
    """The eigenvalues, entropy, purity and diagonal of m qubit states, as integers in Q(2, f).

    `eigenvalues` (m, 2) ascend, and `entropy` is in nats. `diagonal` is the first diagonal entry of
    each density matrix: the probability that a measurement along z gives outcome 0.
    """

    eigenvalues: IntArray
    entropy: IntArray
    purity: IntArray
    diagonal: IntArray


def mean(own: IntArray, others: IntArray, there: BoolArray, dephase: bool, f: int) -> Fraction:
    """Average each Bloch vector of `own` (m, 3) with its `others` (m, k, 3), equally weighted.

    The mask `there` (m, k) selects the others that count. With `dephase`, the x and y components
    are set to zero. The mean is returned as a sum and a count, which `settle` divides.
    """
    total = own + np.sum(others * there[..., None], axis=1)
    if dephase:
        total = total * np.array([0, 0, 1])
    return _fraction(total, (np.sum(there, axis=1) + 1) << f)


def interfere(a: IntArray, b: IntArray, f: int) -> Fraction:
    """Return the state after a swap test of the Bloch vectors `a` and `b` (m, 3), as a fraction.

    That state is 2(a + b)/(3 + a·b). Numerator and denominator are returned separately, and
    `settle` divides them. The test's success probability is a quarter of the denominator.
    """
    denominator = np.maximum((3 << (2 * f)) + np.sum(a * b, axis=1), 2 << (2 * f))
    return _fraction((a + b) << (f + 1), denominator)


def weigh(c: IntArray, own: IntArray, other: IntArray, f: int) -> Fraction:
    """Combine the Bloch vectors `own` and `other` (m, 3) under any operator, unitary or not.

    `c` (4, 4, 4) describes the operator as four bilinear forms of the two vectors, from
    `tmesh_legacy.resident.pauli.forms`. Three give the new x, y and z of `own`. The fourth gives
    the weight, the trace by which these must be divided. Returns both as an undivided `Fraction`,
    with 2f + 1 fraction bits.
    """
    moved = np.einsum("ijk,mk->mij", c[..., 1:], other) + (c[..., 0] << f)
    fine, outside = saturate(round_shift(moved[..., 1:], f - 1), f + 2, pauli.SLACK)
    total = 2 * moved[..., 0] + np.einsum("mij,mj->mi", fine, own)
    denominator, least = total[:, 3], least_weight(f)
    return Fraction(
        numerator=total[:, :3],
        denominator=np.maximum(denominator, least),
        saturated=np.any(outside, axis=(1, 2)),
        vanished=denominator < least,
    )


def least_weight(f: int) -> int:
    """Return the smallest denominator that the core accepts when it divides a state by its trace.

    The value is 2⁻⁸, as a fixed-point integer with 2f + 1 fraction bits.
    """
    return 1 << (2 * f + 1 - WEIGHT_BITS)


def weight(fraction: Fraction, f: int) -> IntArray:
    """Round the denominators of `fraction` to Q(2, f), and return them as weights (m,).

    An operator U turns two states a and b into U(a⊗b)U†, whose trace is called the *weight*.
    `fraction` must come from `weigh`, which puts these traces into the denominators. A weight
    beyond the range of Q(2, f) is clipped.
    """
    return saturate(round_shift(fraction.denominator, f + 1), f + 2)[0]


def visibility(fraction: Fraction, f: int) -> IntArray:
    """Return the probability that a swap test succeeds, for m pairs of states, (m,) in Q(2, f).

    For Bloch vectors a and b, the probability is (3 + a·b)/4. `fraction` holds the states after the
    test, as `interfere` returns them, and its denominators are 3 + a·b.
    """
    return round_shift(fraction.denominator, f + 2)


def settle(fraction: Fraction, squarings: int, f: int) -> tuple[IntArray, BoolArray]:
    """Finish computing m Bloch vectors: divide the numerators in `fraction` by its denominators.

    Each state's density matrix ρ is then replaced by ρ²/Tr ρ², `squarings` times, which makes it
    purer. A vector that ends up longer than 1 is shortened. Returns the vectors (m, 3), of length
    at most 1 + 2 LSB, and a mask (m,) of those whose calculation overflowed.
    """
    r, saturated = quotient(fraction.numerator, fraction.denominator, f)
    for _ in range(squarings):
        length = np.sum(r * r, axis=1)
        r, more = quotient(r << (f + 1), (1 << (2 * f)) + length, f)
        saturated |= more
    fitted = pauli.renormalise(r.T.astype(np.float64), f, longest(f))
    return fitted.T.astype(np.int64), saturated | fraction.saturated


def _fraction(numerator: IntArray, denominator: IntArray) -> Fraction:
    never = np.zeros(len(numerator), dtype=np.bool_)
    return Fraction(numerator, denominator, never, never)


def longest(f: int) -> int:
    """Return the limit, in LSB, on the correction of a Bloch vector that is longer than 1.

    Rounding errors can make a vector too long, and dividing by a trace as small as 2⁻⁸ magnifies
    them. The core then shortens the vector, but by at most a quarter of its length.
    """
    return 1 << (f - 2)


def quotient(n: IntArray, d: IntArray, f: int) -> tuple[IntArray, BoolArray]:
    """Divide integer vectors `n` (m, 3) by positive integers `d` (m,), giving results in Q(2, f).

    Each component n·2ᶠ/d is rounded half to even, and clipped to ±(2^(f+1) − 1). Returns the
    quotients, and flags (m,) for the vectors that were clipped.
    """
    q, rest = np.divmod(np.abs(n) << f, d[:, None])
    up = (2 * rest > d[:, None]) | ((2 * rest == d[:, None]) & (q & 1 == 1))
    limit = (1 << (f + 1)) - 1
    return np.sign(n) * np.minimum(q + up, limit), np.any(q + up > limit, axis=1)


def outcome_entropy(r: IntArray, f: int) -> IntArray:
    """Return how uncertain a measurement along z is, for each Bloch vector in `r` (m, 3).

    A vector (x, y, z) gives its two outcomes the probabilities ½(1 ± z). The result is their
    entropy in nats, (m,) in Q(2, f).
    """
    return _entropy(np.abs(r[:, 2]) << (CordicFormat(f).fraction - f - 1), f)


def observe(r: IntArray, f: int) -> Observation:
    """Compute the eigenvalues, entropy and purity of the states with Bloch vectors `r` (m, 3).

    The result also has the first diagonal entry of each state's density matrix.
    """
    extra = CordicFormat(f).fraction - f - 1
    square = np.sum(r * r, axis=1)
    length = square_root(square << (2 * extra))
    values = _eigenvalues(length, f)
    return Observation(
        eigenvalues=round_shift(values, extra + 1),
        entropy=_entropy(length, f),
        purity=round_shift((1 << (2 * f)) + square, f + 1),
        diagonal=round_shift((1 << f) + r[:, 2], 1),
    )


def square_root(n: IntArray) -> IntArray:
    """Return ⌊√n⌋ for 0 ≤ n < 2⁵²."""
    root = np.sqrt(n.astype(np.float64)).astype(np.int64)
    root -= root * root > n
    return np.asarray(root + ((root + 1) * (root + 1) <= n))


def _eigenvalues(length: IntArray, f: int) -> IntArray:
    """Return the eigenvalues (m, 2) of qubit states, given the lengths of their Bloch vectors.

    A length L gives ½(1 − L) and ½(1 + L). `length` has f + 5 fraction bits. The result has f + 6,
    like the coordinates of the core's CORDIC.
    """
    half = 1 << (CordicFormat(f).fraction - 1)
    return np.stack([half - length, half + length], axis=1)


def _entropy(length: IntArray, f: int) -> IntArray:
    return entropies.entropy(_eigenvalues(length, f), f)
