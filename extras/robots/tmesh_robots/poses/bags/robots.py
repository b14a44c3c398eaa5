"""Finds a recording's robots by their odometry, and tells which topics and frames are whose."""

import contextlib
import itertools
import statistics
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.files import strip_endings
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.bags.topics import list_streams
from tmesh_robots.poses.bags.transforms import name_tree
from tmesh_robots.poses.topics.axes import MARK
from tmesh_robots.poses.topics.ranges import match_template
from tmesh_robots.poses.topics.transforms import read_frame

#: The frames of odometry in REP 105, alone or after a robot's name.
_ODOM_FRAMES = ("odom", "{}/odom", "{}_odom")


@dataclass
class Robot:
    """A source of odometry."""

    name: str
    #: The parts of a topic or a frame that hold the name, such as ``uav2`` for the name ``2``.
    label: str
    odom: str
    body: str
    #: Its messages of odometry. Without any, TF has its odometry.
    streams: list[ChannelMessages] = field(default_factory=list)
    recordings: set[str] = field(default_factory=set)


class RecordedRobots:
    """The robots of a recording, in the order of their discovery."""

    def __init__(self, robots: Iterable[Robot]) -> None:
        self.robots = {robot.name: robot for robot in robots}
        aliases = defaultdict[str, set[str]](set)
        for name, robot in self.robots.items():  # `tmesh ros` calls agent 3 both 3 and robot3
            for alias in (robot.label, robot.body, f"robot{name}", name.removeprefix("robot")):
                aliases[alias].add(name)
        self._aliases = {alias: min(names) for alias, names in aliases.items() if len(names) == 1}
        self._aliases |= {name: name for name in self.robots}

    def find_named(self, name: str) -> str | None:
        """Return the robot that has this name, or this frame as its body."""
        return self._aliases.get(name.removeprefix("/"))

    def find_owner(self, path: str, recording: str | None = None) -> str | None:
        """Return the robot whose label is in a topic or a frame, or else a recording's only one."""
        robots = self.robots.values()
        places = [(f"/{path}/".find(f"/{r.label}/"), r.name) for r in robots if r.label]
        if found := [place for place in places if place[0] >= 0]:
            return min(found)[1]
        present = [robot.name for robot in robots if recording in robot.recordings]
        return present[0] if len(present) == 1 else None


def find_by_topics(
    bags: Recordings,
    streams: Sequence[ChannelMessages],
    templates: Sequence[str],
    body_frame: str | None,
    frames: Container[str],
) -> RecordedRobots:
    """Take each topic of odometry for a robot. Its name is a template's {}, or its namespace.

    If the odometry names no body, that is the robot's ``base_link`` among the `frames` of TF.
    """
    topics = sorted({stream.channel.topic for stream in streams})
    labels = _find_differences(topics)
    names = dict(labels)
    for topic in topics:
        for template in templates:
            if hole := match_template(template, topic):
                names[topic], labels[topic] = hole[0], _fill_part(template, hole[0])
    sources = {
        (stream.recording, names[stream.channel.topic], stream.channel.topic) for stream in streams
    }
    if templates:
        is_ambiguous = len({source[:2] for source in sources}) < len(sources)
    else:
        spaces = [f"{topic.lstrip('/').rpartition('/')[0]}/".lstrip("/") for topic in topics]
        is_ambiguous = len({topic.rpartition("/")[2] for topic in topics}) > 1 or any(
            a != b and b.startswith(a) for a in spaces for b in spaces
        )
    if is_ambiguous:
        listed = list_streams(streams)
        fix = f"choose one for each robot, as in --odometry '{suggest_template(topics)}'"
        raise bags.blame(f"a robot may have several topics of odometry among {listed}; {fix}")
    robots = []
    for stream in streams:
        topic, odom, body = stream.channel.topic, "", ""
        with contextlib.suppress(InvalidInput):
            first = stream.decode(stream.ends[0][1])
            odom, body = read_frame(first), getattr(first, "child_frame_id", "").removeprefix("/")
        if body_frame:
            body = body_frame.replace("{}", names[topic])
        elif body in ("", odom):
            body = own if (own := f"{labels[topic]}/base_link") in frames else "base_link"
        robots.append(Robot(names[topic], labels[topic], odom, body, [stream], {stream.recording}))
    return _merge(bags, robots)


def find_by_frames(
    bags: Recordings,
    parents: Mapping[ChannelMessages, Mapping[str, str]],
    agent_frame: str | None,
    body_frame: str | None,
) -> RecordedRobots:
    """Take each frame of odometry for a robot, given the parent of each frame on each stream."""
    robots, known = [], {frame for own in parents.values() for frame in own}
    for stream, own in parents.items():
        space = name_tree(stream).removeprefix(f"{stream.recording}:").rstrip("/")
        for child, odom in own.items() if not stream.is_static else ():
            for template, hole in match_odometry(odom, agent_frame):
                name, label = (hole[0], _fill_part(template, hole[0])) if hole else (space, space)
                usual = MARK.sub("", odom).removesuffix("odom") + "base_link"
                body = (body_frame or (usual if usual in known else child)).replace("{}", name)
                robots.append(Robot(name, label, odom, body, [], {stream.recording}))
    return _merge(bags, sorted(robots, key=lambda robot: bool(MARK.search(robot.odom))))


def match_odometry(frame: str, agent_frame: str | None) -> list[tuple[str, tuple[str, ...]]]:
    """Return the templates of odometry that a frame fits, each with the text at its {}."""
    templates, name = ([agent_frame], frame) if agent_frame else (_ODOM_FRAMES, MARK.sub("", frame))
    return [(each, hole) for each in templates if (hole := match_template(each, name)) is not None]


def _merge(bags: Recordings, robots: Sequence[Robot]) -> RecordedRobots:
    """Join the sources of one name. If each recording has one, they are named after those."""
    held = {(recording, robot.name) for robot in robots for recording in robot.recordings}
    recordings = {recording for recording, _ in held}
    is_own = len(held) == len(recordings) > len({name for _, name in held})
    stems = {each: str(Path(each).parent / strip_endings(Path(each))) for each in recordings}
    own_names = _find_differences(sorted(stems.values())) if is_own else {}
    if is_own and len(own_names) < len(recordings):
        stems, own_names = {each: each for each in recordings}, {each: each for each in recordings}
    merged: dict[str, Robot] = {}
    for robot in robots:
        if is_own:
            robot.name = robot.label = own_names[stems[min(robot.recordings)]]
        robot.name = robot.name or strip_endings(bags.path.absolute())
        if (first := merged.setdefault(robot.name, robot)) is not robot:
            first.streams += robot.streams
            first.recordings |= robot.recordings
    return RecordedRobots(merged.values())


def _find_differences(paths: Sequence[str]) -> dict[str, str]:
    """Drop the parts with which all paths start and end. A single one keeps its first namespace."""
    parts = [path.strip("/").split("/") for path in paths]
    if len(paths) == 1:
        return {paths[0]: parts[0][0] if parts[0][1:] else ""}
    shortest = min(map(len, parts))
    end = min(_count_common([each[::-1] for each in parts]), shortest - 1)
    start = min(_count_common(parts), shortest - 1 - end)
    return {
        p: "/".join(each[start : len(each) - end]) for p, each in zip(paths, parts, strict=True)
    }


def _count_common(rows: Sequence[Sequence[str]]) -> int:
    columns = zip(*rows, strict=False)
    return len([*itertools.takewhile(lambda column: len(set(column)) == 1, columns)])


def suggest_template(topics: Sequence[str]) -> str:
    """Return the template that most topics fit. Its {} replaces a namespace, if one is needed."""
    templates = []
    for topic in topics:
        parts = topic.strip("/").split("/")
        holes = ([*parts[:n], "{}", *parts[n + 1 :]] for n in range(len(parts) - 1))
        templates += [topic, *("/" + "/".join(each) for each in holes)]
    return statistics.mode(templates)


def _fill_part(template: str, name: str) -> str:
    return next(part for part in template.split("/") if "{}" in part).replace("{}", name)
