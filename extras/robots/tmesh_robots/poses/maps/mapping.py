"""The collapse of a map: from every witness's sightings to poses, landmarks and suspects.

1. *Restriction.* Two authors with common points get a link, with the motion between their frames.
2. *Cohomology.* A search finds rough poses, and prunes the links whose cycles do not close.
3. *Gossip* averages the rotations over the kept links.
4. *Gluing* solves for the positions, and then fits poses and landmarks to the single sightings.
5. *Collapse.* An author gets its pose if the rotations that its neighbours predict agree, and
   if it does not rest on the word of liars.
6. *Anchoring* chooses the map's frame.

extras/robots/docs/guide.md has the promises, the limits and the bound of work.
"""

import dataclasses
from collections import deque

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion import rays, states
from tmesh.fusion.kind import Diagnostics, Testimony
from tmesh.fusion.opinions import measure_entropies
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import weigh_doubt
from tmesh.fusion.sheaf.holonomy import weigh_cycles
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.fusion.sheaf.search import Finding, search_poses, share_trust
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.anchoring import fit_positions, level_frame
from tmesh_robots.poses.maps.atlas import MAX_LANDMARKS, Atlas
from tmesh_robots.poses.maps.averaging import Trace, average_rotations
from tmesh_robots.poses.maps.backing import confirm_poses, mark_firm
from tmesh_robots.poses.maps.gluing import Layout
from tmesh_robots.poses.maps.placing import revise_placing
from tmesh_robots.poses.maps.restriction import find_links, select_shares
from tmesh_robots.poses.maps.sightings import MAX_POSITION_METRES
from tmesh_robots.poses.maps.survey import MapSurvey
from tmesh_robots.poses.maps.suspicion import Judge, mark_disputed, mark_suspects
from tmesh_robots.poses.maps.tags import add_axes
from tmesh_robots.poses.maps.view import UNITS_PER_METRE, View


def build_map(testimony: Testimony[View], core: PoseCore) -> tuple[Atlas, Diagnostics]:
    """Fuse the witnesses' sightings into one map."""
    faults, trace = testimony.faults, Trace()
    survey = add_axes(MapSurvey.from_views(testimony.readings, faults))
    count = survey.authors

    layout, links, finding = search_layout(survey, faults, core)
    if not layout.placed.any():
        return Atlas(), Diagnostics(pruned=tuple(survey.dropped))

    trusted, kept_trace = links.select(finding.kept), trace if testimony.traced else None
    rotations = average_rotations(trusted, finding.poses.rotations, core, kept_trace)

    layout.solve_positions(trusted, Poses(rotations, finding.poses.positions))
    layout.find_vertical(faults)
    layout.settle(soft=True)
    explained = links.mark_explained(layout.poses)
    ambiguous, doubtful = weigh_doubt(links, explained, finding.rivals, faults)
    registered, pruned, suspects = _finish_layout(
        layout, links.select(explained), doubtful, faults, core
    )
    kept = links.select(links.mark_explained(layout.poses) & layout.placed[links.ends].all(axis=0))

    linked = np.bincount(kept.ends.ravel(), minlength=count) > 0
    entropies = measure_entropies(kept, layout.poses.rotations[:, :count], core)
    granted = layout.placed.copy()
    granted[:count] &= linked | registered | (not len(links))
    granted[:count] &= entropies < _compute_entropy_limits(kept, core.f)
    contested = bool(suspects.any() or len(kept) < len(links))
    # A contested map has a faulty author, even if the caller expects none.
    liars = max(faults, contested)
    granted[:count], firm = confirm_poses(layout, kept, granted[:count], suspects, liars)
    if not granted.any():
        return Atlas(), Diagnostics(pruned=tuple(survey.dropped))

    located = granted | _mark_located(layout, pruned, faults)
    anchor = fit_positions(layout, located, faults, core)
    motion, spoofed = anchor or (level_frame(layout, int(granted.argmax())), [])

    # A rival map cannot move a backbone, unless the liars are more than expected.
    ambiguous &= not (faults and firm.any())
    backed = bool(firm.any()) and not ambiguous
    support = layout.count_support(firm if backed and faults else None)
    surplus = _mark_surplus(layout, located, support)
    located, pruned = located & ~surplus, pruned | surplus[survey.ends[1]]
    keys = np.array(survey.keys, dtype=object)
    atlas = dataclasses.replace(
        _round_layout(layout, motion, located, granted, support),
        suspects=tuple(keys[:count][suspects]),
        anchored=anchor is not None,
        contested=contested,
        ambiguous=ambiguous,
        backed=backed,
    )
    rejected = {*zip(*keys[survey.ends[:, pruned]], strict=True), *survey.dropped}
    in_order = sorted(rejected, key=lambda pair: (pair[0], isinstance(pair[1], str), pair[1]))
    return atlas, Diagnostics(
        pruned=tuple(in_order),
        entropy=float(entropies.sum() / max(int(np.count_nonzero(linked)), 1)) / 2**core.f,
        links=tuple(zip(*keys[kept.ends], strict=True)),
        trace=tuple(trace),
        spoofed=tuple(keys[spoofed]),
    )


def search_layout(survey: MapSurvey, faults: int, core: PoseCore) -> tuple[Layout, Links, Finding]:
    """Link the authors, and search for rough poses in the largest part that the links connect."""
    shares = select_shares(survey, faults)
    links, priors = find_links(shares, core)
    connected = links.mark_largest_part(np.ones(len(links), np.bool_))
    if survey.authors > 1 and not len(links):  # the only author that sees anything is the map
        connected = np.bincount(survey.ends[0], minlength=survey.authors) > 0
        connected &= np.count_nonzero(connected) == 1
    inside = connected[links.ends[0]]
    links, layout = links.select(inside), Layout(survey, connected)
    blame = Judge(Layout(shares, connected)).blame_authors
    trusts = np.array([share_trust(links, prior) for prior in priors[:, inside]])
    if survey.has_poses:  # few ends see each other in a pose graph, so only its cycles tell
        trusts = weigh_cycles(links, trusts, core.compose)
    return layout, links, search_poses(links, [*trusts], blame)


def _finish_layout(
    layout: Layout, links: Links, doubtful: BoolArray, faults: int, core: PoseCore
) -> tuple[BoolArray, BoolArray, BoolArray]:
    """Revise who is placed, and take the last steps of the fit.

    Returns masks of the authors placed without a link, the pruned sightings, and the suspects.
    """
    survey, placed = layout.survey, layout.placed[: links.agents]
    pruned = layout.active & ~layout.kept
    outvoted, suspects = (mark(layout, pruned, faults) for mark in (mark_disputed, mark_suspects))
    suspects &= np.count_nonzero(suspects) <= faults  # with more, honest authors are among them
    contradicted = doubtful | (np.bincount(survey.ends[0], pruned, links.agents) > 0)
    if faults and contradicted.any() and (firm := mark_firm(layout, links, placed, faults)).any():
        # Liars may have moved these authors, and the firm ones can tell where they belong.
        barred, unreliable = outvoted, suspects | (contradicted & ~firm)
    else:
        # In a sparse mesh no place has over f observers, so two must do. Points cannot replace the
        # links of a swarm that sees poses.
        barred, unreliable = outvoted | doubtful, mark_suspects(layout, pruned, min(faults, 1))
        unreliable &= np.count_nonzero(unreliable) <= faults and not survey.has_poses
    layout.suspects = suspects
    registered, unexplained = revise_placing(layout, links, barred, unreliable, faults, core)
    layout.settle(soft=False)
    pruned = np.where(layout.active, ~layout.kept, unexplained)
    ousted = outvoted | (suspects & ~layout.placed[: links.agents])
    return registered, pruned, mark_suspects(layout, pruned, faults) | ousted


def _mark_located(layout: Layout, pruned: BoolArray, faults: int) -> BoolArray:
    """Mark the nodes whose kept sightings are over `faults`, or outnumber the `pruned` ones.

    A tie would give a place by one author's word. Suspects have no vote against a place.
    """
    survey = layout.survey
    authors, targets = survey.ends
    against = pruned & layout.active & ~layout.suspects[authors]
    kept, against = motions.sum_groups(targets, (layout.kept, against), len(survey.keys))
    return (kept > np.minimum(against, faults)) & (np.arange(len(kept)) < survey.named)


def _mark_surplus(layout: Layout, located: BoolArray, support: IntArray) -> BoolArray:
    """Mark the `located` landmarks for which the map has no room.

    The authors take turns to add one, each in the order of `support`.
    """
    surplus = located & np.array([isinstance(key, str) for key in layout.survey.keys])
    if np.count_nonzero(surplus) <= MAX_LANDMARKS:
        return np.zeros_like(surplus)
    ends = layout.survey.ends[:, layout.kept]
    authors, targets = ends[:, np.argsort(-support[ends[1]], kind="stable")]
    turns = deque(iter(targets[authors == author]) for author in np.unique(authors))
    room = MAX_LANDMARKS
    while room:
        wishes = turns.popleft()
        if (node := next((node for node in wishes if surplus[node]), None)) is not None:
            surplus[node], room = False, room - 1
            turns.append(wishes)
    return np.asarray(surplus)


def _compute_entropy_limits(links: Links, f: int) -> IntArray:
    """Return each agent's limit: the entropy of predictions that scatter by four deviations."""
    agents, variances = links.ends.ravel(), np.tile(links.turn_variances, 2)
    weights, degrees = motions.sum_groups(agents, (1 / variances, variances > 0), links.agents)
    scatter = RECIPE.sighting_limit * degrees / np.maximum(weights, 1)
    return states.compute_scatter_entropies(scatter, f)


def _round_layout(
    layout: Layout, motion: Poses, located: BoolArray, granted: BoolArray, support: IntArray
) -> Atlas:
    """Move the map by `motion`, and round the `located` nodes and the `granted` rotations."""
    keys = layout.survey.keys
    metres = motion.positions + motions.rotate(motion.rotations, layout.poses.positions)
    metres = np.clip(metres, -MAX_POSITION_METRES, MAX_POSITION_METRES)
    units = np.rint(metres.T * UNITS_PER_METRE).astype(np.int64).tolist()
    nodes = np.flatnonzero(located).tolist()
    nodes.sort(key=lambda node: (isinstance(keys[node], str), keys[node]))
    rotations = np.array(motions.multiply(motion.rotations, layout.poses.rotations[:, granted]))
    placed = (int(keys[node]) for node in np.flatnonzero(granted))
    return Atlas(
        places={keys[node]: (tuple(units[node]), int(support[node])) for node in nodes},
        rotations=dict(zip(placed, rays.quantise_rotations(rotations.T), strict=True)),
    )
