"""Reads a recording's odometry, ranges and sightings as a log of trails, as `tmesh ros` would."""

import contextlib
import functools
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from tmesh.formats.evidence.questions import ReadOptions
from tmesh.formats.instants import MAX_ENTRIES
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.tables.ids import sort_ids
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags import robots
from tmesh_robots.poses.bags.messages import ODOMETRY, POINT, POSES, PX4_ODOMETRY, RANGE, TRANSFORMS
from tmesh_robots.poses.bags.radios import RangeReader
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.bags.topics import choose_streams, list_streams, matches
from tmesh_robots.poses.logs.assembly import build_log
from tmesh_robots.poses.logs.entries import INVALID, Entry
from tmesh_robots.poses.logs.log import NORTH_EAST_DOWN, TrailLog
from tmesh_robots.poses.topics.axes import is_named_down
from tmesh_robots.poses.topics.trails import TrailReader
from tmesh_robots.poses.topics.transforms import TransformBuffer, read_frame

#: The children on `/tf` that `tmesh ros` takes for sightings.
_SEEN = "/seen/"

_POSES = (*POSES, PX4_ODOMETRY)

_OPTIONS = (
    "odometry",
    "ranges",
    "range_fields",
    "msg",
    "sightings",
    "heights",
    "agent_frame",
    "body_frame",
)


def list_bag_options(options: ReadOptions) -> list[str]:
    """Return the given options that only trails from a bag take."""
    return [f"--{name.replace('_', '-')}" for name in _OPTIONS if getattr(options, name)]


def read_bag_trails(
    paths: Sequence[Path], patterns: Sequence[str], options: ReadOptions, anchors: Collection[str]
) -> TrailLog:
    """Read the topics that fit any of the `patterns`, or else all. Raises `InvalidInput`."""
    with contextlib.ExitStack() as stack:
        bags = Recordings(paths, stack)
        for pattern in patterns:
            if not any(matches(stream.channel.topic, pattern) for stream in bags.streams):
                fix = f"choose among {list_streams(bags.streams)}"
                raise bags.blame(f"no topic fits --topics {quote_cell(pattern)}; {fix}")
        streams = [
            stream
            for stream in bags.streams
            if any(matches(stream.channel.topic, pattern) for pattern in patterns or ["*"])
        ]
        return _Collector(bags, streams, options).collect(anchors)


class _Collector:
    def __init__(
        self, bags: Recordings, streams: Sequence[ChannelMessages], options: ReadOptions
    ) -> None:
        self._bags, self._options = bags, options

        def select(message_type: str, pattern: str) -> list[ChannelMessages]:
            return [
                s
                for s in streams
                if s.channel.type == message_type and matches(s.channel.topic, pattern)
            ]

        choose = functools.partial(choose_streams, bags, streams)
        self._odometry = choose("--odometry", options.odometry, [[ODOMETRY], _POSES])
        for stream in self._odometry:
            if stream.channel.type == PX4_ODOMETRY:
                bags.define(stream, options.msg)
                bags.add_note("PX4's odometry is turned so that z points up, as in east-north-up")
        if not (options.odometry or options.agent_frame):
            self._odometry = select(ODOMETRY, "*")
        self._heights = choose("--heights", options.heights, [[RANGE]]) or select(RANGE, "*/height")
        self._positions = select(POINT, "*/position")
        self._ranges = RangeReader(bags, [s for s in streams if s not in self._heights], options)
        transforms = select(TRANSFORMS, "*")
        self._trees = [s for s in transforms if s.is_static or s.channel.topic.endswith("tf")]
        self._detectors = [stream for stream in transforms if stream not in self._trees]
        self._chosen = self._odometry + self._ranges.streams + self._heights + self._positions
        self._chosen += transforms
        bags.choose(self._chosen, finds_steps=True)
        #: On each stream of TF: each frame's parent, and its static or first transform with a time.
        self._parents = {stream: dict[str, str]() for stream in self._trees}
        self._seeds = defaultdict[ChannelMessages, dict[str, tuple[float, Any]]](dict)
        #: The frames that change their parent, or that are both static and moving.
        self._relinked = self._survey_trees()
        self._swarm = self._find_robots()
        self._buffers = defaultdict[ChannelMessages, list[TransformBuffer]](list)
        self._readers = self._build_readers()
        self._find_observer = functools.cache(self._search_observer)
        self._entries: dict[Any, Entry] = {}
        self._worlds = set[str]()  # the frames of positions

    def collect(self, anchors: Collection[str]) -> TrailLog:
        """Read all messages. `anchors` are the ids of the surveyed anchors."""
        bags = self._bags
        self._read_messages()
        for reader in self._readers.values():
            self._keep(reader.take_heights(math.inf))
            for note in reader.list_notes():
                bags.add_note(note)
        sorts = {
            "sightings": self._detectors,
            "heights": self._heights,
            "positions": self._positions,
        }
        for sort in filter(sorts.get, sorts):
            bags.add_note(f"{sort} are read from {list_streams(sorts[sort])}")
        if len(self._worlds) > 1:
            bags.add_note(f"the frames {list_names(sorted(self._worlds))} are taken to be the same")
        self._keep(self._ranges.list_entries(self._swarm, anchors))
        active = {entry.robot for entry in self._entries.values() if entry.sort == "odometry"}
        if not active:
            fix = "" if self._odometry else "; check --agent-frame and --body-frame"
            raise bags.blame(f"no robot has valid odometry{fix}")
        if idle := sort_ids(self._readers.keys() - active):
            bags.add_note(f"robots without valid odometry are left out: {list_names(idle)}")
        entries = [
            e for e in self._entries.values() if e.robot not in idle and e.target not in idle
        ]
        if not any(entry.target for entry in entries):
            bags.add_note("no robot has ranges or sightings; see --ranges and --sightings")
        antennas = self._locate_antennas() if self._options.antenna is None else {}
        log = build_log(bags.path, entries, bags.list_notes(), bags.skips)
        has_px4 = any(stream.channel.type == PX4_ODOMETRY for stream in self._odometry)
        turned = {robot: own for robot, own in self._readers.items() if own.odom_axes[2, 2] < 0}
        named = {r for r, own in turned.items() if is_named_down(own.odom, own.body, own.body_axes)}
        log = replace(log, units={"axes": NORTH_EAST_DOWN} if turned or has_px4 else {})
        is_stated = has_px4 or self._options.axes
        return replace(log, antennas=antennas, guessed_down=set() if is_stated else named)

    def _read_messages(self) -> None:
        bags, taken, last = self._bags, -math.inf, -math.inf
        owners = {s: name for name, robot in self._swarm.robots.items() for s in robot.streams}
        places = {*self._heights, *self._positions}
        links: dict[str, tuple[bool, str]] = {}
        for stream, recorded, message in bags.read(self._chosen):
            for part in stream.split(message):
                child = part.child_frame_id.removeprefix("/") if stream in self._parents else ""
                if child in self._relinked:
                    if links.get(child) != (link := (stream.is_static, read_frame(part))):
                        self._take(last)  # the odometry up to here may need the former link
                    links[child] = link
                if stream.is_static:  # the buffers have it from the start, unless it was replaced
                    for buffer in self._buffers[stream] if child in self._relinked else ():
                        buffer.add(part, is_static=True)
                    continue
                time = bags.find_time(stream, recorded, part) / 1e6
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
                    bags.skips.add(INVALID, f"on {stream.channel.topic} at {time} s", error)
                if abs(recorded - taken) > 10**9:
                    self._take(min(time, last))  # one wild stamp must not advance the clock
                    taken = recorded
                last = time
        self._take(math.inf)

    def _survey_trees(self) -> set[str]:
        links = defaultdict[tuple[str, str, str], set[tuple[bool, str]]](set)
        is_odom = functools.cache(lambda f: robots.match_odometry(f, self._options.agent_frame))
        for stream, recorded, message in self._bags.read(self._trees, counts_failures=False):
            parents, space = self._parents[stream], stream.channel.topic.rpartition("/")[0]
            for each in message.transforms:
                if (child := each.child_frame_id.removeprefix("/")) and read_frame(each):
                    links[stream.recording, space, child].add((stream.is_static, read_frame(each)))
                    if is_odom(read_frame(each)) or not is_odom(parents.get(child, "")):
                        parents[child] = read_frame(each)
                    if stream.is_static or not (
                        child in self._seeds[stream] or self._name_target(child)
                    ):
                        time = self._bags.find_time(stream, recorded, each) / 1e6
                        self._seeds[stream][child] = time, each
        changing = (key[-1] for key, own in links.items() if len(own) > 1 and not min(own)[0])
        if relinked := {child for child in changing if not self._name_target(child)}:
            cause = f"the frames {list_names(sort_ids(relinked))} have several links in TF"
            self._bags.add_note(f"{cause}; as in tf2, each transform replaces the earlier ones")
        return relinked

    def _find_robots(self) -> robots.RecordedRobots:
        bags, options = self._bags, self._options
        tops = {parent for own in self._parents.values() for parent in own.values()}
        if self._odometry:
            swarm = robots.find_by_topics(
                bags, self._odometry, options.odometry, options.body_frame, tops
            )
            source = list_streams(self._odometry)
        else:
            swarm = robots.find_by_frames(
                bags, self._parents, options.agent_frame, options.body_frame
            )
            source = f"TF, below {list_names(sort_ids(r.odom for r in swarm.robots.values()))}"
        if not swarm.robots:
            fixes = [
                f"name its frame with --agent-frame, among {list_names(sort_ids(tops))}"
            ] * bool(tops)
            if poses := sorted({s.channel.topic for s in bags.streams if s.channel.type in _POSES}):
                fixes.append(
                    f"take it from poses with --odometry '{robots.suggest_template(poses)}'"
                )
            raise bags.blame(
                f"no robot has odometry; {', or '.join(fixes) or 'record Odometry or TF'}"
            )
        bags.add_note(f"the robots {list_names(sort_ids(swarm.robots))} have odometry on {source}")
        frames = {frame for robot in swarm.robots.values() for frame in (robot.odom, robot.body)}
        frames |= tops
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
                    for time, stamped in self._seeds[stream].values():
                        buffers[seen].add(stamped, is_static=stream.is_static, time=time)
            warn = functools.partial(self._bags.skips.add, INVALID, f"of {name}")
            uses_tf, axes = not robot.streams, self._options.axes
            readers[name] = TrailReader(
                name, robot.odom, robot.body, buffers[seen], warn, uses_tf=uses_tf, axes=axes
            )
        return readers

    def _add_odometry(self, name: str, time: float, message: Any) -> None:
        first, frame = self._swarm.robots[name].odom, read_frame(message)
        if first and frame and frame != first:  # as if several robots publish on one topic
            raise InvalidInput(f"its frame is {quote_cell(frame)}, not {quote_cell(first)}")
        self._readers[name].add_odometry(time, message)

    def _add_place(self, stream: ChannelMessages, time: float, message: Any) -> None:
        if not (name := self._swarm.find_owner(stream.channel.topic, stream.recording)):
            raise InvalidInput("no robot's name is in the topic")
        if stream.channel.type == POINT:
            self._worlds.add(read_frame(message))
            self._readers[name].add_position(time, message)
        else:
            self._readers[name].add_height(time, message)

    def _add_transform(self, stream: ChannelMessages, time: float, stamped: Any) -> None:
        target = stamped.child_frame_id.removeprefix("/")
        if stream in self._parents and not (target := self._name_target(target)):
            for buffer in self._buffers[stream]:
                buffer.add(stamped, time=time)
            return
        sensor = read_frame(stamped)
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
        for reader in self._readers.values():
            self._keep(reader.take(now))

    def _keep(self, entries: Iterable[Entry]) -> None:
        """Keep each measurement once, although several bags may have recorded it."""
        for entry in entries:
            self._entries.setdefault(entry[:4], entry._replace(path=self._bags.path))
        if len(self._entries) > MAX_ENTRIES:
            cause = f"the limit is {MAX_ENTRIES:,} measurements"
            raise self._bags.blame(f"{cause}; give fewer files or --topics")

    def _locate_antennas(self) -> dict[str, Sequence[float]]:
        """Find each robot's antenna in TF. A robot that only answers has the others' frames."""
        frames, antennas = self._ranges.frames, dict[str, Sequence[float]]()
        for name, reader in self._readers.items():
            for frame in frames.get(name) or set[str]().union(*frames.values()):
                reader.add_antenna(frame)
            if antenna := reader.locate_antenna():
                antennas[name] = antenna
        if antennas:
            mounts = [f"{name} at {x:g},{y:g},{z:g}" for name, (x, y, z) in antennas.items()]
            self._bags.add_note(
                f"TF gives the antennas of {list_names(mounts)}; --antenna overrides that"
            )
        return antennas
