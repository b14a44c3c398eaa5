"""Bounds on |fixed − exact|, in LSB of Q(2, f), for operands on the grid; tests hold them.

Bounds of whole spectra are limits of measured errors. The others are derived worst cases. They hold
for the real and the imaginary part of every entry of a result, to first order in the LSB except
where a division amplifies it.

The derivations use the names of `tmesh.golden.fixed`: K = a ⊗ b, T = U K and the weight p. Both K
and T are rounded to steps of h = ½ LSB, so an entry errs by at most h/√2. An entry of exactly 1 is
clipped by h. The error E_K is Hermitian, so ‖E_K‖_F² ≤ (3·¼ + 1 + 12·½) h² and ‖E_K‖_F ≤ 2.78 h.
Each row of E_T has a norm of at most √2 h.
"""

import math

from tmesh import checks
from tmesh.numeric import MULTIPLIER_WIDTH

#: Kronecker product: its one rounding.
KRON = 0.5

#: Rounded T = U X, then a row of it against a row of U, then the result's own rounding.
CONJUGATE = 2**0.5 + 0.5

#: The error that normalisation adds: numerators ¼, reciprocal ⅛, result ½. The truncations of p and
#: of 1/p have opposite signs, so the reciprocal counts them once.
NORMALISE = 0.875

#: Interference, U = ½(I + SWAP), whose entries are exact. Rows 0 and 3 of T are not rounded, and
#: rows 1 and 2 are equal. A Bloch component then takes 4h from K and 2h from T. The density matrix
#: errs by 3h/p, and p is never below ½.
INTERFERE = 3 + NORMALISE

#: A component of a Bloch vector after a two-body operation; the density matrix is off by half as
#: much. Rounded coefficients take ½·(1 + √3)², rounded M ¼·√3, the result ½. The correction takes ½
#: and its rounding.
MEET = 0.5 * (1 + 3**0.5) ** 2 + 0.25 * 3**0.5 + 0.5 + 1.5

#: A component after a swap test: the quotient ½, and the correction of a length.
SWAP_TEST = 0.5 + 1.5

#: A component after a weighted operation, times the weight. Numerator and weight are each off by
#: the coefficients and M. The quotient and the correction come last, with p at most 1.
WEIGHTED = 2 * (0.5 * (1 + 3**0.5) ** 2 + 0.25 * 3**0.5) + SWAP_TEST


def agent_round(kappa: int) -> float:
    """A component after a round. The mean is off by a vector of √3/2 LSB at most, and each squaring
    doubles that and adds as much. The correction of the length comes last."""
    return 0.5 * 3**0.5 * (2 * checks.power_of_two("kappa", kappa) - 1) + 1.5


#: The weight p of an evolve: 2·2.78 h from K, 4√2 h from T, and ½ LSB from its own rounding.
WEIGHT = 6.2

#: A CORDIC rotation of a vector of length up to 2, and the length that a vectoring finds. A length
#: has only the last two of these parts:
#:
#: - ½ for the angle that is left, 2^-(f+2) rad;
#: - 0.24 for f + 3 rounded angles, π·2^-(f+9) rad each;
#: - 0.14 for two roundings in each micro-rotation, √½ units of 2^-(f+6), scaled like the vector;
#: - 0.06 for the gain: eight truncations of ⅛ unit, a rounding, and 2.3·10⁻⁷ left of its digits.
CORDIC_ROTATION, CORDIC_LENGTH = 0.95, 0.2

#: Eigenvalues before they are rounded, by size of the matrix, and after.
INNER_EIGENVALUE = {2: 0.5, 4: 1.5, 8: 3.5}
EIGENVALUE = {n: inner + 0.5 for n, inner in INNER_EIGENVALUE.items()}

#: ‖Xv − λv‖ of an eigenvector whose parts are rounded to the format. That rounding alone may take
#: ‖X − λ‖·½·√(2n) = 2·√(2n): 4, 5.7, 8.
RESIDUAL = {2: 6.0, 4: 9.0, 8: 16.0}

#: An entry of V†V − I, likewise.
ORTHOGONALITY = {2: 3.0, 4: 4.0, 8: 7.0}


def entropy(f: int) -> float:
    """In nats: −δ ln δ and δ for each of three zero eigenvalues off by δ; then the table, the
    product and the result.

    Interpolating ln m in 64 segments costs at most 64⁻²/8 = 3·10⁻⁵. With the logarithm's truncation
    to 2⁻¹⁴, that is at most 10⁻⁴.
    """
    f = checks.integer("f", f, least=2, most=MULTIPLIER_WIDTH - 2)
    delta = INNER_EIGENVALUE[4] * 2.0**-f
    return 3 * delta * (1 - math.log(delta)) + 1e-4 + 2.0 ** -(f + 1)


def evolve(p: float, f: int) -> float:
    """Both states of an evolve with weight `p`, any operator with ‖U‖₂ ≤ 1. It is infinite where
    the error of the weight may reach the weight itself (f < 11).

    Let A be σ_k ⊗ I or I ⊗ σ_k. A Bloch component r errs by Re Tr((A − r) E)/p to first order,
    where E = U E_K U† + E_T U†.

    - ‖U†(A − r)U‖_F ≤ 2√2, so the first term is at most 2√2 · 2.78 h = 7.87 h.
    - The core takes the upper triangle of T U†. The rows that weigh E_T then have norms of at most
      3, 3, 1 and 1, so the second term is at most 8√2 h = 11.3 h.

    The density matrix has half of that error, 4.8/p LSB. The factor 1/(1 − δp/p) makes the first
    order exact, where δp is the error of the weight.
    """
    p, f = checks.positive("p", p), checks.integer("f", f, least=2, most=MULTIPLIER_WIDTH - 2)
    share = WEIGHT * 2.0**-f / p
    return 4.8 / p / (1 - share) + NORMALISE if share < 1 else float("inf")


def purify(kappa: int) -> float:
    """ρ^κ/Tr ρ^κ by repeated squaring: a squaring at most doubles the error it is given.

    A squaring has an exact T, so only its normalisation rounds.
    Errors of one component turn into errors of any other, hence the norm √3·NORMALISE.
    """
    bound, earlier, kappa = 0.0, 0.0, checks.power_of_two("kappa", kappa)
    while kappa > 1:
        bound = 2 * earlier + NORMALISE
        earlier = 2 * earlier + 3**0.5 * NORMALISE
        kappa //= 2
    return bound
