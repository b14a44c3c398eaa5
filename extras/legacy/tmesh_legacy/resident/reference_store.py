"""Resident states of the float64 device."""

import numpy as np

from tmesh.core.devices.reference import ReferenceDevice
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.floats import mark_borderline
from tmesh.core.tensor.golden import reference
from tmesh.core.tensor.results import MINIMUM_WEIGHT
from tmesh_legacy.resident import arguments, floats, fractions, pauli
from tmesh_legacy.resident.levels import in_levels
from tmesh_legacy.resident.store import Observation, StateStore


class ReferenceStore(StateStore):
    """A store that computes in float64, and rounds nothing to the core's format."""

    def __init__(self, device: ReferenceDevice) -> None:
        super().__init__(device)
        self._states: FloatArray = np.zeros((0, 3))
        self._longest = 1 + arguments.EXCESS * self._q.lsb

    def _load(self, r: FloatArray) -> None:
        self._states = r.copy()

    def _write(self, agents: IntArray, r: FloatArray) -> None:
        self._states[agents] = r

    def _read(self, agents: IntArray) -> FloatArray:
        return self._states[agents]

    def _joint_state(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> ComplexArray:
        return reference.conjugate(u, reference.kron(a, b))

    def _gossip(self, pairs: IntArray, c: FloatArray, both: bool) -> None:
        forms = c[:6].reshape(2, 3, 4, 4)
        floats.meet_in_order(self._states, pairs, forms, both, self._longest)

    def _gossip_weighted(self, pairs: IntArray, c: FloatArray, both: bool) -> BoolArray:
        r, (first, second) = self._states, pauli.forms(c)
        vanished = np.zeros(len(pairs), dtype=np.bool_)
        for events, meetings in in_levels(pairs, both, len(r)):
            a, b = meetings.T
            own, other = r[a].T, r[b].T
            *vector, p = floats.unchecked_meet(first, own, other)
            small = vanished[events] = self._mark_vanished(p, c, own, other, both)
            p = np.where(small, 1.0, p)
            r[a] = np.where(small, own, self._shorten(vector / p)).T
            if both:
                combined = self._shorten(floats.unchecked_meet(second[:3], other, own) / p)
                r[b] = np.where(small, other, combined).T
        return vanished

    def _mark_vanished(
        self, p: FloatArray, c: FloatArray, own: FloatArray, other: FloatArray, both: bool
    ) -> BoolArray:
        """Return a mask of the pairs of states whose combined state is too small to normalise.

        An operator was applied to each of m pairs, and `p` (m,) has the traces of the results. A
        trace below 2⁻⁸ is too small. Near that limit, the core's integer model recomputes the
        trace, so that all devices refuse the same pairs. The other arguments are its inputs:

        - c: the operator's coefficients.
        - own, other: the Bloch vectors (3, m) of each pair's first and second state.
        - both: whether both states are updated, or only the first.
        """
        vanished, near = p < MINIMUM_WEIGHT, mark_borderline(p, self._q)
        if np.any(near):
            a, b = (self._q.quantise(vectors.T[near]) for vectors in (own, other))
            first, second = pauli.forms(arguments.form(c, self._q))
            # Where both are written, the weight of the second counts.
            sides = (second, b, a) if both else (first, a, b)
            vanished[near] = fractions.weigh(*sides, self._q.f).vanished
        return vanished

    def _shorten(self, r: FloatArray) -> FloatArray:
        """Rescale overlong Bloch vectors (3, m) to length 1.

        A vector is overlong if its length exceeds 1 by more than `arguments.EXCESS` LSBs.
        """
        length = np.sqrt(np.sum(r * r, axis=0))
        return np.where(length > self._longest, r / np.maximum(length, 1), r)

    def _swap_test(self, pairs: IntArray) -> FloatArray:
        r, visibility = self._states, np.zeros(len(pairs))
        for events, meetings in in_levels(pairs, False, len(r)):
            a, b = (r[agents] for agents in meetings.T)
            visibility[events] = p = (3 + np.sum(a * b, axis=1)) / 4
            r[meetings[:, 0]] = (a + b) / (2 * p)[:, None]
        return visibility

    def _update(
        self, members: IntArray, squarings: int, dephase: bool
    ) -> tuple[FloatArray, IntArray]:
        r, z = self._states, np.zeros(len(members))
        for events, rows in in_levels(members, False, len(r)):
            present = rows >= 0
            mean = np.sum(r[rows] * present[..., None], axis=1) / np.sum(present, axis=1)[:, None]
            if dephase:
                mean[:, :2] = 0
            r[rows[:, 0]] = mean = floats.squared(mean, squarings)
            z[events] = mean[:, 2]
        return reference.binary_entropy(z), (z < 0).astype(np.int64)

    def _observe(self, agents: IntArray) -> Observation:
        r = self._states[agents]
        length, half = np.linalg.norm(r, axis=1), np.array([0.5, -0.5])
        return Observation(
            eigenvalues=0.5 - length[:, None] * half,
            entropy=reference.binary_entropy(length),
            purity=(1 + length**2) / 2,
            diagonal=0.5 + r[:, 2:] * half,
        )
