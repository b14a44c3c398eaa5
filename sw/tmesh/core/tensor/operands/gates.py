"""Reads a user's gates as a prepared circuit, and plans those of interference."""

import dataclasses
import functools
import itertools
from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.golden.reference import SWAP
from tmesh.core.tensor.operands.joint_states import FORMAT, MAX_QUBITS
from tmesh.core.tensor.operands.matrices import MatrixOperand, check_operator
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.operands.rounding import Rounding
from tmesh.core.tensor.operands.subsystems import refuse_superoperator
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: A user's gates: each is a matrix, and the one or two qubits on which it acts.
GateList = Sequence[tuple[npt.ArrayLike, Sequence[int]]]

#: A gate as a key: the bytes and the type of its matrix, and its qubits.
_Entry = tuple[bytes, np.dtype[Any], tuple[int, ...]]

#: The bytes and the type of a complex gate on two qubits.
_WIDE = 256, np.dtype(np.complex128)


@dataclasses.dataclass(frozen=True, eq=False)
class Circuit:
    """Checked gates, each widened to two qubits. Equal gates give the same object."""

    matrices: ComplexArray  #: (g, 4, 4), before their rounding
    gates: joint.Gates
    #: Whether the matrices came as NumPy's own arrays, which mean the numbers that they show.
    is_plain: bool

    @property
    def nbytes(self) -> int:
        """The memory that this circuit holds at most, with its key."""
        return 5 * self.matrices.nbytes

    @functools.cached_property
    def connected(self) -> joint.Gates:
        """The `gates` as a hyperedge needs them."""
        return joint.connect_gates(self.gates)


def plan_interference(k: int) -> list[tuple[ComplexArray, tuple[int, int]]]:
    """Return the gates that project `k` qubits, two to six, onto their symmetric subspace.

    Disagreeing qubits partly cancel in that projection, so the stronger outcome grows. For two
    qubits, it is the swap test of `TensorEngine.interfere`.

    The projector is a product of k (k − 1) / 2 gates of norm 1, by the fusion procedure of the
    symmetric group. The qubits i < j get (d·I + SWAP) / (d + 1), where d = j − i.
    """
    k = checks.integer("k", k, least=2, most=MAX_QUBITS)
    pairs = [(i, j) for j in range(k) for i in range(j)]
    return [(((j - i) * np.eye(4) + SWAP) / (j - i + 1), (i, j)) for i, j in pairs]


def reverse_inputs(operators: IntArray, is_reversed: Sequence[bool]) -> IntArray:
    """Return `operators` (g, 4, 4, 2), of which the marked ones take their qubits in reverse order.

    That exchanges their middle columns, and keeps every bit of the result.
    """
    marked = np.flatnonzero(is_reversed)
    result = operators.copy()
    result[marked] = operators.take(marked, axis=0).take([0, 2, 1, 3], axis=2)
    return result


def read_gates(gates: Any, qubits: int, rounding: Rounding) -> Circuit:
    """Check and round `gates` on so many `qubits`. An error names its gate."""
    listed = gates if type(gates) is list else checks.items("gates", gates)
    if len(entries := _list_plain(listed, qubits)) == len(listed):
        return _build_circuit(entries, rounding, True)
    checked = [_check_gate(f"gates[{n}]", gate, qubits) for n, gate in enumerate(listed)]
    return _build_circuit(_list_plain(checked, qubits), rounding, False)


def _list_plain(gates: Sequence[Any], qubits: int) -> tuple[_Entry, ...]:
    """Return the entries of the gates that are valid tuples of a float array and ints.

    This is many times faster than `_check_gate`.
    """
    shapes = _list_shapes(qubits)
    entries = []
    for gate in gates:
        if type(gate) is tuple and len(gate) == 2:
            u, target = gate
            if (
                type(u) is np.ndarray
                and type(target) is tuple
                and 0 < len(target) <= 2
                and type(target[0]) is type(target[-1]) is int
                and shapes.get(target) == u.shape
                and u.dtype.char in "dD"
            ):
                entries.append((u.tobytes(), u.dtype, target))
    return tuple(entries)


@prepared
def _build_circuit(entries: tuple[_Entry, ...], rounding: Rounding, is_plain: bool) -> Circuit:
    data = b"".join(
        [
            data if (len(data), kind) == _WIDE else _widen_gate(data, kind)
            for data, kind, _ in entries
        ]
    )
    matrices = np.frombuffer(data, np.complex128).reshape(-1, 4, 4)
    operand = MatrixOperand("gates", matrices, FORMAT, check_operator, (len(matrices),))
    targets = [target for _, _, target in entries]
    members = sorted(set().union(*set(targets)))
    gates = joint.Gates(rounding.round_each(operand), joint.choose_pairs(targets), members)
    return Circuit(matrices, gates, is_plain)


@functools.cache
def _list_shapes(qubits: int) -> dict[tuple[int, ...], tuple[int, int]]:
    """Return the shape of a gate's matrix for each valid target."""
    targets = (target for n in (1, 2) for target in itertools.permutations(range(qubits), n))
    return {target: (1 << len(target), 1 << len(target)) for target in targets}


def _check_gate(name: str, entry: object, qubits: int) -> tuple[ComplexArray, tuple[int, ...]]:
    """Return a gate's matrix, and its one or two different qubits."""
    if not isinstance(entry, tuple | list) or len(entry) != 2:
        raise InvalidInput(f"{name} must be a matrix and its qubits, such as (u, (0, 2))")
    matrix = checks.complexes_or_nan(name, entry[0])
    refuse_superoperator(name, entry[0])
    given = entry[1].tolist() if isinstance(entry[1], np.ndarray) else entry[1]
    if not isinstance(given, tuple | list | range) or len(given) not in (1, 2):
        raise InvalidInput(f"{name} must name one or two qubits, such as (1,) or (0, 2)")
    target = tuple(checks.integer(f"a qubit of {name}", qubit, 0, qubits - 1) for qubit in given)
    if len(set(target)) < len(target):
        raise InvalidInput(f"{name} names the qubit {target[0]} twice")
    if matrix.shape != (shape := _list_shapes(qubits)[target]):
        raise InvalidInput(
            f"{name} acts on the qubits {target}, so its matrix must have shape {shape}, "
            f"not {matrix.shape}"
        )
    return matrix, target


def _widen_gate(data: bytes, kind: np.dtype[Any]) -> bytes:
    """Return a gate's bytes in the form `_WIDE`. A 2×2 gate g becomes g ⊗ I."""
    entries = np.frombuffer(data, kind)
    if len(entries) == 16:
        return entries.astype(np.complex128).tobytes()
    wide = np.zeros((4, 4), dtype=np.complex128)
    wide[::2, ::2] = wide[1::2, 1::2] = entries.reshape(2, 2)
    return wide.tobytes()
