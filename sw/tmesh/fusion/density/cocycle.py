"""Links that carry rotations, and the check that both ends of a link agree.

The link (i, j) carries the rotation qᵢⱼ from j's frame into i's, and qⱼᵢ is its inverse. A set of
such links is called a *cocycle* here, even if its rotations around a loop do not cancel. *Frames*
give each agent a rotation Rᵢ from one common frame into the agent's. They *explain* a link if
Rᵢ = qᵢⱼ Rⱼ, within a tolerance.

Rotations are unit quaternions (w, x, y, z) in fixed point, with 30 fraction bits. Tolerances are in
hundredths of a degree.
"""

import dataclasses
import functools
from collections.abc import Callable, Sequence

import numpy as np

from tmesh.core.golden import quaternions
from tmesh.core.numeric import BoolArray, IntArray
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


def match_ends(
    statements: Sequence[tuple[int, int]],
    rotations: IntArray,
    tolerance: int,
    one_sided: bool,
    compose: Compose,
) -> tuple[Cocycle, BoolArray]:
    """Merge the agents' reports of each link's rotation, and check that its two ends agree.

    `statements` lists one or more distinct pairs (author, neighbour). `rotations` has one
    quaternion for each pair: the rotation that the author reports for that link. A link passes if
    its two reports agree within `tolerance`, in hundredths of a degree. A link that only one end
    reports passes if `one_sided` is set. `compose` multiplies quaternions.

    Returns all reported links, each with the mean of its reports, and a mask of the links that
    pass.
    """
    # Both statements of a link in one direction: from the higher agent's frame into the lower's.
    from_below = np.array([author < neighbour for author, neighbour in statements])
    oriented = np.where(from_below[:, None], rotations, quaternions.invert(rotations))
    rows: dict[tuple[int, int], list[int]] = {}
    for row, ends in enumerate(statements):
        rows.setdefault((min(ends), max(ends)), []).append(row)
    links = sorted(rows)
    first = oriented[[rows[link][0] for link in links]]
    last = oriented[[rows[link][-1] for link in links]]
    mutual = np.array([len(rows[link]) == 2 for link in links])

    matched = np.full(len(links), one_sided)
    round_trips = compose(first[mutual], quaternions.invert(last[mutual]))
    matched[mutual] = quaternions.are_within(round_trips, np.array(quaternions.IDENTITY), tolerance)

    signs = np.where(quaternions.dot(first, last) < 0, -1, 1)
    means = quaternions.normalise(first + signs[:, None] * last)
    agents = np.unique(links)
    return Cocycle(agents, np.searchsorted(agents, links), means), matched
