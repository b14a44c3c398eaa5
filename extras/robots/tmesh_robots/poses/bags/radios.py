"""Chooses a recording's topics of ranges, and tells which robot has each."""

import functools
import itertools
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from tmesh.formats.evidence.questions import ReadOptions
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.decoding import is_standard
from tmesh_robots.poses.bags.messages import RANGE
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.bags.robots import RecordedRobots
from tmesh_robots.poses.bags.topics import choose_streams, list_streams, matches
from tmesh_robots.poses.logs.entries import FAILED, Entry
from tmesh_robots.poses.logs.roster import Roster
from tmesh_robots.poses.topics.peers import PeerChooser, name_peer
from tmesh_robots.poses.topics.ranges import RangeRules, Ranging
from tmesh_robots.poses.topics.transforms import read_frame

#: The topics of `tmesh ros` hold ranges, even if these reach only fixed radios.
_BRIDGE = "*tmesh/*/ranges*"

_NAME_THE_ROBOT = "list the topics without {}, give each end a {}, or --range-fields a radio"


class RangeReader:
    """Collects the ranges on the topics of `--ranges`.

    Without that option, a topic of `Range` counts if it names a robot, since a sonar's does not.
    """

    def __init__(
        self, bags: Recordings, streams: Sequence[ChannelMessages], options: ReadOptions
    ) -> None:
        self._bags, self._options = bags, options
        self._present = [stream for stream in streams if stream.channel.type == RANGE]
        self.streams = self._choose_streams(streams)
        has_custom = any(stream.channel.type != RANGE for stream in self.streams)
        self._custom = RangeRules(options.ranges, options.range_fields)
        # As in `tmesh ros`, a topic below `ranges` is named after its peer.
        folders = {stream.channel.topic.rpartition("/")[0] for stream in self.streams}
        usual = [f"{each}/{{}}" for each in folders if re.fullmatch(r"[\w/]*/ranges", each)]
        fields = {} if has_custom else options.range_fields
        self._standard = RangeRules(options.ranges or usual, fields)
        self._rangings = defaultdict[ChannelMessages, list[tuple[float, Ranging]]](list)
        self._choosers = defaultdict[str, PeerChooser](PeerChooser)  # for each type
        self._frames = defaultdict[ChannelMessages, set[str]](set)
        #: The frames of the ranges that each robot measures, once `list_entries` has run.
        self.frames = defaultdict[str, set[str]](set)
        for stream in self.streams if options.ranges else ():
            self._check_stream(stream)

    def add(self, stream: ChannelMessages, time: float, message: Any) -> None:
        """Take a message of one of the `streams`. Raises `InvalidInput` for a bad one."""
        topic, frame = stream.channel.topic, read_frame(message)
        if self._options.ranges or self._standard.match(topic) or frame:
            if not (rangings := self._read(stream, message)):
                self._bags.skips.add(FAILED, f"on {topic} at {time} s", "no reading is valid")
            self._rangings[stream] += [(time, ranging) for ranging in rangings]
            self._choosers[stream.channel.type].observe(ranging.peer for ranging in rangings)
            self._frames[stream].add(frame)

    def list_entries(self, swarm: RecordedRobots, anchors: Collection[str]) -> Iterator[Entry]:
        """Yield each range, with robots and fixed radios as its ends."""
        bags, used = self._bags, []
        find_robot = functools.cache(lambda end: swarm.find_named(end) or swarm.find_owner(end))
        build_roster = functools.partial(
            Roster, swarm.robots, self._options.radios, anchors, find_robot
        )
        roster, known = build_roster(), {*swarm.robots, *anchors}
        for stream in self._rangings:
            if note := self._choosers[stream.channel.type].explain(roster.knows):
                bags.add_note(f"in {stream.channel.type}, {note}")
            if not (self._options.ranges or matches(stream.channel.topic, _BRIDGE)):
                trial = itertools.starmap(
                    build_roster().name_ends, self._list_ranges(swarm, roster, stream)
                )
                if not any(e.target in known and e.robot not in ("", e.target) for e in trial):
                    continue
            used.append(stream)
        ranges = {stream: [*self._list_ranges(swarm, roster, stream)] for stream in used}
        roster.check_aliases([pair for pairs in ranges.values() for pair in pairs])
        for stream, pairs in ranges.items():
            for entry in itertools.starmap(roster.name_ends, pairs):
                if not entry.robot:
                    cause = f"nothing in {stream.channel.topic} names the robot that measures"
                    raise bags.blame(f"{cause}, as a single {{}} is the peer; {_NAME_THE_ROBOT}")
                self.frames[entry.robot] |= self._frames[stream]
                yield entry
        if used:
            bags.add_note(f"ranges are read from {list_streams(used)}")
        if others := [stream for stream in self._present if stream not in used]:
            fix = "see --ranges, which takes a {} for each radio in the topic, and --heights"
            bags.add_note(f"ranges that are not read: {list_streams(others)}; {fix}")
        for note in roster.list_notes():
            bags.add_note(note)

    def _choose_streams(self, streams: Sequence[ChannelMessages]) -> list[ChannelMessages]:
        bags, templates, fields = self._bags, self._options.ranges, self._options.range_fields
        present = {stream.channel.type for stream in streams}
        custom = {stream.channel.type for stream in streams if not is_standard(stream.channel)}
        if fields.keys() - {"unit"} and not templates:
            likely = [stream for stream in streams if stream.channel.type in {RANGE, *custom}]
            fix = f"choose among {list_streams(likely or streams)}"
            raise bags.blame(f"--range-fields needs the topics in --ranges; {fix}")
        # A template such as /{}/{} also fits topics that hold no ranges.
        types = [custom, {RANGE}] if fields else [{RANGE}, custom]
        types.append({name for name in present if "range" in fields or name.startswith("std_msgs")})
        return choose_streams(bags, streams, "--ranges", templates, types) or self._present

    def _check_stream(self, stream: ChannelMessages) -> None:
        """Refuse options that fit no message."""
        channel, message = stream.channel, self._bags.define(stream, self._options.msg)
        if message is None:
            return  # its reading counts the damage
        try:
            self._read(stream, message)
        except InvalidInput as error:
            if not (stream.given and channel.definition):
                raise self._bags.blame(f"{channel.topic}: {error}") from None
            stream.channel = channel._replace(definition="")  # the user's files may rename fields
            self._check_stream(stream)

    def _read(self, stream: ChannelMessages, message: Any) -> list[Ranging]:
        rules = self._standard if stream.channel.type == RANGE else self._custom
        return rules.read(stream.channel.topic, message)

    def _list_ranges(
        self, swarm: RecordedRobots, roster: Roster, stream: ChannelMessages
    ) -> Iterator[tuple[Entry, str]]:
        """Yield each range with its ids as written, and its radio unless its robot is known."""
        find_owner = functools.cache(functools.partial(self._find_owner, swarm, stream))
        path = self._choosers[stream.channel.type].choose(roster.knows)
        for time, (radio, index, metres) in self._rangings[stream]:
            own = find_owner(radio, peer := name_peer(index, path))
            yield Entry(time, own, "range", peer, (metres,)), "" if own else radio

    def _find_owner(
        self, swarm: RecordedRobots, stream: ChannelMessages, radio: str, peer: str
    ) -> str:
        """Return the robot that has a topic, or "" if the id `radio` tells the measuring end."""
        topic = stream.channel.topic
        holes = self._standard.match(topic) or ()
        if peer in holes[-1:] and holes != (radio,):
            topic = "".join(topic.rsplit(peer, 1))  # the peer must not pass for the owner
        owner = swarm.find_owner(topic, stream.recording) or ""
        is_owner = not radio or holes == (radio,) or swarm.find_named(radio) == owner
        return owner if is_owner and radio not in self._options.radios else ""
