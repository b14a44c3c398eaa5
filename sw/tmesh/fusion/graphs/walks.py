"""Compiled breadth-first searches on a mesh: connected parts, short cycles and bridges."""

import dataclasses
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled_when_hot


@dataclasses.dataclass(frozen=True)
class Adjacency:
    """The links at each agent: those of agent i are in the slots `starts[i]` to `starts[i + 1]`."""

    starts: IntArray  #: (n + 1,)
    links: IntArray  #: (2m,): the link in each slot
    neighbours: IntArray  #: (2m,): the far end of that link
    #: The last forest, by the bytes of its mask. Several stages in a row ask for the same one.
    _forests: dict[bytes, "Forest"] = dataclasses.field(
        default_factory=dict, init=False, repr=False, compare=False
    )

    @classmethod
    def from_ends(cls, agents: int, ends: IntArray) -> Self:
        """Index the links with the `ends` (2, m)."""
        starts = np.zeros(agents + 2, np.int64)
        links = np.empty(ends.size, np.int64)
        neighbours = np.empty(ends.size, np.int64)
        _index_links(np.ascontiguousarray(ends), starts, links, neighbours)
        return cls(starts[:-1], links, neighbours)

    def span_forest(self, usable: BoolArray) -> "Forest":
        """Grow a tree of `usable` links from the lowest agent of each connected part.

        Callers may share the forest, so they must not write to its arrays.
        """
        key = usable.tobytes()
        if forest := self._forests.get(key):
            return forest
        arrays = np.empty((4, len(self.starts) - 1), np.int64)
        _span_forest(self.starts, self.links, self.neighbours, usable, arrays)
        forest = Forest(arrays[0], arrays[1], arrays[2], arrays[3])
        self._forests.clear()
        self._forests[key] = forest
        return forest

    def estimate_diameter(self) -> int:
        """Estimate the diameter of a connected mesh, as `Graph.estimate_diameter` does."""
        scratch = np.empty((2, len(self.starts) - 1), np.int64)
        return _count_hops(self.starts, self.neighbours, scratch)

    def trace_cycles(
        self, ends: IntArray, wanted: IntArray, usable: BoolArray, budget: int, longest: int
    ) -> tuple[IntArray, IntArray]:
        """Close a shortest cycle through each of the links `wanted`, with other `usable` links.

        A search gives up after `budget` steps, or if it needs over `longest` links. Returns the
        number of links that each search found, and all these links in a row. A path leads from its
        link's second end to the first.
        """
        agents = len(self.starts) - 1
        lengths = np.empty(len(wanted), np.int64)
        paths = np.empty(len(wanted) * longest, np.int64)
        arrays = self.starts, self.links, self.neighbours, ends, wanted, usable
        scratch = np.empty((3, agents), np.int64)
        return lengths, paths[: _trace_cycles(*arrays, budget, longest, scratch, lengths, paths)]


@dataclasses.dataclass(frozen=True)
class Forest:
    """One spanning tree for each connected part of a mesh."""

    order: IntArray  #: (n,): all agents, each after its parent
    parents: IntArray  #: (n,): −1 for a root
    links: IntArray  #: (n,): the link to the parent
    roots: IntArray  #: (n,): the lowest agent of each agent's part

    def mark_largest_part(self) -> BoolArray:
        """Return a mask of the agents in the largest part; the lowest root wins a tie."""
        return self.roots == np.bincount(self.roots).argmax()

    def sum_subtrees(self, values: IntArray) -> IntArray:
        """Add to each agent's value (n,) those of all its descendants."""
        sums = values.astype(np.int64)
        _sum_subtrees(self.order, self.parents, sums)
        return sums

    def sum_paths(self, lengths: FloatArray, ends: IntArray) -> FloatArray:
        """Sum the links' `lengths` (m,) between each two `ends` (2, k); infinity across trees.

        Binary lifting finds each pair's lowest common ancestor.
        """
        is_child = self.parents >= 0
        depths = is_child.astype(np.int64)
        sums = np.where(is_child, lengths[self.links], 0)
        jumps = [np.where(is_child, self.parents, self.roots)]
        while (jumps[-1] != self.roots).any():
            depths += depths[jumps[-1]]
            sums += sums[jumps[-1]]
            jumps.append(jumps[-1][jumps[-1]])
        deep, shallow = np.where(depths[ends[0]] > depths[ends[1]], ends, ends[::-1])
        for jump in reversed(jumps):
            deep = np.where(depths[jump[deep]] >= depths[shallow], jump[deep], deep)
        pairs = np.array([deep, shallow])
        for jump in reversed(jumps):
            pairs = np.where(np.not_equal(*jump[pairs]), jump[pairs], pairs)
        ancestors = np.where(pairs[0] == pairs[1], pairs[0], jumps[0][pairs[0]])
        totals = sums[ends[0]] + sums[ends[1]] - 2 * sums[ancestors]
        return np.where(np.equal(*self.roots[ends]), totals, np.inf)


def sort_keys(keys: IntArray, limit: int) -> IntArray:
    """Return the stable order of `keys` from 0 to below `limit`, in linear time."""
    order = np.empty(len(keys), np.int64)
    _sort_keys(keys, np.zeros(limit + 1, np.int64), order)
    return order


@compiled_when_hot
def _sort_keys(keys: IntArray, starts: IntArray, order: IntArray) -> None:
    for key in keys:
        starts[key + 1] += 1
    for key in range(1, len(starts)):
        starts[key] += starts[key - 1]
    for index in range(len(keys)):
        order[starts[keys[index]]] = index
        starts[keys[index]] += 1


@compiled_when_hot
def _index_links(ends: IntArray, starts: IntArray, links: IntArray, neighbours: IntArray) -> None:
    """Run a counting sort, in which `starts[i + 1]` moves through the slots of agent i."""
    for link in range(ends.shape[1]):
        starts[ends[0, link] + 2] += 1
        starts[ends[1, link] + 2] += 1
    for agent in range(1, len(starts)):
        starts[agent] += starts[agent - 1]
    for side in range(2):
        for link in range(ends.shape[1]):
            slot = starts[ends[side, link] + 1]
            starts[ends[side, link] + 1] = slot + 1
            links[slot] = link
            neighbours[slot] = ends[1 - side, link]


@compiled_when_hot
def _sum_subtrees(order: IntArray, parents: IntArray, sums: IntArray) -> None:
    for index in range(len(order) - 1, -1, -1):
        if parents[order[index]] >= 0:
            sums[parents[order[index]]] += sums[order[index]]


@compiled_when_hot
def _count_hops(starts: IntArray, neighbours: IntArray, scratch: IntArray) -> int:
    """Search from agent 0, and again from the farthest agent. Return the hops to the farthest."""
    queue, hops = scratch[0], scratch[1]
    farthest = 0
    for _ in range(2):
        for agent in range(len(hops)):
            hops[agent] = -1
        queue[0] = farthest
        hops[farthest] = 0
        head, reached = 0, 1
        while head < reached:
            agent = queue[head]
            head += 1
            for slot in range(starts[agent], starts[agent + 1]):
                if hops[neighbours[slot]] < 0:
                    queue[reached] = neighbours[slot]
                    hops[neighbours[slot]] = hops[agent] + 1
                    reached += 1
        farthest = 0
        for agent in range(len(hops)):
            if hops[agent] > hops[farthest]:
                farthest = agent
    return int(hops[farthest])


@compiled_when_hot
def _span_forest(
    starts: IntArray, links: IntArray, neighbours: IntArray, usable: BoolArray, out: IntArray
) -> None:
    order, parents, parent_links, roots = out[0], out[1], out[2], out[3]
    for agent in range(len(order)):
        parents[agent] = parent_links[agent] = roots[agent] = -1
    reached = root = 0
    for head in range(len(order)):
        if head == reached:
            while roots[root] >= 0:
                root += 1
            order[reached], roots[root] = root, root
            reached += 1
        agent = order[head]
        for slot in range(starts[agent], starts[agent + 1]):
            other = neighbours[slot]
            if roots[other] < 0 and usable[links[slot]]:
                order[reached], roots[other] = other, root
                parents[other], parent_links[other] = agent, links[slot]
                reached += 1


@compiled_when_hot
def _trace_cycles(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    ends: IntArray,
    wanted: IntArray,
    usable: BoolArray,
    budget: int,
    longest: int,
    scratch: IntArray,
    lengths: IntArray,
    paths: IntArray,
) -> int:
    queue, visitors, arrivals = scratch[0], scratch[1], scratch[2]
    for agent in range(len(visitors)):
        visitors[agent] = -1
    written = 0
    for search in range(len(wanted)):
        link = wanted[search]
        source, goal = ends[0, link], ends[1, link]
        queue[0], visitors[source] = source, search
        head, reached, steps = 0, 1, 0
        while head < reached and steps < budget and visitors[goal] != search:
            agent = queue[head]
            head += 1
            # Each search starts at another neighbour, or all cycles would share the lowest ones.
            slot = starts[agent] + link % (starts[agent + 1] - starts[agent])
            for _ in range(min(starts[agent + 1] - starts[agent], budget - steps)):
                slot = slot + 1 if slot + 1 < starts[agent + 1] else starts[agent]
                other = neighbours[slot]
                if visitors[other] != search and usable[links[slot]] and links[slot] != link:
                    queue[reached], visitors[other], arrivals[other] = other, search, links[slot]
                    reached += 1
                steps += 1
        length = 0
        while visitors[goal] == search and goal != source and length < longest:
            paths[written + length] = step = arrivals[goal]
            goal = ends[0, step] + ends[1, step] - goal
            length += 1
        lengths[search] = length if goal == source else 0
        written += lengths[search]
    return written
