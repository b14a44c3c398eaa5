"""The vote among rows that measure the same pair of agents, for arrays and files alike.

Rows within the tolerance of one centre form a *cluster*, which is one link however many rows it
has. Each row has one vote, whatever its weight. The cluster with a clear majority wins its pair.
Rows are sorted by their values first, so their order and their signs change no bit.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.graphs.walks import sort_keys
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.motions import Parts, get_rotation, measure_chord
from tmesh.support.compiled import compiled_when_hot, inlined

#: Without half of the votes, a winner needs over this multiple of the next cluster's.
_MIN_LEAD = 4

#: A pair has at most this many clusters, which bounds the work. Further rows join none.
_MAX_CLUSTERS = 32

#: This many rows are tried as the seed of each cluster.
_MAX_SEEDS = 16

#: Fewer rows are sorted faster by comparisons than by counting.
_FEW_ROWS = 1024


class RowClusters(NamedTuple):
    """The k clusters that m rows form, in ascending order of their ends."""

    ends: IntArray  #: (2, k)
    rotations: FloatArray  #: (4, k): the weighted means of the rows
    weights: FloatArray  #: (k,): the sums of the rows' weights
    pairs: IntArray  #: (k,): a number that the clusters of one pair share
    is_winner: BoolArray  #: (k,): whether the cluster has won the vote of its pair
    places: IntArray  #: (m,): each row's cluster; −1 for none

    def mark_pairs(self, marked: BoolArray) -> BoolArray:
        """Mark all clusters (k,) that share their pair with a `marked` one."""
        return (np.bincount(self.pairs, marked) > 0)[self.pairs]

    def mark_rows(self, marked: BoolArray) -> BoolArray:
        """Mark the rows (m,) of the `marked` clusters."""
        return np.append(marked, False)[self.places]

    def mark_unbeaten(self) -> BoolArray:
        """Mark each pair's winner (k,), or all its clusters if it has none."""
        if np.count_nonzero(self.is_winner) == len(self.is_winner):
            return self.is_winner
        return self.is_winner | ~self.mark_pairs(self.is_winner)


def orient_rows(ends: IntArray, rotations: FloatArray) -> tuple[IntArray, FloatArray]:
    """Return the same rows with the lower end first."""
    ends, rotations = ends.copy(), rotations.copy()
    _orient_rows(ends, rotations)
    return ends, rotations


@compiled_when_hot
def _orient_rows(ends: IntArray, rotations: FloatArray) -> None:
    for row in range(ends.shape[1]):
        if ends[0, row] > ends[1, row]:
            ends[0, row], ends[1, row] = ends[1, row], ends[0, row]
            rotations[0, row] = -rotations[0, row]


def sort_pairs(ends: IntArray, rows: IntArray) -> IntArray:
    """Sort the numbers of some `rows` by their `ends` (2, m), stably and in linear time."""
    if len(rows) < _FEW_ROWS:
        return rows[(ends[0] << 32 | ends[1])[rows].argsort(kind="stable")]
    for keys in ends[::-1]:
        rows = rows[sort_keys(keys[rows], keys.max() + 1)]
    return rows


def cluster_rows(
    ends: IntArray, rotations: FloatArray, weights: FloatArray, limit: float
) -> RowClusters:
    """Cluster the rows with positive `weights` (m,). Each direction of a pair has its own vote.

    `rotations` (4, m) are unit quaternions, and `limit` is the tolerance as a squared chord.
    """
    rotations = np.array(rotations, order="C")
    rows = sort_pairs(ends, (weights > 0).nonzero()[0])
    pairs = np.empty(len(rows), np.int64)
    is_first = np.empty(len(rows), np.bool_)
    places = np.empty(len(weights), np.int64)
    if _number_pairs(to_plain(ends), rows, rotations, pairs, is_first, places) == len(rows):
        arrays = ends.take(rows, axis=1), rotations.take(rows, axis=1), weights[rows]
        return RowClusters(*arrays, pairs, is_first, places)

    places[:] = -1
    is_repeat = np.bincount(pairs)[pairs] > 1
    repeats = rows[is_repeat]
    rows[is_repeat] = repeats[
        np.lexsort((weights[repeats], *rotations[:, repeats], pairs[is_repeat]))
    ]
    bounds = np.flatnonzero(np.append(is_first, True))
    is_winner = np.zeros(len(rows), np.bool_)
    _cluster_pairs(bounds, rows.copy(), rotations, limit, places, is_winner)

    pairs = pairs[places[rows] >= 0]
    rows = rows[places[rows] >= 0]
    clusters = places[rows]
    _, firsts = np.unique(clusters, return_index=True)
    sums = np.bincount(clusters, weights[rows]).astype(np.float64)
    shares = weights[rows] / sums[clusters]
    means = motions.sum_groups(clusters, shares * rotations.take(rows, axis=1), len(sums))
    arrays = ends.take(rows[firsts], axis=1), np.array(motions.normalise(means)), sums
    return RowClusters(*arrays, pairs[firsts], is_winner[: len(sums)], places)


@compiled_when_hot
def _number_pairs(
    ends: IntArray,
    rows: IntArray,
    rotations: FloatArray,
    pairs: IntArray,
    is_first: BoolArray,
    places: IntArray,
) -> int:
    """Number the `pairs` of the sorted `rows`, count them, and give each rotation its sign.

    `places` (m,) gets the pair of each row, or −1.
    """
    for row in range(len(places)):
        places[row] = -1
    count, previous = 0, -1
    for index in range(len(rows)):
        row = rows[index]
        key = ends[0, row] << 32 | ends[1, row]
        is_first[index] = key > previous
        count += key > previous
        previous = key
        pairs[index] = places[row] = count - 1
        motions.put_rotation(rotations, row, _choose_sign(get_rotation(rotations, row)))
    return count


@inlined
def _choose_sign(q: Parts) -> Parts:
    """Return the one of ±q whose first non-zero component is positive, without any −0."""
    sign = np.sign(q[0] or q[1] or q[2] or q[3])
    return sign * q[0] + 0.0, sign * q[1] + 0.0, sign * q[2] + 0.0, sign * q[3] + 0.0


@compiled_when_hot
def _cluster_pairs(
    bounds: IntArray,
    rows: IntArray,
    rotations: FloatArray,
    limit: float,
    places: IntArray,
    is_winner: BoolArray,
) -> None:
    """Cluster the `rows` between each two `bounds`, by sequential RANSAC.

    Each row's quaternion gets the sign of its cluster's centre, so that the cluster can be summed.
    """
    cluster = 0
    for pair in range(len(bounds) - 1):
        remaining = rows[bounds[pair] : bounds[pair + 1]]
        total = len(remaining)
        first = leader = cluster
        leading_votes = next_votes = 0
        while len(remaining) and cluster - first < _MAX_CLUSTERS:
            centre = _find_centre(remaining, rotations, limit)
            outliers = 0
            for row in remaining:
                if measure_chord(get_rotation(rotations, row), centre) <= limit:
                    places[row] = cluster
                    motions.put_rotation(rotations, row, _align(rotations, row, centre))
                else:
                    remaining[outliers] = row
                    outliers += 1
            votes = len(remaining) - outliers
            next_votes = max(next_votes, min(votes, leading_votes))
            if votes > leading_votes:
                leader = cluster
                leading_votes = votes
            remaining = remaining[:outliers]
            cluster += 1
        is_winner[leader] = 2 * leading_votes > total or leading_votes > _MIN_LEAD * next_votes


@inlined
def _find_centre(rows: IntArray, rotations: FloatArray, limit: float) -> Parts:
    """Return the centre with most inliers, among a few seed rows and the means around them."""
    seeds = min(len(rows), _MAX_SEEDS)
    best = get_rotation(rotations, rows[0])
    max_inliers = 1
    for index in range(seeds):
        if max_inliers == len(rows):
            break
        centre = get_rotation(rotations, rows[index * len(rows) // seeds])
        for _ in range(2):
            inliers = 0
            total = (0.0, 0.0, 0.0, 0.0)
            for row in rows:
                q = _align(rotations, row, centre)
                inliers += measure_chord(q, centre) <= limit
                if measure_chord(q, centre) <= 4 * limit:  # a cluster is two tolerances wide
                    total = total[0] + q[0], total[1] + q[1], total[2] + q[2], total[3] + q[3]
            if inliers > max_inliers:
                best = centre
                max_inliers = inliers
            centre = motions.normalise(total)
    return best


@inlined
def _align(rotations: FloatArray, row: int, centre: Parts) -> Parts:
    """Return a row's quaternion with the sign that lies nearer to `centre`."""
    w, x, y, z = get_rotation(rotations, row)
    sign = np.copysign(1.0, motions.overlap((w, x, y, z), centre))
    return sign * w, sign * x, sign * y, sign * z
