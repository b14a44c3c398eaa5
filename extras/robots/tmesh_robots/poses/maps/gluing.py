"""Gluing: moves poses and landmarks until they fit the sightings, and prunes those that do not."""

import dataclasses
import functools

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.motions import dot
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.laplacian import Plumbs, Springs, divide_cells, relax_poses
from tmesh_robots.poses.maps.poll import Poll
from tmesh_robots.poses.maps.survey import MapSurvey

#: The stiffness that keeps a node from turning, relative to the stiffest link.
_RIGID = 1e12


class Layout:
    """An estimate of every node's pose, which the methods improve.

    Only the sightings of `placed` authors count. Each other node lies where most of these see it.
    """

    def __init__(self, survey: MapSurvey, placed: BoolArray) -> None:
        nodes = len(survey.keys)
        self.survey = survey
        self.poses = Poses(motions.make_identities(nodes), np.zeros((3, nodes)))
        self.vertical = np.zeros(3)  #: the direction of `up` in the map, or zero
        self.kept = np.zeros(survey.ends.shape[1], np.bool_)  #: the sightings that the map explains
        self.suspects = np.zeros(survey.authors, np.bool_)  #: they lose each vote on a node
        self.set_placed(placed)

    def set_placed(self, placed: BoolArray) -> None:
        """Count the sightings of the authors in the mask `placed` (n,), and no others."""
        self.placed = np.zeros(len(self.survey.keys), np.bool_)
        self.placed[: len(placed)] = placed
        self.active = self.placed[self.survey.ends[0]]  #: the sightings of the placed authors
        self.kept &= self.active
        loose = self.active & ~self.placed[self.survey.ends[1]]
        self._poll = Poll(self.survey, loose, self.suspects)

    def set_authors(self, poses: Poses) -> FloatArray:
        """Give the authors these poses, and locate the other nodes.

        Returns the points (3, s) of all sightings in the map.
        """
        count = self.survey.authors
        self.poses.rotations[:, :count] = poses.rotations[:, :count]
        self.poses.positions[:, :count] = poses.positions[:, :count]
        points = poses.to_common(self.survey.ends[0], self.survey.points)
        self._poll.locate_nodes(points, self.poses.positions)
        return points

    def solve_positions(self, links: Links, poses: Poses) -> None:
        """Keep the rotations of `poses`, and fit the authors' positions to `links`."""
        if len(links):
            first, second = map(poses.to_common, links.ends, links.anchors)
            stiffness, zeros = 1 / links.shift_variances, np.zeros_like(first)
            springs = Springs(
                links.ends, first - second, zeros, stiffness, stiffness, zeros, zeros[0]
            )
            rigid = np.full(links.agents, _RIGID * stiffness.max())
            plumbs = Plumbs(np.zeros_like(poses.positions), rigid, np.zeros(3))
            poses, _ = relax_poses(poses, divide_cells(poses.positions), springs, plumbs)
        self.set_authors(poses)

    def find_vertical(self, faults: int) -> None:
        """Take the median of the placed authors' `up`, if most state it and liars cannot set it."""
        upright = np.flatnonzero(self.survey.upright & self.placed[: self.survey.authors])
        placed = int(np.count_nonzero(self.placed))
        if len(upright) > max(placed // 2, min(2 * faults, placed - 1)):
            ups = motions.rotate(self.poses.rotations[:, upright], self.survey.ups[:, upright])
            median = np.sort(ups)[:, (len(upright) - 1) // 2]
            if dot(median, median) > 0.5:
                self.vertical = median / np.sqrt(dot(median, median))

    def count_support(self, witnesses: BoolArray | None = None) -> IntArray:
        """Count each node's kept sightings that are not vague, by all or the `witnesses` (n,)."""
        survey, counted = self.survey, self.kept & self.survey.precise
        if witnesses is not None:
            counted &= witnesses[survey.ends[0]]
        return np.bincount(survey.ends[1, counted], minlength=len(survey.keys))

    def settle(self, *, soft: bool) -> None:
        """Take Gauss–Newton steps until little changes, and prune the misfits from `kept`.

        `soft` steps only weaken a sighting that fits badly, so that a rough map can still reach it.
        """
        if not self.placed.any():
            return
        survey, fall = self.survey, np.inf
        pulling, moving = self.active & survey.binding, self.placed.copy()
        moving[survey.ends[1, pulling]] = True
        enough = np.count_nonzero(pulling) / (4 if soft else 256)
        kept = self.kept & pulling
        for remaining in reversed(range(1 + RECIPE.max_steps)):
            springs, misfits = self._linearise_sightings()
            before, kept = kept, (misfits <= RECIPE.sighting_limit) & pulling
            if not remaining or (fall <= enough and (soft or np.array_equal(before, kept))):
                break
            springs = springs.weigh(_weigh_misfits(misfits, soft)).select(pulling if soft else kept)
            fall = self._relax_nodes(moving, springs, self._linearise_ups(soft))
        # The other nodes follow the authors, and so cost the solver nothing.
        if (following := self.active & ~moving[survey.ends[1]]).any():
            points = self.poses.to_common(survey.ends[0], survey.points)
            Poll(survey, following, self.suspects).locate_nodes(points, self.poses.positions)
            _, misfits = self._linearise_sightings()
        self.kept = (misfits <= RECIPE.sighting_limit) & self.active

    def _relax_nodes(self, moving: BoolArray, springs: Springs, plumbs: Plumbs) -> float:
        """Take one step with the nodes in the mask `moving`. Return the expected fall of χ²."""
        rotations, positions = self.poses.rotations, self.poses.positions
        moved, fall = relax_poses(
            Poses(rotations.compress(moving, axis=1), positions.compress(moving, axis=1)),
            self._cells[moving],
            dataclasses.replace(springs, ends=(np.cumsum(moving) - 1)[springs.ends]),
            Plumbs(plumbs.turns[:, moving], plumbs.stiffness[moving], plumbs.vertical),
        )
        rotations[:, moving], positions[:, moving] = moved.rotations, moved.positions
        return fall

    @functools.cached_property
    def _cells(self) -> IntArray:
        """The solver's cells. They only speed it up, so those of the first step serve for all.

        Each other node lies in the cell of an observer, so that invented landmarks add no cells.
        """
        count, cells = self.survey.authors, np.zeros(len(self.placed), np.int64)
        cells[:count] = divide_cells(self.poses.positions[:, :count])
        authors, targets = self.survey.ends[:, self.active & (self.survey.ends[1] >= count)]
        np.maximum.at(cells, targets, cells[authors])
        return cells

    def _linearise_sightings(self) -> tuple[Springs, FloatArray]:
        """Return a spring for each sighting, and its χ²."""
        survey, positions = self.survey, self.poses.positions
        authors, targets = survey.ends
        fitted = positions.take(targets, axis=1) - positions.take(authors, axis=1)
        gaps = motions.rotate(self.poses.rotations.take(authors, axis=1), survey.points) - fitted
        distances = np.sqrt(dot(fitted, fitted))
        rays = fitted / np.maximum(distances, 1e-9)
        # Weights by the measured distance would favour the ranges that came out short.
        along, across = 1 / survey.compute_variances(distances)
        stretch = survey.ranges - distances
        misfits = stretch * stretch * (along - across) + dot(gaps, gaps) * across
        # A precise range with a vague bearing lies on a sphere, and not in a plane.
        gaps += rays * (stretch - dot(gaps, rays)) * np.maximum(1 - across / along, 0)
        turns, turning = np.zeros_like(gaps), np.zeros_like(along)
        if survey.oriented.any():
            turns, turning = self.measure_turns()
            misfits = np.maximum(misfits, dot(turns, turns) * turning)
        return Springs(survey.ends, gaps, rays, along, across, turns, turning), misfits

    def measure_turns(self) -> tuple[FloatArray, FloatArray]:
        """Return the rotation vector from each placed target to its sighting, and its stiffness."""
        survey = self.survey
        own, other = (self.poses.rotations.take(end, axis=1) for end in survey.ends)
        w, *axis = motions.multiply(
            motions.multiply(own, survey.orientations), motions.invert(other)
        )
        noise = survey.orientation_noise[survey.ends[0]]
        stiffness = (survey.oriented & self.placed[survey.ends[1]]) / (noise * noise)
        return np.where(w < 0, -2.0, 2.0) * axis, stiffness

    def _linearise_ups(self, soft: bool) -> Plumbs:
        survey, count = self.survey, self.survey.authors
        turns, stiffness = np.zeros_like(self.poses.positions), np.zeros(len(self.placed))
        if self.vertical.any():
            ups = np.array(motions.rotate(self.poses.rotations[:, :count], survey.ups))
            turns[:, :count], gaps = motions.cross(ups, self.vertical), ups - self.vertical[:, None]
            weights = (survey.upright & self.placed[:count]) / np.square(survey.up_noise)
            stiffness[:count] = weights * _weigh_misfits(dot(gaps, gaps) * weights, soft)
        return Plumbs(turns, stiffness, self.vertical)


def _weigh_misfits(misfits: FloatArray, soft: bool) -> FloatArray:
    """Weigh measurements by their χ²: as Geman and McClure do if `soft`, and else by 1 or 0."""
    if soft:
        return np.square(RECIPE.link_limit / (RECIPE.link_limit + misfits))
    return (misfits <= RECIPE.sighting_limit).astype(np.float64)
