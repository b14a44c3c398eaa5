"""The base of all devices with the core's fixed-point arithmetic."""

import abc
from collections.abc import Sequence

import numpy as np

from tmesh.core.config import CoreConfig
from tmesh.core.devices import integer_operands, operands, registration, relax_operands
from tmesh.core.devices.interface import Device, DeviceInfo
from tmesh.core.devices.matrices import check_weight
from tmesh.core.golden import align, compose, fixed, pauli_sweeps, relax
from tmesh.core.golden.align import AlignReply
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.isa.relax import HYPOTHESES, Framework, RelaxCall, RelaxReply, Table
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.support.errors import NotSupported


def device_info(device: str, config: CoreConfig, clock_hz: float | None, digest: str) -> DeviceInfo:
    """Build the `DeviceInfo` that describes a fixed-point core with the configuration `config`."""
    kinds = {"pauli": config.gossip_lanes or config.folded, "matrix": config.lanes}
    arithmetic = "+".join(kind for kind, lanes in kinds.items() if lanes)
    lanes, capacity = config.gossip_lanes or config.lanes, config.capacity
    return DeviceInfo(device, config, arithmetic, lanes, capacity, clock_hz, digest)


class CoreDevice(Device):
    """A device that rounds operands to Q(2, f), runs integer commands, and converts the replies.

    `saturations` counts the results so far, matrices or Bloch vectors, that overflowed and were
    clipped.
    """

    saturations = 0

    @abc.abstractmethod
    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        """Run the matrix operation `opcode` on n pairs of operands `u` and `x`.

        Both hold complex 4×4 matrices as integers (n, 4, 4, 2) in Q(2, f).
        """

    def has_command(self, opcode: Opcode) -> bool:
        # A trail needs these few eigenvalues. The host solves them for a core without the room.
        is_for_trails = opcode == Opcode.EIGENVALUES_4 and self.config.relax_lanes > 0
        return opcode.available(self.config) or is_for_trails

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        if not self.has_command(opcode):
            raise NotSupported(f"this configuration has no {self._name_missing_block(opcode)}")
        if u is None:
            u = np.zeros_like(x)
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

    def _name_missing_block(self, opcode: Opcode) -> str:
        if opcode not in SPECTRAL:
            return "matrices (lanes = 0)"
        return "eigenvectors" if self.config.cordics else "eigensolver (cordics = 0)"

    def _grid(self, x: ComplexArray) -> IntArray:
        return operands.integers(x, self._q)

    def _value(self, n: IntArray) -> ComplexArray:
        parts = self.config.q.value(n)
        return np.asarray(parts[..., 0] + 1j * parts[..., 1], dtype=np.complex128)

    def _kron(self, a: ComplexArray, b: ComplexArray) -> ComplexArray:
        x = fixed.block_diagonal(self._grid(a), self._grid(b))
        return self._value(self.run_command(Opcode.KRON, None, x).y)

    def _conjugate(self, u: ComplexArray, x: ComplexArray) -> ComplexArray:
        return self._value(self.run_command(Opcode.CONJUGATE, self._grid(u), self._grid(x)).y)

    def _partial_trace(self, x: ComplexArray, keep: int) -> ComplexArray:
        y = self.run_command(Opcode.PARTIAL_TRACE, None, self._grid(x)).y
        return self._value(y[:, :2, :2] if keep == 0 else y[:, 2:, 2:])

    def _evolve(
        self, u: ComplexArray, a: ComplexArray, b: ComplexArray
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        x = fixed.block_diagonal(self._grid(a), self._grid(b))
        reply = self.run_command(Opcode.EVOLVE, self._grid(u), x)
        weight = self.config.q.value(reply.weight)
        check_weight(np.where(reply.vanished, 0.0, weight)[reply.vanished])
        return self._value(reply.y[:, :2, :2]), self._value(reply.y[:, 2:, 2:]), weight

    def _purify(self, a: ComplexArray, kappa: int) -> ComplexArray:
        state = self._grid(a)
        while kappa > 1:
            x = fixed.block_diagonal(state, np.zeros_like(state))
            state = self.run_command(Opcode.SQUARE, None, x).y[:, :2, :2]
            kappa //= 2
        return self._value(state)

    def _purity(self, a: ComplexArray) -> FloatArray:
        state = self._grid(a)
        x = fixed.block_diagonal(state, np.zeros_like(state))
        return self.config.q.value(self.run_command(Opcode.SQUARE, None, x).weight)

    def _spectrum(self, x: ComplexArray, *, vectors: bool) -> fixed.Reply:
        """Run the core's eigensolver on the matrices `x` (m, n, n), where n is 2 or 4.

        The reply's arrays are always sized for 4×4 matrices. For n = 2, use only the first two
        eigenvalues and the leading 2×2 block of the eigenvectors.
        """
        n = x.shape[-1]
        operands = np.zeros((len(x), 4, 4, 2), dtype=np.int64)
        operands[:, :n, :n] = self._grid(x)
        kind = "EIGENVECTORS" if vectors else "EIGENVALUES"
        return self.run_command(Opcode[f"{kind}_{n}"], None, operands)

    def _eigvalsh(self, x: ComplexArray) -> FloatArray:
        values = self._spectrum(x, vectors=False).values[:, : x.shape[-1]]
        return self.config.q.value(values)

    def _eigh(self, x: ComplexArray) -> tuple[FloatArray, ComplexArray]:
        n = x.shape[-1]
        reply = self._spectrum(x, vectors=True)
        return self.config.q.value(reply.values[:, :n]), self._value(reply.y[:, :n, :n])

    def _entropy(self, x: ComplexArray) -> FloatArray:
        return self.config.q.value(self._spectrum(x, vectors=False).entropy)
