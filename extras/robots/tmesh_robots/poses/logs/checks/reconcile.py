"""The one step after reading, which holds each guess about a log against all of its data.

Data that the log refutes are left out. A weaker sign only gives a doubt, since a liar or an
obstacle could cause it too. The user corrects the file, because it may be wrong in further ways.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from tmesh.formats.messages import blame_file, list_names, quote_cell
from tmesh.fusion import Trail
from tmesh_robots.poses.logs.checks.fitting import average_misfit
from tmesh_robots.poses.logs.checks.misreadings import (
    MARGIN,
    OFFSET_METRES,
    find_misreading,
    find_worst_robot,
    list_delays,
    list_mixups,
    list_range_units,
    park_robots,
)
from tmesh_robots.poses.logs.checks.motion import doubt_heights, doubt_yaws
from tmesh_robots.poses.logs.checks.repeats import list_repeats
from tmesh_robots.poses.logs.checks.shared_frame import check_anchors, check_positions, restore_down
from tmesh_robots.poses.logs.checks.windows import Reading, WindowCutter, Windows
from tmesh_robots.poses.logs.entries import Entry, Sort
from tmesh_robots.poses.logs.log import Track, TrailLog


def reconcile_log(log: TrailLog) -> TrailLog:
    """Return the log without the data that it refutes, and with `doubts` that name the causes.

    Raises `InvalidInput` if nothing but odometry is left.
    """
    Trail(antenna=log.antenna, step=log.step)  # refuses bad options before they are used
    tracks = (log := restore_down(log)).collect_tracks()
    log = _skip_repeats(log, tracks)
    log = _drop_false_columns(log, tracks)
    log = _check_edges(log, tracks, "range")
    log = _check_edges(log, tracks, "sighting")
    log = log.add_doubts(*doubt_yaws(tracks), *doubt_heights(log.entries, tracks))
    return check_positions(check_anchors(log, tracks), tracks)


def _skip_repeats(log: TrailLog, tracks: Mapping[str, Track]) -> TrailLog:
    if not (repeats := list_repeats(log.entries, tracks)):
        return log
    subject = "readings that repeat to the digit while the robots move are skipped"
    note = f"{subject}: {len(repeats):,}; the first is {log.entries[repeats[0]].place}"
    skipped = {*repeats}
    entries = [entry for index, entry in enumerate(log.entries) if index not in skipped]
    return replace(log, entries=entries, notes=[*log.notes, note])


def _drop_false_columns(log: TrailLog, tracks: Mapping[str, Track]) -> TrailLog:
    """Leave out a column that only its title calls a range, if it fits far worse than the rest."""
    if not log.guessed_columns:
        return log
    cutter, series = WindowCutter(log, tracks), defaultdict[tuple[Path, str], list[Entry]](list)
    for entry in log.entries:
        if entry.target:
            series[entry.path, entry.target].append(entry)
    others = (
        entry for key, own in series.items() if key not in log.guessed_columns for entry in own
    )
    if not (stated := cutter.cut_edges(others)):
        return log
    limit, false = max(MARGIN * average_misfit(stated), OFFSET_METRES), set[tuple[Path, str]]()
    for key in log.guessed_columns.keys() & series.keys():
        if len({entry.numbers for entry in series[key]}) == 1:
            false.add(key)
        elif own := cutter.cut_edges(series[key]):  # noisy ranges would still follow the motion
            parked = average_misfit(own, park_robots(Reading()), 3 - log.flat)
            if average_misfit(own, axes=3 - log.flat) > max(limit, 0.9 * parked):
                false.add(key)
    if not false:
        return log
    titles = [title for key, title in log.guessed_columns.items() if key in false]
    note = f"columns not used, since no radio could give such ranges: {list_names(titles)}"
    entries = [entry for entry in log.entries if (entry.path, entry.target) not in false]
    return replace(log, entries=entries, notes=[*log.notes, note], unused=[*log.unused, *titles])


def _check_edges(log: TrailLog, tracks: Mapping[str, Track], sort: Sort) -> TrailLog:
    """Hold the ranges or the sightings against the odometry. That needs no survey."""
    entries = [entry for entry in log.entries if entry.sort == sort]
    if not (windows := WindowCutter(log, tracks).cut_edges(entries)):
        return log
    readings = itertools.chain(
        list_range_units(bool(entries[0].line))
        if sort == "range"
        else list_mixups("the sightings", "x", "levers"),
        list_mixups("the odometry's coordinates", "x", "odometry", "peers"),
        list_delays(windows, tracks),
    )
    if not (found := find_misreading(windows, readings)):
        return log.add_doubts(*_doubt_worst_robot(windows))
    if not found.is_sure:
        return log.add_doubts(found.describe())
    others = [entry for entry in log.entries if entry.sort != sort]
    if not any(entry.target or entry.sort == "position" for entry in others):
        raise blame_file(entries[0].path, found.describe())
    return replace(log, entries=others).add_doubts(f"the {sort}s are not used: {found.describe()}")


def _doubt_worst_robot(windows: Windows) -> Iterator[str]:
    """Try other readings for a single robot. It may be a liar, so the tracker judges it."""
    if len({*windows.robots, *windows.targets[windows.is_peer, 0]}) > 1:
        robot, own = find_worst_robot(windows)
        readings = list_mixups("its coordinates", "x", "odometry")
        if len(own.robots) and (found := find_misreading(own, readings)) and found.is_sure:
            yield f"unless {quote_cell(robot)} is faulty, {found.describe()}"
