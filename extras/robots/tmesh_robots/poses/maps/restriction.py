"""Restriction: two authors whose views overlap get a link, with the motion between their frames."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.registration import Matches, register_in_tiers
from tmesh_robots.poses.maps.sightings import MAX_SIGHTINGS
from tmesh_robots.poses.maps.survey import MapSurvey


def select_shares(survey: MapSurvey, faults: int) -> MapSurvey:
    """Keep the binding sightings, within each author's share of the search's work.

    If they are many, an author keeps only as many as over `faults` authors have: first those that
    so many others confirm, and then the nearest. A seen pose makes a link by itself, so it keeps
    fewer of those. Liars thus gain little by filling their reports.
    """
    confirmed = np.bincount(survey.ends[1])[survey.ends[1]] > faults + 1
    rows, ranks = survey.rank_sightings(survey.binding, confirmed)
    if len(rows) > RECIPE.search_share * survey.authors:
        common = int(np.count_nonzero(np.bincount(ranks) > faults))
        posed, posed_ranks = survey.rank_sightings(survey.binding & survey.oriented, confirmed)
        rows = rows[ranks < max(common, RECIPE.search_share)]
        rows = np.setdiff1d(rows, posed[posed_ranks >= RECIPE.partners])
    return survey.select(np.sort(rows))


def find_links(survey: MapSurvey, core: PoseCore) -> tuple[Links, FloatArray]:
    """Register the views of pairs of authors. Return the links, and two priors (2, m) of trust."""
    count, sightings = survey.authors, survey.ends.shape[1]
    # Each author also has its own origin, without noise. These rows follow those of the sightings.
    authors, targets = np.concatenate([survey.ends, np.tile(np.arange(count), (2, 1))], axis=1)
    oriented = np.append(survey.oriented, np.zeros(count, np.bool_))
    used = np.flatnonzero(np.append(survey.precise, np.ones(count, np.bool_)))
    ends, sets, rows = _match_rows(
        authors[used], targets[used], oriented[used], count, len(survey.keys)
    )
    rows = used[rows]

    columns = np.hstack([[*survey.points, survey.means, survey.peaks], np.zeros((5, count))])
    first, second = (columns.take(side, axis=1) for side in rows)
    points = Matches(sets, np.array([first[:3], second[:3]]), *(first[3:] + second[3:]))
    posed = np.flatnonzero(oriented[rows].any(axis=0))
    directions = _match_directions(survey, ends, sets[posed], rows[:, posed])
    tiers = (targets[rows[0]] >= survey.named).astype(np.int64)
    links, valid, kept = register_in_tiers(count, ends, points, directions, tiers, core)

    # Liars can claim any points, but they cannot make an honest robot see them.
    is_origin = (rows >= sightings).any(axis=0)
    glances = np.bincount(sets[kept & is_origin], minlength=len(links))
    trust = np.cumprod([1, RECIPE.glance_trust, RECIPE.glance_trust])[glances[valid]]
    # Nor can they make the same honest robots see both ends of an invented link.
    shares = _share_observers(authors, targets, count, ends[:, valid])
    witnessed = np.square(shares + RECIPE.least_observers)
    return links.select(valid), np.array([trust * witnessed * witnessed, trust])


def _share_observers(
    authors: IntArray, targets: IntArray, count: int, ends: IntArray
) -> FloatArray:
    """Of the authors that see either end of each link, return the share that sees both."""
    order = np.lexsort((authors, targets))
    ranks = np.arange(len(order)) - np.searchsorted(targets[order], targets[order])
    order = order[ranks < RECIPE.max_observers]
    starts = np.searchsorted(targets[order], np.arange(count + 1))
    sets = _intersect_rows(starts, authors[order], np.zeros(len(order), np.bool_), ends)[0]
    both = np.bincount(sets, minlength=ends.shape[1])
    return both / (np.diff(starts)[ends].sum(axis=0) - both)


def _intersect_rows(
    starts: IntArray, keys: IntArray, private: BoolArray, ends: IntArray
) -> IntArray:
    """List the link and both rows of each key that the lists of a link's `ends` share, (3, p).

    The list of author i has the ascending keys from `starts[i]` on. A `private` row counts only if
    its key is an end of the link.
    """
    matches = np.empty((3, np.diff(starts)[ends].min(axis=0).sum()), np.int64)
    return matches[:, : _merge_lists(starts, keys, private, np.ascontiguousarray(ends), matches)]


def _match_rows(
    authors: IntArray, targets: IntArray, oriented: BoolArray, count: int, nodes: int
) -> tuple[IntArray, IntArray, IntArray]:
    """Choose pairs of authors (2, m). Also return the set and both rows of each common point.

    A seen pose makes a link by itself, so it takes part in no other link.
    """
    by_author = np.lexsort((targets, authors))
    author_starts = np.searchsorted(authors[by_author], np.arange(count + 1))
    by_target = np.lexsort((authors, targets, oriented))[: np.count_nonzero(~oriented)]
    target_starts = np.searchsorted(targets[by_target], np.arange(nodes + 1))
    partners = np.full((count, MAX_SIGHTINGS), -1)
    table = author_starts, targets[by_author], oriented[by_author]
    limits, scratch = (RECIPE.partners, RECIPE.max_observers), np.zeros((3, count), np.int64)
    _pick_partners(*table, target_starts, authors[by_target], limits, scratch, partners)
    first, column = np.nonzero(partners >= 0)
    second = partners[first, column]
    pairs = np.unique(np.minimum(first, second) * count + np.maximum(first, second))
    ends = np.array(np.divmod(pairs, count))
    matches = _intersect_rows(*table, ends)
    return ends, matches[0], by_author[matches[1:]]


def _match_directions(survey: MapSurvey, ends: IntArray, sets: IntArray, rows: IntArray) -> Matches:
    """Match the three axes of the poses in `rows` (2, p), and the `up` of each link's `ends`."""
    sighting = rows.min(axis=0)  # the other row is the seen author's origin
    units = np.broadcast_to(np.eye(3)[:, None], (3, len(sets), 3))
    axes = np.array(motions.rotate(survey.orientations[:, sighting, None], units))
    axes = np.where((sighting == rows[0])[:, None], [axes, units], [units, axes]).reshape(2, 3, -1)
    noise = np.repeat(survey.orientation_noise[survey.ends[0, sighting]], 3)
    upright = np.flatnonzero(survey.upright[ends].all(axis=0))
    first, second = survey.up_noise[ends[:, upright]]
    # Any turn moves two of the three axes, so each axis gets half the weight.
    variances = np.append(2 * noise * noise, first * first + second * second)
    vectors = np.concatenate([axes, survey.ups[:, ends[:, upright]].swapaxes(0, 1)], axis=2)
    sets = np.append(np.repeat(sets, 3), upright)
    return Matches(sets, vectors, variances, variances).select(np.argsort(sets, kind="stable"))


@compiled
def _pick_partners(
    starts: IntArray,
    targets: IntArray,
    oriented: BoolArray,
    observer_starts: IntArray,
    observers: IntArray,
    limits: tuple[int, int],
    scratch: IntArray,
    partners: IntArray,
) -> None:
    """Fill each author's row of `partners`: the authors it sees, then those with most in common.

    An author is picked by common points only as often as it may pick. Otherwise liars that claim
    to see everything would be all that the others pick.
    """
    wanted, max_observers = limits
    common, candidates, picks = scratch[0], scratch[1], scratch[2]
    for author in range(len(partners)):
        picked = listed = 0
        for row in range(starts[author], starts[author + 1]):
            first, count = observer_starts[targets[row]], 0
            if not oriented[row]:
                count = observer_starts[targets[row] + 1] - first
            for offset in range(min(count, max_observers)):
                other = observers[first + (author + offset) % count]
                if common[other] == 0:
                    candidates[listed] = other
                    listed += 1
                common[other] += 1
        for row in range(starts[author], starts[author + 1]):
            if targets[row] < len(partners):
                common[targets[row]] = 0
                if targets[row] != author:
                    partners[author, picked] = targets[row]
                    picked += 1
        for place in range(picked, wanted):
            most = 1
            for index in range(listed):
                if common[candidates[index]] > most and picks[candidates[index]] < wanted:
                    partners[author, place], most = candidates[index], common[candidates[index]]
            if most > 1:
                common[partners[author, place]] = 0
                picks[partners[author, place]] += 1
        for index in range(listed):
            common[candidates[index]] = 0


@compiled
def _merge_lists(
    starts: IntArray, keys: IntArray, private: BoolArray, ends: IntArray, matches: IntArray
) -> int:
    matched = 0
    for link in range(ends.shape[1]):
        i, j = ends[0, link], ends[1, link]
        p, q = starts[i], starts[j]
        while p < starts[i + 1] and q < starts[j + 1]:
            here, there = keys[p], keys[q]
            if here == there and (here in (i, j) or not (private[p] or private[q])):
                matches[0, matched], matches[1, matched], matches[2, matched] = link, p, q
                matched += 1
            p += here <= there
            q += there <= here
    return matched
