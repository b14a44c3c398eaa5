"""Gossip and purification of Bloch vectors in float64, as the reference for the integer models."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support import checks
from tmesh.support.compiled import compiled
from tmesh.support.errors import InvalidInput


def meet(c: FloatArray, own: FloatArray, other: FloatArray) -> FloatArray:
    """Combine m pairs of Bloch vectors, `own` and `other` (3, m), through n bilinear forms.

    Each vector is first extended to (1, x, y, z). `c` (n, 4, 4) holds the forms, and row k of the
    result (n, m) is ownᵀ c[k] other.

    This is how a two-qubit unitary acts on Bloch vectors. `tmesh_legacy.resident.pauli.transfer`
    converts the unitary to three forms for each qubit, which give that qubit's new x, y and z. The
    result is not normalised.
    """
    c, own, other = (checks.reals(*named) for named in (("c", c), ("own", own), ("other", other)))
    if c.shape[1:] != (4, 4) or own.shape != other.shape or own.shape[:1] != (3,):
        raise InvalidInput(
            f"c, own and other must be (n, 4, 4), (3, m) and (3, m), "
            f"not {c.shape}, {own.shape} and {other.shape}"
        )
    with np.errstate(over="ignore", invalid="ignore"):
        return checks.finite("own or other", unchecked_meet(c, own, other))


def unchecked_meet(c: FloatArray, own: FloatArray, other: FloatArray) -> FloatArray:
    """Combine m pairs of Bloch vectors through n bilinear forms, without validating the arrays.

    Each vector of `own` and `other` (3, m) is first extended to (1, x, y, z). `c` (n, 4, 4) holds
    the forms, and row k of the result (n, m) is ownᵀ c[k] other.
    """
    moved = c[..., 1:].reshape(-1, 3) @ other + c[..., 0].reshape(-1, 1)
    moved = moved.reshape(len(c), 4, -1)
    return np.asarray(moved[:, 0] + np.sum(moved[:, 1:] * own, axis=1))


def meet_in_order(
    r: FloatArray, pairs: IntArray, c: FloatArray, both: bool, longest: float
) -> None:
    """Apply a two-qubit operator to one pair of agents after another, updating `r` in place.

    - r: the agents' Bloch vectors, (n, 3).
    - pairs: the agents' indices, (m, 2).
    - c: the operator, (2, 3, 4, 4), from `pauli.transfer`. For each agent of a pair,
      three 4×4 bilinear forms give its new x, y and z from the two old vectors.
    - both: whether to update both agents of a pair, or only the first.
    - longest: a new vector that is longer than this is scaled to length 1.
    """
    # Compiled code would write beyond `r` for an agent out of range.
    checked_pairs = checks.numbered("pairs", checks.rows("pairs", pairs, 2), len(r), "agents")
    _meet_in_order(r, checked_pairs, c, both, longest)


@compiled
def _meet_in_order(
    r: FloatArray, pairs: IntArray, c: FloatArray, both: bool, longest: float
) -> None:
    new = np.empty((2, 3))
    for event in range(len(pairs)):
        sides = pairs[event, 0], pairs[event, 1]
        for side in range(1 + both):
            own, other = sides[side], sides[1 - side]
            x, y, z = r[other, 0], r[other, 1], r[other, 2]
            for i in range(3):
                total = 0.0
                for j in range(4):
                    form = c[side, i, j]
                    moved = form[0] + form[1] * x + form[2] * y + form[3] * z
                    total += moved * (r[own, j - 1] if j else 1.0)
                new[side, i] = total
        for side in range(1 + both):
            # Scalars: an array expression would allocate memory for every event.
            x, y, z = new[side]
            length = np.sqrt(x * x + y * y + z * z)
            scale = length if length > longest else 1.0
            for i in range(3):
                r[sides[side], i] = new[side, i] / scale


def squared(r: FloatArray, squarings: int) -> FloatArray:
    """Purify Bloch vectors `r` (m, 3), by squaring their density matrices `squarings` times.

    Each squaring replaces a density matrix ρ by ρ²/Tr ρ², which maps r to 2r/(1 + |r|²).
    """
    r = checks.vectors("r", r, 3)
    with np.errstate(over="ignore", invalid="ignore"):
        for _ in range(checks.integer("squarings", squarings, least=0)):
            r = 2 * r / (1 + np.sum(r * r, axis=1, keepdims=True))
    return checks.finite("r", r)
