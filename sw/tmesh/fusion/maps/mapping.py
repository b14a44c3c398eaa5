"""The collapse of a map: from every witness's sightings to poses, landmarks and suspects.

1. *Restriction.* Two authors with common points get a link, with the motion between their frames.
2. *Cohomology.* A search finds rough poses, and prunes the links whose cycles do not close.
3. *Gossip* averages the rotations over the kept links.
4. *Gluing* solves for the positions, and then fits poses and landmarks to the single sightings.
5. *Collapse.* An author gets its pose if the rotations that its neighbours predict agree.
6. *Anchoring* chooses the map's frame.

docs/maps.md has the promises, the limits and the bound of work.
"""

import dataclasses

import numpy as np

from tmesh.fusion import rays, states
from tmesh.fusion.averaging import Trace, average_rotations, measure_entropies
from tmesh.fusion.core import CountingCore
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.maps.anchoring import fit_positions, level_frame
from tmesh.fusion.maps.atlas import Atlas
from tmesh.fusion.maps.gluing import Layout
from tmesh.fusion.maps.restriction import find_links
from tmesh.fusion.maps.sightings import MAX_POSITION_METRES
from tmesh.fusion.maps.survey import SIGHTING_LIMIT, Survey
from tmesh.fusion.maps.view import UNITS_PER_METRE, View
from tmesh.numeric import BoolArray, IntArray
from tmesh.sheaf import motions
from tmesh.sheaf.attempts import search_poses
from tmesh.sheaf.links import Links, Poses

#: How often the remaining authors are tried against the growing map, at most.
PLACING_ROUNDS = 4


def build_map(testimony: Testimony[View], core: CountingCore) -> tuple[Atlas, Diagnostics]:
    """Fuse the witnesses' sightings into one map."""
    survey, faults = Survey.from_views(testimony.readings), testimony.faults
    count, trace = survey.authors, Trace()

    links, trust = find_links(survey, core)
    if count > 1 and not len(links):
        return Atlas(), Diagnostics()
    connected = links.mark_largest_part(trust > 0)
    links, trust = links.select(connected[links.ends[0]]), trust[connected[links.ends[0]]]

    layout = Layout(survey, connected)
    finding = search_poses(links, trust, layout.count_faults, faults, core.compose)

    trusted = links.select(finding.kept)
    rotations = average_rotations(
        trusted, finding.poses.rotations, core, trace if testimony.traced else None
    )

    layout.solve_positions(trusted, Poses(rotations, finding.poses.positions))
    layout.settle(soft=True)
    registered, pruned = _revise_placing(layout, links, faults, core)
    layout.settle(soft=False)
    pruned = np.where(layout.active, ~layout.kept, pruned)
    judged = layout.placed[links.ends].all(axis=0)
    explained = links.mark_explained(layout.poses) & judged

    kept = links.select(explained)
    linked = np.bincount(kept.ends.ravel(), minlength=count) > 0
    entropies = measure_entropies(kept, layout.poses.rotations[:, :count], core)
    granted = np.zeros_like(layout.placed)
    granted[:count] = (linked | registered | (count == 1)) & layout.placed[:count]
    granted[:count] &= entropies < _compute_entropy_limits(kept, core.f)
    if not granted.any():
        return Atlas(), Diagnostics()

    located = granted | (np.bincount(survey.ends[1, layout.kept], minlength=len(granted)) > 0)
    anchor = fit_positions(layout, located, faults, core)
    motion, spoofed = anchor or (
        level_frame(layout, int(np.argmax(granted))),
        np.zeros(0, np.int64),
    )

    suspects = _find_suspects(layout, pruned) | (
        connected & ~layout.placed[:count] & _mark_disowned(layout, pruned)
    )
    counted = layout.kept & survey.precise
    backers = np.union1d(survey.ends[0, counted], survey.ends[1, counted & survey.oriented])
    backing = np.count_nonzero((granted[:count] & ~suspects)[backers])
    keys = np.array(survey.keys, dtype=object)
    atlas = dataclasses.replace(
        _round_layout(layout, motion, located, granted),
        suspects=tuple(keys[:count][suspects]),
        anchored=anchor is not None,
        contested=bool(suspects.any() or not explained.all()),
        ambiguous=finding.ambiguous,
        backed=bool(backing > 2 * faults and not finding.ambiguous),
    )
    return atlas, Diagnostics(
        pruned=tuple(zip(*keys[survey.ends[:, pruned]], strict=True)),
        entropy=float(entropies.sum() / max(np.count_nonzero(linked), 1)) / 2**core.f,
        links=tuple(zip(*keys[kept.ends], strict=True)),
        trace=tuple(trace),
        spoofed=tuple(keys[spoofed]),
    )


def _revise_placing(
    layout: Layout, links: Links, faults: int, core: CountingCore
) -> tuple[BoolArray, BoolArray]:
    """Take out the authors that no explained link holds, and try all others against the whole map.

    Returns masks of the authors that were placed so, and of the sightings that no motion explains.
    """
    survey, count = layout.survey, layout.survey.authors
    registered, unexplained = np.zeros(count, np.bool_), np.zeros_like(layout.kept)
    held = links.mark_largest_part(links.mark_explained(layout.poses))
    if held.all():
        return registered, unexplained
    layout.set_placed(~held, False)
    for _ in range(PLACING_ROUNDS):
        fixed, dropped = layout.place_authors(~layout.placed[:count], core)
        registered[fixed] = unexplained[dropped] = True
        if not len(fixed) or layout.placed[:count].all():
            break
    layout.set_authors(layout.poses)
    layout.settle(soft=True)
    return registered, unexplained


def _mark_disowned(layout: Layout, pruned: BoolArray) -> BoolArray:
    targets, count = layout.survey.ends[1], layout.survey.authors
    against, kept = (
        np.bincount(targets[mask], minlength=count)[:count] for mask in (pruned, layout.kept)
    )
    return against > kept + 1


def _find_suspects(layout: Layout, pruned: BoolArray) -> BoolArray:
    """Mark the authors with many pruned sightings, and those that the others see elsewhere."""
    (authors, targets), count = layout.survey.ends, layout.survey.authors
    disowned = np.pad(_mark_disowned(layout, pruned), (0, len(layout.placed) - count))
    own, total = motions.sum_groups(authors, (pruned & ~disowned[targets], authors >= 0), count)
    suspects = 8 * own >= 12 + total
    return suspects | _mark_disowned(layout, pruned & ~suspects[authors])


def _compute_entropy_limits(links: Links, f: int) -> IntArray:
    """Return each agent's limit: the entropy of predictions that scatter by four deviations."""
    agents, variances = links.ends.ravel(), np.tile(links.turn_variances, 2)
    sums, degrees = motions.sum_groups(agents, (variances, variances > 0), links.agents)
    return states.compute_scatter_entropies(SIGHTING_LIMIT * sums / np.maximum(degrees, 1), f)


def _round_layout(layout: Layout, motion: Poses, located: BoolArray, granted: BoolArray) -> Atlas:
    """Move the map by `motion`, and round the `located` nodes and the `granted` rotations."""
    survey, keys = layout.survey, layout.survey.keys
    support = np.bincount(
        survey.ends[1, layout.kept & survey.precise], minlength=len(keys)
    ).tolist()
    metres = motion.positions + motions.rotate(motion.rotations, layout.poses.positions)
    metres = np.clip(metres, -MAX_POSITION_METRES, MAX_POSITION_METRES)
    units = np.rint(metres.T * UNITS_PER_METRE).astype(np.int64).tolist()
    nodes = sorted(
        np.flatnonzero(located).tolist(), key=lambda n: (isinstance(keys[n], str), keys[n])
    )
    rotations = np.array(motions.multiply(motion.rotations, layout.poses.rotations[:, granted]))
    placed = (keys[node] for node in np.flatnonzero(granted))
    return Atlas(
        places={keys[node]: (tuple(units[node]), support[node]) for node in nodes},
        rotations=dict(
            zip(placed, map(tuple, rays.quantise_rows(rotations.T).tolist()), strict=True)
        ),
    )
