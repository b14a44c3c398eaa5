"""Gluing: each hyperedge agrees within itself, and then acts as one agent of the next level.

The coarsest level gossips from random states, unless it is a single wide hyperedge. On the way
down, each level takes the frames of the one above, and smooths them. This is the nested iteration
of full multigrid (Brandt, 1977), so the work is linear in the links, however wide the mesh is.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.gluing.hyperedges import Hyperedges, form_hyperedges
from tmesh.fusion.density.gluing.modes import find_modes
from tmesh.fusion.density.gossip.interference import fade_links
from tmesh.fusion.density.gossip.qubits import draw_qubits
from tmesh.fusion.density.gossip.smoother import GossipSmoother, apply_corrections
from tmesh.fusion.density.gossip.sweeps import QubitGossip
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE, THRESHOLDS
from tmesh.fusion.density.weights import balance_weights, share_weights, sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import get_rotation, invert, multiply, put_rotation
from tmesh.support.compiled import compiled_when_hot


class LocalSections(NamedTuple):
    """One level of n agents, after the gossip within each of its hyperedges."""

    links: Links
    trust: FloatArray
    groups: IntArray  #: (n,): each agent's hyperedge
    frames: FloatArray  #: (4, n): into the frame of that hyperedge
    sweeps: int  #: that the core has run so far


def glue_sections(links: Links, trust: FloatArray, core: FusionCore) -> list[LocalSections]:
    """Climb from a connected mesh to a single hyperedge, and return all levels."""
    levels: list[LocalSections] = []
    while True:
        above = form_hyperedges(links.ends, links.adjacency, trust)
        if (above.total == 1 and links.agents <= MAX_HYPEREDGE) or _is_expander(above, trust):
            frames = _gossip_from_random(links, trust, above, core)
            return [*levels, LocalSections(links, trust, 0 * above.groups, frames, core.sweeps)]
        frames = motions.make_identities(links.agents)
        is_across = above.mark_across()
        chain_rotations(links.ends, links.rotations, above.order, above.parent_links, frames)
        frames = smooth_frames(links.select(~is_across), trust[~is_across], frames, core)
        levels.append(LocalSections(links, trust, above.groups, frames, core.sweeps))
        if above.total == 1:
            return levels

        across = links.select(is_across)
        first, second = above.groups[across.ends]
        candidates = across.find_residuals(frames)
        candidates[0] *= np.sign(second - first)  # inverts those that run against their coarse link
        radius = THRESHOLDS.cluster_radius * links.limit
        modes = find_modes(
            above.coarse_links[is_across], candidates, trust[is_across], radius, core
        )
        links = links.relink(above.total, above.ends, modes.rotations)
        trust = modes.support


def descend_levels(levels: list[LocalSections], core: FusionCore) -> FloatArray:
    """Hand the frames of the last level down, and return those of the first."""
    frames = levels[-1].frames
    for links, trust, groups, local, _ in reversed(levels[:-1]):
        frames = np.array(multiply(frames.take(groups, axis=1), local))
        frames = smooth_frames(links, trust, frames, core)
    return frames


def smooth_frames(
    links: Links, trust: FloatArray, frames: FloatArray, core: FusionCore
) -> FloatArray:
    """Return the frames after a short gossip, in which Tukey's biweight fades outliers."""
    residuals = links.find_residuals(frames)[1:]
    corrections = np.zeros((3, links.agents))
    cutoff = THRESHOLDS.tukey_cutoff * links.limit
    fits = np.maximum(1 - motions.dot(residuals, residuals) * (4 / cutoff), 0)
    weights = np.sqrt(np.sqrt(trust))  # links that fit are about equally precise
    shares = share_weights(links.ends, weights, sum_weights(links.ends, weights, links.agents))
    smoother = GossipSmoother(links.ends, shares * fits * fits, links.agents, core)
    smoother.smooth_corrections(corrections, residuals)
    return apply_corrections(corrections, frames)


def _is_expander(above: Hyperedges, trust: FloatArray) -> bool:
    """Tell whether aggregation merges hardly any links, although there are many.

    No mode could then outvote a false link, but a gossip crosses the level in a few hops.
    """
    if above.ends.shape[1] < 2 * above.total:  # a tree is wide, although it merges no links
        return False
    best = np.zeros(above.ends.shape[1] + 1)
    np.maximum.at(best, above.coarse_links, trust)
    return bool(motions.sum_all(best[:-1]) > THRESHOLDS.max_unmerged_trust * motions.sum_all(trust))


def _gossip_from_random(
    links: Links, trust: FloatArray, above: Hyperedges, core: FusionCore
) -> FloatArray:
    if above.total == 1:  # a weak bridge must not drop below the least weight of the core
        trust = balance_weights(links.ends, trust, links.agents)
        trust[above.parent_links[above.parent_links >= 0]] = 1
    gossip = QubitGossip(links, core, traced=False)
    settle = gossip.settle_qubits if above.total == 1 else gossip.diffuse_qubits
    return fade_links(gossip, links, settle(draw_qubits(links, core), trust), trust)


@compiled_when_hot
def chain_rotations(
    ends: IntArray,
    rotations: FloatArray,
    order: IntArray,
    parent_links: IntArray,
    frames: FloatArray,
) -> None:
    """Give each agent the frame that fits its link to its parent. `order` has parents first."""
    for agent in order:
        link = parent_links[agent]
        if link >= 0:
            known = get_rotation(frames, ends[0, link] + ends[1, link] - agent)
            rotation = get_rotation(rotations, link)
            rotation = rotation if ends[1, link] == agent else invert(rotation)
            put_rotation(frames, agent, multiply(known, rotation))
