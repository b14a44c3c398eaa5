"""Checks a user's gates, and plans those of interference."""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor import operands
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.golden.reference import SWAP
from tmesh.core.tensor.joint.states import FORMAT, MAX_QUBITS
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: A user's gates: each is a matrix, and the one or two qubits on which it acts.
GateList = Sequence[tuple[npt.ArrayLike, Sequence[int]]]


class CheckedGates(NamedTuple):
    """The `golden.joint.Gates` of a user, before their `matrices` (g, 4, 4) are rounded."""

    matrices: ComplexArray
    pairs: list[joint.Pair]
    members: list[int]

    def round(self) -> joint.Gates:
        """Return the gates in Q(2,16)."""
        return joint.Gates(operands.integers(self.matrices, FORMAT), self.pairs, self.members)


def plan_interference(k: int) -> list[tuple[ComplexArray, tuple[int, int]]]:
    """Return the gates that project `k` qubits, two to six, onto their symmetric subspace.

    Disagreeing qubits partly cancel in that projection, so the stronger outcome grows. For two
    qubits, it is the swap test of `Device.interfere`.

    The projector is a product of k (k − 1) / 2 gates of norm 1, by the fusion procedure of the
    symmetric group. The qubits i < j get (d·I + SWAP) / (d + 1), where d = j − i.
    """
    k = checks.integer("k", k, least=2, most=MAX_QUBITS)
    pairs = [(i, j) for j in range(k) for i in range(j)]
    return [(((j - i) * np.eye(4) + SWAP) / (j - i + 1), (i, j)) for i, j in pairs]


def check_gates(gates: object, qubits: int) -> CheckedGates:
    """Check `gates` for so many `qubits`, or raise `InvalidInput` with a gate's index."""
    entries = checks.items("gates", gates)
    matrices = np.zeros((len(entries), 4, 4), dtype=np.complex128)
    targets = []
    for n, entry in enumerate(entries):
        name = f"gates[{n}]"
        if not isinstance(entry, (tuple, list)) or len(entry) != 2:
            raise InvalidInput(f"{name} must be a matrix and its qubits, such as (u, (0, 2))")
        matrix = checks.complexes_or_nan(name, entry[0])
        target = _check_target(name, entry[1], qubits)
        size = 1 << len(target)
        if matrix.shape != (size, size):
            raise InvalidInput(
                f"{name} acts on the qubits {target}, so its matrix must have shape "
                f"{size, size}, not {matrix.shape}"
            )
        if size == 4:
            matrices[n] = matrix
        else:
            matrices[n, ::2, ::2] = matrices[n, 1::2, 1::2] = matrix
        targets.append(target)
    operands.read("gates", matrices, FORMAT, operands.check_operator, 4).check()
    members = sorted(set(itertools.chain(*targets)))
    return CheckedGates(matrices, joint.choose_pairs(targets), members)


def _check_target(name: str, target: object, qubits: int) -> tuple[int, ...]:
    """Return the one or two different qubits of a gate."""
    if isinstance(target, np.ndarray):
        target = target.tolist()
    if not isinstance(target, (tuple, list, range)) or len(target) not in (1, 2):
        raise InvalidInput(f"{name} must name one or two qubits, such as (1,) or (0, 2)")
    for qubit in target:
        if type(qubit) is not int or not 0 <= qubit < qubits:  # the full check is slow
            checks.integer(f"a qubit of {name}", qubit, least=0, most=qubits - 1)
    if len(target) == 2 and target[0] == target[1]:
        raise InvalidInput(f"{name} names the qubit {target[0]} twice")
    return tuple(map(int, target))
