"""Reads a recording's odometry, ranges and sightings as a log of trails, as `tmesh ros` would."""

import contextlib
import functools
import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.bags import robots
from tmesh.formats.bags.messages import ODOMETRY, POINT, RANGE, TRANSFORMS
from tmesh.formats.bags.radios import FAILED, OUT_OF_BOUNDS, RangeReader
from tmesh.formats.bags.recordings import ChannelMessages, Recordings
from tmesh.formats.bags.topics import list_streams, matches
from tmesh.formats.evidence import ReadOptions
from tmesh.formats.ids import sort_ids
from tmesh.formats.instants import MAX_ENTRIES
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.ros.ranges import match_template, read_distance
from tmesh.formats.ros.trails import TrailReader
from tmesh.formats.ros.transforms import TransformBuffer, read_point
from tmesh.formats.trails.log import Entry, TrailLog, build_log, check_entry
from tmesh.support.errors import InvalidInput

#: The children on `/tf` that `tmesh ros` takes for sightings.
_SEEN = "/seen/"

_OPTIONS = (
    "odometry",
    "ranges",
    "range_fields",
    "msg",
    "radios",
    "sightings",
    "heights",
    "agent_frame",
    "body_frame",
)

_INVALID = "invalid measurements"


def list_bag_options(options: ReadOptions) -> list[str]:
    """Return the given options that only trails from a bag take."""
    return [f"--{name.replace('_', '-')}" for name in _OPTIONS if getattr(options, name)]


def read_bag_trails(
    paths: Sequence[Path], options: ReadOptions, patterns: Sequence[str]
) -> TrailLog:
    """Read the topics that fit any of the `patterns`, or else all. Raises `InvalidInput`."""
    with contextlib.ExitStack() as stack:
        bags = Recordings(paths, stack)
        for pattern in patterns:
            if not any(matches(stream.channel.topic, pattern) for stream in bags.streams):
                raise _refuse_topics(bags, f"--topics {quote_cell(pattern)}", bags.streams)
        streams = [
            stream
            for stream in bags.streams
            if any(matches(stream.channel.topic, pattern) for pattern in patterns or ["*"])
        ]
        entries = _Collector(bags, streams, options).collect()
    return build_log(bags.path, entries, bags.list_notes())


class _Collector:
    def __init__(
        self, bags: Recordings, streams: Sequence[ChannelMessages], options: ReadOptions
    ) -> None:
        self._bags, self._options = bags, options
        self._odometry = _choose_streams(bags, streams, ODOMETRY, "--odometry", options.odometry)
        if options.agent_frame and not options.odometry:
            self._odometry = []
        self._heights = _choose_streams(
            bags, streams, RANGE, "--heights", options.heights, "*/height"
        )
        self._positions = _choose_streams(bags, streams, POINT, "", (), "*/position")
        self._ranges = RangeReader(bags, [s for s in streams if s not in self._heights], options)
        transforms = [stream for stream in streams if stream.channel.type == TRANSFORMS]
        self._trees = [s for s in transforms if s.is_static or s.channel.topic.endswith("tf")]
        self._detectors = [stream for stream in transforms if stream not in self._trees]
        self._chosen = [
            *self._odometry,
            *self._ranges.streams,
            *self._heights,
            *self._positions,
            *transforms,
        ]
        bags.choose(self._chosen)
        #: The parent of each frame, and the static transforms, on each stream of TF.
        self._parents = {stream: dict[str, str]() for stream in self._trees}
        self._static = defaultdict[ChannelMessages, dict[str, Any]](dict)
        self._survey_trees()
        self._swarm = self._find_robots()
        self._buffers = defaultdict[ChannelMessages, list[TransformBuffer]](list)
        self._readers = self._build_readers()
        self._find_observer = functools.cache(self._search_observer)
        self._entries: dict[Any, Entry] = {}

    def collect(self) -> list[Entry]:
        """Read all messages, and return the measurements that lie within their robots' odometry."""
        bags, taken = self._bags, -math.inf
        owners = {s: name for name, robot in self._swarm.robots.items() for s in robot.streams}
        places = {*self._heights, *self._positions}
        for stream, recorded, message in bags.read(s for s in self._chosen if not s.is_static):
            for part in message.transforms if stream.channel.type == TRANSFORMS else [message]:
                time = bags.find_time(recorded, part) / 1e6
                try:
                    if stream in owners:
                        self._add_odometry(owners[stream], time, part)
                    elif stream.channel.type == TRANSFORMS:
                        self._add_transform(stream, time, part)
                    elif stream in places:
                        self._add_place(stream, time, part)
                    else:
                        self._ranges.add(stream, time, part)
                except InvalidInput as error:
                    bags.add_failure(_INVALID, f"on {stream.channel.topic} at {time} s", error)
                if abs(recorded - taken) > 10**9:
                    self._take(time)
                    taken = recorded
        self._take(math.inf)
        sorts = {
            "sightings": self._detectors,
            "heights": self._heights,
            "positions": self._positions,
        }
        for sort in filter(sorts.get, sorts):
            bags.add_note(f"{sort} are read from {list_streams(sorts[sort])}")
        for entry in self._ranges.list_entries(self._swarm):
            self._keep(entry)
        return self._keep_timely(self._entries.values())

    def _survey_trees(self) -> None:
        for stream, _, message in self._bags.read(self._trees, counts_failures=False):
            for each in message.transforms:
                child = each.child_frame_id.removeprefix("/")
                self._parents[stream][child] = each.header.frame_id.removeprefix("/")
                if stream.is_static:
                    self._static[stream][child] = each

    def _find_robots(self) -> robots.RecordedRobots:
        bags, options = self._bags, self._options
        if self._odometry:
            swarm = robots.find_by_topics(
                bags, self._odometry, options.odometry, options.body_frame
            )
            source = list_streams(self._odometry)
        else:
            swarm = robots.find_by_frames(
                bags, self._parents, options.agent_frame, options.body_frame
            )
            source = f"TF, below {list_names(sort_ids(r.odom for r in swarm.robots.values()))}"
        if not swarm.robots:
            tops = sort_ids(parent for own in self._parents.values() for parent in own.values())
            fix = f"name its frame with --agent-frame, among {list_names(tops)}"
            raise bags.blame(f"no robot has odometry; {fix if tops else 'record Odometry or TF'}")
        bags.add_note(f"the robots {list_names(sort_ids(swarm.robots))} have odometry on {source}")
        frames = {frame for robot in swarm.robots.values() for frame in (robot.odom, robot.body)}
        frames |= {parent for own in self._parents.values() for parent in own.values()}
        moving = {child for s, own in self._parents.items() if not s.is_static for child in own}
        if others := sort_ids(frame for frame in moving - frames if not self._name_target(frame)):
            fix = "--sightings reads them as targets"
            bags.add_note(f"moving frames that are not read: {list_names(others)}; {fix}")
        return swarm

    def _build_readers(self) -> dict[str, TrailReader]:
        """Give each robot the TF of its recordings, except that in other robots' namespaces."""
        owners = {s: self._swarm.find_owner(s.channel.topic) for s in self._trees}
        buffers, readers = dict[tuple[ChannelMessages, ...], TransformBuffer](), {}
        for name, robot in self._swarm.robots.items():
            trees = [
                s for s in owners if owners[s] in (None, name) and s.recording in robot.recordings
            ]
            own_files = {stream.path for stream in robot.streams}  # whose static transforms win
            seen = tuple(sorted(trees, key=lambda stream: stream.path in own_files))
            if seen not in buffers:
                buffers[seen] = TransformBuffer()
                for stream in seen:
                    self._buffers[stream].append(buffers[seen])
                    for stamped in self._static[stream].values():
                        buffers[seen].add(stamped, is_static=True)
            warn = functools.partial(self._bags.add_failure, _INVALID, f"of {name}")
            uses_tf = not robot.streams
            readers[name] = TrailReader(
                robot.odom, robot.body, buffers[seen], warn, uses_tf=uses_tf
            )
        return readers

    def _add_odometry(self, name: str, time: float, message: Any) -> None:
        first, frame = self._swarm.robots[name].odom, message.header.frame_id
        if first and frame and frame != first:  # as if several robots publish on one topic
            raise InvalidInput(f"its frame is {quote_cell(frame)}, not {quote_cell(first)}")
        self._readers[name].add_odometry(time, message)

    def _add_place(self, stream: ChannelMessages, time: float, message: Any) -> None:
        topic, path = stream.channel.topic, self._bags.path
        if not (name := self._swarm.find_owner(topic, stream.recording)):
            raise InvalidInput("no robot's name is in the topic")
        if stream.channel.type == POINT:
            self._keep(Entry(time, name, "position", "", (*read_point(message.point),), path, 0))
        elif (metres := read_distance(message, message.range)) is not None:
            self._keep(Entry(time, name, "height", "", (metres,), path, 0))
        else:
            self._bags.add_failure(FAILED, f"on {topic} at {time} s", OUT_OF_BOUNDS)

    def _add_transform(self, stream: ChannelMessages, time: float, stamped: Any) -> None:
        target = stamped.child_frame_id.removeprefix("/")
        if stream in self._parents and not (target := self._name_target(target)):
            for buffer in self._buffers[stream]:
                buffer.add(stamped, time=time)
            return
        sensor = stamped.header.frame_id.removeprefix("/")
        if not (observer := self._find_observer(stream, sensor)):
            raise InvalidInput(f"the frame {quote_cell(sensor)} is below no robot's body")
        self._readers[observer].add_sighting(
            time, self._swarm.find_named(target) or target, stamped
        )

    def _name_target(self, child: str) -> str:
        """Return the target that a child on `/tf` stands for, or "" if it is no sighting."""
        if any(matches(child, pattern) for pattern in self._options.sightings):
            return child
        return child.partition(_SEEN)[2]

    def _search_observer(self, stream: ChannelMessages, frame: str) -> str | None:
        """Return the robot whose body lies above a sensor's frame, or else that has the topic."""
        parents = {c: p for own in self._parents.values() for c, p in own.items()}
        line = [frame]
        while line[-1] in parents and parents[line[-1]] not in line:
            line.append(parents[line[-1]])
        swarm = self._swarm
        carriers = [*filter(None, map(swarm.find_named, line)), swarm.find_owner(frame)]
        return carriers[0] or swarm.find_owner(stream.channel.topic, stream.recording)

    def _take(self, now: float) -> None:
        for name, reader in self._readers.items():
            for time, sort, target, numbers in reader.take(now):
                self._keep(Entry(time, name, sort, target, numbers, self._bags.path, 0))

    def _keep(self, entry: Entry) -> None:
        """Keep a valid measurement once, although several bags may have recorded it."""
        try:
            check_entry(entry)
        except InvalidInput as error:
            self._bags.add_failure(_INVALID, f"of {entry.robot} at {entry.time} s", error)
        else:
            self._entries.setdefault(entry[:4], entry)
        if len(self._entries) > MAX_ENTRIES:
            cause = f"the limit is {MAX_ENTRIES:,} measurements"
            raise self._bags.blame(f"{cause}; give fewer files or --topics")

    def _keep_timely(self, entries: Iterable[Entry]) -> list[Entry]:
        times = defaultdict[str, list[float]](list)
        for entry in entries:
            if entry.sort == "odometry":
                times[entry.robot].append(entry.time)
        if not times:
            fix = "" if self._odometry else "; check --agent-frame and --body-frame"
            raise self._bags.blame(f"no robot has valid odometry{fix}")
        if idle := sort_ids(self._readers.keys() - times.keys()):
            self._bags.add_note(f"robots without valid odometry are left out: {list_names(idle)}")
        spans = {name: (min(own), max(own)) for name, own in times.items()}
        kept = [e for e in entries if e.robot not in idle and e.target not in idle]
        measured = [entry for entry in kept if entry.sort != "odometry"]
        timely = {e.robot for e in measured if spans[e.robot][0] <= e.time <= spans[e.robot][1]}
        if stray := sort_ids({entry.robot for entry in measured} - timely):
            self._bags.add_note(f"robots measure only outside their odometry: {list_names(stray)}")
        if not any(entry.target for entry in measured):
            self._bags.add_note("no robot has ranges or sightings; see --ranges and --sightings")
        return [entry for entry in kept if entry.sort == "odometry" or entry.robot not in stray]


def _choose_streams(
    bags: Recordings,
    streams: Sequence[ChannelMessages],
    message_type: str,
    option: str,
    templates: Sequence[str],
    default: str = "*",
) -> list[ChannelMessages]:
    """Return the streams of a type that fit an option's `templates`, or else the `default`."""
    present = [stream for stream in streams if stream.channel.type == message_type]
    chosen = [] if templates else [s for s in present if matches(s.channel.topic, default)]
    for template in templates:
        fitting = [s for s in present if match_template(template, s.channel.topic) is not None]
        if not fitting:
            raise _refuse_topics(bags, f"{option} {quote_cell(template)}", present)
        chosen += fitting
    return [*dict.fromkeys(chosen)]


def _refuse_topics(
    bags: Recordings, option: str, streams: Sequence[ChannelMessages]
) -> InvalidInput:
    fix = f"choose among {list_streams(streams)}" if streams else "leave it out"
    return bags.blame(f"no topic fits {option}; {fix}")
