"""The base of all devices with the core's fixed-point arithmetic."""

import abc
import functools
import logging
from collections.abc import Sequence

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.config import CoreConfig
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.devices.matrices import refuse_vanished
from tmesh.core.devices.turns import take_turns
from tmesh.core.geometry import operands as integer_operands
from tmesh.core.geometry import registration
from tmesh.core.geometry.golden import align, compose, pauli_sweeps
from tmesh.core.geometry.golden.align import AlignReply
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.relax import operands as relax_operands
from tmesh.core.relax.commands import HYPOTHESES, Framework, RelaxCall, RelaxReply, Table
from tmesh.core.relax.golden import relax
from tmesh.core.tensor import packing
from tmesh.core.tensor.golden import fixed
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.pairs import describe_drift, mark_strays, refuse_pair, run_pairs
from tmesh.core.tensor.results import convert_matrices
from tmesh.core.tensor.rounding import Rounding, TriangleBatch
from tmesh.support.errors import NotSupported

log = logging.getLogger("tmesh")

#: So few matrices stay with NumPy. They take 1 to 2 ms, and loading a compiler takes longer.
FEW_MATRICES = 128


def device_info(device: str, config: CoreConfig, clock_hz: float | None, digest: str) -> DeviceInfo:
    """Build the `DeviceInfo` that describes a fixed-point core with the configuration `config`."""
    matrix_lanes = 16 // config.tensor_interval if config.tensor_interval else config.lanes
    kinds = {"pauli": config.gossip_lanes or config.folded, "matrix": matrix_lanes}
    arithmetic = "+".join(kind for kind, lanes in kinds.items() if lanes)
    lanes, capacity = config.gossip_lanes or matrix_lanes, config.capacity
    return DeviceInfo(device, config, arithmetic, lanes, capacity, clock_hz, digest)


@take_turns
class CoreDevice(Device):
    """A device that rounds operands to Q(2, f), runs integer commands, and converts the replies.

    `saturations` counts the results so far, matrices or Bloch vectors, that overflowed and were
    clipped.
    """

    saturations = 0
    _warnings: tuple[str, ...] = ()

    @abc.abstractmethod
    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        """Run the matrix operation `opcode` on n pairs of operands `u` and `x`.

        Both hold complex 4×4 matrices as integers (n, 4, 4, 2) in Q(2, f). A shared or missing
        operator comes as a read-only view whose first stride is 0.
        """

    def _solve_spectra(
        self, x: TriangleBatch, *, values: bool, vectors: bool, entropy: bool
    ) -> Spectra:
        """Run the eigensolver on the matrices `x`.

        The flags tell which results the caller will read. The caller counts the saturations.
        """
        n, matrices = x.order, packing.expand(x.round_all(), 4)
        opcode = packing.choose_opcode(n, vectors=vectors)
        reply = self._execute(opcode, np.broadcast_to(np.int64(0), matrices.shape), matrices)
        results = reply.values[:, :n], reply.y[:, :n, :n], reply.entropy
        return Spectra(reply.saturated, *map(self._q.value, results))

    def _run_pairs(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        """Apply `fixed.evolve` to each of `pairs` (m, 2) in turn, `repeats` times over.

        `operators` (1 or m, 4, 4, 2) and the triangles `states` (n, 4) are in Q(2, f). All
        arrays are checked and contiguous, and must not be changed. There is at least one step.

        Returns the new states, and the numbers of steps that saturated and that vanished. The
        caller counts these.
        """
        if not self.has_command(Opcode.EVOLVE):
            self.fallbacks["unsupported"] += 1
            return self._run_pairs_on_host(operators, states, pairs, repeats)
        evolve = functools.partial(self.run_command, Opcode.EVOLVE)
        return run_pairs(evolve, operators, states, pairs, repeats)

    def _run_pairs_on_host(
        self, operators: IntArray, states: IntArray, pairs: IntArray, repeats: int
    ) -> tuple[IntArray, int, int]:
        """Do the work of `_run_pairs` on the host, with the same bits."""
        if len(pairs) * repeats <= FEW_MATRICES:
            evolve = functools.partial(fixed.execute, Opcode.EVOLVE, f=self.config.f)
            return run_pairs(evolve, operators, states, pairs, repeats)
        from tmesh.core.tensor.tuned import pairs as tuned

        return tuned.run_pairs(operators, states, pairs, repeats, self.config.f)

    def has_command(self, opcode: Opcode) -> bool:
        # A trail needs these few eigenvalues. The host solves them for a core without the room.
        is_for_trails = opcode == Opcode.EIGENVALUES_4 and self.config.relax_lanes > 0
        return opcode.available(self.config) or is_for_trails

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        self._require_command(opcode)
        if u is None:
            u = np.broadcast_to(np.int64(0), np.shape(x))
        reply = self._execute(opcode, u, x)
        self.saturations += int(np.count_nonzero(reply.saturated))
        return reply

    def run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray:
        axes = integer_operands.check_array("axes", axes, self._q, 3, 3)
        links = integer_operands.check_links(links, len(axes), self._q)
        couplings = integer_operands.check_array("couplings", couplings, self._q, 2)
        axes, clipped = self._run_pauli_sweeps(axes, links, couplings)
        self.saturations += clipped
        return axes

    def run_compose(self, a: IntArray, b: IntArray) -> IntArray:
        products, clipped = self._run_compose(*integer_operands.check_pairs(a, b, self._q, 4))
        self.saturations += int(np.count_nonzero(clipped))
        return products

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        a, b = integer_operands.check_pairs(a, b, self._q, 3)
        weights, starts = integer_operands.check_sets(weights, starts, len(a), self._q)
        reply = self._run_align(a, b, weights, starts)
        self.saturations += int(np.count_nonzero(reply.saturated))
        return reply

    @property
    def has_relax(self) -> bool:
        return True

    def run_relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        *,
        noisy: bool = False,
        seed: int = 0,
        exempt: BoolArray | None = None,
        judged: int = HYPOTHESES,
        bodies: IntArray | None = None,
    ) -> RelaxReply:
        options = noisy, seed, exempt, judged, bodies
        return self._run_calls([RelaxCall(framework, coordinates, silenced, schedule, *options)])[0]

    def _run_calls(self, calls: Sequence[RelaxCall]) -> list[RelaxReply]:
        replies = self._relax_and_read([relax_operands.check_call(call) for call in calls])
        self.saturations += sum(int(np.count_nonzero(reply.saturated)) for reply in replies)
        return replies

    def _relax_and_read(self, calls: Sequence[relax_operands.CheckedCall]) -> list[RelaxReply]:
        """Run RELAX, and return the results that the caller wants. An engine sends no others."""
        return list(map(self._relax_on_host, calls))

    def _relax_on_host(self, call: relax_operands.CheckedCall) -> RelaxReply:
        return call.select_results(self._run_relax(call.operands))

    def _solve_horn(
        self, a: FloatArray, b: FloatArray, weights: FloatArray
    ) -> tuple[FloatArray, FloatArray]:
        reply = self._run_align(*registration.round_sets(a, b, weights, self.config.f))
        self.saturations += int(np.count_nonzero(reply.saturated))
        return self._q.value(reply.rotation), self._q.value(reply.values)

    # A device overrides these four with faster code or with gateware. Their operands are checked,
    # and are contiguous arrays.

    def _run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> tuple[IntArray, int]:
        return pauli_sweeps.run_sweeps(axes, links, couplings, self.config.f)

    def _run_compose(self, a: IntArray, b: IntArray) -> tuple[IntArray, BoolArray]:
        return compose.compose(a, b, self.config.f)

    def _run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        return align.align(a, b, weights, starts, self.config.f)

    def _run_relax(self, operands: relax_operands.Operands) -> RelaxReply:
        return relax.relax(*operands)

    def _require_command(self, opcode: Opcode) -> None:
        if not self.has_command(opcode):
            solver = "eigenvectors" if self.config.cordics else "eigensolver (cordics = 0)"
            block = solver if opcode in SPECTRAL else "matrices (lanes = 0)"
            raise NotSupported(f"this configuration has no {block}")

    def _choose_rounding(self, opcode: Opcode, rows: int) -> Rounding:
        """Return the code that checks, rounds and converts a batch of `rows` for `opcode`."""
        if not self._is_worth_compiling(opcode, rows):
            return Rounding(self._q)
        from tmesh.core.tensor.tuned.rounding import CompiledRounding

        return CompiledRounding(self._q)

    def _is_worth_compiling(self, opcode: Opcode, rows: int) -> bool:
        return rows > FEW_MATRICES

    def _kron(self, a: MatrixOperand, b: MatrixOperand) -> ComplexArray:
        x = self._choose_rounding(Opcode.KRON, a.rows).round_factors(a, b)
        return convert_matrices(self.run_command(Opcode.KRON, None, x).y, self._q)

    def _conjugate(self, u: MatrixOperand, x: MatrixOperand) -> ComplexArray:
        rounding = self._choose_rounding(Opcode.CONJUGATE, x.rows)
        rounded = rounding.round_operators(u), rounding.round_joints(x, None)
        return convert_matrices(self.run_command(Opcode.CONJUGATE, *rounded).y, self._q)

    def _partial_trace(self, x: MatrixOperand, keep: int) -> ComplexArray:
        rounded = self._choose_rounding(Opcode.PARTIAL_TRACE, x.rows).round_joints(x, keep)
        y = self.run_command(Opcode.PARTIAL_TRACE, None, rounded).y
        return convert_matrices(y[:, :2, :2] if keep == 0 else y[:, 2:, 2:], self._q)

    def _evolve(
        self, u: MatrixOperand, a: MatrixOperand, b: MatrixOperand
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        rounding = self._choose_rounding(Opcode.EVOLVE, u.rows)
        rounded = rounding.round_operators(u), rounding.round_states(a, b)
        reply = self.run_command(Opcode.EVOLVE, *rounded)
        p, vanished = self._q.value(reply.weight), np.flatnonzero(reply.vanished)
        refuse_vanished(p[vanished], vanished, u.lead, self._q)
        first, second = map(rounding.convert_states, (reply.y[:, :2, :2], reply.y[:, 2:, 2:]))
        return first, second, p

    def _evolve_pairs(
        self, u: MatrixOperand, states: MatrixOperand, pairs: IntArray, repeats: int
    ) -> ComplexArray:
        operators = to_plain(self._choose_rounding(Opcode.EVOLVE, u.rows).round_operators(u))
        rounding = self._choose_rounding(Opcode.EVOLVE, states.rows)
        qubits = rounding.round_triangles(states)
        if repeats:
            work, before = (operators, qubits, to_plain(pairs), repeats), self.saturations
            qubits, saturated, vanished = self._run_pairs(*work)
            overflows = saturated + int(np.count_nonzero(mark_strays(qubits, self._q)))
            self.saturations = before + overflows  # `run_command` may have counted some
            if vanished:
                refuse_pair(self._run_pairs_on_host, *work, self._q)
            if overflows or vanished:
                log.warning(
                    "evolve_pairs: rounding drove states far outside the Bloch ball, so results "
                    "may be wrong: ask for fewer repeats in each call"
                )
            self._warn_once(describe_drift(u.array, pairs, repeats, self._q))
        return rounding.convert_triangles(qubits)

    def _warn_once(self, message: str | None) -> None:
        if message and message not in self._warnings:
            self._warnings += (message,)
            log.warning(message)

    def _purify(self, a: MatrixOperand, kappa: int) -> ComplexArray:
        rounding = self._choose_rounding(Opcode.SQUARE, a.rows)
        x = rounding.round_states(a, a)  # SQUARE ignores the second state
        for _ in range(kappa.bit_length() - 1):
            x = self.run_command(Opcode.SQUARE, None, x).y
        return rounding.convert_states(x[:, :2, :2])

    def _purity(self, a: MatrixOperand) -> FloatArray:
        x = self._choose_rounding(Opcode.SQUARE, a.rows).round_states(a, a)
        return self._q.value(self.run_command(Opcode.SQUARE, None, x).weight)

    def _eigvalsh(self, x: MatrixOperand) -> FloatArray:
        spectra = self._run_spectra(x, values=True)
        return to_plain(spectra.values)

    def _eigh(self, x: MatrixOperand) -> tuple[FloatArray, ComplexArray]:
        spectra = self._run_spectra(x, values=True, vectors=True)
        values = to_plain(spectra.values)
        return values, to_plain(spectra.vectors).view(np.complex128)[..., 0]

    def _entropy(self, x: MatrixOperand, diagonal: bool) -> FloatArray:
        return to_plain(self._run_spectra(x, entropy=True, diagonal=diagonal).entropy)

    def _run_spectra(
        self,
        x: MatrixOperand,
        *,
        values: bool = False,
        vectors: bool = False,
        entropy: bool = False,
        diagonal: bool = False,
    ) -> Spectra:
        opcode = packing.choose_opcode(x.order, vectors=vectors)
        rounding = self._choose_rounding(opcode, x.rows)
        batch = TriangleBatch(x, rounding, diagonal)
        if not self.has_command(opcode):
            x.check()  # a bad operand is named first
        self._require_command(opcode)
        spectra = self._solve_spectra(batch, values=values, vectors=vectors, entropy=entropy)
        self.saturations += int(np.count_nonzero(spectra.saturated))
        return spectra
