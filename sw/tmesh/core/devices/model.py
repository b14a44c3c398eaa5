"""The devices that compute in software, and give the same bits as the core."""

import numpy as np

from tmesh.core.devices.interface import DeviceInfo
from tmesh.core.devices.matrices import refuse_vanished
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray, Q
from tmesh.core.relax.commands import HYPOTHESES, RelaxReply
from tmesh.core.relax.operands import Operands
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.matrices import FEW_MATRICES, CoreDevice, device_info
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.rounding import TriangleBatch

#: The commands of `tmesh.core.tensor.tuned.datapath`.
DATAPATH = (Opcode.KRON, Opcode.CONJUGATE, Opcode.PARTIAL_TRACE, Opcode.EVOLVE, Opcode.SQUARE)


def is_batch(x: IntArray, q: Q) -> bool:
    """Tell whether `x` holds valid operands (m, 4, 4, 2). The golden model handles all else."""
    if not (type(x) is np.ndarray and x.dtype == np.int64 and x.shape[1:] == (4, 4, 2)):
        return False
    return q.holds(x if x.strides[0] else x[:1])


class GoldenDevice(CoreDevice):
    """A device that runs the plain integer models of `tmesh.core.tensor.golden`, block by block."""

    name = "model"

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        return fixed.execute(opcode, u, x, self.config.f, self.config.arithmetic)

    def _is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        return False


class ModelDevice(GoldenDevice):
    """The device ``model``: it gives the golden models' bits, by the kernels of `core.tensor.tuned`.

    Each method imports its kernel, so that a program loads no compiler that it does not need.
    """

    def _is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        is_tuned = opcode in SPECTRAL or (opcode in DATAPATH and rows > FEW_MATRICES)
        return is_tuned and self.has_command(opcode)

    # These four calls compute so little that separate passes for rounding would dominate them.

    def _kron(self, a: MatrixOperand, b: MatrixOperand) -> ComplexArray:
        if not self._is_worth_compiling(Opcode.KRON, a.rows):
            return super()._kron(a, b)
        from tmesh.core.tensor.tuned import matrices

        y, saturations = matrices.kron(a, b)
        self.saturations += saturations
        return y

    def _conjugate(self, u: MatrixOperand, x: MatrixOperand) -> ComplexArray:
        if not self._is_worth_compiling(Opcode.CONJUGATE, x.rows):
            return super()._conjugate(u, x)
        from tmesh.core.tensor.tuned import matrices

        y, saturations = matrices.conjugate(u, x)
        self.saturations += saturations
        return y

    def _partial_trace(self, x: MatrixOperand, keep: int) -> ComplexArray:
        if not self._is_worth_compiling(Opcode.PARTIAL_TRACE, x.rows):
            return super()._partial_trace(x, keep)
        from tmesh.core.tensor.tuned import matrices

        y, saturations = matrices.partial_trace(x, keep)
        self.saturations += saturations
        return y

    def _evolve(
        self, u: MatrixOperand, a: MatrixOperand, b: MatrixOperand
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        if not self._is_worth_compiling(Opcode.EVOLVE, u.rows):
            return super()._evolve(u, a, b)
        from tmesh.core.tensor.tuned import matrices

        first, second, p, saturations, vanished = matrices.evolve(u, a, b)
        self.saturations += saturations
        refuse_vanished(p[vanished], vanished, u.lead, self._q)
        return first, second, p

    def _solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        from tmesh.core.tensor.tuned import spectra

        return spectra.solve_triangles(x.round_all(), self.config, vectors=vectors, entropy=entropy)

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        n = 2 if opcode in (Opcode.EIGENVALUES_2, Opcode.EIGENVECTORS_2) else 4
        is_valid = is_batch(x, self._q) and is_batch(u, self._q) and len(u) == len(x)
        is_tuned = is_valid and self._is_worth_compiling(opcode, len(x))
        if not is_tuned:
            return super()._execute(opcode, u, x)
        if opcode in DATAPATH:
            from tmesh.core.tensor.tuned import datapath

            return datapath.execute(opcode, u, x, self.config.f)
        from tmesh.core.tensor.tuned import spectra

        vectors = opcode in (Opcode.EIGENVECTORS_2, Opcode.EIGENVECTORS_4)
        return spectra.solve(x, n, self.config.f, self.config.arithmetic, vectors=vectors)

    def _run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        if not self.has_command(Opcode.EVOLVE):
            return super()._run_pairs(operators, states, pairs, repeats)
        return self._run_pairs_on_host(operators, states, pairs, repeats)

    def _run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        from tmesh.core.tensor.tuned.sweeps import are_hermitian, run_sweeps

        if not are_hermitian(states):
            return super()._run_sweeps(states, links, couplings)
        states, saturations = run_sweeps(states, links, couplings, self.config.f)
        self.saturations += saturations
        return states

    def _run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        from tmesh.core.geometry.tuned.pauli_sweeps import run_sweeps

        return run_sweeps(axes, links, couplings, self.config.f)

    def _run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        from tmesh.core.geometry.tuned.compose import compose

        return compose(a, b, self.config.f)

    def _run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        from tmesh.core.geometry.tuned.align import align

        return align(a, b, weights, starts, self.config.f)

    def _run_relax(self, operands: Operands) -> RelaxReply:
        from tmesh.core.relax.tuned.relax import relax

        return relax(*operands)


class ThreadedDevice(ModelDevice):
    """A `model` that spreads even a small RELAX over threads, to check their kernel."""

    def _run_relax(self, operands: Operands) -> RelaxReply:
        from tmesh.core.relax.tuned.relax import relax

        return relax(*operands, threads=HYPOTHESES)
