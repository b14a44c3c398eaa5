"""Notices when Q(2,16) cannot give the result of a circuit.

Each gate's result is rounded, so a change of under half an LSB is lost, and lost again in each
further gate. Whether that happens depends on the state. A circuit in which it can matter is
therefore repeated in float64, and the two results are compared.
"""

import functools

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor import norms
from tmesh.core.tensor.golden.joint import Pair
from tmesh.core.tensor.golden.reference import dagger, trace
from tmesh.core.tensor.joint.gates import GateOperand
from tmesh.core.tensor.joint.states import FORMAT, convert_states, count_qubits, round_states
from tmesh.core.tensor.operands import STATE_DRIFT
from tmesh.core.tensor.pairs import (
    MAX_WEAK_STEPS,
    MEASURE,
    NOISE,
    WEAK,
    are_all_weak,
    measure_interactions,
)

#: A result gets a warning beyond this trace distance from the exact one.
MAX_DISTANCE = 0.01

#: A circuit is checked if it has a weak gate, or more gates than this. A strong gate can hide a
#: weak rotation, as in a spin echo, and the worst known circuit of this length errs by about 0.05.
FEW_GATES = 200

#: A loop of calls keeps the share by which one call misses its change of the state. A greater
#: share than this gets a warning, however small the error of that one call is.
MAX_MISSED_SHARE = 0.05

#: A smaller change of a state is the noise of float64.
_NO_CHANGE = 1e-9

_ADVICE = "take fewer and stronger gates, or compute in float64"

SWALLOWED = (
    "apply_gates: the gates are so weak that rounding distorts or swallows their effect, "
    f"which adds up over further calls: {_ADVICE}"
)


def find_weak_share(qubits: int) -> float:
    """Return the limit for `pairs.mark_weak`. Each further qubit halves what a gate moves."""
    return WEAK * FORMAT.lsb * 2.0 ** (qubits - 2)


def describe_circuit_error(
    gates: GateOperand, weak_gates: int, x: ComplexArray, y: ComplexArray
) -> str | None:
    """Return a warning if `y` (m, n, n) is no good result of the `gates` on the states `x`."""
    operators = gates.matrices.array
    size = x.shape[-1]
    is_short = len(operators) <= FEW_GATES
    if weak_gates or not is_short:
        is_all_weak = _lacks_strong_gates(gates, weak_gates, count_qubits(size))
        has_many_weak = is_all_weak or 4 * weak_gates > len(operators)
        product = _multiply_gates(gates, size)
        exact = product @ x @ dagger(product)
        if (distance := _measure_large_distance(y - exact)) > MAX_DISTANCE:
            cause = "swallows weak gates" if has_many_weak else "adds up over the gates"
            error = f"a result errs by the trace distance {distance:.2g}"
            return f"apply_gates: rounding {cause}, and {error}: {_ADVICE}"
        # In a long circuit with few weak gates, the error is mostly that of the strong ones.
        if is_short or has_many_weak:
            wanted = exact - x
            change = float(np.linalg.norm(wanted))
            if is_all_weak:
                change = min(change, _bound_interactions(operators, x))
            missed = np.linalg.norm(y - convert_states(round_states(x)) - wanted)
            if change > _NO_CHANGE and missed > MAX_MISSED_SHARE * change:
                return SWALLOWED
    drift = abs(trace(y) - trace(x)).max()
    if drift > STATE_DRIFT and np.allclose(dagger(operators) @ operators, np.eye(4), atol=1e-6):
        return f"apply_gates: a trace drifts by {drift:.2g} under unitary gates: {_ADVICE}"
    return None


def describe_weak_hyperedges(
    gates: GateOperand, weak_gates: int, qubits: int, steps: int
) -> str | None:
    """Return a warning by the rule of `evolve_pairs`. Float64 would be too slow here."""
    has_many_weak = weak_gates * steps > MAX_WEAK_STEPS / FORMAT.lsb
    if has_many_weak or _lacks_strong_gates(gates, weak_gates, qubits):
        return (
            "evolve_hyperedges: gates are so weak that rounding may swallow their effect: "
            f"take fewer and stronger gates, or {MEASURE}"
        )
    return None


def count_member_gates(gates: GateOperand) -> int:
    """Return the most gates that act on one member of a hyperedge."""
    return int(np.bincount(np.array(gates.pairs, int).ravel()).max(initial=0))


def _lacks_strong_gates(gates: GateOperand, weak_gates: int, qubits: int) -> bool:
    return weak_gates > 0 and are_all_weak(gates.matrices.array, find_weak_share(qubits))


def _multiply_gates(gates: GateOperand, size: int) -> ComplexArray:
    product = np.eye(size, dtype=np.complex128)
    for u, pair in zip(gates.matrices.array, gates.pairs, strict=True):
        rows = _group_rows(size, pair)
        product[rows] = u @ product[rows]
    return product


@functools.cache
def _group_rows(size: int, pair: Pair) -> IntArray:
    """Return the rows (size / 4, 4) of a matrix that differ only in the qubits `pair`."""
    rows = np.arange(size).reshape([2] * count_qubits(size))
    return np.moveaxis(rows, pair, (-2, -1)).reshape(-1, 4)


def _measure_large_distance(errors: ComplexArray) -> float:
    """Return the greatest trace distance, or less if that is below `MAX_DISTANCE`."""
    upper_bounds = norms.frobenius(errors) * np.sqrt(errors.shape[-1]) / 2
    spectra = np.linalg.eigvalsh(errors[upper_bounds > MAX_DISTANCE])
    return float(abs(spectra).sum(axis=-1).max(initial=0) / 2)


def _bound_interactions(operators: ComplexArray, x: ComplexArray) -> float:
    """Bound the change that the gates' interactions make, without that of their rotations."""
    interactions = measure_interactions(operators.reshape(-1, 16))
    if not (interactions > NOISE).any():
        return np.inf
    size = x.shape[-1]
    traceless = x - trace(x)[..., None, None] * np.eye(size) / size  # no gate moves the rest
    # A 4×4 matrix's operator norm is at most twice its root mean square singular value.
    return float(4 * np.sqrt(interactions.clip(0)).sum() * np.linalg.norm(traceless))
