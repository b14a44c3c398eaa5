"""Validation and rounding of the arguments of calls on resident states."""

import numpy as np

from tmesh.core.isa import packets
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor import norms
from tmesh.core.tensor.golden.reference import dagger
from tmesh.core.tensor.operands import RESIDENT, TOLERANCE
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_legacy.resident import pauli

#: LSBs by which a resident Bloch vector may be longer than 1.
EXCESS = 2

#: The most neighbours that one round can average.
MOST_NEIGHBOURS = (1 << packets.ROUND["others"]) - 1


def is_unitary(array: ComplexArray, lsb: float) -> bool:
    """Tell whether all matrices U in `array` are unitary up to rounding: ‖U†U − I‖₂ ≤ 8 LSB."""
    excess, limit = dagger(array) @ array - np.eye(array.shape[-1]), 2 * TOLERANCE * lsb
    # The spectral norm is at least the largest entry.
    is_small = np.all(np.abs(excess) <= limit)
    return bool(is_small and np.all(norms.measure_beyond(excess, limit) <= limit))


def bloch_vectors(name: str, value: object, q: Q) -> FloatArray:
    """Validate `value` as Bloch vectors, and return them as an array (n, 3).

    Raises `InvalidInput` for a vector longer than 1 + 4 LSB. Vectors with a length between
    1 + 2 LSB and that limit are accepted, but scaled back to a length of about 1.
    """
    array = checks.reals(name, value)
    if array.ndim != 2 or array.shape[1] != 3:
        raise InvalidInput(f"{name} must have shape (n, 3), not {array.shape}")
    outside = ~(np.abs(array) <= 2)
    if np.any(outside):
        longest = float(np.max(np.abs(array)))
        raise InvalidInput(f"{name} must not have vectors longer than 1, found {longest:.6g}")
    rounded = np.rint(array * 2.0**q.f)
    # np.linalg.norm takes six times as long over so short an axis.
    squares = np.einsum("ni,ni->n", rounded, rounded)
    longest = float(np.sqrt(np.max(squares, initial=0.0))) * q.lsb
    if not longest <= 1 + TOLERANCE * q.lsb:
        raise InvalidInput(f"{name} must not have vectors longer than 1, found {longest:.6g}")
    long = squares > (2**q.f + EXCESS) ** 2
    if np.any(long):
        array = array.copy()
        array[long] = pauli.renormalise(rounded[long].T, q.f).T * q.lsb
    return array


def opinions(
    name: str, own: object, other: str, heard: object, q: Q
) -> tuple[FloatArray, FloatArray]:
    """Validate the opinions that m agents hold and have heard, and return both as arrays.

    An opinion is a number from −1 to 1. `own` (m,) has each agent's opinion. `heard` (m, k) has
    those of up to k neighbours for each agent, with NaN in unused places. `name` is the label for
    `own` in error messages, and `other` is the label for `heard`.
    """
    first, others = checks.reals(name, own), checks.reals_or_nan(other, heard)
    if first.ndim != 1:
        raise InvalidInput(f"{name} must have shape (m,), not {first.shape}")
    if others.ndim != 2 or len(others) != len(first):
        raise InvalidInput(f"{other} must have shape ({len(first)}, k), not {others.shape}")
    if others.shape[1] > MOST_NEIGHBOURS:
        raise InvalidInput(f"{other}: at most {MOST_NEIGHBOURS} opinions, not {others.shape[1]}")
    for label, z in ((name, first), (other, others)):
        if np.any(np.abs(z) > 1 + EXCESS * q.lsb):
            raise InvalidInput(f"{label} must not exceed 1, found {np.nanmax(np.abs(z)):.6g}")
    return first, others


def agents(name: str, value: object, loaded: int) -> IntArray:
    """Return `value` as an array (m,) of agent numbers, or raise `InvalidInput`.

    Each number must be below `loaded`, the count of agents whose states the device holds.
    """
    return checks.numbered(name, checks.column(name, value), loaded, RESIDENT)


def neighbours(name: str, value: object, count: int, loaded: int) -> IntArray:
    """Return `value` as an array (count, k) of each agent's neighbours, or raise `InvalidInput`.

    Each entry is an agent's number, or −1 for no neighbour. Numbers must be below `loaded`, the
    count of agents whose states the device holds. k is at most `MOST_NEIGHBOURS`.
    """
    form = f" ({count}, k), −1 for none"
    array = checks.integers(name, value, form)
    if array.shape == (0,) and count == 0 and isinstance(value, list | tuple):
        array = array.reshape(0, 0)
    if array.ndim != 2 or len(array) != count:
        raise InvalidInput(f"{name} must be integers ({count}, k), not {array.dtype} {array.shape}")
    if array.shape[1] > MOST_NEIGHBOURS:
        raise InvalidInput(f"{name}: at most {MOST_NEIGHBOURS} for an agent, not {array.shape[1]}")
    return checks.numbered(name, array, loaded, RESIDENT, least=-1)


def form(c: FloatArray, q: Q) -> IntArray:
    """Convert an operator's coefficients `c` to raw integers of the fixed-point format `q`.

    The operator acts on two qubits. `c` gives their new Bloch vectors and traces as
    bilinear forms in the old vectors; see `pauli.forms`. Each coefficient is first clipped to ±1.
    """
    return q.quantise(np.clip(c, -1, 1))
