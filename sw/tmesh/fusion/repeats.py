"""The vote among rows that measure the same pair of agents, for arrays and files alike.

Rows within the tolerance of their mean form a *cluster*, which is one link however many rows it
has. Each row has one vote, whatever its weight. The cluster with a clear majority wins its pair.

Repeats can share a mistake, so a majority does not overrule the rest of the mesh. A *detour* is a
short path of other pairs' winners between the same two agents. A losing cluster stays a rival link
if a detour agrees with it. All stay if there is no winner, or if the detours contradict them all.

Rows are sorted by their values first, so their order and their signs change no bit.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.motions import Parts, get_rotation, measure_chord, put_rotation
from tmesh.fusion.sheaf.walks import Adjacency, sort_keys
from tmesh.support.compiled import compiled, inlined

#: The place of a row that was never checked, such as one with the weight 0.
OUTSIDE = -1
#: The place of a row that lost against the other rows of its pair.
OUTVOTED = -2

#: Without half of the votes, a winner needs over this multiple of the next cluster's.
_MIN_LEAD = 4

# These limits bound the work for each row.
_MAX_CLUSTERS = 32  # of a pair; further rows are outvoted
_MAX_CENTRES = 16  # rows that are tried as the centre of a cluster
_MAX_DETOURS = 8  # of a pair
_MAX_BRANCHES = 32  # links that a search for detours follows from one agent
_MIN_STEPS = 1024  # of a search
_SHARED_STEPS = 16  # further steps for each link of the mesh, which all searches share


class MergedLinks(NamedTuple):
    """The k links that m rows form, in ascending order of their ends."""

    ends: IntArray  #: (2, k)
    rotations: FloatArray  #: (4, k): the weighted means of the rows
    weights: FloatArray  #: (k,): the sums of the rows' weights
    is_winner: BoolArray  #: (k,): whether the link has won the vote of its pair
    places: IntArray  #: (m,): each row's link, `OUTSIDE` or `OUTVOTED`

    def select(self, links: IntArray, place: int) -> "MergedLinks":
        """Keep the listed `links` in that order, and give the rows of all others the `place`."""
        numbers = np.r_[np.full(len(self.weights), place), OUTVOTED, OUTSIDE]
        numbers[links] = np.arange(len(links))
        return MergedLinks(
            self.ends.take(links, axis=1),
            self.rotations.take(links, axis=1),
            self.weights[links],
            self.is_winner[links],
            numbers[self.places],
        )


def merge_repeats(
    ends: IntArray, rotations: FloatArray, weights: FloatArray, limit: float
) -> MergedLinks:
    """Merge rows of either direction into links i < j: each pair's winner, and its rivals.

    The rows have `ends` (2, m), unit quaternions (4, m) and `weights` (m,). `limit` is the
    tolerance as a squared chord.
    """
    links = cluster_rows(*orient_rows(ends, rotations), weights, limit)
    is_rival = (links.ends[:, 1:] == links.ends[:, :-1]).all(axis=0)
    if not is_rival.any():
        return links
    bounds = np.flatnonzero(np.r_[True, ~is_rival, True])
    contests = np.c_[bounds[:-1], bounds[1:]][np.diff(bounds) > 1]
    mesh = Adjacency.from_ends(ends.max() + 1, links.ends.compress(links.is_winner, axis=1))
    slots = mesh.starts, np.flatnonzero(links.is_winner)[mesh.links], mesh.neighbours
    stays = np.ones(len(links.weights), np.bool_)
    _prune_losers(contests, slots, links.ends, links.rotations, links.is_winner, limit, stays)
    return links.select(np.flatnonzero(stays), OUTVOTED)


def orient_rows(ends: IntArray, rotations: FloatArray) -> tuple[IntArray, FloatArray]:
    """Return the same rows with the lower end first."""
    rotations = rotations.copy()
    rotations[0] *= np.sign(ends[1] - ends[0])
    return np.array([np.minimum(*ends), np.maximum(*ends)]), rotations


def cluster_rows(
    ends: IntArray, rotations: FloatArray, weights: FloatArray, limit: float
) -> MergedLinks:
    """Return all clusters of rows, and mark the winners. Each direction has its own vote."""
    rows = np.flatnonzero(weights > 0)
    for keys in ends[::-1]:
        rows = rows[sort_keys(keys[rows], keys.max() + 1)]
    pairs = ends.take(rows, axis=1)
    bounds = np.flatnonzero(np.r_[True, (pairs[:, 1:] != pairs[:, :-1]).any(axis=0), True])
    values = np.empty((5, len(rows)))
    rotations.take(rows, axis=1, out=values[:4], mode="clip")
    values[4] = weights[rows]
    means = np.empty_like(values)
    is_winner = np.zeros(len(rows), np.bool_)
    clusters = np.full(len(rows), OUTVOTED)
    count = _cluster_pairs(bounds, values, limit, pairs, means, is_winner, clusters)
    places = np.full(len(weights), OUTSIDE)
    places[rows] = clusters
    pairs = np.ascontiguousarray(pairs[:, :count])
    means = np.ascontiguousarray(means[:, :count])
    return MergedLinks(pairs, means[:4], means[4], is_winner[:count], places)


@compiled
def _cluster_pairs(
    bounds: IntArray,
    values: FloatArray,
    limit: float,
    pairs: IntArray,
    means: FloatArray,
    is_winner: BoolArray,
    clusters: IntArray,
) -> int:
    """Cluster the rows between each two `bounds` by sequential RANSAC; count the clusters.

    `values` and `means` hold a quaternion above its weight. The clusters' ends overwrite `pairs`.
    """
    order = np.empty(len(clusters), np.int64)
    for row in range(len(order)):
        order[row] = row
        w, x, y, z = get_rotation(values, row)
        sign = np.copysign(1.0, w or x or y or z)
        for part in range(4):
            values[part, row] = sign * values[part, row] + 0.0  # the sum turns −0 into 0
    count = 0
    for pair in range(len(bounds) - 1):
        start = bounds[pair]
        total = bounds[pair + 1] - start
        first = count
        if total == 1:
            for part in range(5):
                means[part, count] = values[part, start]
            clusters[start] = count
            is_winner[count] = True
            count += 1
        else:
            rows = order[start : start + total]
            count = _hold_vote(rows, values, limit, first, means, is_winner, clusters)
        for cluster in range(first, count):
            pairs[0, cluster] = pairs[0, start]
            pairs[1, cluster] = pairs[1, start]
    return count


@inlined
def _hold_vote(
    rows: IntArray,
    values: FloatArray,
    limit: float,
    first: int,
    means: FloatArray,
    is_winner: BoolArray,
    clusters: IntArray,
) -> int:
    """Number the clusters of one pair's `rows` from `first` on, and return the next number."""
    _sort_rows(rows, values)
    total = len(rows)
    cluster = leader = first
    leading_votes = next_votes = 0
    while len(rows) and cluster - first < _MAX_CLUSTERS:
        centre = _find_mode(rows, values, limit)
        means[:, cluster] = 0
        left = 0
        for row in rows:
            if measure_chord(get_rotation(values, row), centre) > limit:
                rows[left] = row
                left += 1
                continue
            clusters[row] = cluster
            means[4, cluster] += values[4, row]
            share = values[4, row] / means[4, cluster]
            mean = _blend(get_rotation(means, cluster), get_rotation(values, row), share)
            put_rotation(means, cluster, mean)
        put_rotation(means, cluster, motions.normalise(get_rotation(means, cluster)))
        votes = len(rows) - left
        next_votes = max(next_votes, min(votes, leading_votes))
        if votes > leading_votes:
            leader = cluster
            leading_votes = votes
        rows = rows[:left]
        cluster += 1
    is_winner[leader] = 2 * leading_votes > total or leading_votes > _MIN_LEAD * next_votes
    return cluster


@inlined
def _blend(mean: Parts, q: Parts, share: float) -> Parts:
    """Add the `share` of ±q to a running mean."""
    a = 1 - share
    b = np.copysign(share, motions.overlap(mean, q))
    w, x, y, z = mean
    return a * w + b * q[0], a * x + b * q[1], a * y + b * q[2], a * z + b * q[3]


@inlined
def _find_mode(rows: IntArray, values: FloatArray, limit: float) -> Parts:
    """Return the mean of the most rows that agree with one of a few evenly spaced ones."""
    centres = min(len(rows), _MAX_CENTRES)
    mode = get_rotation(values, rows[0])
    max_inliers = 0
    for index in range(centres):
        mean = centre = get_rotation(values, rows[index * len(rows) // centres])
        inliers = 0
        for row in rows:
            if measure_chord(get_rotation(values, row), centre) <= limit:
                inliers += 1
                mean = _blend(mean, get_rotation(values, row), 1 / inliers)
        if inliers > max_inliers:
            mode = motions.normalise(mean)
            max_inliers = inliers
        if inliers == len(rows):
            break
    return mode


@inlined
def _sort_rows(rows: IntArray, values: FloatArray) -> None:
    """Heapsort `rows` by their values. One `np.lexsort` over all pairs would be far slower."""
    for step in range(len(rows) + len(rows) // 2 - 1, 0, -1):
        size = min(step, len(rows))
        parent = step - size
        if size < len(rows):  # the heap is built, so its root moves behind it
            rows[0], rows[size] = rows[size], rows[0]
        while 2 * parent + 1 < size:
            child = 2 * parent + 1
            if child + 1 < size and _precedes(values, rows[child], rows[child + 1]):
                child += 1
            if not _precedes(values, rows[parent], rows[child]):
                break
            rows[parent], rows[child] = rows[child], rows[parent]
            parent = child


@inlined
def _precedes(values: FloatArray, row: int, other: int) -> bool:
    for part in range(5):
        if values[part, row] != values[part, other]:
            return bool(values[part, row] < values[part, other])
    return False


@compiled
def _prune_losers(
    contests: IntArray,
    slots: tuple[IntArray, IntArray, IntArray],
    ends: IntArray,
    rotations: FloatArray,
    is_winner: BoolArray,
    limit: float,
    stays: BoolArray,
) -> None:
    """Clear `stays` for the losers. Each row of `contests` is the range of one pair's clusters."""
    scratch = np.full((5, len(slots[0])), -1)
    paths = np.empty((4, len(slots[0])))
    detours = np.empty((5, _MAX_DETOURS))
    residuals = np.full(len(stays), np.inf)  # against the best detour that confirms each cluster
    steps = _MIN_STEPS + _SHARED_STEPS * len(stays) // len(contests)
    for contest in range(len(contests)):
        clusters = range(contests[contest, 0], contests[contest, 1])
        count = _find_detours(
            clusters.start, slots, ends, rotations, steps, scratch, paths, detours
        )
        for detour in range(count):
            reach = limit * detours[4, detour] / 2  # each link of a cycle adds its variance
            predicted = get_rotation(detours, detour)
            _confirm_clusters(clusters, rotations, is_winner, predicted, reach, residuals)
        has_winner = False
        is_decided = count == 0
        for cluster in clusters:
            has_winner |= is_winner[cluster]
            is_decided |= residuals[cluster] < np.inf
        if has_winner and is_decided:
            for cluster in clusters:
                stays[cluster] = is_winner[cluster] or residuals[cluster] < np.inf
        if count:
            _suppress_near_rivals(clusters, rotations, residuals, limit, stays)


@inlined
def _confirm_clusters(
    clusters: range,
    rotations: FloatArray,
    is_winner: BoolArray,
    detour: Parts,
    reach: float,
    residuals: FloatArray,
) -> None:
    """Lower the `residuals` of the winner and the nearest cluster, within `reach` of a `detour`."""
    nearest = clusters.start
    least = np.inf
    for cluster in clusters:
        chord = measure_chord(get_rotation(rotations, cluster), detour)
        if is_winner[cluster] and chord <= reach:
            residuals[cluster] = -np.inf  # the detour's noise must not favour a stray row
        if chord < least:
            nearest = cluster
            least = chord
    if least <= reach:
        residuals[nearest] = min(residuals[nearest], least)


@inlined
def _suppress_near_rivals(
    clusters: range, rotations: FloatArray, residuals: FloatArray, limit: float, stays: BoolArray
) -> None:
    """Keep the better of two clusters that the same frames could fit, lest a pair count twice."""
    for cluster in clusters:
        for other in range(clusters.start, cluster):
            chord = measure_chord(get_rotation(rotations, cluster), get_rotation(rotations, other))
            if stays[cluster] and stays[other] and chord <= 4 * limit:
                stays[other if residuals[cluster] < residuals[other] else cluster] = False


@inlined
def _find_detours(
    link: int,
    slots: tuple[IntArray, IntArray, IntArray],
    ends: IntArray,
    rotations: FloatArray,
    steps: int,
    scratch: IntArray,
    paths: FloatArray,
    detours: FloatArray,
) -> int:
    """Search breadth first from one end of `link` for the other's neighbours; count the detours.

    Each column of `detours` gets a rotation in the link's direction, above its cycle's length.
    """
    starts, links, neighbours = slots
    queue = scratch[0]
    hops = scratch[1]
    visited_by = scratch[2]
    sought_by = scratch[3]
    last_links = scratch[4]
    source, goal = ends[0, link], ends[1, link]
    if starts[source + 1] - starts[source] < starts[goal + 1] - starts[goal]:
        source, goal = goal, source
    wanted = 0
    for slot in range(starts[goal], min(starts[goal + 1], starts[goal] + _MAX_BRANCHES)):
        sought_by[neighbours[slot]] = link
        last_links[neighbours[slot]] = links[slot]
        wanted += neighbours[slot] != source
    queue[0] = source
    hops[source] = 0
    visited_by[source] = visited_by[goal] = link
    put_rotation(paths, source, (1.0, 0.0, 0.0, 0.0))
    head = tail = count = 0
    while head <= tail and steps > 0 and count < wanted:
        agent = queue[head]
        head += 1
        for slot in range(starts[agent], min(starts[agent + 1], starts[agent] + _MAX_BRANCHES)):
            other = neighbours[slot]
            steps -= 1
            if visited_by[other] == link:
                continue
            tail += 1
            queue[tail] = other
            hops[other] = hops[agent] + 1
            visited_by[other] = link
            step = _orient(get_rotation(rotations, links[slot]), agent, other)
            put_rotation(paths, other, motions.multiply(get_rotation(paths, agent), step))
            if sought_by[other] == link:
                step = _orient(get_rotation(rotations, last_links[other]), other, goal)
                whole = motions.multiply(get_rotation(paths, other), step)
                put_rotation(detours, count, _orient(whole, source, goal))
                detours[4, count] = hops[other] + 2
                count += 1
                if count == _MAX_DETOURS:
                    return count
    return count


@inlined
def _orient(q: Parts, i: int, j: int) -> Parts:
    return q if i < j else motions.invert(q)
