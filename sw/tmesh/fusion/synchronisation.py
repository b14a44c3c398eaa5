"""The collapse of frames in arithmetic 3, with the search and the gossip of maps.

1. Keep the links whose two agents report the same rotation.
2. The rotations around a cycle of links must compose to the identity. Estimate rough frames, and
   prune the links that break this rule.
3. Refine the frames by gossip, which averages along the kept links.
4. Keep exactly the links that fit the refined frames. Repeat step 3 if that changes the set of kept
   links.
5. Predict each agent's frame from each of its neighbours' frames. The agent gets a frame in the
   result only if these predictions agree with each other.

`tmesh.fusion.density` takes the same steps on complex matrices, in arithmetic 1 and 2.
"""

import dataclasses
import functools
import itertools
from collections.abc import Mapping

import numpy as np

from tmesh.core.golden import quaternions
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion import rays, states
from tmesh.fusion.averaging import Trace, average_rotations, measure_entropies
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Link, Testimony
from tmesh.fusion.rays import Ray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import weigh_doubt
from tmesh.fusion.sheaf.holonomy import weigh_cycles
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.fusion.sheaf.search import search_poses, share_trust

MAX_PASSES = 4

#: Rotations by agent, in ascending order.
RotationTable = Mapping[int, Ray]


@dataclasses.dataclass(frozen=True)
class Alignment:
    """The answer of the kind *frames*: each agent's rotation, and the links that were pruned."""

    frames: RotationTable  #: from the common frame into each agent's; empty if inconclusive
    pruned: tuple[Link, ...] = ()  #: in ascending order
    ambiguous: bool = False  #: only from arithmetic 3 on


def synchronise_frames(
    testimony: Testimony[RotationTable], one_sided: bool, core: CountingCore
) -> tuple[Alignment, Diagnostics]:
    """Compute each agent's rotation against a common frame, from rotations between neighbours."""
    if not any(testimony.readings.values()):
        return Alignment({}), Diagnostics()
    agents, stated, matched = _match_ends(testimony, one_sided, core)

    def list_links(links: Links) -> tuple[Link, ...]:
        return tuple(zip(*agents[links.ends].tolist(), strict=True))

    unmatched = list_links(stated.select(~matched))
    if not matched.any():
        return Alignment({}), Diagnostics(unmatched=unmatched)
    links = stated.select(matched & stated.mark_largest_part(matched)[stated.ends[0]])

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
    consistent, pruned = links.select(kept), list_links(links.select(~kept))
    part = links.mark_largest_part(kept) & kept.any()
    entropies = measure_entropies(consistent, rotations, core)
    granted = part & ~doubtful
    granted &= entropies < states.compute_entropy_limit(testimony.tolerance, 4, core.f)
    # The lowest agent with a frame defines the common frame.
    frames = rotations[:, granted]
    frames = np.array(motions.multiply(motions.invert(frames), frames[:, :1]))
    # Qubits precess a little out of their plane. Links that all turn about z justify no tilt.
    if not consistent.rotations[1:3].any():
        frames[1:3] = 0
    table = dict(zip(agents[granted].tolist(), rays.quantise_rotations(frames.T), strict=True))
    return Alignment(table, pruned, ambiguous), Diagnostics(
        pruned=pruned,
        entropy=float(entropies[part].sum() / max(np.count_nonzero(part), 1)) / 2**core.f,
        links=list_links(consistent),
        unmatched=unmatched,
        trace=tuple(trace),
    )


def _blame_ends(links: Links, poses: Poses) -> FloatArray:
    """Blame both ends of each unexplained link, and once more the end that has more such links."""
    first, second = unexplained = links.ends[:, ~links.mark_explained(poses)]
    counts = np.bincount(unexplained.ravel(), minlength=links.agents)
    blames = (counts > 0).astype(np.float64)
    blames[np.where(counts[first] >= counts[second], first, second)] = 2
    return blames


def _match_ends(
    testimony: Testimony[RotationTable], one_sided: bool, core: CountingCore
) -> tuple[IntArray, Links, BoolArray]:
    """Merge each link's statements. Return agents, links, and a mask of the links that count."""
    tables = testimony.readings.values()
    authors = np.repeat(list(testimony.readings), [len(table) for table in tables])
    neighbours = np.fromiter(itertools.chain.from_iterable(tables), np.int64)
    stated = itertools.chain.from_iterable(ray for table in tables for ray in table.values())
    rotations = np.array(motions.normalise(np.fromiter(stated, np.float64).reshape(-1, 4).T))
    rotations[0, authors > neighbours] *= -1  # now all lead from the higher agent to the lower
    agents, ends = np.unique(np.sort([authors, neighbours], axis=0), return_inverse=True)
    keys = ends[0] * len(agents) + ends[1]
    order = np.argsort(keys, kind="stable")
    _, starts, counts = np.unique(keys[order], return_index=True, return_counts=True)
    first, last = (rotations.take(order[rows], axis=1) for rows in (starts, starts + counts - 1))

    cosine = quaternions.to_overlap(testimony.tolerance) / quaternions.ONE**2
    chord = 4 * (1 - cosine * cosine)
    round_trips = core.compose(first, np.array(motions.invert(last)))[1:]
    matched = np.where(counts == 2, 4 * motions.dot(round_trips, round_trips) <= chord, one_sided)
    means = np.array(
        motions.normalise(first + np.where(motions.overlap(first, last) < 0, -1, 1) * last)
    )
    count = len(starts)
    variances = np.full(count, chord / RECIPE.link_limit), np.ones(count)
    ends = ends.take(order[starts], axis=1)
    return agents, Links(len(agents), ends, means, np.zeros((2, 3, count)), *variances), matched
