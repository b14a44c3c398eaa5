"""Runs the four stages in turn: from the rotations of links to a frame for each agent."""

import statistics
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray, quaternions
from tmesh.fusion import rays, states
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.cocycle import Cocycle, Compose
from tmesh.fusion.density.stages import Stages
from tmesh.fusion.frame_mesh import Alignment, RotationTable
from tmesh.fusion.kind import Diagnostics, Link, Testimony
from tmesh.fusion.sheaf.doubt import is_unconfirmed
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.synchronisation import MAX_PASSES
from tmesh_legacy.frames.collapse import collapse_frames
from tmesh_legacy.frames.gossip import FrameGossip
from tmesh_legacy.frames.sheaf_check import check_cycles


def align_frames(
    testimony: Testimony[RotationTable], one_sided: bool, core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Compute each agent's rotation against a common frame, from rotations between neighbours.

    Links that contradict each other are pruned, and gossip averages the noise of the others. With
    `one_sided`, a link counts even if only one of its ends reports it.
    """
    tolerance, one = testimony.tolerance, 2**core.f
    links, unmatched = _restrict_links(testimony, one_sided, core)
    if links is None:
        return Alignment({}), Diagnostics(unmatched=unmatched)

    # 1. States. Gossip would average a lie like noise, so it starts from frames that most links
    # fit, and leaves the other links out.
    frames, gossiped = check_cycles(links, tolerance, core.compose_rotations)

    gossip, kept = FrameGossip(core, testimony.traced), gossiped
    for _ in range(MAX_PASSES):
        # 2. Gossip.
        frames = gossip.refine_frames(links.select_links(kept), frames)
        # 3. Sheaf check. The refined frames judge all links again.
        before, kept = kept, links.mark_explained(frames, tolerance, core.compose_rotations)
        if np.array_equal(before, kept):
            break
    consistent, pruned = links.select_links(kept), links.select_links(~kept).list_links()

    # 4. Collapse.
    limit = states.compute_entropy_limit(tolerance, 4, core.f)
    granted, entropies = collapse_frames(consistent, frames, limit, core)

    stages = Stages(
        links=links,
        gossiped=gossiped,
        kept=kept,
        snapshots=gossip.snapshots,
        frames=frames,
        final_entropies={agent: entropy / one for agent, entropy in entropies.items()},
        entropy_limit=limit / one,
        tolerance_degrees=tolerance / 100,
        f=core.f,
    )
    return Alignment(granted, pruned), Diagnostics(
        pruned=pruned,
        entropy=statistics.fmean(entropies.values() or [0]) / one,
        links=consistent.list_links(),
        unmatched=unmatched,
        trace=tuple(gossip.trace),
        unconfirmed=is_unconfirmed(_to_links(links), kept),
        stages=stages if testimony.traced else None,
    )


def _to_links(cocycle: Cocycle) -> Links:
    """Return the graph of `cocycle` in the form of `tmesh.fusion.sheaf`, without its rotations."""
    zeros = np.zeros((4, len(cocycle.pairs)))
    return Links(len(cocycle.agents), cocycle.pairs.T.copy(), zeros, zeros, zeros[0], zeros[0])


def _restrict_links(
    testimony: Testimony[RotationTable], one_sided: bool, core: CountingCore
) -> tuple[Cocycle | None, tuple[Link, ...]]:
    """Drop the links whose two ends do not report the same rotation, within the tolerance.

    Returns the largest connected component of the remaining links, or None if none remain, and the
    links that did not match. With `one_sided`, a link that only one end reports is kept.
    """
    statements = {
        (author, neighbour): ray
        for author, reading in testimony.readings.items()
        for neighbour, ray in reading.items()
    }
    if not statements:
        return None, ()
    rotations = rays.to_units(list(statements.values()))
    stated, matched = match_ends(
        list(statements), rotations, testimony.tolerance, one_sided, core.compose_rotations
    )
    unmatched = stated.select_links(~matched).list_links()
    if not matched.any():
        return None, unmatched
    cocycle = stated.select_links(matched)
    return cocycle.select_agents(cocycle.graph.find_largest_part()), unmatched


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
