"""Holds the anchors, the positions and the heights of a log against its odometry."""

import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import replace

import numpy as np

from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh_robots.poses.logs.checks.fitting import average_misfit
from tmesh_robots.poses.logs.checks.misreadings import (
    GOOD_METRES,
    LEAST_GAIN,
    MARGIN,
    OFFSET_METRES,
    Misreading,
    find_misreading,
    list_delays,
    list_mixups,
    list_renamings,
)
from tmesh_robots.poses.logs.checks.motion import collect_heights
from tmesh_robots.poses.logs.checks.windows import Reading, WindowCutter, Windows
from tmesh_robots.poses.logs.log import Track, TrailLog

#: Uncalibrated radios may miss by this share of their ranges.
_SCALE_SHARE = 0.1

#: The characters in which two ids differ if they count from another number, or in another base.
_DIGITS = re.compile(r"(?i)^radio |0x|[\da-f]")


def restore_down(log: TrailLog) -> TrailLog:
    """Undo a conversion to z up that the log refutes, or a guess that it does not confirm.

    If nothing else tells, a guess stands if most robots climb, and never sink below z = 0.
    """
    robots = log.guessed_down or {*log.names}
    if "axes" not in log.units or (collect_heights(log.entries) and not log.guessed_down):
        return log
    entries = [entry.swap_axes() if entry.robot in robots else entry for entry in log.entries]
    antennas = {r: (x, -y, -z) for r, (x, y, z) in log.antennas.items() if r in robots}
    stated = replace(log, entries=entries, antennas={**log.antennas, **antennas})
    gain = _measure_misfit(stated, robots) / _measure_misfit(log, robots)
    heights = [own.points[:, 2] for r, own in log.collect_tracks().items() if r in robots]
    climbs = 2 * sum(z.min() > -OFFSET_METRES and z.max() > 1 for z in heights) > len(heights)
    if gain > LEAST_GAIN ** (-1 if climbs or not log.guessed_down else 1):
        note = "if the odometry has z up despite its frame's name, give --axes enu"
        return replace(log, notes=[*log.notes, note]) if log.guessed_down else log
    note = "the anchors or positions have the odometry's axes, so that conversion is undone"
    if log.guessed_down:
        note = "the log does not confirm north-east-down, so that conversion is undone"
        note += "; --axes ned or --axes enu states the axes"
    return replace(stated, notes=[*log.notes, note])


def _measure_misfit(log: TrailLog, robots: Set[str]) -> float:
    """Multiply the metres by which `robots` miss their heights, the shared frame and all others."""
    own = [entry for entry in log.entries if entry.robot in robots]
    cutter = WindowCutter(replace(log, entries=own), tracks := log.collect_tracks())
    peers = (entry for entry in log.entries if entry.target in tracks)
    edges = (entry for entry in peers if (entry.robot in robots) != (entry.target in robots))
    cuts = filter(None, [cutter.cut_anchors(), cutter.cut_positions(), cutter.cut_edges(edges)])
    misses = [np.std(z - tracks[r].locate(t)[:, 2]) for r, (t, z) in collect_heights(own).items()]
    return float(np.prod([*map(average_misfit, cuts), GOOD_METRES + np.median(misses or [0])]))


def check_positions(log: TrailLog, tracks: Mapping[str, Track]) -> TrailLog:
    """Leave out the positions if the odometry refutes their axes or their unit."""
    windows = WindowCutter(log, tracks).cut_positions()
    readings = list_mixups("the positions", "position_x", "shared")
    if not (found := find_misreading(windows, readings) if windows else None):
        return log
    if not found.is_sure:
        return log.add_doubts(found.describe())
    entries = [entry for entry in log.entries if entry.sort != "position"]
    return replace(log, entries=entries).add_doubts(
        f"the positions are not used: {found.describe()}"
    )


def check_anchors(log: TrailLog, tracks: Mapping[str, Track]) -> TrailLog:
    """Turn the anchors into landmarks, as far as the log refutes their ids, axes or unit."""
    cutter, log = WindowCutter(log, tracks), log.add_doubts(*_doubt_ids(log))
    if not (windows := cutter.cut_anchors()):
        return log
    edges = cutter.cut_edges(entry for entry in log.entries if entry.target in log.anchors)
    misfit, least = average_misfit(windows), average_misfit(edges) if edges else 0.0
    # No survey could fit better than radios that may lie anywhere.
    if misfit > max(1.2 * least, GOOD_METRES):
        readings = [
            *list_mixups("the anchors", "x", "shared"),
            *list_mixups("the odometry's coordinates", "x", "odometry"),
            *list_renamings(cutter.cut_radios(), log.anchors),
            *list_delays(windows, tracks),
        ]
        if (found := find_misreading(windows, readings)) and not _blames_one(windows, found):
            return _drop_anchors(log, found)
        limit = max(MARGIN * least, OFFSET_METRES, _SCALE_SHARE * float(np.median(windows.metres)))
        if edges and misfit > limit:
            cause = f"the measurements miss the anchors by {misfit:.2g} m, but fit the odometry"
            return log.add_doubts(f"{cause}; check the anchors' ids, units and axes")
    return log.add_doubts(*_doubt_floor(log, windows))


def _doubt_ids(log: TrailLog) -> Iterator[str]:
    """Warn of ids that match only in part. A regular layout can hide that from all other checks."""
    targets = {entry.target for entry in log.entries} - {"", *log.names}
    silent = sort_ids(log.anchors.keys() - targets)
    stems = {_DIGITS.sub("", name) for name in silent}
    if unknown := sort_ids(n for n in targets - log.anchors.keys() if _DIGITS.sub("", n) in stems):
        cause = f"no robot measures the anchors {list_names(silent)}"
        cause += f", while the survey lacks the targets {list_names(unknown)}"
        yield f"{cause}; check that both count from the same number, and in the same base"


def _blames_one(windows: Windows, found: Misreading) -> bool:
    """Tell whether one moved or blocked anchor explains as much as other ids would."""
    return all(reading.moved for reading in found.readings) and any(
        average_misfit(windows, Reading(skipped=anchor)) < average_misfit(windows) / found.gain
        for anchor in found.readings[0].moved
    )


def _drop_anchors(log: TrailLog, found: Misreading) -> TrailLog:
    """Turn refuted anchors into landmarks. A few wrong ids leave the other anchors in use."""
    if not found.is_sure:
        return log.add_doubts(found.describe())
    wrong = {name for reading in found.likeliest for name in reading.moved or log.anchors}
    measured = log.anchors.keys() & {entry.target for entry in log.entries}
    kept = {name: point for name, point in log.anchors.items() if name not in wrong}
    kept = kept if 2 * len(wrong & measured) < len(measured) else {}
    subject = f"the anchors {list_names(sort_ids(log.anchors.keys() - kept.keys()))} are not used"
    return replace(log, anchors=kept).add_doubts(f"{subject}: {found.describe()}")


def _doubt_floor(log: TrailLog, windows: Windows) -> Iterator[str]:
    """Warn if the ranges fit the anchors far worse once the robots are held at their heights."""
    heights = collect_heights(log.entries)
    own = windows.select(np.isin(windows.robots, [*heights]) & windows.metres.all(axis=1))
    if len(own.robots):
        z = [np.interp(t, *heights[robot]) for robot, t in zip(own.robots, own.times, strict=True)]
        rises = z + (own.rotations @ own.levers[..., None])[..., 2, 0] - own.others[..., 2]
        level = own._replace(metres=np.sqrt((own.metres**2 - rises**2).clip(0)))
        if average_misfit(level, axes=2) > 2 * max(average_misfit(own), 0.7 * GOOD_METRES):
            fix = "they must be metres above the survey's z = 0, and the ranges need no offset"
            yield f"the heights contradict the ranges to the anchors; {fix}"
