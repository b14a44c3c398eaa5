"""Checks a user's gates, and plans those of interference."""

import contextlib
import functools
import itertools
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor import operands
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.golden.reference import SWAP
from tmesh.core.tensor.joint.states import FORMAT, MAX_QUBITS
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.subsystems import refuse_superoperator
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: A user's gates: each is a matrix, and the one or two qubits on which it acts.
GateList = Sequence[tuple[npt.ArrayLike, Sequence[int]]]


#: The types of matrices that need no conversion.
_PLAIN_TYPES = {np.dtype(np.complex128), np.dtype(np.float64)}


class GateOperand(NamedTuple):
    """The `golden.joint.Gates` of a user. The numbers of their `matrices` are not checked yet."""

    matrices: MatrixOperand
    pairs: list[joint.Pair]
    members: list[int]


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


def read_gates(gates: object, qubits: int) -> GateOperand:
    """Check the shapes and targets of `gates` on so many `qubits`. An error names its gate."""
    entries = checks.items("gates", gates)
    if (columns := _split_plain(entries, qubits)) is None:
        checked = [_check_gate(f"gates[{n}]", entry, qubits) for n, entry in enumerate(entries)]
        columns = [matrix for matrix, _ in checked], [target for _, target in checked]
    matrices, targets = columns
    distinct = set(targets)
    if 1 in map(len, distinct):
        matrices = [matrix if len(matrix) == 4 else _widen_gate(matrix) for matrix in matrices]
        targets = joint.choose_pairs(targets)
    stack = _stack_gates(matrices)
    return GateOperand(
        MatrixOperand("gates", stack, FORMAT, operands.check_operator, (len(stack),)),
        targets,
        sorted(set().union(*distinct)),
    )


def _stack_gates(matrices: list[Any]) -> ComplexArray:
    """Return 4×4 `matrices` of the `_PLAIN_TYPES` as one array. Joining bytes is fastest."""
    with contextlib.suppress(TypeError):  # a matrix is not contiguous
        entries = np.frombuffer(bytearray().join(matrices), np.complex128)
        if len(entries) == 16 * len(matrices):  # a real matrix has fewer bytes
            return entries.reshape(-1, 4, 4)
    return np.array(matrices, dtype=np.complex128)


def _split_plain(entries: list[Any], qubits: int) -> tuple[list[Any], list[Any]] | None:
    """Return the matrices and the targets, if all `entries` are valid arrays, tuples and ints.

    This is many times faster than `_check_gate`.
    """
    if set(map(type, entries)) != {tuple} or set(map(len, entries)) != {2}:
        return None
    matrices, targets = map(list, zip(*entries, strict=True))
    is_plain = (
        set(map(type, matrices)) == {np.ndarray}
        and set(map(type, targets)) == {tuple}
        and set(map(type, itertools.chain.from_iterable(targets))) == {int}
        and {matrix.dtype for matrix in matrices} <= _PLAIN_TYPES
        and [matrix.shape for matrix in matrices] == list(map(_list_shapes(qubits).get, targets))
    )
    return (matrices, targets) if is_plain else None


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


def _widen_gate(matrix: ComplexArray) -> ComplexArray:
    """Return a 2×2 `matrix` ⊗ I."""
    wide = np.zeros((4, 4), dtype=np.complex128)
    wide[::2, ::2] = wide[1::2, 1::2] = matrix
    return wide
