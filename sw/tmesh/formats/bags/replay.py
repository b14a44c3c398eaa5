"""Collects each robot's evidence for each instant of a recording."""

import contextlib
import itertools
import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from scipy.spatial.transform import RigidTransform

from tmesh.formats.bags import messages
from tmesh.formats.bags.files import BagFile, list_recordings
from tmesh.formats.bags.topics import Topic, choose_topics, list_topics
from tmesh.formats.evidence import EvidenceTable, ReadOptions
from tmesh.formats.ids import sort_ids
from tmesh.formats.instants import TIME, check_size, find_instant, format_instant
from tmesh.formats.longitudes import unwrap_longitudes
from tmesh.formats.messages import blame_file, list_names, quote_cell
from tmesh.formats.numbers import is_unit_length
from tmesh.fusion import Evidence, Frames, Point, Sightings
from tmesh.support.errors import InvalidInput
from tmesh.support.text import escape_controls

#: Nanoseconds by which the delays from stamp to recording may differ, if the stamps share a clock.
_CLOCK_SLACK = 10**9


class _Source(NamedTuple):
    """A file, its chosen connections, and the text before their topics in the agents' ids."""

    file: BagFile
    connections: Sequence[Any]
    prefix: str


#: The fields that are nearest to an instant, by agent and target. Only a transform has a target.
_Samples = dict[tuple[str, str], Any]


def read_bags(
    paths: Sequence[Path], options: ReadOptions, period: int, patterns: Sequence[str]
) -> list[EvidenceTable]:
    """Return a question for each instant, with the agents that have a message near it.

    `period` is in microseconds, and `patterns` choose topics. Raises `InvalidInput`.
    """
    with contextlib.ExitStack() as stack:
        recordings = {
            name: [BagFile(file, stack) for file in files]
            for path in paths
            for name, files in list_recordings(path).items()
        }
        replay = _Replay(paths[0], options, period)
        instants = replay.sample(replay.choose_sources(recordings, patterns))
    return replay.build_questions(instants)


class _Replay:
    def __init__(self, path: Path, options: ReadOptions, period: int) -> None:
        self._path, self._options, self._period = path, options, period
        self._kind, self._titles = "", ["x", "y", "z"]
        self._notes: list[str] = []
        self._failures: list[str] = []

    def choose_sources(
        self, recordings: Mapping[Path, Sequence[BagFile]], patterns: Sequence[str]
    ) -> list[_Source]:
        counts = Counter[Topic]()
        for file in itertools.chain(*recordings.values()):
            for each in file.connections:
                counts[each.topic, each.msgtype] += each.msgcount
        try:
            self._kind, topics = choose_topics(counts, patterns, self._options.kind)
        except InvalidInput as error:
            raise blame_file(self._path, str(error)) from None
        advice = "" if patterns and self._options.kind else "; --kind and --topics choose others"
        self._notes.append(f"the kind {self._kind} is read from {list_topics(topics)}{advice}")
        if topics[0][1] == messages.FIX:
            self._titles = ["latitude", "longitude", "altitude"]
        chosen = set(topics)
        sources = [
            _Source(file, connections, f"{name}:")
            for name, files in recordings.items()
            for file in files
            if (connections := [c for c in file.connections if (c.topic, c.msgtype) in chosen])
        ]
        pairs = itertools.combinations(sources, 2)
        if topics[0][1] != messages.TRANSFORMS and any(itertools.starmap(_are_rivals, pairs)):
            self._notes.append("bags have the same topics at the same time, so each is a robot")
            return sources
        return [source._replace(prefix="") for source in sources]

    def sample(self, sources: Sequence[_Source]) -> dict[int, _Samples]:
        """Return the samples of each instant."""
        expected = sum(
            min(count, (file.end - file.start) // (1000 * self._period))
            for file, connections, _ in sources
            for count in _count_messages(connections)
        )
        check_size(self._path, samples=expected)
        if (lag := _measure_lag(sources)) is None:
            self._notes.append("times are the recorder's, as the messages' stamps share no clock")
        nearest: dict[tuple[int, str, str], tuple[int, Any]] = {}
        frames = set[str]()
        for source in sources:
            for recorded, header, agent, target, field in self._read_fields(source, frames):
                time = recorded if lag is None else _read_stamp(header) or recorded - lag
                instant, distance = find_instant((time + 500) // 1000, self._period)
                key = instant, agent, target
                if key not in nearest or distance < nearest[key][0]:
                    nearest[key] = distance, field
                    check_size(self._path, samples=len(nearest))
        if len(frames) > 1:
            self._notes.append(f"the frames {list_names(sorted(frames))} are taken to be the same")
        instants: dict[int, _Samples] = defaultdict(dict)
        for (instant, agent, target), (_, field) in nearest.items():
            instants[instant][agent, target] = field
        return dict(sorted(instants.items()))

    def _read_fields(
        self, source: _Source, frames: set[str]
    ) -> Iterator[tuple[int, Any, str, str, Any]]:
        """Yield the time, header, agent, target and field of each message or transform."""
        for connection, time, message in source.file.read_messages(source.connections):
            if connection.msgtype == messages.TRANSFORMS:
                for each in message.transforms:
                    ends = each.header.frame_id.lstrip("/"), each.child_frame_id.lstrip("/")
                    parts = each.transform.translation, each.transform.rotation
                    yield time, each.header, *ends, [*map(messages.list_components, parts)]
                continue
            header = getattr(message, "header", None)
            if header and connection.msgtype not in (messages.FIX, messages.IMU):
                frames.add(header.frame_id.lstrip("/"))  # those two name their sensor instead
            field = messages.extract_field(message, connection.msgtype, self._kind)
            yield time, header, source.prefix + connection.topic, "", field

    def build_questions(self, instants: Mapping[int, _Samples]) -> list[EvidenceTable]:
        if not instants:
            raise blame_file(
                self._path, "the topics hold no transforms; choose others with --topics"
            )
        observers = {agent for samples in instants.values() for agent, _ in samples}
        check_size(self._path, entries=len(instants) * len(observers))
        if self._titles[0] == "latitude":
            fixes = (fix for samples in instants.values() for fix in samples.values() if fix)
            self._titles = self._titles[: 2 + any(math.isfinite(fix[2]) for fix in fixes)]
        oriented = self._find_oriented(instants, observers) if self._kind == "map" else set()
        questions = []
        for instant, samples in instants.items():
            time = format_instant(instant)
            if self._kind in ("map", "frames"):
                reports = self._convert_transforms(samples, observers, oriented, time)
            else:
                reports = self._convert_fields(samples, time)
            names, evidence = list(reports), list(reports.values())
            question = self._kind, names, evidence, self._titles, {TIME: time}, 0, self._notes
            questions.append(EvidenceTable(*question))
        if self._failures:
            count, first = len(self._failures), self._failures[0]
            self._notes.append(f"samples without valid evidence: {count:,}; the first is {first}")
        self._notes[:] = map(escape_controls, self._notes)
        return questions

    def _convert_fields(self, samples: _Samples, time: str) -> dict[str, Evidence | None]:
        reports: dict[str, Evidence | None] = {agent: None for agent, _ in samples}
        for (agent, _), field in samples.items():
            if field and self._kind == "point":
                field = field[: len(self._titles)]
            try:
                tolerance = self._options.tolerance_degrees
                reports[agent] = messages.convert_field(field, self._kind, tolerance)
            except InvalidInput as error:
                self._failures.append(f"{agent} at {time} s: {error}")
        if self._titles[0] == "latitude":
            fixes = {name: p.coordinates for name, p in reports.items() if isinstance(p, Point)}
            longitudes = unwrap_longitudes([fix[1] for fix in fixes.values()])
            for (name, fix), longitude in zip(fixes.items(), longitudes, strict=True):
                reports[name] = Point([fix[0], longitude, *fix[2:]])
        return reports

    def _find_oriented(self, instants: Mapping[int, _Samples], observers: set[str]) -> set[str]:
        """Return the landmarks that some transform turns.

        A transform must state a rotation, so a detector of points fills in the identity.
        """
        landmarks, oriented = set[str](), set[str]()
        for samples in instants.values():
            for (_, target), (_, quaternion) in samples.items():
                if target not in observers:
                    landmarks.add(target)
                    if any(quaternion[:3]):
                        oriented.add(target)
        if points := sort_ids(landmarks - oriented):
            self._notes.append(
                f"landmarks that no transform turns are points: {list_names(points)}"
            )
        return oriented

    def _convert_transforms(
        self, samples: _Samples, observers: set[str], oriented: set[str], time: str
    ) -> dict[str, Evidence | None]:
        """Read parent frames as agents. In a map, all other frames are landmarks.

        Of those, only the `oriented` ones keep their rotations.
        """
        options, is_map = self._options, self._kind == "map"
        names = sort_ids(end for ends in samples for end in ends if end in observers or not is_map)
        numbers = {name: number for number, name in enumerate(names)}
        seen: dict[str, dict[Any, Any]] = defaultdict(dict)
        for (agent, target), (point, quaternion) in samples.items():
            try:
                if agent == target:
                    raise InvalidInput("the frame is its own child")
                place: Any = Point(point).coordinates
                if target in numbers or (target in oriented and is_unit_length(quaternion)):
                    rotation = messages.convert_quaternion(quaternion)
                    place = RigidTransform.from_components(place, rotation) if is_map else rotation
                seen[agent][numbers.get(target, target)] = place
            except InvalidInput as error:
                self._failures.append(f"{agent} → {target} at {time} s: {error}")
        reports: dict[str, Evidence | None] = dict.fromkeys(names)
        for agent, places in seen.items():
            try:
                reports[agent] = (
                    Sightings(places, options.sensor, options.up)
                    if is_map
                    else Frames(places, options.tolerance_degrees, options.one_sided)
                )
            except InvalidInput as error:
                cause = f"frame {quote_cell(agent)} at {time} s: {error}"
                raise blame_file(self._path, f"{cause}; choose other --topics") from None
        return reports


def _count_messages(connections: Sequence[Any]) -> Sequence[int]:
    """Count the messages of each topic. In ROS 1, each of its publishers has a connection."""
    counts = Counter[str]()
    for connection in connections:
        counts[connection.topic] += connection.msgcount
    return list(counts.values())


def _are_rivals(a: _Source, b: _Source) -> bool:
    """Tell whether two recordings have a topic at the same time, as those of two robots may."""
    overlap = min(a.file.end, b.file.end) - max(a.file.start, b.file.start)
    shortest = min(a.file.end - a.file.start, b.file.end - b.file.start)
    common = {each.topic for each in a.connections} & {each.topic for each in b.connections}
    return a.prefix != b.prefix and bool(common) and 2 * overlap > shortest


def _measure_lag(sources: Sequence[_Source]) -> int | None:
    """Return the nanoseconds from stamp to recording, or None if the stamps share no clock."""
    least, greatest = math.inf, -math.inf
    for file, connections, _ in sources:
        for connection in connections:
            for recorded, stamp in _read_first_stamps(file, connection):
                least, greatest = min(least, recorded - stamp), max(greatest, recorded - stamp)
                if not stamp or greatest - least > _CLOCK_SLACK:
                    return None
    return None if least == math.inf else int(least)


def _read_first_stamps(file: BagFile, connection: Any) -> Iterator[tuple[int, int]]:
    """Yield the time of recording and each stamp, or 0, until a connection's stamps change.

    If a driver never renews its stamp, the two drift apart.
    """
    first: list[int] = []
    for _, recorded, message in file.read_messages([connection]):
        parts = getattr(message, "transforms", [message])
        stamps = [_read_stamp(getattr(part, "header", None)) for part in parts]
        if stamps != (first := first or stamps):
            return
        yield from ((recorded, stamp) for stamp in stamps)


def _read_stamp(header: Any) -> int:
    return header.stamp.sec * 10**9 + header.stamp.nanosec if header else 0
