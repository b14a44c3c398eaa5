"""All witnesses' sightings in one table, with the noise that the swarm grants each of them."""

import dataclasses
import functools
import itertools
import math
from collections.abc import Mapping
from typing import Any, Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.reach import mark_near, mark_shared
from tmesh_robots.poses.maps.sightings import SENSOR_LIMITS, Key
from tmesh_robots.poses.maps.view import UNITS_PER_METRE, View

#: The fields of `MapSurvey` with an entry for each sighting.
_COLUMNS = "ends", "points", "ranges", "profiles", "extra_noise", "near", "posed", "orientations"

_RADIANS_PER_DEGREE = math.pi / 180

#: The least noise, which rounding in a report causes.
_LEAST_METRES, _LEAST_RADIANS = 1 / UNITS_PER_METRE, 1e-4


@dataclasses.dataclass(frozen=True)
class MapSurvey:
    """The sightings of n authors. *Nodes* are the authors, the agents only seen, and the landmarks.

    Noise is a standard deviation, in metres or radians. `tags` appends further nodes and sightings.
    """

    keys: list[Key]  #: of each node
    named: int  #: the number of nodes before those of tags' axes
    dropped: list[tuple[Key, Key]]  #: author and key of each sighting that the table leaves out
    ends: IntArray  #: (2, s): the author and the node that it sees
    points: FloatArray  #: (3, s): in the author's frame
    ranges: FloatArray  #: (s,): their lengths
    #: (2, 4, s): for the author's sensor and the median one, the noise along the ray at the
    #: distance 0 and for each metre, and likewise across the ray.
    profiles: FloatArray
    coarse_profile: FloatArray  #: (4, 1): likewise, the (f + 1)th greatest of the sensors
    extra_noise: FloatArray  #: (s,)
    has_range: bool  #: whether most sensors state how far they see
    near: BoolArray  #: (s,): the sightings within the reach that over f authors confirm
    posed: BoolArray  #: (s,): the sightings of a whole pose
    orientations: FloatArray  #: (4, s)
    orientation_noise: FloatArray  #: (n,)
    ups: FloatArray  #: (3, n): unit vectors, or zero
    up_noise: FloatArray  #: (n,)
    located: BoolArray  #: (n,): the authors that state a position, and not a vague one
    positions: FloatArray  #: (3, n)
    position_noise: FloatArray  #: (n,)

    @classmethod
    def from_views(cls, views: Mapping[int, View], faults: int) -> Self:
        """Tabulate `views`, but for sightings beyond the range."""
        seen = {agent for view in views.values() for agent in view.agents}
        landmarks = {name for view in views.values() for name in view.landmarks}
        keys: list[Key] = [*views, *sorted(seen - views.keys()), *sorted(landmarks)]
        nodes = {key: node for node, key in enumerate(keys)}
        rows = [view.agents + view.landmarks for view in views.values()]
        counts = [len(row) for row in rows]
        authors = np.repeat(np.arange(len(views)), counts)
        stated = [key for row in rows for key in row]
        targets = np.array([nodes[key] for key in stated], np.int64)
        points = np.frombuffer(b"".join([view.points for view in views.values()]), ">i4")
        points = np.ascontiguousarray(points.reshape(-1, 3).T) / UNITS_PER_METRE

        orientations, extra_noise = motions.make_identities(len(authors)), np.zeros(len(authors))
        posed = np.zeros(len(authors), np.bool_)
        for start, view in zip(itertools.accumulate([0, *counts]), views.values(), strict=False):
            for index, ray in view.orientations.items():
                orientations[:, start + index], posed[start + index] = ray, True
            for index, units in view.extra_noise.items():
                extra_noise[start + index] = units / UNITS_PER_METRE

        sensors = np.array([view.sensor for view in views.values()]).T
        sensors[[3, 5, 6]] *= _RADIANS_PER_DEGREE
        ordered, middle = np.sort(sensors), (len(views) - 1) // 2
        # Liars could shift the median of a mixed fleet, and so shut out its coarser sensors.
        median, coarse = ordered[:, middle, None], ordered[:, -1 - min(faults, middle)]
        angles = np.maximum(sensors[5:], RECIPE.least_noise * median[5:])
        ranges = np.sqrt(motions.dot(points, points))
        reach = coarse[4] + math.sqrt(RECIPE.sighting_limit) * (coarse[0] + coarse[1] * coarse[4])
        usable = ranges <= reach
        used = np.flatnonzero(usable)
        ups = np.array([view.up or (0, 0, 0) for view in views.values()], np.float64).T
        located = np.array([view.position is not None for view in views.values()])
        positions = np.array([view.position or (0, 0, 0) for view in views.values()]).T
        ends = np.array([authors[used], targets[used]])
        return cls(
            keys=keys,
            named=len(keys),
            dropped=[(keys[authors[row]], stated[row]) for row in np.flatnonzero(~usable)],
            ends=ends,
            points=points.take(used, axis=1),
            ranges=ranges[used],
            profiles=np.array([sensors[:4, authors[used]], median[:4].repeat(len(used), axis=1)]),
            coarse_profile=coarse[:4, None],
            extra_noise=extra_noise[used],
            has_range=bool(median[4, 0] < SENSOR_LIMITS["max_range"][1]),
            near=mark_near(ends, ranges[used], posed[used], len(views), faults),
            posed=posed[used],
            orientations=np.array(motions.normalise(orientations.take(used, axis=1))),
            orientation_noise=np.maximum(angles[0], _LEAST_RADIANS),
            ups=ups / np.maximum(np.sqrt(motions.dot(ups, ups)), 1),
            up_noise=np.maximum(angles[1], _LEAST_RADIANS),
            located=located & (sensors[7] <= RECIPE.vague_noise * max(coarse[7], _LEAST_METRES)),
            positions=positions / UNITS_PER_METRE,
            position_noise=np.maximum(angles[2], _LEAST_METRES),
        )

    @property
    def authors(self) -> int:
        """The number of authors, which are the first nodes."""
        return len(self.located)

    @property
    def upright(self) -> BoolArray:
        """The authors (n,) that state `up`."""
        return motions.dot(self.ups, self.ups) > 0

    @property
    def has_poses(self) -> bool:
        """Whether most authors see whole poses."""
        return 2 * len(np.unique(self.ends[0, self.oriented])) > self.authors

    @functools.cached_property
    def oriented(self) -> BoolArray:
        """The sightings (s,) of another author's whole pose."""
        return self.posed & (self.ends[1] < self.authors)

    @functools.cached_property
    def binding(self) -> BoolArray:
        """The near sightings (s,) that join authors. Only these bend the map."""
        return mark_shared(self.ends[1], self.near, self.authors)

    @functools.cached_property
    def means(self) -> FloatArray:
        """The variance (s,) of each sighting along an average axis, at its measured range."""
        along, across = self.compute_variances(self.ranges)
        return (along + 2 * across) / 3

    @functools.cached_property
    def peaks(self) -> FloatArray:
        """The variance (s,) of each sighting along its worst axis, at its measured range."""
        return self.compute_variances(self.ranges).max(axis=0)

    @functools.cached_property
    def precise(self) -> BoolArray:
        """The sightings (s,) that are not vague."""
        coarse = self.coarse_profile[0::2] + self.coarse_profile[1::2] * self.ranges
        limits = RECIPE.vague_noise * np.maximum(coarse.max(axis=0), _LEAST_METRES)
        return self.peaks <= limits * limits

    def select(self, rows: IntArray) -> Self:
        """Return the table with only the sightings in `rows`, in that order."""
        columns: dict[str, Any] = {name: vars(self)[name].take(rows, axis=-1) for name in _COLUMNS}
        return dataclasses.replace(self, **columns)

    def rank_sightings(
        self, counted: BoolArray, merits: BoolArray | IntArray
    ) -> tuple[IntArray, IntArray]:
        """List the `counted` rows, and rank each among its author's: by merit, then by range."""
        rows = np.flatnonzero(counted)
        rows = rows[np.lexsort((self.ranges[rows], -1.0 * merits[rows], self.ends[0, rows]))]
        authors = self.ends[0, rows]
        return rows, np.arange(len(rows)) - np.searchsorted(authors, authors)

    def compute_variances(self, distances: FloatArray) -> FloatArray:
        """Return the variance (2, s) of each sighting along and across its ray, at `distances`."""
        own, median = self.profiles[:, 0::2] + self.profiles[:, 1::2] * distances
        noise = np.maximum(np.maximum(own, RECIPE.least_noise * median), _LEAST_METRES)
        return noise * noise + self.extra_noise * self.extra_noise

    def compute_median(self, values: FloatArray, counted: BoolArray) -> float:
        """Return the median of the authors' medians of the `counted` sightings' `values` (s,).

        A median of all sightings would belong to the liars, if they filled their reports.
        """
        authors, values = self.ends[0, counted], values[counted]
        _, starts, counts = np.unique(np.sort(authors), return_index=True, return_counts=True)
        medians = values[np.lexsort((values, authors))][starts + counts // 2]
        return float(np.sort(medians)[len(medians) // 2]) if len(medians) else 0.0
