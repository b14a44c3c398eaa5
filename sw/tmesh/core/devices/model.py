"""The devices that compute in software, and give the same bits as the core."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.devices.core import CoreDevice, device_info
from tmesh.core.devices.interface import DeviceInfo
from tmesh.core.devices.relax_operands import Operands
from tmesh.core.golden import fixed
from tmesh.core.golden.align import AlignReply
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.isa.relax import HYPOTHESES, RelaxReply
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.support import checks

#: So few 2×2 matrices, as for a direction, stay with the golden model, which compiles faster.
FEW_QUBITS = 16

#: So few operations of the two-body datapath stay with the golden model. They take 1 to 2 ms.
FEW_MATRICES = 128

#: The commands of `tmesh.core.tuned.datapath`.
DATAPATH = (Opcode.KRON, Opcode.CONJUGATE, Opcode.PARTIAL_TRACE, Opcode.EVOLVE)


class _Batch(NamedTuple):
    """Flat operands, and the leading axes of their results."""

    operands: list[ComplexArray]
    lead: tuple[int, ...]


def _to_complex(value: npt.ArrayLike) -> ComplexArray:
    """Convert `value` as the exact checks do. In complex128, the kernel itself looks for NaN."""
    is_ready = type(value) is np.ndarray and value.dtype == np.complex128
    return np.asarray(value) if is_ready else checks.complexes("x", value)


class GoldenDevice(CoreDevice):
    """A device that runs the plain integer models of `tmesh.core.golden`, block by block."""

    name = "model"

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        return fixed.execute(opcode, u, x, self.config.f, self.config.arithmetic)


class ModelDevice(GoldenDevice):
    """The device ``model``: it gives the golden models' bits, by the kernels of `tmesh.core.tuned`.

    Each method imports its kernel, because importing Numba takes a second.
    """

    def kron(self, a: npt.ArrayLike, b: npt.ArrayLike) -> ComplexArray:
        if batch := self._gather(Opcode.KRON, [a, b], 2):
            from tmesh.core.tuned import matrices

            if (y := matrices.kron(self.config.f, *batch.operands)) is not None:
                return y.reshape(*batch.lead, 4, 4)
        return super().kron(a, b)

    def conjugate(self, u: npt.ArrayLike, x: npt.ArrayLike) -> ComplexArray:
        if batch := self._gather(Opcode.CONJUGATE, [x], 4, [u]):
            from tmesh.core.tuned import matrices

            if (y := matrices.conjugate(self.config.f, *batch.operands)) is not None:
                return y.reshape(*batch.lead, 4, 4)
        return super().conjugate(u, x)

    def partial_trace(self, x: npt.ArrayLike, keep: int = 0) -> ComplexArray:
        keep = checks.choice("keep", keep, (0, 1))
        if batch := self._gather(Opcode.PARTIAL_TRACE, [x], 4):
            from tmesh.core.tuned import matrices

            if (y := matrices.partial_trace(self.config.f, keep, *batch.operands)) is not None:
                return y.reshape(*batch.lead, 2, 2)
        return super().partial_trace(x, keep)

    def _check_and_evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        if batch := self._gather(Opcode.EVOLVE, [a, b], 2, [u]):
            from tmesh.core.tuned import matrices

            if evolved := matrices.evolve(self.config.f, *batch.operands):
                (first, second, p), shape = evolved, (*batch.lead, 2, 2)
                return first.reshape(shape), second.reshape(shape), p.reshape(batch.lead)
        return super()._check_and_evolve(u, a, b)

    def _gather(
        self,
        opcode: Opcode,
        values: Sequence[npt.ArrayLike],
        n: int,
        operators: Sequence[npt.ArrayLike] = (),
    ) -> _Batch | None:
        """Broadcast 4×4 `operators` and n×n `values` for `tmesh.core.tuned.matrices`.

        Returns None for a few matrices, and for a call that the exact checks will refuse.
        """
        try:
            arrays = list(map(_to_complex, (*operators, *values)))
            lead = np.broadcast_shapes(*(x.shape[:-2] for x in arrays))
        except ValueError:
            return None
        shapes = [(4, 4)] * len(operators) + [(n, n)] * len(values)
        is_fit = [x.shape[-2:] for x in arrays] == shapes and self.has_command(opcode)
        if not is_fit or math.prod(lead) <= FEW_MATRICES:
            return None

        def flatten(x: ComplexArray) -> ComplexArray:
            whole = x if x.shape[:-2] == lead else np.broadcast_to(x, lead + x.shape[-2:])
            return to_plain(whole).reshape(-1, *x.shape[-2:])

        count = len(operators)
        first = [to_plain(u).reshape(4, 4) if u.size == 16 else flatten(u) for u in arrays[:count]]
        return _Batch([*first, *map(flatten, arrays[count:])], lead)

    def eigvalsh(self, x: npt.ArrayLike) -> FloatArray:
        solved = self._solve_if_valid(x, vectors=False)
        return super().eigvalsh(x) if solved is None else solved[0]

    def eigh(self, x: npt.ArrayLike) -> tuple[FloatArray, ComplexArray]:
        return self._solve_if_valid(x, vectors=True) or super().eigh(x)

    def _solve_if_valid(
        self, x: npt.ArrayLike, *, vectors: bool
    ) -> tuple[FloatArray, ComplexArray] | None:
        """Return eigenvalues and perhaps eigenvectors, or None if `x` needs the exact checks."""
        from tmesh.core.tuned.hermitian import solve_if_valid

        if (
            type(x) is np.ndarray
            and x.dtype in (complex, float)
            and x.shape[-2:] in ((2, 2), (4, 4))
            and self.has_command(Opcode.EIGENVECTORS_4 if vectors else Opcode.EIGENVALUES_4)
        ):
            return solve_if_valid(x, self.config, vectors=vectors)
        return None

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        if opcode in DATAPATH and self._is_long_batch(u, x):
            from tmesh.core.tuned import datapath

            return datapath.execute(opcode, u, x, self.config.f)
        n = 2 if opcode in (Opcode.EIGENVALUES_2, Opcode.EIGENVECTORS_2) else 4
        is_tuned = opcode in SPECTRAL and self._is_batch(u) and self._is_batch(x)
        if not is_tuned or (n == 2 and len(x) <= FEW_QUBITS):
            return super()._execute(opcode, u, x)
        from tmesh.core.tuned import spectra

        vectors = opcode in (Opcode.EIGENVECTORS_2, Opcode.EIGENVECTORS_4)
        return spectra.solve(x, n, self.config.f, self.config.arithmetic, vectors=vectors)

    def _run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        from tmesh.core.tuned.sweeps import run_sweeps

        states, saturations = run_sweeps(states, links, couplings, self.config.f)
        self.saturations += saturations
        return states

    def _run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        from tmesh.core.tuned.pauli_sweeps import run_sweeps

        return run_sweeps(axes, links, couplings, self.config.f)

    def _run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        from tmesh.core.tuned.compose import compose

        return compose(a, b, self.config.f)

    def _run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        from tmesh.core.tuned.align import align

        return align(a, b, weights, starts, self.config.f)

    def _run_relax(self, operands: Operands) -> RelaxReply:
        from tmesh.core.tuned.relax import relax

        return relax(*operands)

    def _is_long_batch(self, u: IntArray, x: IntArray) -> bool:
        return (
            self._is_batch(x) and len(x) > FEW_MATRICES and self._is_batch(u) and len(u) == len(x)
        )

    def _is_batch(self, x: IntArray) -> bool:
        """Tell whether `x` holds valid operands (m, 4, 4, 2). The golden model handles all else."""
        return (
            type(x) is np.ndarray
            and x.dtype == np.int64
            and x.shape[1:] == (4, 4, 2)
            and self._q.min <= x.min(initial=0)
            and x.max(initial=0) <= self._q.max
        )


class ThreadedDevice(ModelDevice):
    """A `model` that spreads even a small RELAX over threads, to check their kernel."""

    def _run_relax(self, operands: Operands) -> RelaxReply:
        from tmesh.core.tuned.relax import relax

        return relax(*operands, threads=HYPOTHESES)
