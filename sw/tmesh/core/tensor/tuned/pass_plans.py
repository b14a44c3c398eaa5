"""The work of `tmesh.core.tensor.joint.layout.PassPlan` for a state that has all its qubits."""

import itertools
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import TRANSPOSED, Pass, TileRun
from tmesh.core.tensor.golden.joint import Gates

_FIELDS = len(TileRun._fields)

#: The axis of the qubit that lies within the quads.
_INNER = -1


class CircuitPlan(NamedTuple):
    """The passes that apply a circuit to one joint state."""

    runs: IntArray  #: the fields of a `TileRun` in each row
    operators: IntArray  #: (g, 4, 4, 2), each with its qubits in the order of its tiles
    places: IntArray  #: each qubit's place among NumPy's axes after the last gate


def plan_circuit(gates: Gates, qubits: int) -> CircuitPlan:
    """Plan one or more `gates` on a joint state."""
    # The planner looks one gate ahead, so the last pair stands twice.
    pairs = np.fromiter(itertools.chain(*gates.pairs, gates.pairs[-1]), np.int64)
    operators = gates.operators.copy()
    axes = qubits - 2 - np.arange(qubits)
    runs = np.empty((2 * len(operators), _FIELDS), np.int64)
    count = _plan_gates(len(operators), pairs, operators, qubits, 4 ** (qubits - 1), axes, runs)
    return CircuitPlan(runs[:count], operators, qubits - 2 - axes)


@EmittedKernel
def _plan_gates(code: Routine, *symbols: Symbol) -> Symbol:
    """Fill `runs`, and return their number. `axes` follows the axis of each qubit."""
    gates, pairs, operators, qubits, block, axes, runs = symbols
    count = code.allocate(INT64)
    count[0] = 0
    inner = code.allocate(INT64)
    inner[0] = qubits - 1

    def add_run(kind: Pass, gate: Symbol, axis: Symbol, *factors: Symbol | int) -> Symbol:
        mask = (Symbol(code, INT64(3)) << axis * 2) ^ -1
        run = runs.skip(count[0] * _FIELDS)
        for place, field in enumerate(
            [kind.value, gate, axis, mask, 0, (block >> 2) - 1, *factors]
        ):
            run[place] = field
        count[0] += 1
        return run

    def place_qubits(inside: Symbol, outside: Symbol, axis: Symbol) -> None:
        axes[outside] = axis
        axes[inside] = _INNER
        inner[0] = inside

    with code.loop(0, gates) as gate:
        first, second, *following = (pairs[gate * 2 + n] for n in range(4))
        with code.when(code.minimum(axes[first], axes[second]) > _INNER):
            add_run(Pass.TRANSPOSE, gate, axes[first], 0, 0)
            place_qubits(first, inner[0], axes[first])
        with code.when(first.equals(inner[0])):
            _exchange_columns(operators.skip(gate * 32))
        other = first + second - inner[0]
        axis = axes[other]
        run = add_run(Pass.MIX, gate, axis, inner[0], other)
        place_qubits(second, first, axis)
        with code.when(first.equals(following[0]) | first.equals(following[1])):
            run[0] |= TRANSPOSED
            place_qubits(first, second, axis)
    return count[0]


def _exchange_columns(u: Symbol) -> None:
    """Emit `layout.reverse_inputs` for one operator."""
    for row, part in itertools.product(range(4), range(2)):
        left = 8 * row + 2 + part
        u[left], u[left + 2] = u[left + 2], u[left]
