"""The shadow's calls: in NumPy if they are short, and else by kernels, as on `model`."""

import math
import threading

import numpy as np

from tmesh.core.compiler.loading import KernelAttempt, is_repeated
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor.host import FEW_MATRICES
from tmesh.core.tensor.joint.gates import GateOperand
from tmesh.core.tensor.joint.states import count_qubits
from tmesh.core.tensor.passes import Arrays, CallPlan, MatrixCall, PassRunner, Shape, find_lead
from tmesh.core.tensor.shadow import plain

_CONJUGATE = MatrixCall("conjugate")


class Shadow:
    """Computes in float64, on operands whose shapes and indices are checked.

    The long calls end early, with any result, once their event `stop` is set.
    """

    def __init__(self, q: Q) -> None:
        self._passes = PassRunner(plain.PlainShadow(), _plan_call, q)

    def run_call(self, call: MatrixCall, operands: Arrays) -> Arrays:
        """Return the results of a call of `StagedCalls`."""
        return [*map(np.asarray, self._passes.run(call, operands)[0])]

    def evolve_pairs(
        self,
        u: ComplexArray,
        pairs: IntArray,
        repeats: int,
        states: ComplexArray,
        stop: threading.Event | None,
    ) -> ComplexArray:
        """Return the `states` after steps along `pairs`, or hyperedges with one operator `u`."""
        operators = np.ascontiguousarray(u).reshape(-1, *u.shape[-2:])
        steps = len(pairs) * repeats
        is_long = max(steps, len(states)) > FEW_MATRICES
        if steps and (attempt := KernelAttempt(may_load=is_long or is_repeated("shadow steps"))):
            from tmesh.core.tensor.shadow import tuned

            with attempt:
                return tuned.run_steps(operators, states, pairs, repeats, stop)
        return plain.run_steps(operators, states, pairs, repeats)

    def evolve_hyperedges(
        self,
        gates: GateOperand,
        hyperedges: IntArray,
        repeats: int,
        states: ComplexArray,
        stop: threading.Event | None,
    ) -> ComplexArray:
        """Return the `states` after steps along `hyperedges`, joining only members with a gate."""
        joined = sorted({qubit for pair in gates.pairs for qubit in pair})
        pairs = [(joined.index(first), joined.index(second)) for first, second in gates.pairs]
        u = _multiply_gates(gates._replace(pairs=pairs), len(joined))
        return self.evolve_pairs(u, hyperedges.take(joined, axis=1), repeats, states, stop)

    def apply_gates(
        self, gates: GateOperand, x: ComplexArray, stop: threading.Event | None
    ) -> ComplexArray:
        """Return the joint states `x` after the `gates`, which are multiplied only once."""
        return self.run_call(_CONJUGATE, [_multiply_gates(gates, count_qubits(x.shape[-1])), x])[0]


def _multiply_gates(gates: GateOperand, qubits: int) -> ComplexArray:
    circuit = gates.matrices.array, gates.pairs, qubits
    is_long = len(gates.pairs) > FEW_MATRICES
    if gates.pairs and (attempt := KernelAttempt(may_load=is_long or is_repeated("shadow gates"))):
        from tmesh.core.tensor.shadow import tuned

        with attempt:
            return tuned.multiply_gates(*circuit)
    return plain.multiply_gates(*circuit)


def _plan_call(call: MatrixCall, shapes: list[Shape]) -> CallPlan | bool | None:
    lead = find_lead(shapes)
    if lead is None or call.method not in ("evolve", "conjugate"):
        return None
    is_long = math.prod(lead) > FEW_MATRICES
    if attempt := KernelAttempt(may_load=is_long or is_repeated(f"shadow {call.method}")):
        from tmesh.core.tensor.shadow import tuned

        with attempt:
            return tuned.plan_call(call, shapes, lead)
    return False
