"""Judges authors by a map: roughly for each attempt of the search, and finally for the value."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.links import Poses
from tmesh.fusion.sheaf.motions import dot, sum_groups
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.gluing import Layout


class Judge:
    """Blames the placed authors of a `layout` for the rough poses of an attempt."""

    def __init__(self, layout: Layout) -> None:
        survey, count = layout.survey, layout.survey.authors
        self._layout, self._stride = layout, -(-count // RECIPE.max_probes)
        # Without a stated range, walls may be what keeps near robots from seeing each other.
        median = survey.compute_median(survey.ranges, survey.binding)
        near = RECIPE.stranger_range * median * survey.has_range
        placed = layout.placed[:count]
        self._near_squares = near * near * (placed[:: self._stride, None] & placed)
        self._strangers = np.arange(0, count, self._stride)[:, None] != np.arange(count)
        ends = survey.ends[:, survey.ends[1] < count]
        for own, other in (ends, ends[::-1]):
            probed = own % self._stride == 0
            self._strangers[own[probed] // self._stride, other[probed]] = False

    def blame_authors(self, poses: Poses) -> FloatArray:
        """Return each author's blame, from 0 to 2. A liar's further lies add little to it."""
        faults = self._count_faults(poses)
        return faults / (faults + 2) + self._share_strangers(poses)

    def _count_faults(self, poses: Poses) -> FloatArray:
        """Count each author's sightings that `poses` contradict grossly."""
        layout, survey = self._layout, self._layout.survey
        gaps = layout.set_authors(poses) - layout.poses.positions.take(survey.ends[1], axis=1)
        wrong = dot(gaps, gaps) > RECIPE.link_limit * survey.peaks
        if survey.oriented.any():
            turns, stiffness = layout.measure_turns()
            wrong |= dot(turns, turns) * stiffness > RECIPE.link_limit
        return sum_groups(survey.ends[0], [wrong & layout.active], survey.authors)[0]

    def _share_strangers(self, poses: Poses) -> FloatArray:
        """Of the robots near each author, return the share that it neither sees nor is seen by.

        A folded map has many of them. *Near* is closer than the median sighting.
        """
        gaps = poses.positions[:, :: self._stride, None] - poses.positions[:, None]
        near = dot(gaps, gaps) < self._near_squares
        shares = (near & self._strangers).sum(axis=1) / np.maximum(near.sum(axis=1), 1)
        return shares.repeat(self._stride)[: near.shape[1]]


def mark_disputed(layout: Layout, pruned: BoolArray, faults: int) -> BoolArray:
    """Mark the authors that a clear majority of observers, and over `faults`, see elsewhere."""
    survey = layout.survey
    against, kept = sum_groups(survey.ends[1], (pruned, layout.kept), len(survey.keys))
    return (against > np.maximum(kept + 1, faults))[: survey.authors]


def mark_suspects(layout: Layout, pruned: BoolArray, faults: int) -> BoolArray:
    """Mark the authors with many `pruned` sightings, and those that the others see elsewhere.

    A sighting counts against its author only if over `faults` others state the true place, of which
    a placed author is one. Otherwise liars could frame it.
    """
    survey = layout.survey
    authors, targets = survey.ends
    named = targets < survey.named
    confirmed = (layout.count_support() + layout.placed > faults)[targets]
    own, total = sum_groups(authors, (pruned & confirmed & named, named), survey.authors)
    suspects = own >= RECIPE.suspect_count + RECIPE.suspect_share * total
    return suspects | mark_disputed(layout, pruned & ~suspects[authors], faults)
