"""Links that carry rigid motions with their uncertainty, and the test of poses against them."""

import dataclasses
import functools
from typing import Any, Self

import numpy as np

from tmesh.core.compiler.helpers import repeat_number, to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.motions import add, get_rotation, get_vector, put_vector, rotate
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled_when_hot


@dataclasses.dataclass(frozen=True)
class Poses:
    """The motions from n agents' frames into a common one."""

    rotations: FloatArray  #: (4, n)
    positions: FloatArray  #: (3, n)

    def to_common(self, agents: IntArray, points: FloatArray) -> FloatArray:
        """Move `points` (3, m) from the frames of `agents` (m,) into the common frame."""
        moved = np.empty((3, len(agents)))
        # One layout of each array keeps Numba from compiling the loop again.
        rotations, positions, points = map(
            np.ascontiguousarray, (self.rotations, self.positions, points)
        )
        _move_points(rotations, positions, np.ascontiguousarray(agents), points, moved)
        return moved


@dataclasses.dataclass(frozen=True)
class Links:
    """Motions from the frame of each link's second end into that of its first.

    A motion is a rotation about an *anchor*, a point that both ends know. The errors of rotation
    and anchor are then independent. Links of pure rotations have all anchors at the origin.
    """

    agents: int
    ends: IntArray  #: (2, m)
    rotations: FloatArray  #: (4, m)
    anchors: FloatArray  #: (2, 3, m): in the frame of each end
    turn_variances: FloatArray  #: (m,): in rad², about the worst axis
    shift_variances: FloatArray  #: (m,): of the anchor, in m², along one axis

    @classmethod
    def from_rotations(
        cls, agents: int, ends: IntArray, rotations: FloatArray, limit: float
    ) -> Self:
        """Return links of frames, whose tolerance is the squared chord `limit`."""
        count = ends.shape[1]
        return cls(agents, ends, rotations, *_repeat_uncertainties(count, limit))

    def __len__(self) -> int:
        return self.ends.shape[1]

    @functools.cached_property
    def adjacency(self) -> Adjacency:
        """The links at each agent."""
        return Adjacency.from_ends(self.agents, self.ends)

    @functools.cached_property
    def has_anchors(self) -> bool:
        """Whether any anchor lies off the origin. Otherwise, the links are pure rotations."""
        return bool(np.count_nonzero(self.anchors))

    @functools.cached_property
    def plain_uncertainties(self) -> tuple[FloatArray, FloatArray, FloatArray]:
        """The anchors and both variances, in the one layout that compiled code takes."""
        return to_plain(self.anchors), to_plain(self.turn_variances), to_plain(self.shift_variances)

    @property
    def limit(self) -> float:
        """For links of frames, which share one variance, the tolerance as a squared chord."""
        return RECIPE.link_limit * self.turn_variances.item(0)

    def measure_residuals(self, rotations: FloatArray) -> FloatArray:
        """Return each link's residual (m,) at the agents' `rotations`, as a squared chord."""
        residuals = np.empty(len(self))
        own, given = map(np.ascontiguousarray, (self.rotations, rotations))
        _measure_residuals(np.ascontiguousarray(self.ends), own, given, residuals)
        return residuals

    def find_residuals(self, rotations: FloatArray, out: FloatArray | None = None) -> FloatArray:
        """Return the rotation (4, m), in the common frame, that each second end lacks to fit."""
        residuals = np.empty((4, len(self))) if out is None else out
        own, given = map(np.ascontiguousarray, (self.rotations, rotations))
        _find_residuals(np.ascontiguousarray(self.ends), own, given, residuals)
        return residuals

    def relink(self, agents: int, ends: IntArray, rotations: FloatArray) -> Self:
        """Return other links of frames, with the tolerance of these."""
        return self.from_rotations(agents, ends, rotations, self.limit)

    def select(self, selected: BoolArray) -> Self:
        """Return the links in a mask."""
        (rows,) = selected.nonzero()
        arrays = self.ends, self.rotations, self.anchors, self.turn_variances, self.shift_variances
        return type(self)(self.agents, *[_take_links(array, rows) for array in arrays])

    def mark_cut(self, labels: IntArray | BoolArray) -> BoolArray:
        """Return a mask of the links whose ends have different `labels` (n,)."""
        return np.asarray(labels[self.ends[0]] != labels[self.ends[1]])

    def mark_largest_part(self, usable: BoolArray) -> BoolArray:
        """Return a mask of the agents in the largest part that the `usable` links connect."""
        return self.adjacency.span_forest(usable).mark_largest_part()

    def mark_explained(self, poses: Poses, *, along_cycles: bool = False) -> BoolArray:
        """Return a mask of the links that `poses` explain within the limit of a link.

        Poses from a spanning tree leave all noise of a cycle in its last link. With `along_cycles`,
        an unexplained link therefore gets half the variance of its shortest cycle.
        """
        turns = self.measure_residuals(poses.rotations)
        if not self.has_anchors:
            return self._mark_explained_turns(turns, along_cycles)
        here = poses.to_common(self.ends[0], self.anchors[0])
        gaps = here - poses.to_common(self.ends[1], self.anchors[1])
        shifts = motions.dot(gaps, gaps)
        # The poses turn about the agents, and an anchor may lie far from both.
        levers = motions.dot(self.anchors[0], self.anchors[0]) * self.turn_variances
        explained = (turns <= RECIPE.link_limit * self.turn_variances) & (
            shifts <= RECIPE.link_limit * self.shift_variances + levers
        )
        if not along_cycles or explained.all():
            return explained
        doubtful = np.flatnonzero(~explained)
        members, closing = self._list_cycles(doubtful, explained, len(doubtful))
        arms = here.take(members, axis=1) - here.take(closing, axis=1)
        turning = self.turn_variances[members]
        variances = turning, self.shift_variances[members] + turning * motions.dot(arms, arms)
        turn_limits, shift_limits = (
            RECIPE.link_limit / 2 * motions.sum_groups(closing, variances, len(self))
        )
        return explained | ((turns < turn_limits) & (shifts < shift_limits))

    def _mark_explained_turns(self, turns: FloatArray, along_cycles: bool) -> BoolArray:
        """Do the work of `mark_explained` for pure rotations, whose residuals are `turns` (m,)."""
        explained = turns <= RECIPE.link_limit * self.turn_variances
        unexplained = len(self) - int(np.count_nonzero(explained))
        if not (along_cycles and unexplained):
            return explained
        # No cycle is long enough for a greater residual, so it needs no search.
        reach = RECIPE.link_limit / 2 * (self.agents + 2) * np.maximum.reduce(self.turn_variances)
        (doubtful,) = (~explained & (turns < reach)).nonzero()
        if not len(doubtful):
            return explained
        members, closing = self._list_cycles(doubtful, explained, unexplained)
        variances = np.bincount(closing, self.turn_variances[members], len(self))
        return explained | (turns < RECIPE.link_limit / 2 * variances)

    def _list_cycles(
        self, wanted: IntArray, usable: BoolArray, searches: int
    ) -> tuple[IntArray, IntArray]:
        """Close a cycle of `usable` links through each `wanted` one, in the budget of `searches`.

        Returns the members of all cycles, and for each the wanted link that closes its cycle.
        """
        shared, least = RECIPE.shared_steps
        budget = max(shared // searches, least)
        longest = min(budget // 2, self.agents)
        lengths, paths = self.adjacency.trace_cycles(self.ends, wanted, usable, budget, longest)
        return np.concatenate([wanted, paths]), np.concatenate([wanted, wanted.repeat(lengths)])


@functools.lru_cache
def _repeat_uncertainties(count: int, limit: float) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return read-only anchors and both variances for so many links of frames."""
    anchors = repeat_number(np.float64(0), 2, 3, count)
    turn_variances = repeat_number(np.float64(limit / RECIPE.link_limit), count)
    return anchors, turn_variances, repeat_number(np.float64(1), count)


def _take_links(array: Any, rows: IntArray) -> Any:
    """Select `rows` of the last axis. An array from `repeat_number` needs no copy."""
    is_repeated = array.size and not array.strides[-1]
    return array[..., : len(rows)] if is_repeated else array.take(rows, axis=-1)


@compiled_when_hot
def _measure_residuals(
    ends: IntArray, links: FloatArray, agents: FloatArray, out: FloatArray
) -> None:
    for link in range(len(out)):
        moved = motions.multiply(get_rotation(agents, ends[0, link]), get_rotation(links, link))
        out[link] = motions.measure_chord(moved, get_rotation(agents, ends[1, link]))


@compiled_when_hot
def _find_residuals(ends: IntArray, links: FloatArray, agents: FloatArray, out: FloatArray) -> None:
    for link in range(ends.shape[1]):
        moved = motions.multiply(get_rotation(agents, ends[0, link]), get_rotation(links, link))
        w, x, y, z = motions.multiply(moved, motions.invert(get_rotation(agents, ends[1, link])))
        sign = np.copysign(1.0, w)
        motions.put_rotation(out, link, (sign * w, sign * x, sign * y, sign * z))


@compiled_when_hot
def _move_points(
    rotations: FloatArray,
    positions: FloatArray,
    agents: IntArray,
    points: FloatArray,
    moved: FloatArray,
) -> None:
    for index in range(len(agents)):
        turned = rotate(get_rotation(rotations, agents[index]), get_vector(points, index))
        put_vector(moved, index, add(get_vector(positions, agents[index]), turned))
