"""Opens recordings as streams of decoded messages, with one clock and the robots told apart."""

import contextlib
import itertools
import re
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tmesh.formats.messages import SkipCounter, blame_file
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package
from tmesh.support.files import named
from tmesh.support.text import escape_controls
from tmesh_robots.poses.bags.compression import DamageError
from tmesh_robots.poses.bags.containers import BagChannel, Container
from tmesh_robots.poses.bags.decoding import (
    MAX_MESSAGE_BYTES,
    build_decoder,
    compose_definition,
    is_standard,
    name_type,
)
from tmesh_robots.poses.bags.files import find_bags, open_container, strip_endings
from tmesh_robots.poses.bags.messages import TRANSFORMS
from tmesh_robots.poses.logs.clocks import LogClock
from tmesh_robots.poses.topics.transforms import read_stamp

#: The parts of a split recording overlap by fewer nanoseconds.
_MAX_OVERLAP = 10**9

#: A message of this size has no stamp, like the transforms of a detector that sees nothing.
_MAX_EMPTY_BYTES = 16

#: The date and the number by which the names of a split recording's files differ.
_PART = re.compile(r"(_?\d{4}(-\d\d){5})?(_\d+)?$")


@dataclass(eq=False)
class ChannelMessages:
    """The messages of one channel in one file."""

    path: Path
    number: int
    channel: BagChannel
    count: int
    #: The first and the last time of recording, in nanoseconds.
    span: tuple[int, int]
    #: The first message that may have a stamp, and the last one, each after its time of recording.
    ends: Sequence[tuple[int, bytes]]
    #: The name of its recording, if each recording is a robot's own.
    recording: str = ""
    #: The user's definition of its type, if any. The bag's own comes first.
    given: Sequence[str] = ()

    @property
    def is_static(self) -> bool:
        """Whether it has transforms that hold at all times."""
        return self.channel.type == TRANSFORMS and self.channel.topic.endswith("tf_static")

    def split(self, message: Any) -> Sequence[Any]:
        """Return the parts of a message that each have a stamp."""
        return message.transforms if self.channel.type == TRANSFORMS else [message]

    def decode(self, data: bytes) -> Any:
        """Return a message, or raise `InvalidInput`."""
        channel = self.channel
        return build_decoder(channel.type, channel.encoding, channel.definition, *self.given)(data)


class Recordings:
    """The files of some bags. Whatever is damaged or left out gets a note."""

    def __init__(self, paths: Sequence[Path], stack: contextlib.ExitStack) -> None:
        require_package("rosbags", "bags", "reading a bag")
        self.path = paths[0]
        self.streams: list[ChannelMessages] = []
        self._notes: list[str] = []
        self._losses: list[str] = []
        self.skips = SkipCounter()
        self._containers: dict[Path, Container] = {}
        self._clock = LogClock({})
        self._named = set(paths)
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tmesh-")))
        files = [file for path in paths for file in find_bags(path, self._notes)]
        for number, file in enumerate({file.resolve(): file for file in files}.values()):
            self._survey(file, scratch / str(number))
        if not self.streams and self._losses:
            raise InvalidInput(escape_controls(f"{self._losses[0]}; copy or record it again"))

    def choose(self, streams: Sequence[ChannelMessages], finds_steps: bool = False) -> None:
        """Find the clock of the streams that are to be read, and set their `recording`.

        A stream's first and last stamps tell a steady clock. `finds_steps` reads all of them.
        """
        moving = [stream for stream in streams if not stream.is_static] or streams
        names = _name_recordings(self.streams, moving, self._named)
        origins = {(s.channel.topic, _list_groups(s.path)[1]) for s in moving}
        if not names and len(origins) > len({topic for topic, _ in origins}):
            self.add_note("bags with the same topics follow each other, so they are one recording")
        for stream in streams:
            stream.recording = names.get(stream.path, "")
        if not finds_steps:
            self._clock = LogClock(_collect_stamps(_read_ends(moving), False))
        if finds_steps or not self._clock.is_steady:
            messages = self.read(moving, counts_failures=False)
            self._clock = LogClock(_collect_stamps(messages, finds_steps))
        self._notes += self._clock.notes

    def define(self, stream: ChannelMessages, folders: Iterable[Path | str]) -> Any:
        """Give a custom type the user's .msg files, and refuse it unless its first message decodes.

        Return that message, or None if it is a damaged one of a standard type.
        """
        channel, paths = stream.channel, [*map(Path, folders)]
        if not is_standard(channel) and (own := compose_definition(channel.type, paths)):
            stream.given = [own]
        try:
            return stream.decode(stream.ends[0][1])
        except InvalidInput as error:
            if is_standard(channel):
                return None
            fix = "give the folder of its .msg files with --msg"
            raise self.blame(f"{channel.topic}: {error}; {fix}") from None

    def read(
        self, streams: Iterable[ChannelMessages], counts_failures: bool = True
    ) -> Iterator[tuple[ChannelMessages, int, Any]]:
        """Yield each message that decodes, after its stream and its time of recording."""
        chosen = defaultdict[Path, dict[int, ChannelMessages]](dict)
        # Part 10 follows part 9, although both may repeat the static transforms with old times.
        for stream in sorted(streams, key=lambda each: (each.is_static, each.span)):
            chosen[stream.path][stream.number] = stream
        for path, by_number in chosen.items():
            with named(path):
                for number, time, data in self._containers[path].walk():
                    if own := by_number.get(number):
                        try:
                            message = own.decode(bytes(data[:MAX_MESSAGE_BYTES]))
                        except InvalidInput as error:
                            if counts_failures:
                                place = f"on {own.channel.topic}"
                                self.skips.add("unreadable messages", place, error)
                        else:
                            yield own, time, message

    def find_time(self, stream: ChannelMessages, recorded: int, message: Any) -> int:
        """Return the microseconds of a message or a transform, on the clock of the log."""
        return self._clock.choose_time(_name_source(stream, message), recorded, read_stamp(message))

    def add_note(self, note: str) -> None:
        """Tell the user of an assumption."""
        self._notes.append(note)

    def list_notes(self) -> list[str]:
        """Return all notes so far, except those of `skips`."""
        notes = [*self._losses, *self._notes]
        return [*map(escape_controls, dict.fromkeys(notes))]

    def blame(self, message: str) -> InvalidInput:
        """Build the error for a lack of data, with the loss that may be its cause."""
        losses = [*self._losses, *self.skips.list_notes()]
        return blame_file(self.path, f"{message} ({losses[0]})" if losses else message)

    def _survey(self, path: Path, copy: Path) -> None:
        """Open a file, and walk it once for its streams."""
        counts, starts = Counter[int](), dict[int, int]()
        first, last = dict[int, tuple[int, bytes]](), dict[int, Any]()
        try:
            with named(path):
                container = self._containers[path] = open_container(path, copy)
                for number, time, data in container.walk():
                    if number not in first or len(first[number][1]) <= _MAX_EMPTY_BYTES:
                        first[number] = time, bytes(data[:MAX_MESSAGE_BYTES])
                        starts.setdefault(number, time)
                    counts[number] += 1
                    last[number] = time, data
        except InvalidInput as error:
            raise blame_file(path, str(error)) from None
        except DamageError as error:
            self._losses.append(f"{path}: {error}")
            return
        streams = []
        for number in filter(container.channels.__contains__, counts):
            channel, (time, data) = container.channels[number], last[number]
            channel = channel._replace(type=name_type(channel.type))
            ends = first[number], (time, bytes(data[:MAX_MESSAGE_BYTES]))
            streams.append(
                ChannelMessages(path, number, channel, counts[number], (starts[number], time), ends)
            )
        if container.is_damaged or len(streams) < len(counts):
            intact = sum(stream.count for stream in streams)
            self._losses.append(
                f"{path}: the bag is cut short or damaged; intact messages: {intact:,}"
            )
        self.streams += streams


def _name_recordings(
    streams: Sequence[ChannelMessages], chosen: Sequence[ChannelMessages], named_paths: set[Path]
) -> dict[Path, str]:
    """Name each file's recording, if any two files have a chosen topic at the same time.

    A recording is a folder, or else the parts of a split bag, or else a file: the largest of these
    in which no two files are such rivals.
    """
    times, topics = defaultdict[Path, list[int]](list), defaultdict[Path, set[str]](set)
    for stream in streams:
        if not stream.is_static or stream in chosen:  # a recorder may repeat those with old times
            times[stream.path] += stream.span
    for stream in chosen:
        topics[stream.path].add(stream.channel.topic)
    spans = {path: (min(times[path]), max(times[path]) + 1) for path in topics}

    def are_rivals(a: Path, b: Path) -> bool:
        (a_start, a_end), (b_start, b_end) = spans[a], spans[b]
        overlap = min(a_end, b_end) - max(a_start, b_start)
        slack = min(_MAX_OVERLAP, (a_end - a_start) / 2, (b_end - b_start) / 2)
        return overlap > slack and not topics[a].isdisjoint(topics[b])

    rivals = [pair for pair in itertools.combinations(topics, 2) if are_rivals(*pair)]
    shared = {group for a, b in rivals for group in {*_list_groups(a)} & {*_list_groups(b)}}
    firsts, names = dict[Path, Path](), {}
    for path in sorted({stream.path for stream in streams}) if rivals else []:
        folder, split = _list_groups(path)
        is_ros1 = path.name.startswith(f"{strip_endings(path)}.bag")  # it records into no folder
        if folder not in shared and path not in named_paths and not is_ros1:
            names[path] = str(folder)
        else:
            names[path] = str(path if split in shared else firsts.setdefault(split, path))
    return names


def _list_groups(path: Path) -> tuple[Path, Path]:
    """Return a file's folder, and what the parts of its split recording have in common."""
    return path.parent, path.parent / f"{_PART.sub('', strip_endings(path), count=1)}_*"


def _read_ends(streams: Iterable[ChannelMessages]) -> Iterator[tuple[ChannelMessages, int, Any]]:
    for stream in streams:
        for recorded, data in stream.ends:
            with contextlib.suppress(InvalidInput):
                yield stream, recorded, stream.decode(data)


def _collect_stamps(
    messages: Iterable[tuple[ChannelMessages, int, Any]], skips_localisers: bool
) -> dict[str, list[tuple[int, int]]]:
    """Return each source's times of receipt and stamps. A localiser dates its transforms ahead."""
    sources = defaultdict[str, list[tuple[int, int]]](list)
    for stream, recorded, message in messages:
        may_skip = skips_localisers and stream.channel.type == TRANSFORMS
        for part in stream.split(message):
            if not (may_skip and part.child_frame_id.endswith("odom")):
                sources[_name_source(stream, part)].append((recorded, read_stamp(part)))
    return sources


def _name_source(stream: ChannelMessages, part: Any) -> str:
    """Name the messages that have one clock. On TF, each frame may have its own."""
    child = part.child_frame_id if stream.channel.type == TRANSFORMS else ""
    return " ".join(filter(None, [stream.channel.topic, child, stream.recording]))
