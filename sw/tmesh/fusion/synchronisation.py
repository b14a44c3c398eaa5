"""The collapse of frames in arithmetic 3, with the search and the gossip of maps.

1. Keep the links whose two agents report the same rotation.
2. The rotations around a cycle of links must compose to the identity. Estimate rough frames, and
   prune the links that break this rule.
3. Refine the frames by gossip, which averages along the kept links.
4. Keep exactly the links that fit the refined frames. Repeat step 3 if that changes the set of kept
   links.
5. Predict each agent's frame from each of its neighbours' frames. The agent gets a frame in the
   result only if these predictions agree with each other.
"""

import dataclasses
import functools

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import states
from tmesh.fusion.averaging import Trace, average_rotations, measure_entropies
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.frame_mesh import Alignment, FrameMesh, RotationTable
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.sheaf.doubt import is_unconfirmed, weigh_doubt
from tmesh.fusion.sheaf.holonomy import weigh_cycles
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.search import search_poses, share_trust

MAX_PASSES = 4


def synchronise_frames(
    mesh: FrameMesh, testimony: Testimony[RotationTable], core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Compute each agent's rotation against a common frame, from rotations between neighbours."""
    links = mesh.links
    blame = functools.partial(_blame_ends, links)
    trust = weigh_cycles(links, share_trust(links, np.ones(len(links))), core.compose)
    finding = search_poses(links, [trust], blame)

    rotations, kept, trace = finding.poses.rotations, finding.kept, Trace()
    for _ in range(MAX_PASSES):
        rotations = average_rotations(
            links.select(kept), rotations, core, trace if testimony.traced else None
        )
        before, kept = kept, links.mark_explained(Poses(rotations, finding.poses.positions))
        if np.array_equal(before, kept):
            break

    ambiguous, doubtful = weigh_doubt(links, kept, finding.rivals, testimony.faults)
    part = links.mark_largest_part(kept) & kept.any()
    entropies = measure_entropies(links.select(kept), rotations, core)
    granted = part & ~doubtful
    granted &= entropies < states.compute_entropy_limit(testimony.tolerance, 4, core.f)
    answer = mesh.build_alignment(rotations, granted, kept, ambiguous)
    details = mesh.build_diagnostics(answer, kept, entropies[part], core.f)
    unconfirmed = is_unconfirmed(links, kept)
    return answer, dataclasses.replace(details, trace=tuple(trace), unconfirmed=unconfirmed)


def _blame_ends(links: Links, poses: Poses) -> FloatArray:
    """Blame both ends of each unexplained link, and once more the end that has more such links."""
    first, second = unexplained = links.ends[:, ~links.mark_explained(poses)]
    counts = np.bincount(unexplained.ravel(), minlength=links.agents)
    blames = (counts > 0).astype(np.float64)
    blames[np.where(counts[first] >= counts[second], first, second)] = 2
    return blames
