"""Choosing the agents that forward each item unasked: a connected dominating set of the mesh.

Each agent applies the marking process of Wu and Li, and then Rule k of Dai and Wu ("An extended
localized algorithm for connected dominating set formation", IEEE TPDS 15(10), 2004). It needs only
its neighbours' lists of neighbours. If these are true, and the members are connected, then so are
the forwarders, and every other member is in range of one. Where all hear each other, none forwards.
"""

from collections.abc import Mapping

from tmesh.consensus.wire.bitmasks import bitmap, bits


def is_forwarder(me: int, lists: Mapping[int, int]) -> bool:
    """Return whether the agent `me` forwards, given the bitmask that each neighbour lists.

    A link between two neighbours counts only if both list it. A false list can therefore raise its
    author's priority, but cannot invent a link to an honest agent.
    """
    near = bitmap(lists)
    links = {
        agent: bitmap(other for other in bits(listed & near) if lists[other] >> agent & 1)
        for agent, listed in lists.items()
    }
    if all(_add_neighbours(1 << agent, links) == near for agent in lists):
        return False

    priority = near.bit_count(), me
    preferred = bitmap(a for a, listed in lists.items() if (listed.bit_count(), a) > priority)
    while preferred:
        group = preferred & -preferred
        while (grown := _add_neighbours(group, links) & preferred) != group:
            group = grown
        if _add_neighbours(group, links) == near:
            return False
        preferred &= ~group
    return True


def _add_neighbours(agents: int, links: Mapping[int, int]) -> int:
    for agent in bits(agents):
        agents |= links[agent]
    return agents
