"""The calls of a device on resident states, which load their code from `tmesh_legacy`."""

from __future__ import annotations

from typing import Literal

import numpy.typing as npt

from tmesh.core.devices.turns import take_turns
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.support import older


@take_turns
class ResidentStates:
    """The calls of a `Device` on Bloch vectors that stay in its memory. No fusion uses them.

    `tmesh_legacy.resident.store.StateStore` describes and executes each call.
    """

    _store: older.StateStore | None = None

    def _open_store(self) -> older.StateStore:
        if self._store is None:
            self._store = older.open_store(self)
        return self._store

    def load(self, r: npt.ArrayLike) -> None:
        """Make Bloch vectors (n, 3) the states of agents 0 to n − 1."""
        self._open_store().load(r)

    def write(self, agents: npt.ArrayLike, r: npt.ArrayLike) -> None:
        """Set the states of `agents` (m,) to the Bloch vectors `r` (m, 3)."""
        self._open_store().write(agents, r)

    def read(self, agents: npt.ArrayLike | None = None) -> FloatArray:
        """Return the Bloch vectors (m, 3) of `agents` (m,), or by default of all."""
        return self._open_store().read(agents)

    def gossip(
        self, pairs: npt.ArrayLike, u: npt.ArrayLike, write: Literal["first", "both"] = "first"
    ) -> None:
        """Combine the states of `pairs` (m, 2) of agents under the 4×4 operator `u`."""
        self._open_store().gossip(pairs, u, write)

    def swap_test(self, pairs: npt.ArrayLike) -> FloatArray:
        """Apply the swap test to `pairs` (m, 2) of agents; return the success probabilities."""
        return self._open_store().swap_test(pairs)

    def update(
        self,
        agents: npt.ArrayLike,
        neighbours: npt.ArrayLike,
        kappa: int = 1,
        *,
        dephase: bool = True,
    ) -> tuple[FloatArray, IntArray]:
        """Replace the state of each of `agents` (m,) by its purified mean with its `neighbours`."""
        return self._open_store().update(agents, neighbours, kappa, dephase=dephase)

    def advance(
        self, own: npt.ArrayLike, heard: npt.ArrayLike, kappa: int = 1, *, amplify: str = "purify"
    ) -> FloatArray:
        """Compute m agents' next opinions from their `own` (m,) and the ones `heard` (m, k)."""
        return self._open_store().advance(own, heard, kappa, amplify=amplify)

    def audit(
        self,
        own: npt.ArrayLike,
        heard: npt.ArrayLike,
        claimed: npt.ArrayLike,
        kappa: int = 1,
        *,
        amplify: str = "purify",
    ) -> BoolArray:
        """Recompute m agents' next opinions, and tell which of them equal the `claimed` ones."""
        return self._open_store().audit(own, heard, claimed, kappa, amplify=amplify)

    def joint(self, pairs: npt.ArrayLike, u: npt.ArrayLike) -> ComplexArray:
        """Return the two-qubit states U (a⊗b) U†, (m, 4, 4), for `pairs` (m, 2) of agents."""
        return self._open_store().joint(pairs, u)

    def observe(self, agents: npt.ArrayLike) -> older.Observation:
        """Return the eigenvalues, entropy, purity and diagonal of each agent's state."""
        return self._open_store().observe(agents)
