"""Turns the ranges of all reports into residuals, one for each edge and step."""

from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.interpolation import interpolate_ends
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.residuals import (
    PAIR_BASE,
    RANGE,
    RESIDUAL,
    Residuals,
    to_variance,
)
from tmesh_robots.poses.trails.graph.tables import define_record
from tmesh_robots.poses.trails.graph.window import SLOT_BITS, Trails, Window, find_slot
from tmesh_robots.poses.trails.messages.report import CLOCK_ERROR, MILLI, NO_RANGE
from tmesh_robots.relax.commands import Table

#: A range as its author reports it, in metres and milliseconds.
STATED_RANGE = define_record(
    author=int,
    other=int,
    length=float,
    variance=float,
    time=int,
    rate=float,  # in metres a second: the steeper of its slopes to the range before and after it
    key=int,  # orders the ranges by their edge, then by their slot, and then by their author
)


def list_ranges(window: Window) -> Table:
    """List the ranges that the other end confirms, as `STATED_RANGE`, author after author."""
    peers, trails = window.targets.copy(), window.trails
    for author in (trails["peers"] < trails["targets"]).nonzero()[0]:
        own = window.reports[author]
        peers[author, [k for k, key in enumerate(own.targets) if key not in own.peers]] = -1
    millimetres, delays = window.join_column("ranges"), window.join_column("delays")
    ranges = np.empty(trails["targets"].dot(window.lengths - window.firsts), STATED_RANGE)
    return ranges[: _list_ranges(peers, millimetres, delays, window.tables, ranges)]


def merge_ranges(window: Window, ranges: Table, params: GraphParams) -> Residuals:
    """Average the ranges that both ends report for one slot. Drop an edge where most differ.

    The tolerance grows with the range's rate. Both ends' lower rate counts, so no liar widens it.
    """
    table, order = np.empty(len(ranges), RESIDUAL), ranges["key"].argsort(kind="stable")
    table = table[: _merge_ranges(ranges, order, float(params.max_disagreement), table)]
    inside = interpolate_ends(table, window.trails, window.keyframes, window.robots)
    return Residuals(table).select(inside)


@compiled
def _list_ranges(
    peers: IntArray, millimetres: IntArray, delays: IntArray, tables: Trails, ranges: Any
) -> int:
    trails, keyframes, noise, _, firsts = tables
    count = end = 0
    for author in range(len(peers)):
        for target in range(trails[author].targets):
            other, start, end = peers[author, target], end, end + trails[author].length
            is_confirmed = other >= len(peers)
            for k in range(trails[other].targets if 0 <= other < len(peers) else 0):
                is_confirmed |= peers[other, k] == author
            if not is_confirmed:
                continue
            pair = min(author, other) * PAIR_BASE + max(author, other)
            later, later_time = NO_RANGE, 0
            for k in range(end - start - 1, -1, -1):
                length, rate = millimetres[start + k], 0.0
                if length == NO_RANGE:
                    continue
                time = keyframes[author, k].time + delays[start + k]
                if later != NO_RANGE:
                    rate = abs(later - length) / max(later_time - time, 1)
                    ranges[count - 1].rate = max(ranges[count - 1].rate, rate)
                if k < firsts[author]:
                    break
                own, slot = ranges[count], find_slot(trails[author], trails[other], time)
                own.author, own.other, own.length, own.time = author, other, length / MILLI, time
                own.variance = to_variance(
                    noise[author].metres + noise[author].range_share * own.length
                )
                own.rate, own.key = rate, (pair << SLOT_BITS | slot) << 1 | (author > other)
                later, later_time, count = length, time, count + 1
    return count


@compiled
def _merge_ranges(ranges: Any, order: IntArray, max_sigmas: float, residuals: Any) -> int:
    count, first, twins, differing, rate = 0, 0, 0, 0, 0.0
    for n in range(len(order)):
        own, before = ranges[order[n]], ranges[order[n - 1]].key if n else -1
        if own.key >> 1 != before >> 1:
            residual, count = residuals[count], count + 1
            # A range has no direction, so the lower node is always the first.
            residual.ends[0] = min(own.author, own.other)
            residual.ends[1] = max(own.author, own.other)
            residual.length, residual.variance, residual.time = own.length, own.variance, own.time
            residual.normal[0] = residual.normal[1] = residual.normal[2] = 0
            residual.source, rate = RANGE, own.rate
        elif own.key != before:  # only an author's newest range counts in a slot
            residual = residuals[count - 1]
            apart = own.time - residual.time
            limit = max_sigmas * np.sqrt(min(residual.variance, own.variance))
            limit += min(rate, own.rate) * (abs(apart) + CLOCK_ERROR) / MILLI
            twins, differing = twins + 1, differing + (abs(own.length - residual.length) > limit)
            residual.length = (residual.length + own.length) / 2
            residual.variance = (residual.variance + own.variance) / 2
            residual.time += apart // 2
        if n + 1 == len(order) or (ranges[order[n + 1]].key ^ own.key) >> SLOT_BITS + 1:
            first = count = first if 2 * differing > twins else count
            twins = differing = 0
    return count
