"""An integer model of the sweep unit, the hardware that mixes neighbours' qubits link by link.

One step applies an operator to the qubits at the two ends of a mesh link. Unitary operators keep
the trace at 1 and all numbers in range, so the unit is built without a divider and without
clipping. It skips and counts a step that would need either. All other steps give the same bits as
`tmesh.core.tensor.golden.fixed.evolve`.
"""

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import AXES, COUPLINGS, Status
from tmesh.core.numeric import BoolArray, IntArray, round_shift
from tmesh.core.tensor.golden import fixed, sweeps


def count_window_bits(f: int) -> int:
    """Return k such that the sweep unit can normalise a state whose trace is within 2ᵏ LSB of 1.

    The sweep unit is the hardware that mixes neighbours' qubits, and it has no divider. Instead of
    dividing a state by its trace p, it multiplies by 2 − p. Within this window, 2 − p and 1/p are
    equal after truncation. An LSB is 2⁻ᶠ.
    """
    return (f - 6) // 2


def pack_qubits(states: IntArray, f: int) -> IntArray:
    """Reduce each 2×2 density matrix ρ to the three numbers ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁.

    `states` has the shape (..., 2, 2, 2), with real and imaginary parts on the last axis. The
    result has the shape (..., 3). Both are integers with `f` fraction bits.
    """
    return np.concatenate([states[..., 0, 0, :1] - (1 << (f - 1)), states[..., 0, 1, :]], axis=-1)


def unpack_qubits(qubits: IntArray, f: int) -> IntArray:
    """Rebuild 2×2 density matrices ρ from `qubits` (..., 3): ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁.

    The result has the shape (..., 2, 2, 2), with real and imaginary parts on the last axis. All
    numbers are integers with `f` fraction bits. This is the inverse of `pack_qubits`.
    """
    z, re, im = np.moveaxis(qubits, -1, 0)
    half, zero = 1 << (f - 1), np.zeros_like(z)
    entries = [half + z, zero, re, im, re, -im, half - z, zero]
    return np.stack(entries, axis=-1).reshape(*z.shape, 2, 2, 2)


def fits_qubit(qubits: IntArray, f: int) -> bool:
    """Tell whether the memory of the gossip hardware can hold all of `qubits` (..., 3).

    A qubit's density matrix ρ is given as ρ₀₀ − ½, Re ρ₀₁ and Im ρ₀₁, with `f` fraction bits. Each
    of these numbers must lie in [−1, 1).
    """
    return bool(np.all((qubits >= -(1 << f)) & (qubits < 1 << f)))


def mark_skipped(exchange: IntArray, u: IntArray, a: IntArray, b: IntArray, f: int) -> BoolArray:
    """Flag the pairs of qubits that the gossip hardware leaves unchanged on one mesh link.

    The hardware computes U(a⊗b)U†, where U = `u` is the link's 4×4 operator. It skips a pair if an
    intermediate value overflows, or if the result's trace is too far from 1. `a` and `b` each hold
    m density matrices (m, 2, 2, 2), with real and imaginary parts on the last axis. All numbers are
    in fixed point, with `f` fraction bits.

    U is built from the 4×4 matrix `exchange`, which swaps two qubits and rotates each into the
    other agent's frame. If a real or imaginary part in `exchange` is 1.5 or more, that matrix is
    far from unitary, and all pairs are skipped.
    """
    products = fixed.complex_multiply(a[:, :, None, :, None], b[:, None, :, None, :])
    k = round_shift(products.reshape(-1, 4, 4, 2), f - 1)
    t = round_shift(fixed.matmul(u, k), f)
    y = fixed.matmul(t, fixed.dagger(u))
    excess = np.trace(y[..., 0], axis1=1, axis2=2) - (1 << (2 * f + 1))
    traces = np.stack([fixed.partial_trace(y, keep) for keep in (0, 1)], axis=1)
    z = traces[..., 0, 0, :1] - traces[..., 1, 1, :1]
    numerators = np.concatenate([z, 2 * traces[..., 0, 1, :]], axis=-1)
    scaled = round_shift(np.where(excess[:, None, None] < 0, 2 * numerators, numerators), f + 1)

    limit, window = 1 << (f + 1), 1 << (f + 1 + count_window_bits(f))
    numbers = np.concatenate([part.reshape(len(a), -1) for part in (k, t, scaled)], axis=1)
    overflows = np.any((numbers < -limit) | (numbers >= limit), axis=1)
    too_long = exchange.max() >= 3 << (f - 1)
    return np.asarray(overflows | too_long | (excess < -window) | (excess >= window))


class SweepUnitModel:
    """An integer model of the sweep unit, the hardware that mixes neighbours' qubits link by link.

    Like the hardware, it stores the agents' qubits, the mesh links, and the couplings that set how
    strongly qubits are mixed.
    """

    def __init__(self, config: CoreConfig) -> None:
        self._f = config.f
        self.qubits = np.zeros((config.agents if config.links else 0, AXES, 3), dtype=np.int64)
        self.pairs = np.zeros((config.links, 2), dtype=np.int64)
        self.rotations = np.zeros((config.links, 4), dtype=np.int64)
        self.couplings = np.zeros((COUPLINGS, 2), dtype=np.int64)

    def execute(
        self, command: Command, argument: int, body: IntArray, reply: npt.NDArray[np.void]
    ) -> Status:
        """Execute one command of the sweep unit, fill `reply`, and return the status.

        The caller has checked that `argument` is in range, and that `body` fits Q(2, f).
        """
        match command:
            case Command.READ_QUBIT:
                reply["qubit"] = self.qubits[divmod(argument, AXES)]
            case Command.WRITE_QUBIT:
                if not fits_qubit(body[:3], self._f):
                    return Status.BAD_VALUE
                self.qubits[divmod(argument, AXES)] = body[:3]
            case Command.WRITE_LINK:
                if not all(0 <= agent < len(self.qubits) for agent in body[:2]):
                    return Status.BAD_ADDRESS
                self.pairs[argument], self.rotations[argument] = body[:2], body[4:]
            case Command.WRITE_COUPLING:
                if np.abs(body[:2]).max() > 1 << self._f:
                    return Status.BAD_VALUE
                self.couplings[argument] = body[:2]
            case _:
                first, last = body[:2]
                if not 0 <= first <= last < COUPLINGS:
                    return Status.BAD_ADDRESS
                reply["skipped"] = self._run_sweeps(argument + 1, self.couplings[first : last + 1])
        return Status.OK

    def _run_sweeps(self, links: int, couplings: IntArray) -> int:
        """Run one gossip sweep over the first `links` stored links for each row of `couplings`.

        A sweep mixes pairs of qubits, one from each end of a link. A row holds the cosine and sine
        of an angle that sets how strongly they mix. A pair stays unchanged if a value overflows or
        the result's trace is too far from 1. Returns how often that happened.
        """
        f, skipped_steps = self._f, 0
        exchanges = sweeps.build_exchanges(self.rotations[:links], f)
        for cosine, sine in couplings.tolist():
            operators = sweeps.build_operators(exchanges, cosine, sine, f)
            for pair, exchange, u in zip(self.pairs[:links], exchanges, operators, strict=True):
                a, b = unpack_qubits(self.qubits[pair], f)
                skipped = mark_skipped(exchange, u, a, b, f)
                evolved = pack_qubits(fixed.evolve(u, a, b, f).states, f)
                for end, agent in enumerate(pair):
                    self.qubits[agent, ~skipped] = evolved[~skipped, end]
                skipped_steps += int(skipped.sum())
        return skipped_steps
