"""Resident states of the devices that compute the core's bits in software."""

from collections.abc import Iterator

import numpy as np

from tmesh.core.devices.interface import Device
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.operands import KAPPAS
from tmesh_legacy.resident import fractions, pauli
from tmesh_legacy.resident.integer_store import IntegerStore
from tmesh_legacy.resident.levels import in_levels
from tmesh_legacy.resident.store import Observation


class ModelStore(IntegerStore):
    """A store that runs the integer models `pauli` and `fractions`."""

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self._states: IntArray = np.zeros((0, 3), dtype=np.int64)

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
        self._device.saturations += saturated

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
        self._device.saturations += int(np.count_nonzero(saturated & counted))
        return r
