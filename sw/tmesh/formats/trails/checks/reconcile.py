"""The one step after reading, which holds each guess about a log against all of its data.

Data that the log refutes are left out. A weaker sign only gives a doubt, since a liar or an
obstacle could cause it too. No reading is corrected, because the file may be wrong in further ways.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np

from tmesh.formats.messages import blame_file, list_names, quote_cell
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.trails.checks.misreadings import (
    MARGIN,
    NED,
    Misreading,
    average_misfit,
    find_misreading,
    find_worst_robot,
    list_mixups,
    list_range_units,
    list_renamings,
)
from tmesh.formats.trails.checks.motion import doubt_heights, doubt_yaws
from tmesh.formats.trails.checks.repeats import list_repeats
from tmesh.formats.trails.checks.windows import Track, WindowCutter, Windows, collect_tracks
from tmesh.formats.trails.entries import Entry, Sort
from tmesh.formats.trails.log import NORTH_EAST_DOWN, TrailLog
from tmesh.fusion import Trail

#: Misfits below so many metres, or this share of the ranges, may stem from uncalibrated radios.
_OFFSET_METRES, _SCALE_SHARE = 0.3, 0.1

_ODOMETRY = "the odometry's coordinates"

_FIXES = "state the unit in a title like x_mm, or let z point up and y lie to the left of x"


def reconcile_log(log: TrailLog) -> TrailLog:
    """Return the log without the data that it refutes, and with `doubts` that name the causes.

    Raises `InvalidInput` if nothing but odometry is left.
    """
    Trail(antenna=log.antenna, step=log.step)  # refuses bad options before they are used
    tracks = collect_tracks(log.entries)
    log = _skip_repeats(log, tracks)
    log = _drop_false_columns(log, tracks)
    log = _check_edges(log, tracks, "range")
    log = _check_edges(log, tracks, "sighting")
    log = _add_doubts(log, *doubt_yaws(tracks), *doubt_heights(log.entries, tracks))
    log = _add_doubts(log, *_doubt_anchor_ids(log))
    return _check_shared_frame(log, tracks)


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
    if not log.titled:
        return log
    cutter, series = WindowCutter(log, tracks), defaultdict[tuple[Path, str], list[Entry]](list)
    for entry in log.entries:
        if entry.target:
            series[entry.path, entry.target].append(entry)
    others = (entry for key, own in series.items() if key not in log.titled for entry in own)
    if not (stated := cutter.cut_edges(others)):
        return log
    limit, false = max(MARGIN * average_misfit(stated), _OFFSET_METRES), set[tuple[Path, str]]()
    for key in log.titled.keys() & series.keys():
        own, is_constant = cutter.cut_edges(series[key]), len({e.numbers for e in series[key]}) == 1
        if is_constant or (own and average_misfit(own, axes=3 - log.flat) > limit):
            false.add(key)
    if not false:
        return log
    titles = [title for key, title in log.titled.items() if key in false]
    note = f"columns not used, since no radio could give such ranges: {list_names(titles)}"
    entries = [entry for entry in log.entries if (entry.path, entry.target) not in false]
    return replace(log, entries=entries, notes=[*log.notes, note], unused=[*log.unused, *titles])


def _check_edges(log: TrailLog, tracks: Mapping[str, Track], sort: Sort) -> TrailLog:
    """Hold the ranges or the sightings against the odometry. That needs no survey."""
    windows = WindowCutter(log, tracks).cut_edges(e for e in log.entries if e.sort == sort)
    if not windows:
        return log
    others = list_range_units() if sort == "range" else list_mixups("the sightings", "levers")
    readings = [*others, *list_mixups(_ODOMETRY, "odometry", "peers")]
    if not (found := find_misreading(windows, readings)):
        return _add_doubts(log, *_doubt_worst_robot(windows))
    fix = "state the unit as in range_mm, or with --range-fields unit=mm"
    doubt = (
        f"{found.describe()}; {fix if found.readings[0].cause.startswith('the ranges') else _FIXES}"
    )
    if not found.is_sure:
        return _add_doubts(log, doubt)
    entries = [entry for entry in log.entries if entry.sort != sort]
    if not any(entry.target or entry.sort == "position" for entry in entries):
        raise blame_file(log.entries[0].path, doubt)
    return _add_doubts(replace(log, entries=entries), f"the {sort}s are not used: {doubt}")


def _doubt_worst_robot(windows: Windows) -> Iterator[str]:
    """Try other readings for a single robot. It may be a liar, so the tracker judges it."""
    if len({*windows.robots, *windows.targets[windows.is_peer, 0]}) > 1:
        robot, own = find_worst_robot(windows)
        subject = f"the coordinates of {quote_cell(robot)}"
        if found := find_misreading(own, list_mixups(subject, "odometry")):
            yield f"{found.describe()}; unless that robot is faulty, {_FIXES}"


def _doubt_anchor_ids(log: TrailLog) -> Iterator[str]:
    """Warn of ids that match only in part. A regular layout can hide that from all other checks."""
    fixed = {entry.target for entry in log.entries} - {"", *log.names}
    silent, unknown = sort_ids(log.anchors.keys() - fixed), sort_ids(fixed - log.anchors.keys())
    if silent and unknown:
        cause = f"no robot measures the anchors {list_names(silent)}"
        cause += f", while the survey lacks the targets {list_names(unknown)}"
        yield f"{cause}; check that both count from the same number, and in the same base"


def _check_shared_frame(log: TrailLog, tracks: Mapping[str, Track]) -> TrailLog:
    """Hold the anchors and the positions against the odometry."""
    cutter = WindowCutter(log, tracks)
    anchored = [entry for entry in log.entries if entry.target in log.anchors]
    of_anchors, doubts = _check_anchors(log, cutter, anchored)
    fixes = cutter.cut_anchored(entry for entry in log.entries if entry.sort == "position")
    of_fixes = find_misreading(fixes, list_mixups("the positions", "shared")) if fixes else None
    readings = [each for found in (of_anchors, of_fixes) if found for each in found.readings]
    is_down = any(reading.shared is NED for reading in readings) and all(
        entry.sort != "height" for entry in log.entries
    )
    if is_down and log.units.get("axes") == NORTH_EAST_DOWN:
        return _check_shared_frame(log := _restore_axes(log), collect_tracks(log.entries))
    if of_anchors:
        log = _drop_anchors(log, of_anchors)
    if of_fixes and of_fixes.is_sure:
        log = replace(log, entries=[entry for entry in log.entries if entry.sort != "position"])
    if of_fixes:
        doubts.append(f"{'the positions are not used: ' * of_fixes.is_sure}{of_fixes.describe()}")
    return _add_doubts(log, *doubts)


def _check_anchors(
    log: TrailLog, cutter: WindowCutter, entries: list[Entry]
) -> tuple[Misreading | None, list[str]]:
    if not (windows := cutter.cut_anchored(entries)):
        return None, []
    edges = cutter.cut_edges(entries)
    misfit, least = average_misfit(windows), average_misfit(edges) if edges else 0.0
    if misfit < 1.2 * least:  # no survey could fit better than radios that may lie anywhere
        return None, []
    radios = cutter.cut_radios()
    readings = [*list_mixups("the anchors", "shared"), *list_renamings(radios, log.anchors)]
    readings += list_mixups(_ODOMETRY, "odometry")  # a single radio fits any axes
    if found := find_misreading(windows, readings):
        return found, []
    limit = max(_OFFSET_METRES, _SCALE_SHARE * float(np.median(windows.metres)))
    if edges and misfit > max(MARGIN * least, limit):
        cause = f"the measurements miss the anchors by {misfit:.2g} m, but fit the odometry"
        return None, [f"{cause}; check the anchors' ids, units and axes"]
    return None, []


def _drop_anchors(log: TrailLog, found: Misreading) -> TrailLog:
    """Turn refuted anchors into landmarks. A few wrong ids leave the other anchors in use."""
    if not found.is_sure:
        return _add_doubts(log, f"{found.describe()}; check the survey and the odometry's axes")
    wrong = {name for reading in found.likeliest for name in reading.moved or log.anchors}
    measured = log.anchors.keys() & {entry.target for entry in log.entries}
    kept = {n: p for n, p in log.anchors.items() if n not in wrong}
    kept = kept if 2 * len(wrong & measured) < len(measured) else {}
    subject = f"the anchors {list_names(sort_ids(log.anchors.keys() - kept.keys()))} are not used"
    doubt = f"{subject}: {found.describe()}; correct the survey, or the odometry's axes"
    return _add_doubts(replace(log, anchors=kept), doubt)


def _restore_axes(log: TrailLog) -> TrailLog:
    """Undo the conversion of odometry, since the shared frame is north-east-down too."""
    note = "the shared frame has z downwards too, so all results stay in north-east-down"
    entries = [entry.swap_axes() for entry in log.entries]
    units = {**log.units, "axes": f"{NORTH_EAST_DOWN}, kept"}
    antennas = {robot: (x, -y, -z) for robot, (x, y, z) in log.antennas.items()}
    return replace(log, entries=entries, antennas=antennas, units=units, notes=[*log.notes, note])


def _add_doubts(log: TrailLog, *doubts: str) -> TrailLog:
    return replace(log, notes=[*log.notes, *doubts], doubts=[*log.doubts, *doubts])
