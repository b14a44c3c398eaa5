"""Links that carry rotations in integers, as `Stages` records them.

The link (i, j) carries the rotation qᵢⱼ from j's frame into i's, and qⱼᵢ is its inverse. A set of
such links is called a *cocycle* here, even if its rotations around a loop do not cancel. *Frames*
give each agent a rotation Rᵢ from one common frame into the agent's. They *explain* a link if
Rᵢ = qᵢⱼ Rⱼ, within a tolerance.

Rotations are unit quaternions (w, x, y, z) in fixed point, with 30 fraction bits. Tolerances are in
hundredths of a degree.
"""

import dataclasses
import functools
from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, quaternions
from tmesh.fusion.sheaf.graph import Graph

#: Multiplies two batches of rotations (m, 4), up to sign. A collapse passes the core's 4×4 MAC.
Compose = Callable[[IntArray, IntArray], IntArray]


@dataclasses.dataclass(frozen=True)
class Cocycle:
    """Links between agents, with a rotation on each."""

    agents: IntArray  #: (n,), ascending: the agents' numbers in the swarm
    pairs: IntArray  #: (m, 2), ascending: the ends i < j of each link, as indices into `agents`
    rotations: IntArray  #: (m, 4): qᵢⱼ

    @functools.cached_property
    def graph(self) -> Graph:
        """The graph of the agents and their links, without the rotation that each link carries."""
        return Graph(len(self.agents), self.pairs)

    def list_links(self) -> tuple[tuple[int, int], ...]:
        """List each link as a pair of agents, by their numbers in the swarm."""
        return tuple((low, high) for low, high in self.agents[self.pairs].tolist())

    def select_links(self, selected: BoolArray) -> "Cocycle":
        """Return a cocycle with all agents, but only the links in the mask `selected` (m,)."""
        return Cocycle(self.agents, self.pairs[selected], self.rotations[selected])

    def select_agents(self, indices: list[int]) -> "Cocycle":
        """Return a copy with only some of the agents, and the links between them.

        `indices` gives their positions in `self.agents`, and must be in ascending order.
        """
        inside = np.isin(self.pairs, indices).all(axis=1)
        pairs = np.searchsorted(indices, self.pairs[inside])
        return Cocycle(self.agents[indices], pairs, self.rotations[inside])

    def measure_fit(self, frames: IntArray, compose: Compose) -> IntArray:
        """Score how well the agents' `frames` (n, 4) match the rotation of each of the m links.

        A link's rotation and the frame at one end predict the frame at the other end. The score is
        the absolute dot product of the predicted and the given quaternion. Scores (m,) are in fixed
        point, and 1 means an exact match.
        """
        low, high = self.pairs.T
        return np.abs(quaternions.dot(frames[low], compose(self.rotations, frames[high])))

    def mark_explained(self, frames: IntArray, tolerance: int, compose: Compose) -> BoolArray:
        """Return a mask (m,) of the links whose rotation matches the `frames` of their two ends.

        `frames` is (n, 4), and `tolerance` is the allowed angle in hundredths of a degree.
        """
        return self.measure_fit(frames, compose) >= quaternions.to_overlap(tolerance)
