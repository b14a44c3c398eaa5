"""Minimum cuts find the cheapest set of agents whose lies explain one residual.

Let each agent turn by Tʰ, for one rotation T and an integer *height* h. A link (i, j) with the
residual Tᵈ then fits if hⱼ − hᵢ = d. A liar may show each neighbour another height, so give each
agent an interval of heights, and minimise Σ cost · (high − low). A link may also be false on its
own, at a cost for each step by which it fails. This linear program extends phase unwrapping
(Costantini, 1998). Its dual is a flow of minimum cost, which packs open cycles.

The out-of-kilter method (Fulkerson, 1961) solves both. It repairs one violated link at a time, and
searches from both of its ends. The work thus stays near that link, unless a large group must turn.

In the network, node 2v is agent v's low, and node 2v + 1 its high. Each link has two arcs, from
one end's low to the other's high. An arc's *bound* limits low − high, and the arc is *tight* at
that limit. Only an arc whose flow has reached its link's cost may exceed it. Each agent also has an
arc to itself, which at first carries the agent's cost as flow.
"""

import functools
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import IntArray
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.support.compiled import compiled_when_hot, inlined

#: The cost of an agent or a link that is never blamed.
UNBOUNDED = 1 << 30


class _Network(NamedTuple):
    """The arcs. Link k has the arc 2k from its lower agent, and 2k + 1 from its higher one."""

    starts: IntArray
    links: IntArray
    neighbours: IntArray
    bounds: npt.NDArray[np.int8]  #: by arc
    capacities: IntArray  #: by link
    flows: IntArray  #: by arc
    heights: IntArray  #: by node


class _Search(NamedTuple):
    """Two breadth-first searches. Side 0 runs forwards from a high, and side 1 back from a low."""

    queues: IntArray  #: (2, 2n)
    heads: IntArray  #: (2,): the next node of each queue to expand
    tails: IntArray  #: (2,): the length of each queue
    parents: IntArray  #: (2, 2n): −1 if that side has not reached the node
    arcs: IntArray  #: (2, 2n): the arc to that parent


class BlameSolver:
    """Solves the linear program on one mesh, whose `ends` (2, m) have the lower agent first.

    All calls together scan at most about `budget` arcs. Beyond that, all heights are 0.
    """

    def __init__(self, agents: int, ends: IntArray, budget: int) -> None:
        self._ends = ends
        self._budget = budget
        self._agents = agents

    @functools.cached_property
    def _adjacency(self) -> Adjacency:
        loops = np.tile(np.arange(self._agents), (2, 1))
        return Adjacency.from_ends(self._agents, np.hstack([self._ends, loops]))

    def find_intervals(
        self,
        crack: IntArray,
        steps: IntArray,
        costs: IntArray,
        link_costs: IntArray,
        crack_cost: int,
    ) -> tuple[IntArray, IntArray]:
        """Return each agent's lowest and highest height (n,), for its `costs` (n,).

        The links with the numbers `crack` have the `steps` d = ±1, and the `crack_cost`. All others
        have d = 0, and the `link_costs` (m,); a cost of 0 leaves a link out.
        """
        agents = self._agents
        capacities = np.append(link_costs, np.full(agents, 2 * UNBOUNDED))
        capacities[crack] = crack_cost
        bounds = np.zeros((len(capacities), 2), np.int8)
        bounds[crack] = np.column_stack([-steps, steps])
        flows = np.zeros(bounds.shape, np.int64)
        flows[-agents:, 0] = costs
        heights = np.zeros(2 * agents, np.int64)
        arrays = self._adjacency.starts, self._adjacency.links, self._adjacency.neighbours
        network = _Network(*arrays, bounds.ravel(), capacities, flows.ravel(), heights)

        queues, parents, arcs = np.full((3, 2, 2 * agents), -1)
        heads, tails = np.zeros((2, 2), np.int64)
        search = _Search(queues, heads, tails, parents, arcs)
        violated = 2 * crack + (steps < 0)
        self._budget = _repair_arcs(network, search, self._ends, violated, self._budget)
        if self._budget <= 0:
            heights[:] = 0
        return heights[::2], heights[1::2]


@compiled_when_hot
def _repair_arcs(
    network: _Network, search: _Search, ends: IntArray, violated: IntArray, budget: int
) -> int:
    """Satisfy or saturate the `violated` arcs, and return the rest of the `budget`."""
    queues, heads, tails, parents, _ = search
    heights = network.heights
    for arc in violated:
        low = 2 * ends[arc % 2, arc // 2]
        high = 2 * ends[1 - arc % 2, arc // 2] + 1
        while heights[low] - heights[high] > network.bounds[arc]:
            room = network.capacities[arc // 2] - network.flows[arc]
            if room == 0 or budget <= 0:
                break
            for side, root in enumerate((high, low)):
                queues[side, 0] = parents[side, root] = root
                heads[side] = 0
                tails[side] = 1
            meeting = -1
            while meeting < 0 and heads[0] < tails[0] and heads[1] < tails[1]:
                side = int(tails[1] < tails[0])
                node = queues[side, heads[side]]
                heads[side] += 1
                budget -= network.starts[node // 2 + 1] - network.starts[node // 2]
                meeting = _expand_node(network, search, side, node)
            if meeting >= 0:
                network.flows[arc] += _push_flow(network, search, meeting, room)
            else:  # one side is closed, so a minimum cut surrounds it
                side = int(heads[0] < tails[0])
                for index in range(tails[side]):
                    heights[queues[side, index]] += 1 - 2 * side
            for side in range(2):
                for index in range(tails[side]):
                    parents[side, queues[side, index]] = -1
    return budget


@inlined
def _expand_node(network: _Network, search: _Search, side: int, node: int) -> int:
    """Follow a node's tight arcs. Return a node that both sides have reached, or −1."""
    agent, is_high = divmod(node, 2)
    for slot in range(network.starts[agent], network.starts[agent + 1]):
        other = 2 * network.neighbours[slot] + 1 - is_high
        low, high = (other, node) if is_high else (node, other)
        arc = 2 * network.links[slot] + (low > high)
        is_tight = network.heights[low] - network.heights[high] == network.bounds[arc]
        has_room = _measure_room(network, arc, is_high != side) > 0
        if is_tight and has_room and search.parents[side, other] < 0:
            search.parents[side, other] = node
            search.arcs[side, other] = arc
            search.queues[side, search.tails[side]] = other
            search.tails[side] += 1
            if search.parents[1 - side, other] >= 0:
                return other
    return -1


@inlined
def _push_flow(network: _Network, search: _Search, meeting: int, amount: int) -> int:
    """Push as much of an `amount` of flow as the path through `meeting` takes, and return that."""
    for is_pushing in (False, True):
        for side in range(2):
            node = meeting
            while search.parents[side, node] != node:
                arc = search.arcs[side, node]
                is_reversed = node % 2 == side
                if is_pushing:
                    network.flows[arc] += -amount if is_reversed else amount
                else:
                    amount = min(amount, _measure_room(network, arc, is_reversed))
                node = search.parents[side, node]
    return amount


@inlined
def _measure_room(network: _Network, arc: int, is_reversed: bool) -> int:
    """Return the residual capacity of an arc in one direction."""
    return network.flows[arc] if is_reversed else network.capacities[arc // 2] - network.flows[arc]
