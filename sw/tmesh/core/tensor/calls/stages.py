"""Each call on floating-point matrices in its stages: check, round, compute, and convert."""

import functools
from collections.abc import Sequence

import numpy as np

from tmesh.core.compiler.helpers import repeat_number, to_plain
from tmesh.core.compiler.loading import is_repeated
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.calls import blocks
from tmesh.core.tensor.calls.pairs import mark_strays, refuse_pair
from tmesh.core.tensor.calls.passes import FEW_MATRICES, Arrays, PassRunner
from tmesh.core.tensor.calls.spectra import ENGINE_SIZES
from tmesh.core.tensor.calls.unit import ComputeUnit, require_command
from tmesh.core.tensor.golden import sized_jacobi
from tmesh.core.tensor.golden.operations import Reply
from tmesh.core.tensor.operands import matrices, packing, scales
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.joint_states import FORMAT, SIZES
from tmesh.core.tensor.operands.matrices import MatrixOperand, Rule, broadcast
from tmesh.core.tensor.operands.results import convert_matrices, refuse_vanished
from tmesh.core.tensor.operands.rounding import Rounding, TriangleBatch, prepare_operators
from tmesh.support import checks


class StagedCalls:
    """The plain version of each call of `tmesh.TensorEngine`. Each returns a list of results.

    A single call checks its operands' shapes. Those of a run are checked, and so are its indices.
    """

    def __init__(self, unit: ComputeUnit) -> None:
        self._unit, self._q = unit, unit.config.q
        #: The results so far that overflowed, and were clipped.
        self.saturations = 0
        #: Whether the present call's states are `MatrixOperand.is_trusted`.
        self.trusts_states = False

    @functools.cached_property
    def joint_rounding(self) -> Rounding:
        """The rounding of circuits and hyperedges. Even a short one has loaded the compiler."""
        return self._unit.choose_rounding(FORMAT, is_long=True)

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> Reply:
        """Let the unit execute a command if it has that, and count the saturations."""
        require_command(self._unit.config, opcode)
        if u is None:
            u = repeat_number(np.int64(0), *np.shape(x))
        reply = self._unit.execute(opcode, u, x)
        self.saturations += int(np.count_nonzero(reply.saturated))
        return reply

    def kron(self, a: ComplexArray, b: ComplexArray) -> Arrays:
        left, right = broadcast(
            self._read("a", a, matrices.check_factor, *SIZES),
            self._read("b", b, matrices.check_factor, *SIZES),
        )
        if left.order * right.order > 4:
            return [blocks.multiply_blocks(self._multiply_tiles, left, right)]
        x = self._choose_rounding(left.rows).round_factors(left, right)
        y = self.run_command(Opcode.KRON, None, x).y
        return [convert_matrices(y, self._q).reshape(*left.lead, 4, 4)]

    def conjugate(self, u: ComplexArray, x: ComplexArray) -> Arrays:
        operator, joint = broadcast(
            self._read("u", u, matrices.check_operator, 4),
            self._read("x", x, matrices.check_hermitian, 4),
        )
        rounding = self._choose_rounding(joint.rows)
        rounded = rounding.round_operators(operator), rounding.round_joints(joint, is_reduced=False)
        y = self.run_command(Opcode.CONJUGATE, *rounded).y
        return [convert_matrices(y, self._q).reshape(*joint.lead, 4, 4)]

    def partial_trace(self, x: ComplexArray, kept: Sequence[int]) -> Arrays:
        joint = self._read("x", x, matrices.check_hermitian, *SIZES[1:])
        if joint.order > 4 or len(kept) > 1:
            add = functools.partial(blocks.add_by_traces, self.run_command, self._q)
            return [blocks.trace_blocks(add, joint, kept)]
        joint = joint._replace(rule=functools.partial(matrices.check_reducible, keep=kept[0]))
        rounded = self._choose_rounding(joint.rows).round_joints(joint, is_reduced=True)
        y = self.run_command(Opcode.PARTIAL_TRACE, None, rounded).y
        reduced = y[:, :2, :2] if kept[0] == 0 else y[:, 2:, 2:]
        return [convert_matrices(reduced, self._q).reshape(*joint.lead, 2, 2)]

    def evolve(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> Arrays:
        operator, *states = broadcast(
            self._read("u", u, matrices.check_operator, 4),
            self._read("a", a, matrices.check_state, 2),
            self._read("b", b, matrices.check_state, 2),
        )
        lead, rounding = operator.lead, self._choose_rounding(operator.rows)
        rounded = rounding.round_operators(operator), rounding.round_states(*states)
        require_command(self._unit.config, Opcode.EVOLVE)
        reply = self._unit.execute(Opcode.EVOLVE, *rounded)
        weights, vanished = self._q.value(reply.weight), np.flatnonzero(reply.vanished)
        refuse_vanished(weights[vanished], vanished, lead, self._q)
        self.saturations += int(np.count_nonzero(reply.saturated))
        evolved = map(rounding.convert_states, (reply.y[:, :2, :2], reply.y[:, 2:, 2:]))
        return [*(state.reshape(*lead, 2, 2) for state in evolved), weights.reshape(lead)]

    def purify(self, a: ComplexArray, kappa: int) -> Arrays:
        state = self._read("a", a, matrices.check_state, 2)
        rounding = self._choose_rounding(state.rows)
        x = rounding.round_states(state, state)  # SQUARE ignores the second state
        for _ in range(kappa.bit_length() - 1):
            x = self.run_command(Opcode.SQUARE, None, x).y
        return [rounding.convert_states(x[:, :2, :2]).reshape(a.shape)]

    def purity(self, a: ComplexArray) -> Arrays:
        state = self._read("a", a, matrices.check_state, 2)
        x = self._choose_rounding(state.rows).round_states(state, state)
        weights = self._q.value(self.run_command(Opcode.SQUARE, None, x).weight)
        return [weights.clip(0.5, 1).reshape(state.lead)]

    def find_gains(self, x: ComplexArray) -> Arrays:
        """Return the factors by which `eigvalsh` and `eigh` need their operand scaled."""
        hermitian = self._read("x", x, matrices.check_hermitian, *sized_jacobi.SIZES)
        return [scales.find_gains(hermitian)]

    def eigvalsh(self, x: ComplexArray) -> Arrays:
        return self._solve_scaled(x, vectors=False)

    def eigh(self, x: ComplexArray) -> Arrays:
        return self._solve_scaled(x, vectors=True)

    def entropy(self, x: ComplexArray, is_diagonal: bool = False) -> Arrays:
        spectra = self._solve(x, matrices.check_state, entropy=True, is_diagonal=is_diagonal)
        return [spectra.entropy.reshape(x.shape[:-2])]

    def evolve_pairs(
        self, u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int
    ) -> Arrays:
        rounding = self._choose_rounding(max(len(states), len(pairs) * repeats), "pairs")
        operators = prepare_operators("u", u, rounding).reshape(-1, 4, 4, 2)
        qubits = rounding.round_triangles(self._read("states", states, matrices.check_state, 2))
        if repeats:
            require_command(self._unit.config, Opcode.EVOLVE)
            work = operators, qubits, pairs, repeats
            qubits, saturated, vanished = self._unit.run_pairs(*work)
            if vanished:
                refuse_pair(self._unit.run_pairs, *work, self._q)
            self.saturations += saturated + int(np.count_nonzero(mark_strays(qubits, self._q)))
        return [rounding.convert_triangles(qubits)]

    def evolve_hyperedges(
        self, states: ComplexArray, hyperedges: IntArray, circuit: Circuit, repeats: int
    ) -> Arrays:
        operand = self._read("states", states, matrices.check_state, 2)._replace(q=FORMAT)
        qubits = self.joint_rounding.round_triangles(operand)
        if repeats:
            qubits, saturated = self._unit.run_hyperedges(circuit, qubits, hyperedges, repeats)
            self.saturations += int(saturated or mark_strays(qubits, FORMAT).any())
        return [self.joint_rounding.convert_triangles(qubits)]

    def apply_gates(self, x: ComplexArray, circuit: Circuit) -> Arrays:
        operand = self._read("x", x, matrices.check_joint_state, *SIZES[1:])
        tensors = self.joint_rounding.round_joint_states(operand)
        if circuit.gates.pairs and len(tensors):
            tensors, saturated = self._unit.run_gates(circuit, tensors)
            self.saturations += int(saturated)
        return [self.joint_rounding.convert_joint_states(tensors).reshape(x.shape)]

    def _read(self, name: str, array: ComplexArray, rule: Rule, *sizes: int) -> MatrixOperand:
        operand = matrices.read(name, array, self._q, rule, *sizes)
        return operand._replace(is_trusted=True) if self.trusts_states else operand

    def _choose_rounding(self, rows: int, loop: str = "") -> Rounding:
        """A long batch loads kernels for its rounding. So does a `loop` of calls of that kind."""
        is_long = rows > FEW_MATRICES or (bool(loop) and is_repeated(f"rounding of {loop}"))
        return self._unit.choose_rounding(self._q, is_long=is_long)

    def _solve_scaled(self, x: ComplexArray, *, vectors: bool) -> Arrays:
        [gains], may_scale = PassRunner(self, self._unit.plan_call).run("find_gains", (), [x])
        if may_scale:
            x = x * gains[..., None, None]
            x = (x + x.conj().mT) * 0.5  # scaling has magnified its noise too
        spectra = self._solve(x, matrices.check_hermitian, values=True, vectors=vectors)
        values = spectra.values.reshape(x.shape[:-1])
        if may_scale:
            with np.errstate(over="ignore"):
                values = checks.finite("x", values / gains[..., None])
        if not vectors:
            return [values]
        return [values, to_plain(spectra.vectors).view(np.complex128).reshape(x.shape)]

    def _solve(
        self,
        x: ComplexArray,
        rule: Rule,
        *,
        values: bool = False,
        vectors: bool = False,
        entropy: bool = False,
        is_diagonal: bool = False,
    ) -> packing.Spectra:
        operand = self._read("x", x, rule, *sized_jacobi.SIZES)
        if operand.order in ENGINE_SIZES:
            opcode = packing.choose_opcode(operand.order, vectors=vectors)
            if not opcode.available(self._unit.config):
                operand.check()  # a bad operand is named first
                require_command(self._unit.config, opcode)
        batch = TriangleBatch(operand, self._choose_rounding(operand.rows, "spectra"), is_diagonal)
        spectra = self._unit.solve_spectra(batch, values=values, vectors=vectors, entropy=entropy)
        self.saturations += int(np.count_nonzero(spectra.saturated))
        return spectra

    def _multiply_tiles(self, *factors: ComplexArray) -> ComplexArray:
        """Return the products of 2×2 blocks, of which there are enough for a pass."""
        tiles = [np.ascontiguousarray(x) for x in factors]
        [products], _ = PassRunner(self, self._unit.plan_call).run("kron", (), tiles)
        return products
