"""Draws the random subset of the mesh's links that agents use in one epoch and generation.

The choice is a pseudo-random function of public values. Each agent can therefore compute all links,
and none can choose its neighbours. The function is SHAKE-256 (FIPS 202), called once per agent.
"""

import dataclasses
import hashlib
import operator
from collections import deque
from functools import cached_property, lru_cache, reduce

import cbor2
import numpy as np

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire.bitmasks import bitmap, bits, packed
from tmesh.support.errors import InvalidInput
from tmesh_legacy.rounds.decision import Decision

#: The most attempts to draw links that connect all agents that the mesh connects.
ATTEMPTS = 16

#: The domain separator of the pseudo-random function that draws the links.
DOMAIN = "tmesh draw 1"

#: The domain separator of the hash that draws the leader.
LEADER = "tmesh leader 1"

_BYTES = 8


@dataclasses.dataclass(frozen=True)
class Draw:
    """The links that agents use in one epoch and generation.

    - members: a bitmask of the decision's agents that are not excluded.
    - neighbours: for each agent, a bitmask of its drawn neighbours; 0 for a non-member.
    - leader: the member that signs the tie-breaking coin, or −1 if there are no members.
    """

    members: int
    neighbours: tuple[int, ...]
    leader: int = -1

    @cached_property
    def lists(self) -> tuple[tuple[int, ...], ...]:
        """For each agent, the numbers of its neighbours in this draw, in ascending order."""
        return tuple(tuple(bits(near)) for near in self.neighbours)

    def heard(self, author: int, list_: int) -> tuple[int, ...]:
        """Decode a statement's list: return the neighbours that its `author` still hears.

        `list_` is a bitmask. Bit n stands for the author's n-th neighbour in this draw, in
        ascending order. Raises `InvalidInput` for a bit beyond the last neighbour.
        """
        agents = self._heard.get((author, list_))
        if agents is None:
            drawn = self.lists[author]
            if list_ >> len(drawn):
                raise InvalidInput(f"list: {len(drawn)} agents were drawn")
            agents = tuple(agent for n, agent in enumerate(drawn) if list_ >> n & 1)
            self._heard[author, list_] = agents
        return agents

    @cached_property
    def complete(self) -> bool:
        """Whether the drawn links connect every member directly to every other."""
        return all(
            near | 1 << agent == self.members
            for agent, near in enumerate(self.neighbours)
            if self.members >> agent & 1
        )

    @cached_property
    def reach(self) -> int:
        """The hop count from the agent that signs the coin to the farthest reachable agent."""
        seen = front = 1 << self.leader if self.leader >= 0 else 0
        links = -1
        while front:
            links += 1
            reached = 0
            for agent in bits(front):
                reached |= self.neighbours[agent]
            front = reached & ~seen
            seen |= front
        return links

    @cached_property
    def _heard(self) -> dict[tuple[int, int], tuple[int, ...]]:
        return {}

    @cached_property
    def children(self) -> tuple[tuple[int, ...], ...]:
        """The forwarding table for broadcasts, from one shortest-path tree per author.

        `children[agent][n]` is a bitmask of the authors whose messages `agent` forwards to its n-th
        drawn neighbour.
        """
        passed = [[0] * len(near) for near in self.lists]
        place = [{other: n for n, other in enumerate(near)} for near in self.lists]
        for root, near in enumerate(self.lists):
            seen, queue = {root}, deque([root] if near else ())
            while queue:
                agent = queue.popleft()
                # Another start for each root spreads the load over equal paths.
                start = root % len(self.lists[agent])
                for other in self.lists[agent][start:] + self.lists[agent][:start]:
                    if other not in seen:
                        seen.add(other)
                        queue.append(other)
                        passed[agent][place[agent][other]] |= 1 << root
        return tuple(map(tuple, passed))


@lru_cache(maxsize=256)
def draw(genesis: Genesis, decision: Decision, epoch: int, generation: int) -> Draw:
    """Choose pseudo-randomly which of the mesh's links agents use in one epoch and generation.

    `generation` is the bitmask of excluded agents. Each agent gets about k links, where k is a
    parameter in the genesis:

    1. Each agent picks ⌈k/2⌉ random neighbours, or all of them if it has at most k.
    2. A link is chosen if either end picked it.
    3. An agent with more than 2k chosen links drops the excess.

    The choice is repeated if it separates agents that the mesh connects. At audit level `sampled`,
    it is also repeated unless its diameter is below `genesis.rules.horizon`. If all 16 attempts
    fail, the last one is used anyway.
    """
    present = decision.agents & ~generation
    allowed = [near & present if present >> agent & 1 else 0 for agent, near in _mesh(genesis)]
    parts = _find_components(allowed)
    wide = genesis.rules.horizon - 1 if genesis.rules.level == "sampled" else None
    for attempt in range(ATTEMPTS):
        seed = [DOMAIN, genesis.id, decision.id, epoch, packed(generation), attempt]
        drawn = _draw_links(cbor2.dumps(seed, canonical=True), allowed, genesis.rules.k)
        if _find_components(drawn) == parts and (wide is None or _is_within_hops(drawn, wide)):
            break
    return Draw(present, tuple(drawn), _pick_leader(genesis, decision, epoch, generation, present))


def _pick_leader(
    genesis: Genesis, decision: Decision, epoch: int, generation: int, members: int
) -> int:
    """Pick the agent that signs the tie-breaking coin, from the bitmask `members`.

    The choice is a hash of the other arguments, so all agents agree. Returns −1 without members.
    """
    seed = [LEADER, genesis.id, decision.id, epoch, packed(generation)]
    value = int.from_bytes(hashlib.sha256(cbor2.dumps(seed, canonical=True)).digest())
    order = list(bits(members))
    return order[value % len(order)] if order else -1


def _mesh(genesis: Genesis) -> list[tuple[int, int]]:
    return list(enumerate(genesis.neighbours))


def _draw_links(seed: bytes, allowed: list[int], k: int) -> list[int]:
    orders = [
        _shuffle_neighbours(seed, agent, near, len(allowed))
        if near.bit_count() > k
        else list(bits(near))
        for agent, near in enumerate(allowed)
    ]
    heard = [0] * len(allowed)
    for agent, order in enumerate(orders):
        for other in order if len(order) <= k else order[: (k + 1) // 2]:
            heard[agent] |= 1 << other
            heard[other] |= 1 << agent
    kept = heard.copy()
    for agent, near in enumerate(heard):
        if near.bit_count() > 2 * k:
            kept[agent] = bitmap([peer for peer in orders[agent] if near >> peer & 1][: 2 * k])
    return [
        bitmap(peer for peer in bits(near) if kept[peer] >> agent & 1)
        for agent, near in enumerate(kept)
    ]


def _shuffle_neighbours(seed: bytes, agent: int, near: int, agents: int) -> list[int]:
    """Return the neighbours in the bitmask `near`, in the agent's pseudo-random order."""
    data = hashlib.shake_256(seed + agent.to_bytes(4)).digest(_BYTES * agents)
    others = np.flatnonzero(np.unpackbits(np.frombuffer(packed(near), np.uint8), bitorder="little"))
    keys = np.frombuffer(data, dtype=">u8")[others]
    shuffled: list[int] = others[np.argsort(keys, kind="stable")].tolist()
    return shuffled


def _find_components(neighbours: list[int]) -> set[int]:
    """Return the connected components of a graph, each as a bitmask of agents."""
    components, left = set[int](), (1 << len(neighbours)) - 1
    while left:
        part = front = left & -left
        while front:
            reached = 0
            for agent in bits(front):
                reached |= neighbours[agent]
            front = reached & ~part
            part |= front
        components.add(part)
        left &= ~part
    return components


def _is_within_hops(neighbours: list[int], links: int) -> bool:
    """Tell whether every two connected agents are at most `links` hops from each other."""
    lists = [(agent, *bits(near)) for agent, near in enumerate(neighbours)]
    reached = [1 << agent for agent in range(len(lists))]
    for _ in range(links + 1):
        further = [reduce(operator.or_, map(reached.__getitem__, group)) for group in lists]
        if further == reached:
            return True
        reached = further
    return False
