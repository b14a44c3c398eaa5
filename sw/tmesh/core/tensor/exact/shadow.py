"""The shadow's calls: in NumPy if they are short, and else by kernels, as on `model`."""

import threading

import numpy as np

from tmesh.core.compiler.loading import KernelAttempt, is_repeated
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.calls.passes import (
    FEW_MATRICES,
    Arrays,
    CallPlan,
    Options,
    PassRunner,
    Shape,
)
from tmesh.core.tensor.exact import plain
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.joint_states import count_qubits
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin.unit import has_many_rows


def open_shadow(stop: threading.Event | None = None) -> PassRunner:
    """Return the calls of `StagedCalls` in float64, for operands whose shapes are checked.

    A long call ends early, with any result, once `stop` is set.
    """
    return PassRunner(_LongShadow(stop), _plan_call)


class _LongShadow(plain.PlainShadow):
    """Adds the runs that are too long for a pass."""

    def __init__(self, stop: threading.Event | None) -> None:
        self._stop = stop

    def evolve_pairs(
        self, u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
    ) -> Arrays:
        """Step along `pairs`, or along hyperedges with one operator `u`."""
        operators = u.reshape(-1, *u.shape[-2:])
        steps = len(pairs) * repeats
        is_long = max(steps, len(states)) > FEW_MATRICES
        if steps and (attempt := KernelAttempt(may_load=is_long or is_repeated("shadow steps"))):
            from tmesh.core.tensor.exact import steps as kernels

            with attempt:
                return [kernels.run_steps(operators, states, pairs, repeats, self._stop)]
        return [plain.run_steps(operators, states, pairs, repeats)]

    def evolve_hyperedges(
        self, states: ComplexArray, hyperedges: IntArray, circuit: Circuit, repeats: int
    ) -> Arrays:
        joined = _list_joined(circuit)
        u = _multiply_gates(circuit, joined)
        return self.evolve_pairs(u, states, hyperedges.take(joined, axis=1), repeats)

    def apply_gates(self, x: ComplexArray, circuit: Circuit) -> Arrays:
        qubits = tuple(range(count_qubits(x.shape[-1])))
        return self.conjugate(_multiply_gates(circuit, qubits), x)


def plan_shadow(method: str, options: Options, shapes: list[Shape]) -> CallPlan | None:
    """Return the pass of a call's shadow, if it has one. This loads its kernel."""
    from tmesh.core.tensor.exact import kernels, steps

    if method == "evolve_hyperedges":
        circuit, repeats = options
        joined = _list_joined(circuit)
        return steps.plan_run(_multiply_gates(circuit, joined), joined, shapes, repeats)
    if method == "apply_gates" and shapes[0][-1] == 4:
        return kernels.plan_circuit(_multiply_gates(options[0], (0, 1)), shapes[0])
    return kernels.plan_call(method, options, shapes)


def _plan_call(method: str, options: Options, shapes: list[Shape]) -> CallPlan | bool | None:
    if attempt := KernelAttempt(may_load=has_many_rows(shapes) or is_repeated(f"shadow {method}")):
        with attempt:
            return plan_shadow(method, options, shapes)
    return False


def _list_joined(circuit: Circuit) -> tuple[int, ...]:
    """List the members that a hyperedge joins: those with a gate, and their partners."""
    return tuple(sorted(set().union(*set(circuit.gates.pairs))))


@prepared
def _multiply_gates(circuit: Circuit, qubits: tuple[int, ...]) -> ComplexArray:
    """Return the matrix of a `circuit` on these `qubits`."""
    pairs = [(qubits.index(first), qubits.index(second)) for first, second in circuit.gates.pairs]
    is_long = len(pairs) > FEW_MATRICES
    if pairs and (attempt := KernelAttempt(may_load=is_long or is_repeated("shadow gates"))):
        from tmesh.core.tensor.exact import kernels

        with attempt:
            return kernels.multiply_gates(circuit.matrices, pairs, len(qubits))
    return np.asarray(plain.multiply_gates(circuit.matrices, pairs, len(qubits)))
