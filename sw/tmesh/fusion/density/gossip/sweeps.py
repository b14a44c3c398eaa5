"""The gossip: neighbours mix their qubits, by the step ρᵢ′ = Trⱼ(U (ρᵢ ⊗ ρⱼ) U†).

U is a partial swap that also converts between the two agents' frames;
`tmesh.core.tensor.golden.sweeps` has its formula. Whatever contradicts the mesh interferes and
decays, so one common frame survives. Every agent replays the steps of the whole swarm on its own
core.

To first order, the sweeps are a power iteration for the eigenvectors of spectral synchronisation
(Singer, 2011). The *coupling* tan² η is their step size. Each public method anneals it by a
geometric schedule, whose length grows with the mesh's diameter.
"""

import itertools
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.calls.unit import SweepPlan
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.loop import LEVELS, plan_tangents
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gossip.qubits import encode_frames, read_frames, rescale_qubits
from tmesh.fusion.density.weights import balance_weights
from tmesh.fusion.schedule import count_sweeps, limit_sweeps
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot

SWEEPS_PER_RESCALE = 16

#: The least weight that rounds to each level, from the last level on.
_LEVEL_BOUNDS = LEVELS[::-1] * np.sqrt(0.5)

#: Residuals of this many radians leave as much error as the rounding, at the coupling 1.
_ROUNDING = 1 / 2048

#: A traced gossip records about this many moments.
MOMENTS = 64


class Moment(NamedTuple):
    """The qubits after a number of sweeps, and the weights (m,) of the links in the last one."""

    sweep: int
    qubits: IntArray
    weights: FloatArray


class _WeightedPlan(NamedTuple):
    sweeps: SweepPlan
    levels: IntArray  #: (m,): each link's weight, as an index of `LEVELS`


class QubitGossip:
    """Runs sweeps on a core. A sweep takes one step on each link, for each of the three axes."""

    def __init__(self, links: Links, core: FusionCore, traced: bool) -> None:
        self._core = core
        self._agents = links.agents
        self._ends = links.ends
        self._colours = colour_links(links.ends, links.agents)
        self._order = np.argsort(self._colours, kind="stable")
        self._rotations = core.quantise(links.rotations)
        self._sweeps = count_settling_sweeps(links)
        self._stride = -(-4 * self._sweeps // MOMENTS) if traced else 0
        self._moments: list[Moment] = []
        self._plan: _WeightedPlan | None = None

    def settle_qubits(self, qubits: IntArray, trust: FloatArray) -> FloatArray:
        """Let random `qubits` agree, with each link weighted by its `trust`; return the frames."""
        # Near-swaps carry a difference across the mesh in a time linear in the distance.
        tangents = plan_tangents(3 * self._sweeps / 32, 1, 3 * self._sweeps // 4)
        plan = self._plan_sweeps(balance_weights(self._ends, trust, len(qubits)))
        batches = np.array_split(tangents, -(-len(tangents) // SWEEPS_PER_RESCALE))
        for batch in [*batches, *batches]:  # the coupling falls twice
            qubits = rescale_qubits(self._run_sweeps(qubits, plan, batch), self._core.f)
        return read_frames(qubits, self._core)

    def diffuse_qubits(self, qubits: IntArray, trust: FloatArray) -> FloatArray:
        """Do the work of `settle_qubits` for a large mesh that is only a few hops wide.

        Its false links are still trusted, and would erase the qubits at a strong coupling.
        """
        weights = balance_weights(self._ends, trust, len(qubits))
        tangents = np.full(4, min(len(qubits) / motions.sum_all(weights), 1))
        plan = self._plan_sweeps(weights)
        for _ in range(max(self._sweeps // 3, 5)):
            qubits = rescale_qubits(self._run_sweeps(qubits, plan, tangents), self._core.f)
        return read_frames(qubits, self._core)

    def adjust_frames(self, frames: FloatArray, weights: FloatArray) -> FloatArray:
        """Return the frames after a short gossip with new `weights` (m,)."""
        tangents = plan_tangents(max(self._sweeps / 32, 1), 1 / 4, max(self._sweeps // 3, 6))
        weights = balance_weights(self._ends, weights, frames.shape[1])
        return self._mix_frames(frames, weights, tangents)

    def refine_frames(self, frames: FloatArray, weights: FloatArray, residual: float) -> FloatArray:
        """Return the frames after a long gossip, which spreads the noise of each cycle evenly.

        `residual` is the links' root mean square residual, in radians.
        """
        tangents = plan_tangents(self._sweeps / 16, choose_last_coupling(residual), self._sweeps)
        return self._mix_frames(frames, weights, tangents)

    def end_trace(self) -> list[Moment]:
        """Stop recording, and return the moments so far; none unless the gossip is `traced`."""
        self._stride = 0
        return self._moments

    def _mix_frames(
        self, frames: FloatArray, weights: FloatArray, tangents: FloatArray
    ) -> FloatArray:
        plan = self._plan_sweeps(weights)
        qubits = self._run_sweeps(encode_frames(frames, self._core.f), plan, tangents)
        return read_frames(qubits, self._core)

    def _plan_sweeps(self, weights: FloatArray) -> _WeightedPlan:
        """Schedule the links, unless their `weights` round as the last ones did."""
        levels = round_weights(weights)
        if self._plan and self._plan.levels.tobytes() == levels.tobytes():
            return self._plan
        used = self._order[levels[self._order] < WEIGHTS]
        parts = self._ends.T, self._rotations, self._colours, levels
        links = ColouredLinks(*[part.take(used, axis=0) for part in parts])
        self._plan = _WeightedPlan(self._core.plan_sweeps(self._agents, links), levels)
        return self._plan

    def _run_sweeps(self, qubits: IntArray, plan: _WeightedPlan, tangents: FloatArray) -> IntArray:
        """Run one sweep for each tan² η in `tangents`."""
        squares = (tangents / (1 + tangents))[:, None] * LEVELS
        couplings = self._core.quantise(np.sqrt([1 - squares, squares]))
        if not self._stride:
            return self._core.run_plan(plan.sweeps, qubits, couplings)
        rounded = np.append(LEVELS, 0)[plan.levels]
        self._moments = self._moments or [Moment(0, qubits, rounded)]
        for start, end in itertools.pairwise(
            [*range(0, len(tangents), self._stride), len(tangents)]
        ):
            qubits = self._core.run_plan(plan.sweeps, qubits, couplings[start:end])
            self._moments.append(Moment(self._moments[-1].sweep + end - start, qubits, rounded))
        return qubits


def count_settling_sweeps(links: Links) -> int:
    """Return the number of sweeps in which a difference crosses the mesh, and settles."""
    starts = links.adjacency.starts
    wanted = count_sweeps(links.adjacency.estimate_diameter(), starts[1:] - starts[:-1])
    return limit_sweeps(wanted, len(links))


def choose_last_coupling(residual: float) -> float:
    """Return the tan² η that ends a gossip, whose links have this rms `residual` in radians."""
    # The coupling ends weak, so that an agent's last link does not outweigh its others. But
    # a weak coupling magnifies the rounding, which matters more where residuals are small.
    return min(max(_ROUNDING / (residual + 1e-9), 1 / 64), 1 / 2)


def round_weights(weights: FloatArray) -> IntArray:
    """Return the index of each weight's nearest of the `LEVELS`; `WEIGHTS` if it is far below."""
    return WEIGHTS - _LEVEL_BOUNDS.searchsorted(weights, side="right")


def colour_links(ends: IntArray, agents: int) -> IntArray:
    """Give each link the lowest colour that is free at both ends, or from 126 on a new one."""
    colours = np.empty(ends.shape[1], np.int64)
    _colour_links(np.ascontiguousarray(ends), np.zeros((agents, 3), np.int64), colours)
    return colours


@compiled_when_hot
def _colour_links(ends: IntArray, taken: IntArray, colours: IntArray) -> None:
    """An agent's row of `taken` has two bitmasks of 63 colours, and counts the further ones."""
    for link in range(len(colours)):
        i, j = ends[0, link], ends[1, link]
        for word in range(2):
            bitmask = taken[i, word] | taken[j, word]
            bit = 0
            while bitmask >> bit & 1:
                bit += 1
            if bit < 63:
                taken[i, word] |= 1 << bit
                taken[j, word] |= 1 << bit
                colours[link] = 63 * word + bit
                break
        else:
            taken[i, 2] = taken[j, 2] = max(taken[i, 2], taken[j, 2]) + 1
            colours[link] = 125 + taken[i, 2]
