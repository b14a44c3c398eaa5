"""Places the authors that no link holds, by registering each against the whole map."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.gluing import Layout
from tmesh_robots.poses.maps.registration import Matches, register_in_tiers, to_poses


def revise_placing(
    layout: Layout,
    links: Links,
    barred: BoolArray,
    unreliable: BoolArray,
    faults: int,
    core: PoseCore,
) -> tuple[BoolArray, BoolArray]:
    """Take out the `barred` authors, and try against the map those that `links` do not hold.

    The links of an `unreliable` author hold nobody. Points with a support above `faults` come
    first, so that liars cannot move an author by restating what it alone sees.

    Returns masks of the authors that were placed so, and of the sightings that no motion explains.
    """
    survey, count = layout.survey, layout.survey.authors
    registered, unexplained = np.zeros(count, np.bool_), np.zeros_like(layout.kept)
    reliable = ~barred & ~unreliable
    usable = reliable[links.ends[0]] & reliable[links.ends[1]]
    is_alone = np.count_nonzero(layout.placed) == 1
    held = (links.mark_largest_part(usable) | is_alone) & layout.placed[:count] & ~barred
    if held.all():
        return registered, unexplained
    layout.set_placed(held)
    selves = np.tile(np.arange(count), (2, 1))
    for _ in range(RECIPE.placing_rounds):
        layout.set_authors(layout.poses)
        points, rows, nodes = _match_points(layout, unreliable)
        is_unconfirmed = (layout.count_support() + layout.placed <= faults)[nodes]
        tiers = 2 * is_unconfirmed + (nodes >= survey.named)  # the axes of tags follow true points
        fits, fixed, kept = register_in_tiers(
            count, selves, points, _match_ups(layout), tiers, core
        )
        unexplained[rows[~kept & (rows >= 0)]] = True
        fixed &= ~barred
        fixed[points.sets[~kept & (rows < 0)]] = False  # the others see these authors elsewhere
        if not fixed.any():
            break
        poses, authors = to_poses(fits), np.flatnonzero(fixed)
        layout.poses.rotations[:, authors] = poses.rotations[:, authors]
        layout.poses.positions[:, authors] = poses.positions[:, authors]
        registered |= fixed
        layout.set_placed(held | registered)
    layout.set_authors(layout.poses)
    layout.settle(soft=True)  # the poll has put the landmarks back at rough places
    return registered, unexplained


def _match_points(layout: Layout, unreliable: BoolArray) -> tuple[Matches, IntArray, IntArray]:
    """Match the located nodes with each unplaced author's sightings, and with its own origin.

    Also returns the sighting behind each match, or −1 for an origin, and its node.
    """
    survey, active = layout.survey, layout.active
    authors, targets = survey.ends
    # A node is known at least as well as its most precise sighting.
    known = np.full(len(survey.keys), np.inf)
    credible = active & survey.precise & ~unreliable[authors]
    for nodes in (authors, targets):
        np.minimum.at(known, nodes[credible], survey.peaks[credible])
    rows = np.flatnonzero(~active & (known[targets] < np.inf))
    seen = np.flatnonzero((~layout.placed & (known < np.inf))[: survey.authors])
    sets, nodes = np.append(authors[rows], seen), np.append(targets[rows], seen)
    own = np.array([*survey.points, survey.means, survey.peaks]).take(rows, axis=1)
    own = np.hstack([own, np.zeros((5, len(seen)))])
    vectors = np.array([layout.poses.positions[:, nodes], own[:3]])
    order = np.argsort(sets, kind="stable")
    matches = Matches(sets, vectors, *(own[3:] + known[nodes]))
    return matches.select(order), np.append(rows, np.full(len(seen), -1))[order], nodes[order]


def _match_ups(layout: Layout) -> Matches:
    """Match each author's `up` with the map's vertical."""
    survey = layout.survey
    upright = np.flatnonzero(survey.upright & layout.vertical.any())
    vectors = np.array(np.broadcast_arrays(layout.vertical[:, None], survey.ups[:, upright]))
    variances = 2 * np.square(survey.up_noise[upright])
    return Matches(upright, vectors, variances, variances)
