"""A log of all robots' odometry and measurements, which replays into their `Trail`s."""

import itertools
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.ids import sort_ids
from tmesh.formats.instants import check_size, format_instant, to_period
from tmesh.formats.messages import blame_file, blame_line, list_names, quote_cell
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.maps.sightings import MAX_METRES, MAX_POSITION_METRES, Sensor
from tmesh.fusion.trails import inputs
from tmesh.fusion.trails.drift import Drift
from tmesh.fusion.trails.report import MAX_TARGETS
from tmesh.fusion.trails.trail import Trail
from tmesh.support.errors import InvalidInput

Sort = Literal["odometry", "range", "sighting", "height", "position"]


class Entry(NamedTuple):
    """One measurement of a log, in seconds, metres and radians."""

    time: float
    robot: str
    sort: Sort
    target: str  #: of a range or a sighting; else empty
    #: Odometry has x, y, z, and then a heading or a quaternion with its scalar last.
    numbers: tuple[float, ...]
    path: Path
    line: int  #: 0 in a bag

    def blame(self, cause: str, fix: str) -> InvalidInput:
        """Build the error for this measurement, with its file and line."""
        if not self.line:
            return blame_file(self.path, f"at {self.time} s: {cause}")
        return blame_line(self.path, self.line, cause, fix)


@dataclass(frozen=True)
class TrailLog:
    """All that a swarm's robots measured. The fields from `sensor` on go to each `Trail`."""

    #: The ids of the robots, which are those with odometry. An agent's number is its place here.
    names: Sequence[str]
    #: In the order of time.
    entries: Sequence[Entry]
    #: The reader's assumptions and omissions. Show them to the user.
    notes: Sequence[str]
    sensor: Sensor | None = None
    drift: Drift | None = None
    flat: bool = False
    antenna: Sequence[float] = (0, 0, 0)
    step: float = 1.0
    #: The surveyed positions of fixed radios and tags, in the shared frame.
    anchors: Mapping[str, Sequence[float]] = field(default_factory=dict)

    def replay(
        self, times: Iterable[float], start: float = -math.inf
    ) -> Iterator[list[Trail | None]]:
        """Yield the evidence for `tmesh.fuse` at each of the ascending `times`.

        The trails hold the entries from `start` up to that time, and a robot without odometry so
        far abstains. They record on at the next yield, so fuse them before it.

        Raises `InvalidInput`, with the file's line, for a measurement that `Trail` refuses.
        """
        numbers = {name: number for number, name in enumerate(self.names)}
        trails = [
            Trail(
                self.sensor, drift=self.drift, flat=self.flat, antenna=self.antenna, step=self.step
            )
            for _ in self.names
        ]
        for trail, anchor in itertools.product(trails, self.anchors.items()):
            trail.add_anchor(*anchor)
        evidence: list[Trail | None] = [None] * len(trails)
        entries: Iterator[Entry] = (entry for entry in self.entries if entry.time >= start)
        if len({entry.target for entry in self.entries} - {""} | numbers.keys()) > MAX_TARGETS + 1:
            entries = _mirror_ranges(entries, numbers)
        entry = next(entries, None)
        for time in times:
            while entry and entry.time <= time:
                try:
                    _record(entry, trails, numbers)
                except InvalidInput as error:
                    raise entry.blame(str(error), "correct or remove the line") from None
                if entry.sort == "odometry":
                    evidence[numbers[entry.robot]] = trails[numbers[entry.robot]]
                entry = next(entries, None)
            yield list(evidence)

    def list_ticks(self, every: float | None = None) -> list[float]:
        """Return the multiples of `every` seconds within the odometry, and then its last time."""
        times = [entry.time for entry in self.entries if entry.sort == "odometry"]
        if every is None:
            return times[-1:]
        period = to_period(every)
        first, last = (round(time * 1e6) for time in (times[0], times[-1]))
        check_size(self.entries[0].path, entries=(last - first) // period * len(self.names))
        ticks = range((first // period + 1) * period, last, period)
        return [*(float(format_instant(tick)) for tick in ticks), times[-1]]

    def collect_odometry(self) -> list[tuple[FloatArray, RigidTransform]]:
        """Return the times and poses of each agent's odometry."""
        rows: dict[str, list[list[float]]] = {name: [] for name in self.names}
        for time, robot, sort, _, numbers, _, _ in self.entries:
            if sort == "odometry":
                rows[robot].append([time, *numbers[:3], *to_quaternion(numbers[3:])])
        return [
            (a[:, 0], RigidTransform.from_components(a[:, 1:4], Rotation.from_quat(a[:, 4:])))
            for a in map(np.array, rows.values())
        ]


def to_quaternion(turn: Sequence[float]) -> Sequence[float]:
    """Convert a heading to a quaternion with its scalar last, and keep a quaternion."""
    return turn if len(turn) == 4 else (0.0, 0.0, math.sin(turn[0] / 2), math.cos(turn[0] / 2))


def check_entry(entry: Entry) -> None:
    """Raise `InvalidInput` for a measurement that a trail would refuse."""
    inputs.check_time(entry.time)
    if entry.sort == "odometry":
        inputs.check_pose((*entry.numbers[:3], 0.0), flat=False)
        return
    most = MAX_POSITION_METRES if entry.sort == "position" else MAX_METRES
    inputs.check_metres(f"the {entry.sort}", math.hypot(*entry.numbers), 0, most)
    if entry.sort in ("range", "sighting"):
        inputs.check_target(entry.target)
    if entry.robot == entry.target:
        raise InvalidInput("the robot is its own target")


def _mirror_ranges(entries: Iterable[Entry], robots: Mapping[str, int]) -> Iterator[Entry]:
    """Repeat each range at its other end, until that end logs the pair itself.

    A trail keeps its nearest targets, and a peer that it merely names has no distance.
    """
    logged = set[tuple[str, str]]()
    for entry in entries:
        yield entry
        if entry.sort == "range" and entry.target in robots:
            logged.add((entry.robot, entry.target))
            if (entry.target, entry.robot) not in logged:
                yield entry._replace(robot=entry.target, target=entry.robot)


def _record(entry: Entry, trails: Sequence[Trail], agents: Mapping[str, int]) -> None:
    time, robot, sort, name, numbers, _, _ = entry
    trail, target = trails[agents[robot]], agents.get(name, name)
    if sort == "odometry":
        trail.add_odometry(
            time, numbers if len(numbers) == 4 else (*numbers[:3], numbers[6], *numbers[3:6])
        )
    elif sort == "range":
        trail.add_range(time, target, numbers[0])
        if isinstance(target, int):
            trails[target].add_peer(agents[robot])
    elif sort == "sighting":
        trail.add_sighting(time, target, numbers)
    elif sort == "height":
        trail.add_height(time, numbers[0])
    else:
        trail.add_position(time, numbers)


def build_log(path: Path, entries: Sequence[Entry], notes: Sequence[str]) -> TrailLog:
    """Tell robots from landmarks, and sort the entries. Raises `InvalidInput` if they cannot fit.

    The log is flat if no odometry, sighting or height leaves the plane z = 0.
    """
    notes, odometry = list(notes), sorted(entry for entry in entries if entry.sort == "odometry")
    if not odometry:
        fix = "a trail needs rows of time,x,y,yaw without a target, in this table or another"
        raise blame_file(path, f"no robot has odometry; {fix}")
    starts = {entry.robot: entry.time for entry in reversed(odometry)}
    ends = {entry.robot: entry.time for entry in odometry}
    if len(ends) > MAX_AGENTS:
        raise blame_file(path, f"the limit is {MAX_AGENTS:,} agents; split the log")
    _check_odometry(odometry)
    anchors = _collect_anchors(e for e in entries if e.sort == "position" and e.robot not in ends)
    measured = [entry for entry in entries if entry.sort != "odometry"]
    measured = [e for e in measured if e.sort != "position" or e.robot in ends]
    if (idle := [e for e in measured if _is_idle(e, ends)]) and len(idle) < len(measured):
        radios = list_names(sort_ids(end for e in idle for end in (e.robot, e.target)))
        notes.append(f"ranges between two fixed radios, or to oneself, are skipped: {radios}")
        measured = [entry for entry in measured if not _is_idle(entry, ends)]
    measured = [_give_to_robot(entry, ends) for entry in measured]
    kept = [e for e in measured if e.sort != "range" or e.numbers[0] > 0]  # 0 or -1: no answer
    if len(kept) < len(measured):
        notes.append(f"ranges of 0 or less are skipped: {len(measured) - len(kept):,}")
    if unset := sum(map(_is_unset, kept)):
        notes.append(f"positions of zeros are skipped, as those of GPS without a fix: {unset:,}")
        kept = [entry for entry in kept if not _is_unset(entry)]
    timely = {(e.path, e.robot) for e in kept if starts[e.robot] <= e.time <= ends[e.robot]}
    if stray := next((e for e in kept if (e.path, e.robot) not in timely), None):
        span = f"{starts[stray.robot]:.15g} to {ends[stray.robot]:.15g} s"
        cause = f"{quote_cell(stray.robot)} measures nothing here during its odometry, {span}"
        raise stray.blame(cause, "use one clock, and state its unit as in time_ms")
    early, late = min(ends, key=ends.__getitem__), max(starts, key=starts.__getitem__)
    if ends[early] < starts[late]:
        order = f"{quote_cell(early)} ends before that of {quote_cell(late)} starts"
        notes.append(f"the odometry of {order}; all robots need one clock")
    if landmarks := sort_ids({entry.target for entry in kept} - ends.keys() - {""}):
        notes.append(f"targets without odometry are fixed landmarks: {list_names(landmarks)}")
    flat = not any(map(_leaves_plane, entries))
    return TrailLog(sort_ids(ends), sorted([*odometry, *kept]), notes, flat=flat, anchors=anchors)


def _collect_anchors(positions: Iterable[Entry]) -> dict[str, Sequence[float]]:
    """Take the positions of ids without odometry as surveyed, and refuse one that moves."""
    anchors = dict[str, Sequence[float]]()
    for entry in positions:
        if anchors.setdefault(entry.robot, entry.numbers) != entry.numbers:
            cause = f"{quote_cell(entry.robot)} has no odometry, but its position changes"
            raise entry.blame(cause, "add its odometry, or give an anchor one position")
        try:
            check_entry(entry)
            inputs.check_target(entry.robot)
        except InvalidInput as error:
            raise entry.blame(str(error), "correct or remove the line") from None
    return anchors


def _check_odometry(odometry: Sequence[Entry]) -> None:
    """Refuse many poses that share their times: they mix robots, or the clock is too coarse."""
    clashes = [
        (first, second)
        for first, second in itertools.pairwise(odometry)
        if first[:2] == second[:2] and first.numbers[:3] != second.numbers[:3]
    ]
    if 10 * len(clashes) > len(odometry):  # a real clock repeats a time now and then
        first, second = clashes[0]
        file = "" if first.path == second.path else f" of {first.path}"
        cause = f"{quote_cell(first.robot)} has another pose at this time in line {first.line}"
        raise second.blame(cause + file, "name each pose's robot, and keep the times' decimals")


def _is_idle(entry: Entry, robots: Mapping[str, float]) -> bool:
    """Tell whether a range says nothing about a robot, as some in a matrix of all radios do."""
    has_robot = entry.robot in robots or entry.target in robots
    return entry.sort == "range" and (entry.robot == entry.target or not has_robot)


def _is_unset(entry: Entry) -> bool:
    return entry.sort == "position" and not any(entry.numbers)


def _give_to_robot(entry: Entry, robots: Mapping[str, float]) -> Entry:
    """Turn a fixed radio's range round, and refuse what no robot can have measured."""
    if entry.robot == entry.target:
        raise entry.blame(f"{quote_cell(entry.robot)} is its own target", "remove the line")
    if entry.robot in robots:
        return entry
    if entry.sort == "range" and entry.target in robots:
        return entry._replace(robot=entry.target, target=entry.robot)
    cause = f"{quote_cell(entry.robot)} has no odometry, unlike {list_names(sort_ids(robots))}"
    raise entry.blame(cause, "add its odometry, or correct its id")


def _leaves_plane(entry: Entry) -> bool:
    return entry.sort == "height" or (
        entry.sort in ("odometry", "sighting") and entry.numbers[2] != 0
    )
