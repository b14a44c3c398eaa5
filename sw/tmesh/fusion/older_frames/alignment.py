"""The collapse of frames in arithmetic 1 and 2: a rotation for each agent, from those of links.

It takes the steps of `tmesh.fusion.synchronisation`, with its own search and gossip.
"""

import numpy as np

from tmesh.core.golden import quaternions
from tmesh.core.numeric import IntArray
from tmesh.fusion import rays, states
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Link, Testimony
from tmesh.fusion.older_frames.cocycle import Cocycle, match_ends
from tmesh.fusion.older_frames.cycles import check_cycles
from tmesh.fusion.older_frames.gossip import FrameGossip, measure_disagreement
from tmesh.fusion.synchronisation import MAX_PASSES, Alignment, RotationTable


def align_frames(
    testimony: Testimony[RotationTable], one_sided: bool, core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Compute each agent's rotation against a common frame, from rotations between neighbours.

    Links that contradict each other are pruned, and gossip averages the noise of the others. With
    `one_sided`, a link counts even if only one of its ends reports it.
    """
    tolerance = testimony.tolerance
    cocycle, unmatched = _restrict_links(testimony, one_sided, core)
    if cocycle is None:
        return Alignment({}), Diagnostics(unmatched=unmatched)

    frames, kept = check_cycles(cocycle, tolerance, core.compose_rotations)

    gossip = FrameGossip(core, testimony.traced)
    for _ in range(MAX_PASSES):
        frames = gossip.refine_frames(cocycle.select_links(kept), frames)
        before, kept = kept, cocycle.mark_explained(frames, tolerance, core.compose_rotations)
        if np.array_equal(before, kept):
            break

    consistent, pruned = cocycle.select_links(kept), cocycle.select_links(~kept).list_links()
    granted, entropy = _grant_frames(consistent, frames, tolerance, core)
    return Alignment(granted, pruned), Diagnostics(
        pruned=pruned,
        entropy=entropy,
        links=consistent.list_links(),
        unmatched=unmatched,
        trace=tuple(gossip.trace),
    )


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


def _grant_frames(
    cocycle: Cocycle, frames: IntArray, tolerance: int, core: CountingCore
) -> tuple[RotationTable, float]:
    """Keep an agent's frame only if its neighbours' predictions of that frame agree.

    `cocycle` holds the rotation measured on each link. A neighbour's entry in `frames` and the
    link's rotation together give one prediction. The entropy of an agent's predictions measures
    their spread, and must be below a limit derived from `tolerance`.

    Only agents in the largest connected component are considered. Returns the kept frames by agent
    number, and the mean entropy in nats over that whole component.
    """
    if not len(cocycle.pairs):
        return {}, 0.0
    part = cocycle.graph.find_largest_part()
    cocycle, frames = cocycle.select_agents(part), frames[part]
    entropies = measure_disagreement(cocycle, frames, core)
    # No link is pruned here, since that would cascade from agent to agent.
    granted = entropies < states.compute_entropy_limit(tolerance, 4, core.f)

    # The lowest agent with a frame defines the common frame.
    relative = quaternions.multiply(frames[granted], quaternions.invert(frames[granted][:1]))
    # Qubits precess a little out of their plane. Links that all turn about z justify no tilt.
    if not cocycle.rotations[:, 1:3].any():
        relative[:, 1:3] = 0
    table = dict(zip(cocycle.agents[granted].tolist(), rays.to_rays(relative), strict=True))
    return table, float(entropies.mean()) / 2**core.f
