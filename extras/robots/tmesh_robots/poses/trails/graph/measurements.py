"""Turns sightings, heights and GPS positions into planar residuals."""

from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.interpolation import interpolate_ends
from tmesh_robots.poses.trails.graph.ranks import find_upper_median
from tmesh_robots.poses.trails.graph.residuals import (
    HEIGHT,
    POSITION,
    RESIDUAL,
    SIGHTING,
    Residuals,
    to_variance,
)
from tmesh_robots.poses.trails.graph.window import Trails, Window, find_slot
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.relax.commands import X, Y, Z


def read_sightings(window: Window) -> list[Residuals]:
    """Return the residuals along each sighting's ray, those across it, and in space a third."""
    authors, lines = _stack(window, "sightings", 1)
    if not len(lines):
        return []
    is_named = (others := window.targets[authors, lines[:, 0]]) >= 0
    authors, others, lines = authors[is_named], others[is_named], lines.compress(is_named, axis=0)
    has_z = ~window.rovers[authors] & ~(window.grounded[others] & ~window.is_robot[others])
    tables, trails = np.zeros((3, len(lines)), RESIDUAL), (window.trails, window.keyframes)
    _aim_sightings(np.array([authors, others]), lines, has_z, window.tables, tables)
    inside = interpolate_ends(tables.ravel(), *trails, window.robots)[: len(lines)]
    _keep_one_per_slot(tables[0], window.trails, inside)
    marks = inside, inside, inside & has_z
    return [Residuals(table).select(marked) for table, marked in zip(tables, marks, strict=True)]


def read_fixes(
    window: Window, origin: IntArray | None = None, level: int | None = None
) -> tuple[list[Residuals], IntArray, int]:
    """Return the residuals of heights and GPS positions, the origin, and the level.

    Positions count from the origin, and heights from the level. Each is in millimetres, and is the
    authors' median unless it is given.
    """
    parts = []
    authors, lines = _stack(window, "heights", 0)
    if len(lines):
        level = int(_find_centre(authors, lines[:, 1])) if level is None else level
        stated = np.zeros((len(lines), 4), np.int64)
        stated[:, 0], stated[:, -1] = lines[:, 0], lines[:, 1] - level
        parts.append(_fix_axis(window, HEIGHT, authors, stated))
    authors, lines = _stack(window, "positions", 0)
    if len(lines):
        has_z = ~window.rovers[authors] & ~window.grounded[window.frame]
        if origin is None:
            origin = _find_centre(authors, lines[:, 1:])
            origin[Z] = _find_centre(authors[has_z], lines[has_z, 3]) if has_z.any() else 0
        lines[:, 1:] -= origin
        lines[:, -1] *= has_z
        parts += [_fix_axis(window, POSITION + axis, authors, lines) for axis in (X, Y)]
        parts.append(_fix_axis(window, POSITION + Z, authors, lines).select(has_z))
    return parts, np.zeros(3, np.int64) if origin is None else origin, level or 0


def _fix_axis(window: Window, sort: int, authors: IntArray, stated: IntArray) -> Residuals:
    """Return the residuals of one `sort`. Each row of `stated` is a keyframe and a position."""
    table = np.zeros(len(authors), RESIDUAL)
    table["ends"][:, 0] = window.floor if sort == HEIGHT else window.frame
    _fill_fixes(sort, authors, stated, window.tables, table)
    return Residuals(table)


def _stack(window: Window, field: str, column: int) -> tuple[IntArray, IntArray]:
    """Return the authors and the lines of a table whose keyframe, in `column`, counts."""
    if not np.count_nonzero(sizes := window.trails[field]):
        return np.zeros(0, np.int64), getattr(window.reports[0], field)
    authors = np.arange(len(sizes)).repeat(sizes)
    lines = window.join_column(field).reshape(len(authors), -1)
    counted = (lines[:, column] >= window.firsts.take(authors)).nonzero()[0]
    return authors.take(counted), lines.take(counted, axis=0)


def _find_centre(authors: IntArray, positions: IntArray) -> IntArray:
    """Return the median of the authors' first positions."""
    return np.asarray(find_upper_median(positions[np.unique(authors, return_index=True)[1]]))


@compiled
def _aim_sightings(
    ends: IntArray, lines: IntArray, has_z: BoolArray, trails: Trails, tables: Any
) -> None:
    """Write all but the target's point, for the axes along the ray, to its left, and above it."""
    for n in range(len(lines)):
        own, key = trails.noise[ends[0, n]], trails.keyframes[ends[0, n], lines[n, 1]]
        x, y, z = lines[n, 3] / MILLI, lines[n, 4] / MILLI, lines[n, 5] / MILLI * has_z[n]
        level, length = np.sqrt(x * x + y * y), np.sqrt(x * x + y * y + z * z)
        cos, sin = (x / level, y / level) if level else (1.0, 0.0)
        run, rise = (level / length, z / length) if length else (1.0, 0.0)
        normals = (run * cos, run * sin, rise), (-sin, cos, 0.0), (-rise * cos, -rise * sin, run)
        along, across = own.metres + own.range_share * length, own.across + own.bearing * length
        for axis in range(3):
            residual = tables[axis, n]
            residual.source = SIGHTING + axis
            residual.ends[0], residual.ends[1] = ends[0, n], ends[1, n]
            residual.keyframes[0], residual.time = lines[n, 1], key.time + lines[n, 2]
            residual.length, residual.variance = length, to_variance(across if axis else along)
            for k in range(3):
                residual.points[0, k] = key.point[k] + (x, y, z)[k]
                residual.normal[k] = normals[axis][k]


@compiled
def _keep_one_per_slot(sightings: Any, trails: Any, counted: BoolArray) -> None:
    """Unmark each of the `counted` sightings whose slot an earlier one of its author has taken."""
    slots, first = np.empty(len(sightings), np.int64), 0
    for n in range(len(sightings)):
        author, other = sightings[n].ends[0], sightings[n].ends[1]
        if author != sightings[first].ends[0] or other != sightings[first].ends[1]:
            first = n
        slots[n] = find_slot(trails[author], trails[other], sightings[n].time)
        for k in range(first, n):
            counted[n] &= not (counted[k] and slots[k] == slots[n])


@compiled
def _fill_fixes(
    sort: int, authors: IntArray, stated: IntArray, trails: Trails, residuals: Any
) -> None:
    for n in range(len(authors)):
        own, key = trails.noise[authors[n]], trails.keyframes[authors[n], stated[n, 0]]
        residual = residuals[n]
        residual.source, residual.ends[1] = sort, authors[n]
        residual.keyframes[1], residual.time = stated[n, 0], key.time
        for axis in range(3):
            residual.points[0, axis] = stated[n, 1 + axis] / MILLI
            residual.points[1, axis] = key.point[axis]
        residual.normal[Z if sort == HEIGHT else sort - POSITION] = 1
        residual.variance = to_variance(own.height if sort == HEIGHT else own.position)
