"""The devices that compute in software, and give the same bits as the core."""

from collections.abc import Iterator

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.devices.core import CoreDevice, device_info
from tmesh.core.devices.interface import DeviceInfo
from tmesh.core.devices.operands import KAPPAS
from tmesh.core.devices.resident import Observation
from tmesh.core.golden import fixed, fractions, pauli
from tmesh.core.golden.align import AlignReply
from tmesh.core.golden.levels import in_levels
from tmesh.core.golden.sweeps import ColouredLinks
from tmesh.core.isa.opcodes import SPECTRAL, Opcode
from tmesh.core.isa.relax import Framework, RelaxReply, Table
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray

#: So few 2×2 matrices, as for a direction, stay with the golden model, which compiles faster.
FEW_QUBITS = 16


class GoldenDevice(CoreDevice):
    """A device that runs the plain integer models of `tmesh.core.golden`, block by block."""

    name = "model"

    def __init__(self, config: str | CoreConfig = "default") -> None:
        super().__init__(config)
        self._states: IntArray = np.zeros((0, 3), dtype=np.int64)

    @property
    def info(self) -> DeviceInfo:
        return device_info(self.name, self.config, None, "")

    def _execute(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        return fixed.execute(opcode, u, x, self.config.f, self.config.arithmetic)

    def _load(self, r: FloatArray) -> None:
        self._states = self.config.q.quantise(r)

    def _write(self, agents: IntArray, r: FloatArray) -> None:
        self._states[agents] = self.config.q.quantise(r)

    def _read(self, agents: IntArray) -> FloatArray:
        return self.config.q.value(self._states[agents])

    def _gossip(self, pairs: IntArray, c: FloatArray, both: bool) -> None:
        self._states, saturated = pauli.gossip(
            self._states, self._form(c), pairs, both, self.config.f
        )
        self.saturations += saturated

    def _gossip_weighted(self, pairs: IntArray, c: FloatArray, both: bool) -> BoolArray:
        f, (first, second) = self.config.f, pauli.forms(self._form(c))
        vanished = np.zeros(len(pairs), dtype=np.bool_)
        for events, meetings in self._in_levels(pairs, both):
            a, b = meetings.T
            own, other = self._states[a], self._states[b]
            # Where both are written, the weight of the second counts: it comes first.
            sides = [(b, fractions.weigh(second, other, own, f))] if both else []
            sides += [(a, fractions.weigh(first, own, other, f))]
            has_weight = ~sides[0][1].vanished
            vanished[events] = ~has_weight
            for agents, fraction in sides:
                r = self._settle(fraction, 0, has_weight)
                self._states[agents[has_weight]] = r[has_weight]
        return vanished

    def _swap_test(self, pairs: IntArray) -> FloatArray:
        visibility = np.zeros(len(pairs), dtype=np.int64)
        for events, meetings in self._in_levels(pairs, False):
            a, b = self._states[meetings.T]
            fraction = fractions.interfere(a, b, self.config.f)
            self._states[meetings[:, 0]] = self._settle(fraction, 0)
            visibility[events] = fractions.visibility(fraction, self.config.f)
        return self.config.q.value(visibility)

    def _update(
        self, members: IntArray, squarings: int, dephase: bool
    ) -> tuple[FloatArray, IntArray]:
        f = self.config.f
        result = np.zeros((len(members), 3), dtype=np.int64)
        for events, rows in self._in_levels(members, False):
            own, others = self._states[rows[:, 0]], self._states[rows[:, 1:]]
            fraction = fractions.mean(own, others, rows[:, 1:] >= 0, dephase, f)
            self._states[rows[:, 0]] = result[events] = self._settle(fraction, squarings)
        entropy = self.config.q.value(fractions.outcome_entropy(result, f))
        return entropy, (result[:, 2] < 0).astype(np.int64)

    def _advance(self, own: FloatArray, heard: FloatArray, kappa: int, how: str) -> FloatArray:
        """Average each agent's opinion with those that it heard, and amplify the result.

        If `how` is "purify", the mean is purified with the exponent `kappa`. The base class handles
        any other `how`.
        """
        if how != "purify":
            return super()._advance(own, heard, kappa, how)
        # Bypass the modelled state memory: loading it would take most of a small batch's time.
        present, q = ~np.isnan(heard), self.config.q
        states, others = np.zeros((len(own), 3), np.int64), np.zeros((*heard.shape, 3), np.int64)
        states[:, 2], others[present, 2] = q.quantise(own), q.quantise(heard[present])
        mean = fractions.mean(states, others, present, True, self.config.f)
        return q.value(self._settle(mean, KAPPAS.index(kappa))[:, 2])

    def _observe(self, agents: IntArray) -> Observation:
        return self._observation(fractions.observe(self._states[agents], self.config.f))

    def _in_levels(self, members: IntArray, both: bool) -> Iterator[tuple[IntArray, IntArray]]:
        return in_levels(members, both, len(self._states))

    def _settle(
        self, fraction: fractions.Fraction, squarings: int, counted: BoolArray | bool = True
    ) -> IntArray:
        r, saturated = fractions.settle(fraction, squarings, self.config.f)
        self.saturations += int(np.count_nonzero(saturated & counted))
        return r


class ModelDevice(GoldenDevice):
    """The device ``model``: it gives the golden models' bits, by the kernels of `tmesh.core.tuned`.

    Each method imports its kernel, because importing Numba takes a second.
    """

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

    def _run_relax(
        self,
        framework: Framework,
        coordinates: IntArray,
        silenced: BoolArray,
        schedule: Table,
        noisy: bool,
    ) -> RelaxReply:
        from tmesh.core.tuned.relax import relax

        return relax(framework, coordinates, silenced, schedule, noisy)

    def _is_batch(self, x: IntArray) -> bool:
        """Tell whether `x` holds valid operands (m, 4, 4, 2). The golden model handles all else."""
        return (
            type(x) is np.ndarray
            and x.dtype == np.int64
            and x.shape[1:] == (4, 4, 2)
            and self._q.min <= x.min(initial=0)
            and x.max(initial=0) <= self._q.max
        )
