"""Resident states in the memory of an engine."""

import contextlib
from collections.abc import Iterator

import numpy as np

from tmesh.core.devices.engine import EngineDevice
from tmesh.core.isa.packets import Counter
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.operands import KAPPAS
from tmesh_legacy.resident.client import ABSENT, ResidentClient
from tmesh_legacy.resident.integer_store import IntegerStore
from tmesh_legacy.resident.store import Observation


class EngineStore(IntegerStore):
    """A store that sends each call to the engine of its device."""

    _device: EngineDevice

    @property
    def _client(self) -> ResidentClient:
        return ResidentClient(self._device._client)

    def _load(self, r: FloatArray) -> None:
        self._write(np.arange(len(r)), r)

    def _write(self, agents: IntArray, r: FloatArray) -> None:
        self._client.write_states(agents, self.config.q.quantise(r))

    def _read(self, agents: IntArray) -> FloatArray:
        return self.config.q.value(self._client.read_states(agents))

    def _gossip(self, pairs: IntArray, c: FloatArray, both: bool) -> None:
        with self._count_saturations():
            self._client.write_operator(0, self._form(c))
            self._client.gossip(0, pairs, both)

    def _gossip_weighted(self, pairs: IntArray, c: FloatArray, both: bool) -> BoolArray:
        with self._count_saturations():
            self._client.write_operator(0, self._form(c))
            return self._client.evolve(0, pairs, both)

    def _swap_test(self, pairs: IntArray) -> FloatArray:
        with self._count_saturations():
            return self.config.q.value(self._client.interfere(pairs))

    def _update(
        self, members: IntArray, squarings: int, dephase: bool
    ) -> tuple[FloatArray, IntArray]:
        with self._count_saturations():
            entropy, outcome = self._client.update(members, squarings, dephase)
        return self.config.q.value(entropy), outcome

    def _advance(self, own: FloatArray, heard: FloatArray, kappa: int, how: str) -> FloatArray:
        if how != "purify":
            return super()._advance(own, heard, kappa, how)
        return self.config.q.value(self._recompute(own, heard, 0, kappa)[0])

    def _audit(
        self, own: FloatArray, heard: FloatArray, claimed: FloatArray, kappa: int, how: str
    ) -> BoolArray:
        if how != "purify":
            return super()._audit(own, heard, claimed, kappa, how)
        q = self.config.q
        # A claim that the format lacks is false, whatever the rounded one is.
        claims = np.clip(np.rint(claimed / q.lsb), q.min, q.max).astype(np.int64)
        _, equal = self._recompute(own, heard, claims, kappa)
        return equal & (q.value(claims) == claimed)

    def _recompute(
        self, own: FloatArray, heard: FloatArray, claims: IntArray | int, kappa: int
    ) -> tuple[IntArray, BoolArray]:
        """Have the engine compute agents' next opinions, and compare them with the stated `claims`.

        An opinion is the Bloch z component of a density matrix ρ, from −1 to 1. Each opinion in
        `own` is averaged with its row of `heard`, in which NaN marks a missing opinion. The mean is
        then amplified by ρ → ρ^κ / Tr ρ^κ, where κ is `kappa`.

        Returns the new opinions as integers of Q(2, f), and whether each equals its entry of
        `claims`.
        """
        q, present = self.config.q, ~np.isnan(heard)
        cited = np.full(heard.shape, ABSENT, dtype=np.int64)
        cited[present] = q.quantise(heard[present])
        with self._count_saturations():
            return self._client.recompute(q.quantise(own), cited, claims, KAPPAS.index(kappa))

    def _observe(self, agents: IntArray) -> Observation:
        return self._observation(self._client.observe(agents))

    @contextlib.contextmanager
    def _count_saturations(self) -> Iterator[None]:
        """Count the results that the engine clips during a ``with`` block, in its `saturations`.

        The engine counts its clipped results, but reading that counter costs a round trip. Its
        replies carry a flag that says whether anything was clipped. The counter is therefore read
        only on the first call, and after a block in which a reply had that flag set.
        """
        device = self._device
        if device._saturations_read is None:
            device._saturations_read = self._read_saturations()
        before, flagged = device._saturations_read, device._client.flagged
        yield
        if device._client.flagged != flagged:
            device._saturations_read = self._read_saturations()
            device.saturations += device._saturations_read - before

    def _read_saturations(self) -> int:
        """Read how many results the engine has clipped. The read is not counted in `cycles`."""
        device = self._device
        cycles = device._cycles
        count, device._cycles = device._client.counter(Counter.SATURATIONS), cycles
        return count
