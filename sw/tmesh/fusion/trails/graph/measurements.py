"""Turns ranges, sightings, heights and GPS positions into residuals."""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import Z
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.interpolation import interpolate
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.ranks import find_upper_median
from tmesh.fusion.trails.graph.residuals import MIN_SIGMA, PAIR_BASE, Residuals, pair_nodes
from tmesh.fusion.trails.graph.window import Window
from tmesh.fusion.trails.messages.report import CLOCK_ERROR, MAX_KEYFRAMES, MILLI, NO_RANGE
from tmesh.support.compiled import compiled

_SLOT_BITS = 34


class Ranges(NamedTuple):
    """Ranges as their authors report them, in metres."""

    authors: IntArray
    others: IntArray
    lengths: FloatArray
    variances: FloatArray
    times: IntArray  #: in milliseconds
    rates: FloatArray  #: how fast each range changes, in metres a second


def list_ranges(window: Window) -> Ranges:
    """List the ranges that the other end confirms."""
    reports, heard = window.reports, np.ones_like(window.targets, np.bool_)
    for author, report in enumerate(reports):
        if len(report.peers) < len(report.targets):
            heard[author, : len(report.targets)] = [key in report.peers for key in report.targets]
    tables = (
        np.array([report.ranges.shape for report in reports]),
        np.concatenate([report.ranges.ravel() for report in reports]),
        np.concatenate([report.delays.ravel() for report in reports]),
    )
    peers = np.where(heard, window.targets, -1)
    listed, rates = _gather_ranges(tables, peers, window.times, window.firsts)
    authors, others, millimetres, times = listed
    lengths, noise = millimetres / MILLI, window.noise
    sigmas = noise.metres.take(authors) + noise.range_share.take(authors) * lengths
    return Ranges(authors, others, lengths, _to_variances(sigmas), times, rates)


def merge_ranges(window: Window, ranges: Ranges, params: GraphParams) -> Residuals:
    """Average the ranges that both ends report for one keyframe. Drop an edge where most differ.

    The tolerance grows with the range's rate. Both ends' lower rate counts, so no liar widens it.
    """
    authors, others, lengths, variances, times, rates = ranges
    order, slots = _sort_into_slots(window, authors, others, times)
    pairs = slots >> _SLOT_BITS
    edges = np.cumsum(np.diff(pairs, prepend=-1) != 0) - 1
    twins = np.flatnonzero(slots[1:] == slots[:-1])
    first, second = order[twins], order[twins + 1]
    apart, changes = times[second] - times[first], lengths[second] - lengths[first]
    limits = params.max_disagreement * np.sqrt(np.minimum(variances[first], variances[second]))
    limits += np.minimum(rates[first], rates[second]) * (np.abs(apart) + CLOCK_ERROR) / MILLI
    agreed = np.ones(len(order), np.bool_)
    agreed[edges[twins][mark_majority(edges[twins], np.abs(changes) > limits)]] = False

    lengths, variances, times, kept = lengths.copy(), variances.copy(), times.copy(), agreed[edges]
    lengths[first] = (lengths[first] + lengths[second]) / 2
    variances[first] = (variances[first] + variances[second]) / 2
    times[first] += apart // 2
    kept[twins + 1] = False
    order = order[kept]
    # A range has no direction, so the lower node is always the first.
    ends, times = np.array(np.divmod(pairs[kept], PAIR_BASE)), times[order]
    points, keyframes, bends, inside = interpolate(window, window.antennas, ends, times)
    normals, variances = np.zeros((3, len(order))), variances[order] + bends
    residuals = Residuals(ends, keyframes, points, normals, lengths[order], variances, times)
    return residuals.select(inside)


def read_sightings(window: Window) -> list[Residuals]:
    """Return the residuals along each sighting's ray, those across it, and in space a third."""
    authors, table = _stack(window, [report.sightings for report in window.reports], 1)
    if not len(table):
        return []
    ends, keyframes = np.array([authors, window.targets[authors, table[:, 0]]]), table[:, 1]
    has_z = ~window.rovers[authors] & ~(window.grounded[ends[1]] & ~window.is_robot[ends[1]])
    x, y, z = vectors = table[:, 3:].T / MILLI
    z *= has_z
    times = window.times[authors, keyframes] + table[:, 2]
    b, nearest, bends, inside = interpolate(window, window.points, np.maximum(ends[1:], 0), times)
    points = np.stack([window.points[:, authors, keyframes] + vectors, b[:, 0]], axis=1)

    level, lengths = np.sqrt(x * x + y * y), np.sqrt(x * x + y * y + z * z)
    cos, sin = _divide(x, level, 1), _divide(y, level, 0)
    run, rise = _divide(level, lengths, 1), _divide(z, lengths, 0)
    noise = window.noise
    along = _to_variances(noise.metres[authors] + noise.range_share[authors] * lengths) + bends
    across = _to_variances(noise.across[authors] + noise.bearing[authors] * lengths) + bends
    ray, side = [run * cos, run * sin, rise], [-sin, cos, 0 * z]
    up = [-rise * cos, -rise * sin, run]
    common, counted = (ends, np.array([keyframes, nearest[0]]), points), np.zeros_like(inside)
    known = np.flatnonzero(inside & (ends[1] >= 0))
    counted[known[_sort_into_slots(window, authors[known], ends[1, known], times[known])[0]]] = True
    return [
        Residuals(*common, np.array(ray), lengths, along, times).select(counted),
        Residuals(*common, np.array(side), lengths, across, times).select(counted),
        Residuals(*common, np.array(up), lengths, across, times).select(counted & has_z),
    ]


def read_fixes(
    window: Window, origin: IntArray | None = None, level: int | None = None
) -> tuple[list[Residuals], IntArray, int]:
    """Return the residuals of heights and GPS positions, the origin, and the level.

    Positions count from the origin, and heights from the level. Each is in millimetres, and is the
    authors' median unless it is given.
    """
    parts = []
    authors, table = _stack(window, [report.heights for report in window.reports], 0)
    if len(table):
        level = int(_find_centre(authors, table[:, 1])) if level is None else level
        heights = np.outer(table[:, 1] - level, [0, 0, 1])
        parts.append(_fix_axis(window, window.floor, Z, authors, table[:, 0], heights))
    authors, table = _stack(window, [report.positions for report in window.reports], 0)
    if len(table):
        has_z = ~window.rovers[authors] & ~window.grounded[window.frame]
        if origin is None:
            origin = _find_centre(authors, table[:, 1:])
            origin[Z] = _find_centre(authors[has_z], table[has_z, 3]) if has_z.any() else 0
        positions = table[:, 1:] - origin
        positions[:, Z] *= has_z
        for axis in range(3):
            residuals = _fix_axis(window, window.frame, axis, authors, table[:, 0], positions)
            parts.append(residuals.select(has_z | (axis != Z)))
    return parts, np.zeros(3, np.int64) if origin is None else origin, level or 0


def mark_majority(groups: IntArray, marked: BoolArray) -> BoolArray:
    """Mark all entries of the groups in which most entries are `marked`."""
    return np.asarray((2 * np.bincount(groups, marked) > np.bincount(groups))[groups])


@compiled
def _gather_ranges(
    tables: tuple[IntArray, IntArray, IntArray], peers: IntArray, times: IntArray, firsts: IntArray
) -> tuple[IntArray, FloatArray]:
    """Return author, other end, length and time (4, m) of the ranges, and their rates.

    A rate is the steeper of the slopes to the range before and to the range after.
    """
    shapes, ranges, delays = tables
    most = count = end = 0
    for author in range(len(shapes)):
        most += shapes[author, 0] * max(shapes[author, 1] - firsts[author], 0)
    listed, rates = np.empty((4, most), np.int64), np.empty(most, np.float64)
    for author in range(len(shapes)):
        for other in peers[author, : shapes[author, 0]]:
            start, end = end, end + shapes[author, 1]
            if other < 0 or (other < len(peers) and author not in peers[other]):
                continue
            later, later_time = NO_RANGE, 0
            for k in range(end - start - 1, -1, -1):
                length, time, rate = ranges[start + k], times[author, k] + delays[start + k], 0.0
                if length == NO_RANGE:
                    continue
                if later != NO_RANGE:
                    rate = abs(later - length) / max(later_time - time, 1)
                    rates[count - 1] = max(rates[count - 1], rate)
                if k < firsts[author]:
                    break
                listed[0, count], listed[1, count], listed[2, count] = author, other, length
                listed[3, count], rates[count] = time, rate
                later, later_time, count = length, time, count + 1
    return listed[:, :count], rates[:count]


def _sort_into_slots(
    window: Window, authors: IntArray, others: IntArray, times: IntArray
) -> tuple[IntArray, IntArray]:
    """Keep one measurement of each author in each slot. Return their indices and ascending slots.

    A *slot* is one step of an edge. The longer of both ends' steps counts, so a short step or a
    false delay gains no weight. A slot's high bits hold the pair of nodes.
    """
    spans = np.diff(window.times)
    on_grid = np.arange(MAX_KEYFRAMES - 1) < np.maximum(window.lengths[:, None] - 2, 1)
    steps = np.where(window.lengths > 1, np.where(on_grid, spans, spans[:, :1]).min(axis=1), 1)
    steps = np.maximum(steps.take(authors), steps.take(others))
    ticks = ((times + steps // 2) // steps + (1 << _SLOT_BITS - 1)) & ((1 << _SLOT_BITS) - 1)
    keys = 2 * ((pair_nodes(authors, others) << _SLOT_BITS) + ticks) + (authors > others)
    keys, order = np.unique(keys, return_index=True)
    return order, keys >> 1


def _fix_axis(
    window: Window, node: int, axis: int, authors: IntArray, keyframes: IntArray, stated: IntArray
) -> Residuals:
    """Return the residuals of one `axis` of the positions that are `stated` in `node`'s frame."""
    ends, at = np.array([np.full_like(authors, node), authors]), np.outer([0, 1], keyframes)
    points = np.stack([stated.T / MILLI, window.points[:, authors, keyframes]], axis=1)
    sigmas = window.noise.height if node == window.floor else window.noise.position
    normals, variances = np.zeros((3, len(authors))), _to_variances(sigmas[authors])
    normals[axis], times = 1, window.times[authors, keyframes]
    return Residuals(ends, at, points, normals, 0 * variances, variances, times)


def _stack(window: Window, tables: list[IntArray], column: int) -> tuple[IntArray, IntArray]:
    """Return the authors and the lines of their `tables` whose keyframe, in `column`, counts."""
    authors, table = np.repeat(np.arange(len(tables)), [*map(len, tables)]), np.concatenate(tables)
    counted = table[:, column] >= window.firsts.take(authors)
    return authors[counted], table.compress(counted, axis=0)


def _find_centre(authors: IntArray, positions: IntArray) -> IntArray:
    """Return the median of the authors' first positions."""
    return find_upper_median(positions[np.unique(authors, return_index=True)[1]])


def _to_variances(sigmas: FloatArray) -> FloatArray:
    return np.square(np.maximum(sigmas, MIN_SIGMA))


def _divide(a: FloatArray, b: FloatArray, default: float) -> FloatArray:
    return np.divide(a, b, out=np.full_like(a, default), where=b > 0)
