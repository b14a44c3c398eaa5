"""Finds what a finished map owes to the word of at most f authors."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.backbone import find_backbone
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.gluing import Layout


def confirm_poses(
    layout: Layout, links: Links, granted: BoolArray, suspects: BoolArray, faults: int
) -> tuple[BoolArray, BoolArray]:
    """Withhold the `granted` poses (n,) that liars can choose. Also return the firm authors.

    A support above f vouches for a pose, so in a backed map that pose must be firm. No pose rests
    on one author's word, unless it is the only word in an unbacked map.
    """
    count = layout.survey.authors
    firm = mark_firm(layout, links, granted & ~suspects, faults)
    if not faults:
        return granted, firm
    sound = _mark_confirmed(layout, layout.placed[:count], 1)
    if firm.any():
        return granted & (firm | sound & (layout.count_support(firm)[:count] <= faults)), firm
    return granted & (sound | (layout.count_support()[:count] <= 1)), firm


def mark_firm(layout: Layout, links: Links, members: BoolArray, faults: int) -> BoolArray:
    """Mark the *firm* authors, whose poses would stand without any `faults` others.

    These are a backbone among the `members` (n,), and the authors that it confirms. Without a
    backbone, nobody is firm and the map is not backed.
    """
    survey = layout.survey
    counted = layout.kept & survey.precise
    backers = np.append(survey.ends[0, counted], survey.ends[1, counted & survey.oriented])
    members = members & (np.bincount(backers, minlength=survey.authors) > 0)
    backbone = _mark_backbone(layout, links, members, faults) if faults else members
    return backbone | _mark_confirmed(layout, backbone, faults) if backbone.any() else backbone


def _mark_confirmed(layout: Layout, witnesses: BoolArray, faults: int) -> BoolArray:
    """Mark the authors whose pose would stand without any `faults` of the `witnesses` (n,).

    Such a pose is stated by over `faults` witnesses, or it follows from the author's own sightings
    of points or poses that so many confirm.
    """
    survey, count, nodes = layout.survey, layout.survey.authors, len(layout.placed)
    authors, targets = survey.ends
    heard, oriented = layout.kept & survey.precise & witnesses[authors], survey.oriented
    support, statements = motions.sum_groups(targets, (heard, heard & oriented), nodes)
    # A witness confirms its own pose, but the observer does not confirm its own sighting.
    is_witness = np.append(witnesses, np.zeros(nodes - count, np.bool_))[targets]
    points = layout.kept & (support[targets] + is_witness - heard > faults)
    poses = layout.kept & oriented & (statements[targets] + is_witness - heard > faults)
    seen, sure = motions.sum_groups(authors, (layout.kept & oriented & is_witness, poses), count)
    stated = (statements[:count] > faults) | (seen > faults) | (sure > 0)

    # An author's origin is one of its points, as precise as the sightings of it.
    origins = np.flatnonzero(heard & (targets < count) & (support > faults)[targets])
    return stated | _mark_fixed(
        np.append(authors[points], targets[origins]),
        np.hstack([survey.points[:, points], np.zeros((3, len(origins)))]),
        1 / np.append(survey.means[points], survey.means[origins]),
        survey.ups * layout.vertical.any() / survey.up_noise,
    )


def _mark_backbone(layout: Layout, links: Links, members: BoolArray, faults: int) -> BoolArray:
    """Mark the `members` (n,) that hold together without any `faults` of them; none if too few do.

    Two authors hold each other by one of the kept `links`, or by three common points. A dense swarm
    has many more such pairs than links.
    """
    survey = layout.survey
    counted = layout.kept & survey.precise & survey.binding
    selves = np.tile(np.arange(survey.authors), (2, 1))
    rows = np.hstack([survey.ends[:, counted], selves])
    common = np.bincount(rows[0], np.bincount(rows[1])[rows[1]] - 1)
    most = common // 3 + np.bincount(links.ends.ravel(), minlength=survey.authors)
    if np.count_nonzero(most >= faults) <= 2 * faults:  # spares a large, sparse mesh the bitmasks
        return np.zeros_like(members)
    authors, nodes = rows.tolist()
    observers = [0] * len(survey.keys)
    for author, node in zip(authors, nodes, strict=True):
        observers[node] |= 1 << author
    # For each author, the sets of the others that share at least one, two and three points with it.
    once, twice, neighbours = ([0] * survey.authors for _ in range(3))
    for author, node in zip(authors, nodes, strict=True):
        others = observers[node] ^ 1 << author
        neighbours[author] |= twice[author] & others
        twice[author] |= once[author] & others
        once[author] |= others
    for first, second in zip(*links.ends.tolist(), strict=True):
        neighbours[first] |= 1 << second
        neighbours[second] |= 1 << first
    listed = np.flatnonzero(members).tolist()
    spare = max(faults, int(RECIPE.spare_share * len(listed)))
    backbone = find_backbone(neighbours, sum(1 << author for author in listed), faults, spare)
    return np.array([backbone >> author & 1 for author in range(survey.authors)], np.bool_)


def _mark_fixed(
    owners: IntArray, points: FloatArray, weights: FloatArray, ups: FloatArray
) -> BoolArray:
    """Mark the authors whose weighted `points` (3, p) and `ups` (3, n) fix a useful rotation."""
    count = ups.shape[1]
    *sums, totals = motions.sum_groups(owners, [*(points * weights), weights], count)
    arms = points - np.take(sums, owners, axis=1) / totals[owners]
    moments = motions.sum_groups(owners, (arms[:, None] * arms * weights).reshape(9, -1), count)
    moments = moments.reshape(3, 3, count) + ups[:, None] * ups
    trace = moments[0, 0] + moments[1, 1] + moments[2, 2]
    x, y, z = np.eye(3)[:, :, None] * (trace - 1 / RECIPE.max_turn_variance) - moments
    # The inertia, less the least that is useful, must be positive definite: Sylvester's criterion.
    normal = motions.cross(x, y)
    return np.asarray((x[0] > 0) & (normal[2] > 0) & (motions.dot(normal, z) > 0))
