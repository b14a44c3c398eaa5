"""The device interface: validated, vectorised calls on density matrices."""

import abc
import dataclasses
from typing import Literal, Self, overload

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig, core_config
from tmesh.core.devices import norms, operands, registration, results
from tmesh.core.devices.registration import Registration
from tmesh.core.golden import fixed, pauli
from tmesh.core.golden.align import AlignReply
from tmesh.core.golden.reference import SYMMETRIC
from tmesh.core.golden.sweeps import ColouredLinks, build_exchanges, build_operators
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.numeric.states import density
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, NotSupported

#: Weights below this are refused: the result would be noise.
MINIMUM_WEIGHT = 2.0**-WEIGHT_BITS

#: The exponents κ that a purification ρ^κ/Tr ρ^κ may have.
KAPPAS = (1, 2, 4, 8)


@dataclasses.dataclass(frozen=True)
class DeviceInfo:
    """A device's name, configuration and capabilities.

    - arithmetic: how the device combines states. ``float64`` is floating point. ``matrix`` is the
      core's datapath for 4×4 matrices, ``pauli`` its datapath for Bloch vectors, and
      ``pauli+matrix`` means both.
    - lanes: the number of parallel datapaths for Bloch vectors. A core without these reports the
      number of multipliers in its matrix datapath.
    - capacity: the most states that the device can store.
    - clock_hz: the clock rate for converting cycles into time; None without a core.
    - digest: the digest of the core's build; empty without a core.
    """

    device: str
    config: CoreConfig
    arithmetic: str
    lanes: int
    capacity: int
    clock_hz: float | None
    digest: str


@dataclasses.dataclass(frozen=True)
class Observation:
    """Properties of m density matrices ρ that a device stores, as `Device.observe` returns them.

    `eigenvalues` (m, 2) ascend. `entropy` (m,) is the von Neumann entropy in nats, and `purity`
    (m,) is Tr ρ². `diagonal` (m, 2) holds ρ₀₀ and ρ₁₁, the probabilities of measuring 0 and 1.
    """

    eigenvalues: FloatArray
    entropy: FloatArray
    purity: FloatArray
    diagonal: FloatArray


class Device(abc.ABC):
    """The interface of all devices: operations on batches of matrices, and on resident states.

    Matrix calls compute Kronecker products, evolution, interference, purification and spectra.
    Resident states are Bloch vectors that stay on the device, where gossip combines them.

    Arguments are array-like. Matrices broadcast over leading axes like NumPy; calls on resident
    states take agents by number. Results are complex128 or float64. Bad input raises ``ValueError``
    naming the argument, and the device stays usable.
    """

    name: str

    def __init__(self, config: str | CoreConfig = "default") -> None:
        self.config = core_config(config)
        self._q = self.config.q
        self._resident = 0

    @property
    @abc.abstractmethod
    def info(self) -> DeviceInfo:
        """Configuration, format and build of the device."""

    @property
    def cycles(self) -> int | None:
        """The core's clock cycles spent on all calls so far; None for a device without a core."""
        return None

    def kron(self, a: npt.ArrayLike, b: npt.ArrayLike) -> ComplexArray:
        """Return the Kronecker products (..., 4, 4) of matrices (..., 2, 2) with ‖a‖‖b‖ < 2."""
        left = operands.bounded("a", operands.matrices("a", a, 2), self._q)
        right = operands.bounded("b", operands.matrices("b", b, 2), self._q)
        (left, right), lead = _broadcast(left, right)
        first, second = (norms.spectral_2x2(operands.on_grid(x, self._q)) for x in (left, right))
        largest = float(np.max(first * second, initial=0.0))
        if not largest < 2:
            raise InvalidInput(f"a ⊗ b must have a spectral norm below 2, not {largest:.6g}")
        return self._kron(left, right).reshape(*lead, 4, 4)

    def conjugate(self, u: npt.ArrayLike, x: npt.ArrayLike) -> ComplexArray:
        """Return U X U† for matrices (..., 4, 4). X is Hermitian with ‖X‖₂ < 2, and ‖U‖₂ ≤ 1."""
        operator = operands.contraction("u", u, self._q)
        joint = self._check_joint("x", x)
        (operator, joint), lead = _broadcast(operator, joint)
        return self._conjugate(operator, joint).reshape(*lead, 4, 4)

    def partial_trace(self, x: npt.ArrayLike, keep: int = 0) -> ComplexArray:
        """Return the reduced matrices (..., 2, 2) of qubit `keep` (0 or 1) of X (..., 4, 4).

        X must be Hermitian. Both X and the result must have a spectral norm below 2.
        """
        keep, joint = checks.choice("keep", keep, (0, 1)), self._check_joint("x", x)
        operands.check_reduced("x", joint, keep, self._q)
        (joint,), lead = _broadcast(joint)
        return self._partial_trace(joint, keep).reshape(*lead, 2, 2)

    @overload
    def evolve(
        self,
        u: npt.ArrayLike,
        a: npt.ArrayLike,
        b: npt.ArrayLike,
        *,
        weight: Literal[False] = False,
    ) -> tuple[ComplexArray, ComplexArray]: ...

    @overload
    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: Literal[True]
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]: ...

    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: bool = False
    ) -> tuple[ComplexArray, ComplexArray] | tuple[ComplexArray, ComplexArray, FloatArray]:
        """Apply U (..., 4, 4) to the states `a` and `b` (..., 2, 2); return both new states.

        The new states are the two partial traces of U(a⊗b)U†, divided by its trace p. With
        ``weight``, p is returned as a third result. It is a probability, but rounding may lift it
        slightly above 1.

        Raises ``ValueError`` if the spectral norm of U exceeds 1 by more than 4 LSB, or if p is
        below 2⁻⁸.
        """
        weighed = checks.flag("weight", weight)
        operator = operands.contraction("u", u, self._q)
        first = operands.density_matrix("a", a, self._q, 2)
        second = operands.density_matrix("b", b, self._q, 2)
        (operator, first, second), lead = _broadcast(operator, first, second)
        *evolved, p = self._evolve(operator, first, second)
        new_first, new_second = (
            results.states(state, self._q).reshape(*lead, 2, 2) for state in evolved
        )
        if not weighed:
            return new_first, new_second
        return new_first, new_second, np.maximum(p, MINIMUM_WEIGHT).reshape(lead)

    def interfere(self, a: npt.ArrayLike, b: npt.ArrayLike) -> tuple[ComplexArray, FloatArray]:
        """Merge the density matrices `a` and `b` (..., 2, 2) by a swap test that succeeds.

        The test projects a⊗b onto the symmetric subspace, which leaves both qubits in the same
        state. Returns that state's density matrix, and the test's success probability, or
        visibility.

        If the inputs have the Bloch vectors r and s, the result has the Bloch vector
        2(r + s)/(3 + r·s). The probability is (3 + r·s)/4.
        """
        state, _, visibility = self.evolve(SYMMETRIC, a, b, weight=True)
        return state, np.clip(visibility, 0.5, 1)

    def purify(self, a: npt.ArrayLike, kappa: int) -> ComplexArray:
        """Make density matrices ρ = `a` (..., 2, 2) purer: return ρ^κ/Tr ρ^κ, for κ = 1, 2, 4 or 8.

        The Bloch vector keeps its direction, and its length grows from r to tanh(κ·artanh r).
        """
        order = checks.choice("kappa", kappa, KAPPAS)
        (flat,), lead = _broadcast(operands.density_matrix("a", a, self._q, 2))
        return results.states(self._purify(flat, order), self._q).reshape(*lead, 2, 2)

    def purity(self, a: npt.ArrayLike) -> FloatArray:
        """Return the purity Tr ρ² of density matrices (..., 2, 2)."""
        (flat,), lead = _broadcast(operands.density_matrix("a", a, self._q, 2))
        return np.clip(self._purity(flat), 0.5, 1).reshape(lead)

    def eigvalsh(self, x: npt.ArrayLike) -> FloatArray:
        """Return the ascending eigenvalues (..., n) of Hermitian matrices (..., n, n).

        n is 2 or 4, and ‖X‖₂ must be below 2.
        """
        (flat,), lead = self._check_spectral(x)
        return self._eigvalsh(flat).reshape(*lead, flat.shape[-1])

    def eigh(self, x: npt.ArrayLike) -> tuple[FloatArray, ComplexArray]:
        """Return the eigenvalues and eigenvectors of Hermitian matrices `x` (..., n, n).

        n is 2 or 4, and the spectral norms must be below 2. The eigenvalues (..., n) ascend. The
        eigenvectors are the columns of the second result (..., n, n), and their phases are
        arbitrary.
        """
        (flat,), lead = self._check_spectral(x)
        n = flat.shape[-1]
        values, vectors = self._eigh(flat)
        return values.reshape(*lead, n), vectors.reshape(*lead, n, n)

    def entropy(self, x: npt.ArrayLike, *, diagonal: bool = False) -> FloatArray:
        """Return the von Neumann entropy in nats of density matrices (..., n, n), n = 2 or 4.

        With ``diagonal``, return the Shannon entropy of each matrix's diagonal instead. The
        diagonal holds the probabilities of a measurement in the standard basis.
        """
        state = operands.density_matrix("x", x, self._q, 2, 4)
        if checks.flag("diagonal", diagonal):
            state = state * np.eye(state.shape[-1])
        (flat,), lead = _broadcast(state)
        return self._entropy(flat).reshape(lead)

    def align_points(
        self, a: npt.ArrayLike, b: npt.ArrayLike, weights: npt.ArrayLike | None = None
    ) -> Registration:
        """Find the rigid motions that take the points `b` closest to the points `a` (Horn 1987).

        `a` and `b` are (..., points, 3) in any one unit, with 1 to 1,024 points in each set. The
        motions minimise the sum of squared distances, each times its entry of `weights`
        (..., points). A weight of 0 leaves a pair out, so sets of different sizes can be padded.

        The host centres and scales each set, and the command ALIGN finds its rotation. An exact
        device without that command computes the same bits on the host.
        """
        return registration.register(a, b, weights, self._solve_horn)

    def _solve_horn(
        self, a: FloatArray, b: FloatArray, weights: FloatArray
    ) -> tuple[FloatArray, FloatArray]:
        """Find the rotations of centred and scaled sets; see `registration.Solver`."""
        return registration.solve_float(a, b, weights)

    def has_command(self, opcode: Opcode) -> bool:
        """Tell whether `run_command` can run `opcode`. The float64 device runs no commands."""
        return False

    def run_command(self, opcode: Opcode, u: IntArray | None, x: IntArray) -> fixed.Reply:
        """Run one command of the core on a batch of m raw integer operands; return the raw reply.

        The operators `u` and the matrices `x` are (m, 4, 4, 2) in Q(2, f). The last axis holds the
        real and imaginary parts. `u` is None for a command without an operator. The reply has each
        operation's results and error flags.

        Norms and traces are not checked, because such floating-point checks could differ between
        machines. Raises `NotSupported` unless the device has the command.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        """Mix the qubits of neighbouring agents, in repeated passes (sweeps) over all mesh `links`.

        Each link has two agents, and a rotation that converts qubits between their coordinate
        frames. A sweep partly exchanges the two agents' qubits, converted by that rotation. An
        angle η sets the strength: 0 changes nothing, and π/2 is a full swap.
        `tmesh.core.golden.sweeps` has the formula.

        `states` (agents, qubits, 2, 2, 2) holds 2×2 density matrices as real and imaginary parts.
        `couplings` (sweeps, 2) holds cos η and sin η for each sweep. Both arrays are in Q(2, f).
        The caller must ensure that the states are valid, and that the rotations are unit
        quaternions.

        Returns the new states. Raises `NotSupported` unless the device has the command EVOLVE, and
        `InvalidInput` for a wrong shape or an unknown agent.
        """
        if not self.has_command(Opcode.EVOLVE):
            raise NotSupported(f"this {self.name} device lacks the command EVOLVE")
        # Compiled code would write beyond its arrays.
        if states.shape[2:] != (2, 2, 2):
            raise InvalidInput(f"states must have shape (n, k, 2, 2, 2), not {states.shape}")
        shape = (len(operands.pairs("links", links.pairs, len(states))), 4)
        if links.rotations.shape != shape:
            raise InvalidInput(f"rotations must have shape {shape}, not {links.rotations.shape}")
        return self._run_sweeps(states, links, couplings)

    def _run_sweeps(self, states: IntArray, links: ColouredLinks, couplings: IntArray) -> IntArray:
        """Mix the qubits of neighbouring agents along all `links`, and return the new states.

        Each row (cos η, sin η) of `couplings` gives one pass, which applies a partial swap of angle
        η on every link. This default implementation uses the core's command EVOLVE. Links of one
        colour share no agent, so they run as one batch.
        """
        states, f = states.copy(), self.config.f
        exchanges = build_exchanges(links.rotations, f)
        batches = [np.flatnonzero(links.colours == colour) for colour in np.unique(links.colours)]
        for cosine, sine in couplings.tolist():
            operators = build_operators(exchanges, cosine, sine, f)
            for batch in batches:
                first, second = links.pairs[batch].T
                u = np.repeat(operators[batch], states.shape[1], axis=0)
                x = fixed.block_diagonal(states[first], states[second])
                y = self.run_command(Opcode.EVOLVE, u, x.reshape(u.shape)).y.reshape(x.shape)
                states[first], states[second] = y[:, :, :2, :2], y[:, :, 2:, 2:]
        return states

    def run_pauli_sweeps(
        self, axes: IntArray, links: ColouredLinks, couplings: IntArray
    ) -> IntArray:
        """Run the sweeps of `run_sweeps` in the Pauli basis, and return the new `axes`.

        `axes` (agents, 3, 3) holds three vectors for each agent, as rows. Each is twice a qubit's
        Bloch vector, and normally of length 1. `couplings` (sweeps, 2) holds cos η and sin η. All
        numbers are in Q(2, f), and `tmesh.core.golden.pauli_sweeps` defines the bits.

        Raises `InvalidInput` for a wrong shape, a number beyond the format, an unknown agent, or
        links of one colour that share an agent. The float64 device raises `NotSupported`.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_compose(self, a: IntArray, b: IntArray) -> IntArray:
        """Return the products a b of quaternions (w, x, y, z), each (m, 4) in Q(2, f).

        The product turns by b first. The float64 device raises `NotSupported`.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

    def run_align(
        self, a: IntArray, b: IntArray, weights: IntArray, starts: IntArray
    ) -> AlignReply:
        """Find, for each set of pairs of points, the rotation that takes `b` closest to `a`.

        `a` and `b` (pairs, 3) are in Q(2, f), and should lie in the unit ball. Set k has the pairs
        from ``starts[k]`` up to ``starts[k + 1]``, at least 1 and at most 1,024. Its `weights`
        (pairs,) are not negative, and sum to exactly 2^f. `tmesh.core.golden.align` defines the
        bits.

        Raises `InvalidInput` for other operands. The float64 device raises `NotSupported`.
        """
        raise NotSupported(f"the {self.name} device has no integer commands")

    def load(self, r: npt.ArrayLike) -> None:
        """Make Bloch vectors (n, 3), `|r| ≤ 1`, the resident states of agents 0 to n − 1."""
        capacity, vectors = self._capacity(), operands.bloch_vectors("r", r, self._q)
        if len(vectors) > capacity:
            raise InvalidInput(f"r: {len(vectors)} states, but there is room for {capacity}")
        self._load(vectors)
        self._resident = len(vectors)

    def write(self, agents: npt.ArrayLike, r: npt.ArrayLike) -> None:
        """Set the resident states of `agents` (m,) to the Bloch vectors `r` (m, 3), `|r| ≤ 1`.

        An agent that is listed twice keeps its last vector.
        """
        self._capacity()
        vectors = operands.bloch_vectors("r", r, self._q)
        numbers = operands.agents("agents", agents, self._resident)
        if len(numbers) != len(vectors):
            raise InvalidInput(f"r: {len(vectors)} states of {len(numbers)} agents")
        self._write(numbers, vectors)

    def read(self, agents: npt.ArrayLike | None = None) -> FloatArray:
        """Return the resident Bloch vectors (m, 3) of `agents` (m,), or by default of all."""
        self._capacity()
        if agents is None:
            return self._read(np.arange(self._resident))
        return self._read(operands.agents("agents", agents, self._resident))

    def gossip(
        self, pairs: npt.ArrayLike, u: npt.ArrayLike, write: Literal["first", "both"] = "first"
    ) -> None:
        """Combine the stored states of `pairs` (m, 2) of agents under the 4×4 operator U = `u`.

        For a pair with the states a and b, the first agent takes its normalised partial trace of
        U(a⊗b)U†. With ``write="both"``, the second agent takes the other partial trace. The result
        is as if the pairs ran one after another.

        U may be any operator with ‖U‖₂ ≤ 1, but one that is not unitary to within 4 LSB is slower.

        A pair fails, and keeps its states, if the trace of U(a⊗b)U† is below 2⁻⁸. The call still
        combines all other pairs, and then raises `InvalidInput` for the first pair that failed.
        """
        self._capacity()
        both = checks.choice("write", write, ("first", "both")) == "both"
        meetings = operands.pairs("pairs", pairs, self._resident)
        operator = self._check_operator(u)
        if operands.is_unitary(operator, self._q.lsb):
            self._gossip(meetings, pauli.rows(operator), both)
            return
        self._need_rounds()
        vanished = self._gossip_weighted(meetings, pauli.rows(operator), both)
        if np.any(vanished):
            a, b = meetings[np.argmax(vanished)].tolist()
            raise InvalidInput(f"u: the weight of the pair ({a}, {b}) is below 2⁻⁸")

    def swap_test(self, pairs: npt.ArrayLike) -> FloatArray:
        """Apply the swap test to the stored states of `pairs` (m, 2) of agents, in order.

        For a pair with the Bloch vectors a and b, the first agent takes the state
        2(a + b)/(3 + a·b). Returns each test's success probability (3 + a·b)/4, in an array (m,).
        """
        self._need_rounds()
        visibilities = self._swap_test(operands.pairs("pairs", pairs, self._resident))
        return np.clip(visibilities, 0.5, 1)

    def update(
        self,
        agents: npt.ArrayLike,
        neighbours: npt.ArrayLike,
        kappa: int = 1,
        *,
        dephase: bool = True,
    ) -> tuple[FloatArray, IntArray]:
        """Replace the stored state of each of `agents` (m,) by its mean with its `neighbours`.

        `neighbours` is (m, k), with −1 for none. The agents are updated one after another. With
        `dephase`, a mean keeps only its z component. Each mean ρ is then purified to ρ^κ/Tr ρ^κ,
        with κ = `kappa`.

        Returns two arrays (m,) that describe a measurement of each new state along z. The first
        holds its entropy in nats. The second holds its likelier result: 1 if z is negative, else 0.
        """
        self._need_rounds()
        order, only_z = checks.choice("kappa", kappa, KAPPAS), checks.flag("dephase", dephase)
        own = operands.agents("agents", agents, self._resident)
        others = operands.neighbours("neighbours", neighbours, len(own), self._resident)
        members = np.concatenate([own[:, None], others], axis=1)
        return self._update(members, KAPPAS.index(order), only_z)

    def advance(
        self, own: npt.ArrayLike, heard: npt.ArrayLike, kappa: int = 1, *, amplify: str = "purify"
    ) -> FloatArray:
        """Compute m agents' next opinions from their `own` (m,) and the ones `heard` (m, k).

        An opinion is a number from −1 to 1, the z component of a Bloch vector. NaN in `heard` means
        none. The states stored on the device do not change.

        An agent's opinion a and those that it heard are averaged to a mean z. If `amplify` is
        "purify", the next opinion is tanh(κ·artanh z), with κ = `kappa`. If it is "interfere", the
        next opinion is 2(a + z)/(3 + a·z), the state after a successful swap test.
        """
        return self._advance(*self._check_opinions(own, heard, kappa, amplify))

    def audit(
        self,
        own: npt.ArrayLike,
        heard: npt.ArrayLike,
        claimed: npt.ArrayLike,
        kappa: int = 1,
        *,
        amplify: str = "purify",
    ) -> BoolArray:
        """Recompute m agents' next opinions, and tell for each whether it equals the `claimed` one.

        `own` (m,) holds the agents' opinions, and `heard` (m, k) their neighbours', with NaN for
        none. As in `advance`, each agent's opinion is averaged with those that it heard, and then
        amplified. `amplify` selects how: "purify" with the exponent `kappa`, or "interfere" by a
        swap test.

        `claimed` and the result have the shape (m,). Only an exact match counts.
        """
        first, others, order, how = self._check_opinions(own, heard, kappa, amplify)
        claims = checks.reals("claimed", claimed)
        if claims.shape != first.shape:
            raise InvalidInput(f"claimed must have shape {first.shape}, not {claims.shape}")
        return self._audit(first, others, claims, order, how)

    def _check_opinions(
        self, own: npt.ArrayLike, heard: npt.ArrayLike, kappa: int, amplify: str
    ) -> tuple[FloatArray, FloatArray, int, str]:
        """Validate an opinion update's arguments; return them with `own` and `heard` as arrays."""
        self._need_rounds()
        order = checks.choice("kappa", kappa, KAPPAS)
        how = checks.choice("amplify", amplify, ("purify", "interfere"))
        return *operands.opinions("own", own, "heard", heard, self._q), order, how

    def _audit(
        self, own: FloatArray, heard: FloatArray, claimed: FloatArray, kappa: int, how: str
    ) -> BoolArray:
        return np.asarray(claimed == self._advance(own, heard, kappa, how))

    def _advance(self, own: FloatArray, heard: FloatArray, kappa: int, how: str) -> FloatArray:
        """Average each opinion in `own` with its row of `heard`, and return the amplified means.

        `how` is "purify", with the exponent `kappa`, or "interfere", for a swap test. The
        computation uses the device's state memory as scratch space, so the stored states are saved
        and then restored.
        """
        resident = self._read(np.arange(self._resident)) if self._resident else None
        step = self.config.capacity // (heard.shape[1] + 2)
        if not step:
            raise InvalidInput(f"heard: {heard.shape[1]} opinions do not fit into the device")
        parts = [
            self._advance_batch(own[at : at + step], heard[at : at + step], kappa, how)
            for at in range(0, len(own), step)
        ]
        if resident is not None:
            self._load(resident)
        return np.concatenate(parts) if parts else np.zeros(0)

    def _advance_batch(
        self, own: FloatArray, heard: FloatArray, kappa: int, how: str
    ) -> FloatArray:
        """Compute updated opinions for a batch small enough to fit the device's state memory.

        Each opinion in `own` is averaged with its row of `heard`. If `how` is "purify", the mean is
        purified with the exponent `kappa`. Otherwise a swap test merges the opinion with the mean,
        and the new opinion is the merged state's z component. The stored states are overwritten.
        """
        present = ~np.isnan(heard)
        count = len(own)
        places = np.full(heard.shape, -1)
        places[present] = 2 * count + np.arange(np.count_nonzero(present))
        z = np.concatenate([own, own, heard[present]])
        self._load(np.stack([0 * z, 0 * z, z], axis=1))
        agents, copies = np.arange(count), count + np.arange(count)
        if how == "purify":
            members = np.concatenate([agents[:, None], places], axis=1)
            self._update(members, KAPPAS.index(kappa), True)
        else:
            self._update(np.concatenate([copies[:, None], places], axis=1), 0, True)
            self._swap_test(np.stack([agents, copies], axis=1))
            self._update(np.stack([agents, np.full(count, -1)], axis=1), 0, True)
        return self._read(agents)[:, 2]

    def joint(self, pairs: npt.ArrayLike, u: npt.ArrayLike) -> ComplexArray:
        """Return the two-qubit states U (a⊗b) U†, (m, 4, 4), for `pairs` (m, 2) of agents.

        a and b are a pair's states as stored on the device, and they do not change. U is the 4×4
        operator `u`. The result equals that of calling `kron` and then `conjugate`.
        """
        self._capacity()
        meetings, operator = operands.pairs("pairs", pairs, self._resident), self._check_operator(u)
        rho = density(self._read(meetings.reshape(-1))).reshape(-1, 2, 2, 2)
        (operator, a, b), _ = _broadcast(operator, rho[:, 0], rho[:, 1])
        return self._joint_state(operator, a, b)

    def observe(self, agents: npt.ArrayLike) -> Observation:
        """Return the eigenvalues, entropy, purity and diagonal of each agent's stored state.

        `agents` (m,) holds agent numbers.
        """
        self._need_rounds()
        observation = self._observe(operands.agents("agents", agents, self._resident))
        return Observation(
            eigenvalues=np.clip(observation.eigenvalues, 0, 1),
            entropy=observation.entropy,
            purity=np.clip(observation.purity, 0.5, 1),
            diagonal=np.clip(observation.diagonal, 0, 1),
        )

    def _check_operator(self, u: npt.ArrayLike) -> ComplexArray:
        operator = operands.contraction("u", u, self._q)
        if operator.ndim != 2:
            raise InvalidInput(f"u must be one operator, not of shape {operator.shape}")
        return operator

    def _capacity(self) -> int:
        if not self.config.gossip_lanes:
            raise NotSupported("this configuration has no resident states (gossip_lanes = 0)")
        return self.config.capacity

    def _need_rounds(self) -> None:
        self._capacity()
        if not self.config.rounds:
            raise NotSupported("this configuration has no rounds of agents (rounds = 0)")

    def _check_spectral(self, x: npt.ArrayLike) -> tuple[tuple[ComplexArray, ...], tuple[int, ...]]:
        array = operands.hermitian("x", operands.matrices("x", x, 2, 4), self._q)
        return _broadcast(operands.bounded("x", array, self._q))

    def _check_joint(self, name: str, x: npt.ArrayLike) -> ComplexArray:
        array = operands.hermitian(name, operands.matrices(name, x, 4), self._q)
        return operands.bounded(name, array, self._q)

    @abc.abstractmethod
    def _kron(self, a: ComplexArray, b: ComplexArray) -> ComplexArray: ...

    @abc.abstractmethod
    def _conjugate(self, u: ComplexArray, x: ComplexArray) -> ComplexArray: ...

    @abc.abstractmethod
    def _partial_trace(self, x: ComplexArray, keep: int) -> ComplexArray: ...

    @abc.abstractmethod
    def _evolve(
        self, u: ComplexArray, a: ComplexArray, b: ComplexArray
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]: ...

    @abc.abstractmethod
    def _purify(self, a: ComplexArray, kappa: int) -> ComplexArray: ...

    @abc.abstractmethod
    def _purity(self, a: ComplexArray) -> FloatArray: ...

    @abc.abstractmethod
    def _eigvalsh(self, x: ComplexArray) -> FloatArray: ...

    @abc.abstractmethod
    def _eigh(self, x: ComplexArray) -> tuple[FloatArray, ComplexArray]: ...

    @abc.abstractmethod
    def _entropy(self, x: ComplexArray) -> FloatArray: ...

    @abc.abstractmethod
    def _load(self, r: FloatArray) -> None: ...

    @abc.abstractmethod
    def _write(self, agents: IntArray, r: FloatArray) -> None: ...

    @abc.abstractmethod
    def _read(self, agents: IntArray) -> FloatArray: ...

    @abc.abstractmethod
    def _joint_state(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> ComplexArray: ...

    @abc.abstractmethod
    def _gossip(self, pairs: IntArray, c: FloatArray, both: bool) -> None:
        """Combine the stored states of `pairs` (m, 2) of agents under a unitary operator.

        The first agent of a pair is updated, and with `both` the second too.

        `c` (8, 16) holds the 4×4 operator as real coefficients that act on Bloch vectors. Three
        rows for each agent give its new x, y and z, and the last two rows give traces
        (`tmesh.core.golden.pauli.rows`).
        """

    @abc.abstractmethod
    def _gossip_weighted(self, pairs: IntArray, c: FloatArray, both: bool) -> BoolArray:
        """Combine the stored states of `pairs` (m, 2) of agents under any operator, unitary or not.

        `c` (8, 16) holds the 4×4 operator as real coefficients that act on Bloch vectors. The first
        agent of a pair is updated, and with `both` the second too.

        Returns a mask of the pairs left unchanged, because their result's trace was too small to
        divide by.
        """

    @abc.abstractmethod
    def _swap_test(self, pairs: IntArray) -> FloatArray:
        """Apply the swap test to `pairs` (m, 2) of agents; return the success probabilities."""

    @abc.abstractmethod
    def _update(
        self, members: IntArray, squarings: int, dephase: bool
    ) -> tuple[FloatArray, IntArray]:
        """Average groups of stored states, purify each mean, and store it as one agent's new state.

        Each row of `members` (m, n) lists a group's agents, padded with −1. Its first agent gets
        the result. With `dephase`, the mean keeps only its z component. Purifying squares and
        normalises the mean density matrix `squarings` times.

        Returns two arrays (m,) that describe a measurement of each new state along z. The first
        holds its entropy. The second holds its likelier result: 1 if z is negative, else 0.
        """

    @abc.abstractmethod
    def _observe(self, agents: IntArray) -> Observation: ...

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:  # noqa: B027  # most devices hold nothing
        """Release the device's resources; a second call does nothing."""


def check_weight(p: FloatArray) -> FloatArray:
    """Return the traces `p` of evolved two-qubit states, if they are large enough to divide by.

    Normalising a state divides it by its trace. Raises `InvalidInput` if a trace is below 2⁻⁸.
    """
    lowest = float(np.min(p, initial=1.0))
    if not lowest >= MINIMUM_WEIGHT:
        raise InvalidInput(f"u: the weight {lowest:.6g} is below 2⁻⁸")
    return p


def _broadcast(*arrays: ComplexArray) -> tuple[tuple[ComplexArray, ...], tuple[int, ...]]:
    """Broadcast arrays of matrices (..., n, n) against each other, and flatten them to (m, n, n).

    Returns the flattened arrays, and the broadcast shape of the leading axes.
    """
    try:
        lead = np.broadcast_shapes(*(x.shape[:-2] for x in arrays))
    except ValueError:
        shapes = ", ".join(str(x.shape) for x in arrays)
        raise InvalidInput(f"leading axes do not broadcast: {shapes}") from None
    batches = tuple(
        np.broadcast_to(x, (*lead, *x.shape[-2:])).reshape(-1, *x.shape[-2:]) for x in arrays
    )
    return batches, lead
