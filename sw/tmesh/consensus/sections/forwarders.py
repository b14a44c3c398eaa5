"""Choosing the agents that forward each item unasked: a connected dominating set of the mesh.

Each agent applies the marking process of Wu and Li, and then Rule k of Dai and Wu ("An extended
localized algorithm for connected dominating set formation", IEEE TPDS 15(10), 2004). It needs only
its neighbours' lists of neighbours. If these are true, and the members are connected, then so are
the forwarders, and every other member is in range of one. Where all hear each other, none forwards.

Each agent lists only the neighbours that it hears well, and a link is *good* if both ends list it.
The rules apply to the good links. A weak link that they do not bypass may be the only bridge
between two parts of the mesh, so its ends forward too.
"""

from collections.abc import Mapping
from typing import NamedTuple

from tmesh.consensus.wire.bitmasks import bitmap, bits


class Role(NamedTuple):
    """An agent's place in the mesh."""

    forwards: bool
    #: The bitmask of the neighbours on weak links that good links bypass.
    bypassed: int


def choose_role(me: int, own_list: int, lists: Mapping[int, int]) -> Role:
    """Return the role of the agent `me`, given the bitmasks that it and each neighbour list."""
    good = {a: listed for a, listed in lists.items() if own_list >> a & 1 and listed >> me & 1}
    weak = bitmap(lists) & ~bitmap(good)
    bypassed = weak and weak & _find_connected(me, {**lists, me: bitmap(good)})
    return Role(weak != bypassed or is_forwarder(me, good, own_list), bypassed)


def _find_connected(me: int, lists: Mapping[int, int]) -> int:
    """Return the agents that good links connect to `me`. An unknown list contradicts no link."""
    connected = 1 << me
    queue = [me]
    for agent in queue:
        if agent in lists:
            others = [a for a in bits(lists[agent] & ~connected) if lists.get(a, -1) >> agent & 1]
        else:
            others = [a for a in lists if lists[a] >> agent & 1 and not connected >> a & 1]
        connected |= bitmap(others)
        queue += others
    return connected


def is_forwarder(me: int, lists: Mapping[int, int], own_list: int | None = None) -> bool:
    """Return whether the agent `me` forwards, given the bitmask that each neighbour lists.

    A link between two neighbours counts only if both list it. A false list can therefore raise its
    author's priority, but cannot invent a link to an honest agent. `own_list` is the list of
    `me`, by default the keys of `lists`.
    """
    near = bitmap(lists)
    links = {
        agent: bitmap(other for other in bits(listed & near) if lists[other] >> agent & 1)
        for agent, listed in lists.items()
    }
    if all(_add_neighbours(1 << agent, links) == near for agent in lists):
        return False

    # All agents must rank each other alike, so the length of a list includes its one-way links.
    priority = (near if own_list is None else own_list).bit_count(), me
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
