"""The unit of `model`. It imports each kernel at its first use, since that loads a compiler."""

import functools
import math

import numpy as np

from tmesh.core.compiler.loading import KernelAttempt, is_repeated
from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray, Q
from tmesh.core.tensor.calls import pairs as plain
from tmesh.core.tensor.calls.passes import FEW_MATRICES, CallPlan, Options, Shape
from tmesh.core.tensor.calls.spectra import ENGINE_SIZES, solve_until_converged
from tmesh.core.tensor.calls.unit import ComputeUnit, PlannedSweeps
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.golden.instructions import LoopReply, LoopRequest
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.packing import Spectra
from tmesh.core.tensor.operands.rounding import Rounding, TriangleBatch, build_rounding

#: The commands of `tmesh.core.tensor.twin.datapath`.
DATAPATH = (Opcode.KRON, Opcode.CONJUGATE, Opcode.PARTIAL_TRACE, Opcode.EVOLVE, Opcode.SQUARE)

#: A command that a core must have for the pass of these methods. The others need the tensor unit.
_SPECTRAL_METHODS = {
    "find_gains": Opcode.EIGENVALUES_4,
    "eigvalsh": Opcode.EIGENVALUES_4,
    "entropy": Opcode.EIGENVALUES_4,
    "eigh": Opcode.EIGENVECTORS_4,
}

#: These are too slow in NumPy even for one matrix.
_SLOW_METHODS = "eigvalsh", "entropy", "eigh", "evolve_hyperedges", "apply_gates"


class TwinUnit(ComputeUnit):
    """Runs a kernel, or the golden model where that spares a short call the compiler."""

    def __init__(self, config: CoreConfig) -> None:
        self.config, self._q = config, config.q

    def execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> operations.Reply:
        is_valid = is_batch(x, self._q) and is_batch(u, self._q) and len(u) == len(x)
        if is_valid and opcode in SPECTRAL:
            from tmesh.core.tensor.twin import spectra

            n = 2 if opcode in (Opcode.EIGENVALUES_2, Opcode.EIGENVECTORS_2) else 4
            vectors = opcode in (Opcode.EIGENVECTORS_2, Opcode.EIGENVECTORS_4)
            return spectra.solve(x, n, self._q.f, vectors=vectors)
        is_datapath = is_valid and opcode in DATAPATH and len(x) > 0
        if is_datapath and (attempt := KernelAttempt(may_load=len(x) > FEW_MATRICES)):
            from tmesh.core.tensor.twin import datapath

            with attempt:
                return datapath.execute(opcode, u, x, self._q.f)
        return operations.execute(opcode, u, x, self._q.f)

    def solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        from tmesh.core.tensor.twin.spectra import solve_triangles

        triangles = x.round_all()
        spectra = solve_triangles(triangles, self._q.f, vectors=vectors, entropy=entropy)
        if x.order not in ENGINE_SIZES and len(rows := np.flatnonzero(spectra.saturated)):
            again = solve_until_converged(triangles[rows], self._q, vectors=vectors)
            spectra.replace_rows(rows, again)
        return spectra

    def run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        is_long = len(pairs) * repeats > FEW_MATRICES
        if attempt := KernelAttempt(may_load=is_long or is_repeated("run_pairs")):
            from tmesh.core.tensor.twin.pairs import run_pairs

            with attempt:
                return run_pairs(operators, states, pairs, repeats, self._q.f)
        evolve = functools.partial(operations.execute, Opcode.EVOLVE, f=self._q.f)
        return plain.run_pairs(evolve, operators, states, pairs, repeats)

    def run_hyperedges(
        self, circuit: Circuit, states: IntArray, hyperedges: IntArray, repeats: int
    ) -> tuple[IntArray, bool]:
        from tmesh.core.tensor.twin.hyperedges import run_hyperedges

        return run_hyperedges(circuit, states, hyperedges, repeats)

    def run_gates(self, circuit: Circuit, states: IntArray) -> tuple[IntArray, bool]:
        from tmesh.core.tensor.twin.circuits import run_gates

        return run_gates(circuit, states)

    def run_sweeps(
        self, states: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        from tmesh.core.tensor.twin.sweeps import are_hermitian, run_sweeps

        if are_hermitian(states):
            return run_sweeps(states, links, couplings, self._q.f)
        evolve = functools.partial(self.execute, Opcode.EVOLVE)
        return plain.run_colours(evolve, states, links, couplings, self._q.f)

    def run_request(self, request: LoopRequest) -> LoopReply:
        from tmesh.core.tensor.twin.requests import run_request

        return run_request(request) or plain.run_request(self.run_sweeps, request)

    def plan_sweeps(self, agents: int, links: ColouredLinks) -> PlannedSweeps:
        from tmesh.core.tensor.twin.sweeps import plan_sweeps

        return plan_sweeps(agents, AXES, links, self._q.f)

    def plan_call(
        self, method: str, options: Options, shapes: list[Shape]
    ) -> CallPlan | bool | None:
        if not _SPECTRAL_METHODS.get(method, Opcode.EVOLVE).available(self.config):
            return None
        is_long = method in _SLOW_METHODS or has_many_rows(shapes)
        if attempt := KernelAttempt(may_load=is_long or is_repeated(method)):
            from tmesh.core.tensor.twin.call_plans import plan_call

            with attempt:
                return plan_call(method, options, shapes, self._q)
        return False

    def choose_rounding(self, q: Q, *, is_long: bool) -> Rounding:
        return choose_rounding(q, is_long=is_long)


def choose_rounding(q: Q, *, is_long: bool) -> Rounding:
    """Return the compiled rounding. Unless the batch `is_long`, it loads no kernel."""
    if not KernelAttempt(may_load=is_long):
        return build_rounding(q)
    from tmesh.core.tensor.twin.rounding import build_compiled

    return build_compiled(q, is_long)


def has_many_rows(shapes: list[Shape]) -> bool:
    """Tell whether any operand of these `shapes` has more than `FEW_MATRICES`."""
    return any(math.prod(shape[:-2]) > FEW_MATRICES for shape in shapes)


def is_batch(x: IntArray, q: Q) -> bool:
    """Tell whether `x` holds valid operands (m, 4, 4, 2). The golden model handles all else."""
    if not (type(x) is np.ndarray and x.dtype == np.int64 and x.shape[1:] == (4, 4, 2)):
        return False
    if not any(x.strides):  # it repeats one number, as a missing operator does
        return not len(x) or q.min <= x.item(0) <= q.max
    return q.holds(x if x.strides[0] else x[:1])
