"""Links that carry rotations in integers, as `Stages` records them.

The link (i, j) carries the rotation qᵢⱼ from j's frame into i's, and qⱼᵢ is its inverse. A set of
such links is called a *cocycle* here, even if its rotations around a loop do not cancel.

Rotations are unit quaternions (w, x, y, z) in fixed point, with 30 fraction bits.
"""

import dataclasses
import functools

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.graphs.graph import Graph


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
