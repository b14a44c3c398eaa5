"""Disjoint paths prove which agents a path of true links joins, despite f faults.

Their frames then err by at most one tolerance for each link of that path.

A *fault* removes one agent or one link. Call a set of agents *solid* if any two members that remain
after any f faults are still connected. Let k = f + 1. A solid set grows in three ways:

1. A new agent has k paths to each member, which share only their ends.
2. It has a *fan*: k paths to k different members, which share only the agent itself.
3. For k = 2, it lies on a fan. The two paths then form one, which is a fan of each inner agent.

Proof: let the new agent remain, and in case 1 also that member. Each fault breaks at most one of
the k paths, so one stays whole. In case 1, it joins the two agents. In case 2, it joins the new
agent to a remaining member, and thus to all. By Menger's theorem, any two members of a solid set
have k disjoint paths.

The paths are found by augmentation, with a capacity of 1 for each agent (Even, 1975). A search that
runs out of steps only leaves an agent out, so each set is solid, but perhaps not the largest.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.support.compiled import compiled_when_hot, inlined, subroutine


class _Search(NamedTuple):
    """A mesh and the state of its searches. Node 2v enters agent v, and node 2v + 1 leaves it."""

    starts: IntArray
    neighbours: IntArray
    relays: BoolArray  #: (n,): the agents that may lie within a path, or end one of a fan
    roots: IntArray  #: (n,): the first agent of the last set that each agent has joined
    previous: IntArray  #: (n,): each agent's predecessor on its path; negative for none
    changed: IntArray  #: (n,): the agents whose `previous` is not −1
    changes: IntArray  #: (1,): their number
    last_agents: IntArray  #: (k,): those that end the paths of a fan, or precede a single target
    parents: IntArray  #: (2n,): of the breadth-first search; −1 for a node that it has not reached
    queue: IntArray  #: (2n,)
    budget: IntArray  #: (1,): the steps that are left for long searches
    free_steps: int  #: the steps that each search may take beyond the budget


def label_solid_sets(ends: IntArray, relays: BoolArray, faults: int) -> IntArray:
    """Label each agent (n,) with a solid set, or with −1. Paths run only through `relays` (n,).

    The links `ends` (2, m) have their lower agent first. Parallel links count once.
    """
    agents = len(relays)
    paths = min(faults + 1, agents)
    keys = np.sort(ends[0] * agents + ends[1], kind="stable")
    keys = keys[np.diff(keys, prepend=-1) > 0]
    adjacency = Adjacency.from_ends(agents, np.array(divmod(keys, agents)))
    budget = THRESHOLDS.path_steps_per_link * paths * paths * len(keys)
    search = _Search(
        starts=adjacency.starts,
        neighbours=adjacency.neighbours,
        relays=relays,
        roots=np.full(agents, -1),
        previous=np.full(agents, -1),
        changed=np.full(agents, -1),
        changes=np.array([0]),
        last_agents=np.full(paths, -1),
        parents=np.full(2 * agents, -1),
        queue=np.full(2 * agents, -1),
        budget=np.array([min(budget + THRESHOLDS.extra_path_steps, 1 << 62)]),
        free_steps=THRESHOLDS.local_path_steps,
    )
    degrees = np.diff(adjacency.starts)
    eligible = degrees >= paths
    order = np.argsort(-degrees, kind="stable")
    labels = np.full(agents, -1)
    _grow_sets(
        search, order[(relays & eligible)[order]], eligible, np.full((3, agents), -1), labels
    )
    return labels


@compiled_when_hot
def _grow_sets(
    search: _Search, order: IntArray, eligible: BoolArray, scratch: IntArray, labels: IntArray
) -> None:
    """Grow a set breadth first from each agent of `order` that has none yet."""
    candidates, listed_by, sizes = scratch[0], scratch[1], scratch[2]
    paths = len(search.last_agents)
    for root in order:
        if labels[root] >= 0:
            continue
        candidates[0] = listed_by[root] = root
        tried = members = targets = 0  # the members overwrite the candidates that were tried
        listed = 1
        while tried < listed:
            agent = candidates[tried]
            tried += 1
            if targets >= paths:
                joins = search.roots[agent] == root or _find_paths(search, agent, root, -1)
            else:
                joins = True
                for member in candidates[:members]:
                    joins = joins and _find_paths(search, agent, root, member)
            if not joins:
                continue
            search.roots[agent] = root
            candidates[members] = agent
            members += 1
            targets += search.relays[agent]
            if labels[agent] >= 0 and sizes[labels[agent]] >= members:
                continue  # a larger set has tried its neighbours
            for other in search.neighbours[search.starts[agent] : search.starts[agent + 1]]:
                if eligible[other] and listed_by[other] != root:
                    listed_by[other] = root
                    candidates[listed] = other
                    listed += 1
        sizes[root] = members
        for member in candidates[:members]:  # sets can share a few agents, which go to the larger
            if labels[member] < 0 or sizes[labels[member]] < members:
                labels[member] = root


@subroutine
def _find_paths(search: _Search, source: int, root: int, target: int) -> bool:
    """Tell whether `source` has k disjoint paths to a `target`, or for −1 a fan into a set."""
    count = 0
    is_adjacent = False
    while count < len(search.last_agents):
        last = _augment_paths(search, source, root, target, is_adjacent)
        if last < 0:
            break
        is_adjacent |= last == source
        search.last_agents[count] = last
        count += 1
    if target < 0 and count == len(search.last_agents) == 2 and search.relays[source]:
        for agent in search.last_agents:
            while agent != source:
                search.roots[agent] = root
                agent = search.previous[agent]
    for agent in search.changed[: search.changes[0]]:
        search.previous[agent] = -1
    search.changes[0] = 0
    return count == len(search.last_agents)


@inlined
def _augment_paths(search: _Search, source: int, root: int, target: int, is_adjacent: bool) -> int:
    """Add one path, and reroute the others if needed. Return its last agent, or −1.

    With `is_adjacent`, a path already uses the link from the source to the target.
    """
    previous = search.previous
    parents = search.parents
    start = 2 * source + 1
    search.queue[0] = parents[start] = start
    head = 0
    tail = 1
    end = -1
    steps = search.budget[0] + search.free_steps
    while head < tail and end < 0 and steps > 0:
        node = search.queue[head]
        head += 1
        agent, is_exit = divmod(node, 2)
        if previous[agent] >= 0:  # a path can only be followed backwards
            tail = _visit(search, node, 2 * agent if is_exit else 2 * previous[agent] + 1, tail)
        elif not is_exit:
            tail = _visit(search, node, node + 1, tail)
        if not is_exit:
            continue
        for other in search.neighbours[search.starts[agent] : search.starts[agent + 1]]:
            steps -= 1
            if other == target:
                end = -1 if agent == source and is_adjacent else node
            elif other != source and search.relays[other] and previous[other] != agent:
                tail = _visit(search, node, 2 * other, tail)
                if target < 0 and search.roots[other] == root and previous[other] < 0:
                    end = 2 * other
            if end >= 0 or steps == 0:
                break
    search.budget[0] = min(search.budget[0], steps)

    node = end
    while node >= 0 and node != start:
        if node % 2 == 0:
            if previous[node // 2] == -1:
                search.changed[search.changes[0]] = node // 2
                search.changes[0] += 1
            previous[node // 2] = -2 if parents[node] == node + 1 else parents[node] // 2
        node = parents[node]
    for node in search.queue[:tail]:
        parents[node] = -1
    return end // 2


@inlined
def _visit(search: _Search, parent: int, node: int, tail: int) -> int:
    """Queue a node unless it was reached before, and return the queue's length."""
    if search.parents[node] >= 0:
        return tail
    search.parents[node] = parent
    search.queue[tail] = node
    return tail + 1
