"""Collects each robot's evidence for each instant of a recording."""

import contextlib
import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.evidence.frame_names import FRAME_ID, explain_frames
from tmesh.formats.evidence.longitudes import unwrap_longitudes
from tmesh.formats.evidence.questions import EvidenceTable, ReadOptions
from tmesh.formats.instants import TIME, check_size, find_instant, format_instant
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh.fusion import Evidence, Point
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags import messages, transforms
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.bags.topics import choose_topics, list_topics, note_other_topics

#: The fields that are nearest to an instant, by agent or by the ends of a transform.
_Samples = dict[Any, Any]

_Reports = dict[str, Evidence | None]


def read_bags(
    paths: Sequence[Path], options: ReadOptions, period: int, patterns: Sequence[str]
) -> list[EvidenceTable]:
    """Return a question for each instant, with the agents that have a message near it.

    `period` is in microseconds, and `patterns` choose topics. Raises `InvalidInput`.
    """
    with contextlib.ExitStack() as stack:
        bags = Recordings(paths, stack)
        kind, streams = _choose_streams(bags, patterns, options.kind)
        titles = ["x", "y", "z"]
        if streams[0].channel.type == messages.TRANSFORMS:
            reader = transforms.TransformReader(bags, streams, kind, options)
            reports = reader.convert(_sample(bags, streams, reader.read_transforms(), period))
        else:
            fields = _read_fields(bags, streams, kind, FRAME_ID not in options.ignore)
            instants = _sample(bags, streams, fields, period)
            if streams[0].channel.type == messages.FIX:
                titles = _title_fixes(bags, instants)
            reports = {
                time: _convert_fields(bags, samples, time, kind, titles, options)
                for time, samples in instants.items()
            }
    notes = bags.list_notes() + bags.skips.list_notes()
    return [
        EvidenceTable(kind, list(each), list(each.values()), titles, {TIME: time}, 0, notes)
        for time, each in reports.items()
    ]


def _choose_streams(
    bags: Recordings, patterns: Sequence[str], wanted: str | None
) -> tuple[str, list[ChannelMessages]]:
    counts = Counter[tuple[str, str]]()
    for stream in bags.streams:
        counts[stream.channel[:2]] += stream.count
    try:
        kind, topics = choose_topics(counts, patterns, wanted)
    except InvalidInput as error:
        raise bags.blame(str(error)) from None
    advice = "" if patterns and wanted else "; --kind and --topics choose others"
    bags.add_note(f"the kind {kind} is read from {list_topics(topics)}{advice}")
    for note in note_other_topics(sorted(counts), topics, kind, bool(patterns)):
        bags.add_note(note)
    chosen = set(topics)
    streams = [stream for stream in bags.streams if stream.channel[:2] in chosen]
    bags.choose(streams)
    return kind, streams


def _read_fields(
    bags: Recordings, streams: Sequence[ChannelMessages], kind: str, checks_frames: bool
) -> Iterator[tuple[int, str, Any]]:
    """Yield the time, the agent and the field of each message."""
    agents = {s: f"{s.recording}:{s.channel.topic}".removeprefix(":") for s in streams}
    if any(stream.recording for stream in streams):
        bags.add_note("bags have the same topics at the same time, so each is a robot")
    publishers = Counter(agent for agent, _ in {(agents[s], s.channel.publisher) for s in streams})
    if crowded := sort_ids(agent for agent, count in publishers.items() if count > 1):
        bags.add_note(f"topics with several publishers are one agent each: {list_names(crowded)}")
    frames = set[str]()
    for stream, recorded, message in bags.read(streams):
        # A fix and an IMU name their sensor instead of a frame.
        if hasattr(message, "header") and stream.channel.type not in (messages.FIX, messages.IMU):
            frames.add(message.header.frame_id.lstrip("/"))
        field = messages.extract_field(message, stream.channel.type, kind)
        yield bags.find_time(stream, recorded, message), agents[stream], field
    if checks_frames and len(frames := frames - {""}) > 1:
        raise bags.blame("; ".join(explain_frames(frames)))


def _sample(
    bags: Recordings,
    streams: Sequence[ChannelMessages],
    fields: Iterator[tuple[int, Any, Any]],
    period: int,
) -> dict[str, _Samples]:
    """Keep the field of each key that is nearest to each instant."""
    most = Counter[tuple[Path, str]]()  # in ROS 1, each publisher of a topic has a stream
    for stream in streams:
        key, (start, end) = (stream.path, stream.channel.topic), stream.span
        most[key] = max(most[key], min(stream.count, (end - start) // (1000 * period)))
    check_size(bags.path, samples=most.total())  # spares a long wait for the refusal
    nearest: dict[tuple[int, Any], tuple[tuple[int, int], Any]] = {}
    for time, key, field in fields:
        instant, distance = find_instant(time, period)
        if (instant, key) not in nearest or (distance, time) < nearest[instant, key][0]:
            nearest[instant, key] = (distance, time), field
            check_size(bags.path, samples=len(nearest))
    if not nearest:
        what = "transforms" if streams[0].channel.type == messages.TRANSFORMS else "evidence"
        raise bags.blame(f"the topics hold no {what}; choose others with --topics")
    instants: dict[int, _Samples] = defaultdict(dict)
    for (instant, key), (_, field) in nearest.items():
        instants[instant][key] = field
    return {format_instant(instant): instants[instant] for instant in sorted(instants)}


def _title_fixes(bags: Recordings, instants: Mapping[str, _Samples]) -> list[str]:
    """Return the coordinates of fixes. The altitude is one, unless a receiver never states it."""
    has_altitude = defaultdict[str, bool](bool)
    for samples in instants.values():
        for agent, fix in samples.items():
            if fix and math.isfinite(fix[0]):
                has_altitude[agent] |= math.isfinite(fix[2])
    lacking = sort_ids(agent for agent in has_altitude if not has_altitude[agent])
    if lacking and any(has_altitude.values()):
        fix = "to read them, choose the other receivers with --topics"
        bags.add_note(f"altitudes are left out, as there are none on {list_names(lacking)}; {fix}")
    return ["latitude", "longitude", "altitude"][: 2 if lacking or not has_altitude else 3]


def _convert_fields(
    bags: Recordings,
    samples: _Samples,
    time: str,
    kind: str,
    titles: Sequence[str],
    options: ReadOptions,
) -> _Reports:
    reports: _Reports = dict.fromkeys(samples)
    for agent, field in samples.items():
        if field and kind == "point":
            field = field[: len(titles)]
        try:
            reports[agent] = messages.convert_field(field, kind, options.tolerance_degrees)
        except InvalidInput as error:
            bags.skips.add(messages.INVALID, f"{agent} at {time} s", error)
    if titles[0] == "latitude":
        fixes = {name: p.coordinates for name, p in reports.items() if isinstance(p, Point)}
        longitudes = unwrap_longitudes([fix[1] for fix in fixes.values()])
        for (name, fix), longitude in zip(fixes.items(), longitudes, strict=True):
            reports[name] = Point([fix[0], longitude, *fix[2:]])
    return reports
