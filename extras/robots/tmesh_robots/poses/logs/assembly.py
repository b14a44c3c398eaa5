"""Collects the entries of any source in a log. It skips and counts those that cannot be right."""

import itertools
import math
import statistics
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np

from tmesh.formats.messages import SkipCounter, blame_file, blame_line, list_names, quote_cell
from tmesh.formats.tables.ids import sort_ids
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.checks.motion import doubt_pace
from tmesh_robots.poses.logs.entries import FAILED, INVALID, Entry, choose_origin
from tmesh_robots.poses.logs.log import TrailLog
from tmesh_robots.poses.logs.roster import admit_entry
from tmesh_robots.poses.trails.frontend.trail import Trail

#: A stamp is wild if it lies so many seconds, and so many periods, from all other odometry.
_WILD_SECONDS, _WILD_PERIODS = 5.0, 20

#: So are a few that lie a month from the median, and all from a clock that is not yet set.
_MONTH, _DECADE = 30 * 86_400, 3650 * 86_400

#: A pose has diverged if the detour to it exceeds so many metres, and so many direct steps.
_DETOUR_METRES, _DETOUR_STEPS = 50.0, 100

#: UWB reaches no farther, so a greater median range suggests another unit.
_UWB_METRES = 300

_AMONG_FIXED = "ranges among fixed radios"


def build_log(
    path: Path,
    entries: Iterable[Entry],
    notes: Iterable[str],
    skips: SkipCounter | None = None,
    clocks: Sequence[str] = (),
) -> TrailLog:
    """Tell robots from landmarks, and sort the entries. `skips` has those that the source left out.

    `clocks` are the titles of the times that state no unit.
    Raises `InvalidInput` if no odometry is left, or if all other measurements are invalid.
    """
    notes, skips = list(notes), skips or SkipCounter()
    by_robot, others = defaultdict[str, list[Entry]](list), list[Entry]()
    for entry in entries:
        (by_robot[entry.robot] if entry.sort == "odometry" else others).append(entry)
    if len(by_robot) > MAX_AGENTS:
        raise blame_file(path, f"the limit is {MAX_AGENTS:,} agents; split the log")
    doubts = [*doubt_pace(by_robot.values(), clocks)]
    tracks = {r: kept for r, own in by_robot.items() if (kept := _clean_track(own, notes, skips))}
    if not tracks:
        fix = "a trail needs rows of time,x,y,yaw without a target, in this table or another"
        cause = "".join(doubts) or skips.describe(INVALID) or fix
        raise blame_file(path, f"no robot has odometry; {cause}")
    _check_clashes(odometry := sorted(itertools.chain(*tracks.values())))
    anchors = _collect_anchors(e for e in others if e.sort == "position" and e.robot not in tracks)
    others = [entry for entry in others if entry.sort != "position" or entry.robot in tracks]
    measured = _keep_timely(_admit_all(others, tracks, skips), tracks, skips)
    if not measured and (cause := skips.describe(INVALID) or skips.describe(_AMONG_FIXED)):
        raise blame_file(path, f"only odometry is left; {''.join(doubts) or cause}")
    if landmarks := sort_ids({entry.target for entry in measured} - {"", *tracks}):
        notes.append(f"targets without odometry are fixed landmarks: {list_names(landmarks)}")
    doubts += _doubt_clocks(tracks)
    notes += [*skips.list_notes(), *_note_long_ranges(measured), *doubts]
    kept = sorted(odometry + measured)
    flat = not any(map(_leaves_plane, kept))
    return TrailLog(sort_ids(tracks), kept, notes, flat=flat, anchors=anchors, doubts=doubts)


def _admit_all(
    entries: Iterable[Entry], robots: Container[str], skips: SkipCounter
) -> Iterator[Entry]:
    for entry in entries:
        try:
            if entry.sort == "range" and entry.numbers[0] <= 0:
                skips.add(FAILED, entry.place, "it is 0 or less")
            elif entry.sort == "position" and not any(entry.numbers):
                skips.add("positions of zeros are skipped", entry.place, "its GPS has no fix")
            elif admitted := admit_entry(entry, robots):
                yield admitted
            else:
                cause = f"{quote_cell(entry.robot)} has no odometry, nor has its peer"
                fix = f"if a robot carries it, give --radios {entry.robot}=ROBOT"
                skips.add(_AMONG_FIXED, entry.place, f"{cause}; {fix}")
        except InvalidInput as error:
            skips.add(INVALID, entry.place, error)


def _clean_track(poses: list[Entry], notes: list[str], skips: SkipCounter) -> list[Entry]:
    """Sort one robot's odometry, bring it near its origin, and drop wild stamps and poses."""
    robot = poses[0].robot
    centre = [statistics.median_low(pose.numbers[axis] for pose in poses) for axis in range(3)]
    if any(origin := choose_origin(centre)):
        poses = [pose.subtract_origin(origin) for pose in poses]
        notes.append(f"the origin of the odometry of {quote_cell(robot)} is moved to {origin}")
    if not (poses := [*_admit_all(poses, [robot], skips)]):
        return []
    times = np.unique([pose.time for pose in poses])
    gaps = np.diff(times, prepend=-np.inf, append=np.inf)
    is_lone = np.minimum(gaps[1:], gaps[:-1]) > max(_WILD_SECONDS, _WILD_PERIODS * np.median(gaps))
    offsets = abs(times - times[len(times) // 2])
    is_far = offsets > (_MONTH if np.mean(offsets > _MONTH) < 0.1 else _DECADE)
    wild_times = set(times[is_lone | is_far].tolist())
    track, kept = sorted(poses), []
    for before, pose, after in zip(track[:1] + track, track, track[1:] + track[-1:], strict=False):
        a, b, c = (each.numbers[:3] for each in (before, pose, after))
        if pose.time in wild_times:
            skips.add(INVALID, pose.place, "its time is far from all other odometry")
        elif math.dist(a, b) > _DETOUR_METRES + _DETOUR_STEPS * math.dist(a, c):
            skips.add(INVALID, pose.place, "the pose is far from those before and after it")
        else:
            kept.append(pose)
    written = itertools.pairwise(pose for pose in poses if pose.time not in wild_times)
    setbacks = [b for a, b in written if b.line and a.path == b.path and b.time < a.time]
    if 0 < len(setbacks) < len(poses) / 20:  # more are rows in another order
        fix = "if its clock was set back, split the log there"
        notes.append(f"the time of {quote_cell(robot)} falls {setbacks[0].place}; {fix}")
    return kept


def _check_clashes(odometry: Sequence[Entry]) -> None:
    """Refuse many poses that share their times: they mix robots, or the clock is too coarse."""
    pairs = itertools.pairwise(odometry)
    clashes = [(a, b) for a, b in pairs if a[:2] == b[:2] and a.numbers[:3] != b.numbers[:3]]
    if 10 * len(clashes) > len(odometry):  # a real clock repeats a time now and then
        first, second = clashes[0]
        cause = f"{quote_cell(first.robot)} has another pose at this time in line {first.line}"
        fix = "name each pose's robot, as by --rename TITLE=agent, and keep the times' decimals"
        if first.path != second.path:
            cause, fix = f"{cause} of {first.path}", "leave out the file that is not its odometry"
        raise blame_line(second.path, second.line, cause, fix)


def _collect_anchors(positions: Iterable[Entry]) -> dict[str, Sequence[float]]:
    """Take the positions of ids without odometry as surveyed, and refuse one that moves."""
    anchors, trail = dict[str, Sequence[float]](), Trail()
    for _, name, _, _, point, path, line in positions:
        try:
            trail.add_anchor(name, point)
            if anchors.setdefault(name, point) != point:
                raise InvalidInput(f"{quote_cell(name)} has no odometry, but its position changes")
        except InvalidInput as error:
            fix = "add its odometry, or give an anchor one position"
            raise blame_line(path, line, str(error), fix) from None
    return anchors


def _keep_timely(
    entries: Iterable[Entry], tracks: Mapping[str, Sequence[Entry]], skips: SkipCounter
) -> list[Entry]:
    kept = []
    for entry in entries:
        start, end = tracks[entry.robot][0].time, tracks[entry.robot][-1].time
        if start - _WILD_SECONDS <= entry.time <= end + _WILD_SECONDS:
            kept.append(entry)
        else:
            cause = f"{quote_cell(entry.robot)} has odometry only from {start:.15g} to {end:.15g} s"
            fix = "; use one clock, and state its unit as in time_ms" * bool(entry.line)
            skips.add(INVALID, entry.place, cause + fix)
    return kept


def _doubt_clocks(tracks: Mapping[str, Sequence[Entry]]) -> Iterator[str]:
    end, start = min(own[-1] for own in tracks.values()), max(own[0] for own in tracks.values())
    if end.time < start.time:
        order = f"{quote_cell(end.robot)} ends before that of {quote_cell(start.robot)} starts"
        yield f"the odometry of {order}; all robots need one clock"


def _note_long_ranges(measured: Sequence[Entry]) -> Iterator[str]:
    ranges = [entry.numbers[0] for entry in measured if entry.sort == "range"]
    if ranges and (median := statistics.median(ranges)) > _UWB_METRES:
        fix = "a title like range_mm" if measured[0].line else "--range-fields unit=mm"
        yield f"the median range is {median:,.0f} m; {fix} states another unit"


def _leaves_plane(entry: Entry) -> bool:
    has_z = entry.sort in ("odometry", "sighting") and entry.numbers[2] != 0
    return has_z or entry.sort == "height"
