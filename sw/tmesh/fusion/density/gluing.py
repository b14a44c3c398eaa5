"""Gluing: each hyperedge agrees within itself, and then acts as one agent of the next level.

The last level gossips from random states, unless it is a single wide hyperedge. On the way down,
each level takes the frames of the one above, and gossips briefly. The work is thus linear in the
links, however wide the mesh is.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.density.hyperedges import Hyperedges, form_hyperedges
from tmesh.fusion.density.interference import fade_links
from tmesh.fusion.density.polls import hold_polls
from tmesh.fusion.density.qubits import draw_qubits
from tmesh.fusion.density.short_gossip import ShortGossip, apply_turns
from tmesh.fusion.density.weights import balance_weights, share_weights, sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import get_rotation, invert, multiply, put_rotation
from tmesh.support.compiled import compiled

#: A mesh of up to so many agents can gossip as one hyperedge. A larger one is *wide*.
MAX_HYPEREDGE = 64

#: A level is *narrow* if the best links of its bundles alone hold this share of all trust. Its
#: neighbours are then strangers to each other: no poll could outvote a false link, but a gossip
#: crosses the level in a few hops.
NARROW = 0.55

#: The links of a bundle agree within so many tolerances, since each vote has several links' noise.
AGREEMENT = 2

#: In the interference, a link has faded away at so many tolerances.
FADED = 4


class LocalSections(NamedTuple):
    """One level of n agents, after the gossip within each of its hyperedges."""

    links: Links
    trust: FloatArray
    groups: IntArray  #: (n,): each agent's hyperedge
    frames: FloatArray  #: (4, n): into the frame of that hyperedge
    sweeps: int  #: that the core has run so far


def glue_sections(links: Links, trust: FloatArray, core: CountingCore) -> list[LocalSections]:
    """Climb from a connected mesh to a single hyperedge, and return all levels."""
    levels: list[LocalSections] = []
    while True:
        above = form_hyperedges(links.ends, links.adjacency, trust)
        if (above.total == 1 and links.agents <= MAX_HYPEREDGE) or _is_narrow(above, trust):
            frames = _gossip_from_random(links, trust, above, core)
            return [*levels, LocalSections(links, trust, 0 * above.groups, frames, core.sweeps)]
        frames, is_across = motions.make_identities(links.agents), above.mark_across()
        _follow_joins(links.ends, links.rotations, above.order, above.joins, frames)
        frames = fade_misses(links.select(~is_across), trust[~is_across], frames, core)
        levels.append(LocalSections(links, trust, above.groups, frames, core.sweeps))
        if above.total == 1:
            return levels

        across, limit = links.select(is_across), AGREEMENT * AGREEMENT * links.limit
        votes, (first, second) = across.find_misses(frames), above.groups[across.ends]
        votes[0] *= np.sign(second - first)  # inverts those that run against their bundle
        polls = hold_polls(above.bundles[is_across], votes, trust[is_across], limit, core)
        links = links.relink(above.total, above.ends, polls.rotations)
        trust = polls.support


def descend_levels(levels: list[LocalSections], core: CountingCore) -> FloatArray:
    """Hand the frames of the last level down, and return those of the first."""
    frames = levels[-1].frames
    for links, trust, groups, local, _ in reversed(levels[:-1]):
        frames = np.array(multiply(frames.take(groups, axis=1), local))
        frames = fade_misses(links, trust, frames, core)
    return frames


def fade_misses(
    links: Links, trust: FloatArray, frames: FloatArray, core: CountingCore
) -> FloatArray:
    """Return the frames after a short gossip, in which links fade whose ends disagree."""
    misses, turns = links.find_misses(frames)[1:], np.zeros((3, links.agents))
    fits = np.maximum(1 - motions.dot(misses, misses) * (4 / (FADED * FADED * links.limit)), 0)
    weights = np.sqrt(np.sqrt(trust))  # links that fit are about equally precise
    shares = share_weights(links.ends, weights, sum_weights(links.ends, weights, links.agents))
    ShortGossip(links.ends, shares * fits * fits, links.agents, core).spread_misses(turns, misses)
    return apply_turns(turns, frames)


def _is_narrow(above: Hyperedges, trust: FloatArray) -> bool:
    if above.ends.shape[1] < 2 * above.total:  # a tree is wide, although it bundles nothing
        return False
    best = np.zeros(above.ends.shape[1] + 1)
    np.maximum.at(best, above.bundles, trust)
    return bool(motions.sum_all(best[:-1]) > NARROW * motions.sum_all(trust))


def _gossip_from_random(
    links: Links, trust: FloatArray, above: Hyperedges, core: CountingCore
) -> FloatArray:
    if above.total == 1:  # a weak bridge must not drop below the least weight of the core
        trust = balance_weights(links.ends, trust, links.agents)
        trust[above.joins[above.joins >= 0]] = 1
    gossip = QubitGossip(links, core, traced=False)
    settle = gossip.settle_qubits if above.total == 1 else gossip.diffuse_qubits
    return fade_links(gossip, links, settle(draw_qubits(links, core), trust), trust)


@compiled
def _follow_joins(
    ends: IntArray, rotations: FloatArray, order: IntArray, joins: IntArray, frames: FloatArray
) -> None:
    """Give each agent the frame that fits the link by which it joined its hyperedge."""
    for agent in order:
        link = joins[agent]
        if link >= 0:
            known = get_rotation(frames, ends[0, link] + ends[1, link] - agent)
            turn = get_rotation(rotations, link)
            turn = turn if ends[1, link] == agent else invert(turn)
            put_rotation(frames, agent, multiply(known, turn))
