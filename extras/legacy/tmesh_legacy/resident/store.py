"""A device's operations on resident states: Bloch vectors that stay in its memory between calls."""

import abc
import dataclasses
from typing import Literal

import numpy as np
import numpy.typing as npt

from tmesh.core.devices.interface import Device
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.numeric.states import density
from tmesh.core.tensor import operands
from tmesh.core.tensor.operands import KAPPAS
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, NotSupported
from tmesh_legacy.resident import arguments, pauli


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


class StateStore(abc.ABC):
    """The calls of a `Device` that store agents' states, and run gossip and rounds on them.

    A store is a part of its device, and so uses the device's private members.
    """

    def __init__(self, device: Device) -> None:
        self.config, self._q = device.config, device.config.q
        self._resident = 0  # the number of loaded states

    def load(self, r: npt.ArrayLike) -> None:
        """Make Bloch vectors (n, 3), `|r| ≤ 1`, the resident states of agents 0 to n − 1."""
        capacity, vectors = self._capacity(), arguments.bloch_vectors("r", r, self._q)
        if len(vectors) > capacity:
            raise InvalidInput(f"r: {len(vectors)} states, but there is room for {capacity}")
        self._load(vectors)
        self._resident = len(vectors)

    def write(self, agents: npt.ArrayLike, r: npt.ArrayLike) -> None:
        """Set the resident states of `agents` (m,) to the Bloch vectors `r` (m, 3), `|r| ≤ 1`.

        An agent that is listed twice keeps its last vector.
        """
        self._capacity()
        vectors = arguments.bloch_vectors("r", r, self._q)
        numbers = arguments.agents("agents", agents, self._resident)
        if len(numbers) != len(vectors):
            raise InvalidInput(f"r: {len(vectors)} states of {len(numbers)} agents")
        self._write(numbers, vectors)

    def read(self, agents: npt.ArrayLike | None = None) -> FloatArray:
        """Return the resident Bloch vectors (m, 3) of `agents` (m,), or by default of all."""
        self._capacity()
        if agents is None:
            return self._read(np.arange(self._resident))
        return self._read(arguments.agents("agents", agents, self._resident))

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
        if arguments.is_unitary(operator, self._q.lsb):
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
        own = arguments.agents("agents", agents, self._resident)
        others = arguments.neighbours("neighbours", neighbours, len(own), self._resident)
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
        return *arguments.opinions("own", own, "heard", heard, self._q), order, how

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
        return self._joint_state(np.broadcast_to(operator, (len(rho), 4, 4)), rho[:, 0], rho[:, 1])

    def observe(self, agents: npt.ArrayLike) -> Observation:
        """Return the eigenvalues, entropy, purity and diagonal of each agent's stored state.

        `agents` (m,) holds agent numbers.
        """
        self._need_rounds()
        observation = self._observe(arguments.agents("agents", agents, self._resident))
        return Observation(
            eigenvalues=np.clip(observation.eigenvalues, 0, 1),
            entropy=observation.entropy,
            purity=np.clip(observation.purity, 0.5, 1),
            diagonal=np.clip(observation.diagonal, 0, 1),
        )

    def _check_operator(self, u: npt.ArrayLike) -> ComplexArray:
        operator = operands.read("u", u, self._q, operands.check_operator, 4).check()
        if operator.ndim != 2:
            raise InvalidInput(f"u must be one operator, not of shape {operator.shape}")
        return operator

    def _capacity(self) -> int:
        if not self.config.gossip_lanes:
            raise NotSupported(
                "this configuration has no resident states of Bloch vectors (gossip_lanes = 0); "
                "evolve_pairs takes steps on any"
            )
        return self.config.capacity

    def _need_rounds(self) -> None:
        self._capacity()
        if not self.config.rounds:
            raise NotSupported("this configuration has no rounds of agents (rounds = 0)")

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
        (`tmesh_legacy.resident.pauli.rows`).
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
