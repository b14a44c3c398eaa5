"""Locates the nodes without a pose, such as landmarks, where most of their sightings agree."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_groups
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.survey import MapSurvey


class Poll:
    """Compares each of the `counted` sightings with itself and its peers.

    All `suspects` together have fewer votes than one other author.
    """

    def __init__(self, survey: MapSurvey, counted: BoolArray, suspects: BoolArray) -> None:
        rows = np.flatnonzero(counted)
        self._rows = rows = rows[np.argsort(survey.ends[1, rows], kind="stable")]
        self._nodes, self._starts, self._groups, sizes = np.unique(
            survey.ends[1, rows], return_index=True, return_inverse=True, return_counts=True
        )
        first, offsets = np.nonzero(np.arange(RECIPE.max_peers) < sizes[self._groups, None])
        starts, sizes = self._starts[self._groups[first]], sizes[self._groups[first]]
        second = starts + np.remainder(first - starts + offsets, sizes)
        self._first, self._second, self._peaks = first, second, survey.peaks[rows]
        # Each peer judges by its own noise, or a vague sighting would win by agreeing with all.
        self._limits = 2 * RECIPE.sighting_limit * self._peaks[second]
        self._votes = np.where(suspects[survey.ends[0, rows]], 1.0, RECIPE.max_peers)[second]

    def locate_nodes(self, points: FloatArray, positions: FloatArray) -> None:
        """Set each node's entry of `positions`, given the `points` (3, s) of all sightings."""
        if not (count := len(self._rows)):
            return
        points = points.take(self._rows, axis=1)
        x, y, z = np.square(points.take(self._first, axis=1) - points.take(self._second, axis=1))
        agree = x + y + z <= self._limits
        # Of a node's sightings with most votes, the last one wins.
        ranks = np.bincount(self._first, agree * self._votes) * count + np.arange(count)
        wins = ranks == np.maximum.reduceat(ranks, self._starts)[self._groups]
        rows = self._second[agree & wins[self._first]]
        peaks = self._peaks[rows]
        terms = *(points.take(rows, axis=1) / peaks), 1 / peaks
        sums = sum_groups(self._groups[rows], terms, len(self._nodes))
        positions[:, self._nodes] = sums[:3] / sums[3]
