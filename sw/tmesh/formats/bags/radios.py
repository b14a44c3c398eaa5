"""Chooses a recording's topics of ranges, and finds the robot or fixed radio at each end."""

import functools
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.bags.decoding import compose_definition, is_standard
from tmesh.formats.bags.messages import RANGE
from tmesh.formats.bags.recordings import ChannelMessages, Recordings
from tmesh.formats.bags.robots import RecordedRobots
from tmesh.formats.bags.topics import list_streams, matches
from tmesh.formats.evidence import ReadOptions
from tmesh.formats.ids import sort_ids
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.ros.ranges import RangeRules, Ranging, match_template
from tmesh.formats.trails.log import Entry
from tmesh.support.errors import InvalidInput

FAILED, OUT_OF_BOUNDS = "messages without a valid range", "it failed, or is out of bounds"

#: The topics of `tmesh ros` hold ranges, even if these reach only fixed radios.
_BRIDGE = "*tmesh/*/ranges*"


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
        for stream in self.streams if options.ranges else ():
            self._check_stream(stream)

    def add(self, stream: ChannelMessages, time: float, message: Any) -> None:
        """Take a message of one of the `streams`. Raises `InvalidInput` for a bad one."""
        rules, topic = self._standard, stream.channel.topic
        if not (self._options.ranges or rules.matches(topic) or message.header.frame_id):
            return
        if not (rangings := self._read(stream, message)):
            self._bags.add_failure(FAILED, f"on {topic} at {time} s", OUT_OF_BOUNDS)
        self._rangings[stream] += [(time, ranging) for ranging in rangings]

    def list_entries(self, swarm: RecordedRobots) -> Iterator[Entry]:
        """Yield each range that has a robot at an end, with that robot first."""
        bags, radios, used = self._bags, self._options.radios, []
        if unknown := sort_ids(name for name in radios.values() if not swarm.find_named(name)):
            fix = f"choose among {list_names(sort_ids(swarm.robots))}"
            raise bags.blame(f"--radios names {quote_cell(unknown[0])}, which is no robot; {fix}")
        heard, fixed, peers = set[str | None](), set[str](), set[str]()
        for stream, rangings in self._rangings.items():
            name_ends = functools.cache(functools.partial(self._name_ends, swarm, stream))
            ends = {name_ends(*ranging[:2]) for _, ranging in rangings}
            heard.update(end for _, ranging in rangings for end in ranging[:2])
            is_chosen = self._options.ranges or matches(stream.channel.topic, _BRIDGE)
            if not is_chosen and all(b not in swarm.robots or a in ("", b) for a, b in ends):
                continue
            used.append(stream)
            peers.update(peer for _, peer in ends)
            for time, ranging in rangings:
                own, peer = name_ends(*ranging[:2])
                if not own:
                    cause = f"nothing in {stream.channel.topic} names the robot that measures"
                    fix = (
                        "list the topics without {}, give each end a {}, or --range-fields a radio"
                    )
                    raise bags.blame(f"{cause}, as a single {{}} is the peer; {fix}")
                if own not in swarm.robots:
                    own, peer = peer, own
                if own in swarm.robots:
                    yield Entry(time, own, "range", peer, (ranging.metres,), bags.path, 0)
                else:
                    fixed |= {own, peer}
        if peers and not (radios or fixed or peers & swarm.robots.keys()):
            fix = "if they ride on robots, give --radios RADIO=ROBOT,..."
            bags.add_note(f"ranges reach only the radios {list_names(sort_ids(peers))}; {fix}")
        self._add_notes(used, sort_ids(fixed), sort_ids(radios.keys() - heard))

    def _add_notes(
        self, used: Sequence[ChannelMessages], fixed: Sequence[str], silent: Sequence[str]
    ) -> None:
        bags = self._bags
        if used:
            bags.add_note(f"ranges are read from {list_streams(used)}")
        elif self._options.ranges:
            bags.add_note(f"no range is valid on {list_streams(self.streams)}")
        if others := [stream for stream in self._present if stream not in used]:
            fix = "see --ranges, which takes a {} for each radio in the topic, and --heights"
            bags.add_note(f"ranges that are not read: {list_streams(others)}; {fix}")
        if fixed:
            fix = "--radios puts radios on robots"
            bags.add_note(f"ranges among the fixed radios {list_names(fixed)} are skipped; {fix}")
        if silent:
            bags.add_note(f"--radios names radios that no range has: {list_names(silent)}")

    def _choose_streams(self, streams: Sequence[ChannelMessages]) -> list[ChannelMessages]:
        options, standard = self._options, self._present
        custom = [stream for stream in streams if not is_standard(stream.channel)]
        choice = f"choose among {list_streams([*standard, *custom] or streams)}"
        if options.range_fields and not options.ranges:
            raise self._bags.blame(f"--range-fields needs the topics in --ranges; {choice}")
        chosen = [] if options.ranges else standard
        for template in options.ranges:
            rules = RangeRules([template])
            fitting = [stream for stream in streams if rules.matches(stream.channel.topic)]
            if not fitting:
                raise self._bags.blame(f"no topic fits --ranges {quote_cell(template)}; {choice}")
            # A template such as /{}/{} also fits topics that hold no ranges.
            likely = [s for s in fitting if s in (custom if options.range_fields else standard)]
            chosen += likely or fitting
        return [*dict.fromkeys(chosen)]

    def _check_stream(self, stream: ChannelMessages) -> None:
        """Give a custom type the user's definition, and refuse options that fit no message."""
        channel, folders = stream.channel, [*map(Path, self._options.msg)]
        if not is_standard(channel) and (own := compose_definition(channel.type, folders)):
            stream.channel = channel._replace(definition=own)
        fix = "give the folder of its .msg files with --msg"
        try:
            message = stream.decode(stream.ends[0][1])
        except InvalidInput as error:
            if is_standard(channel):
                return  # its reading counts the damage
            raise self._bags.blame(f"{channel.topic}: {error}; {fix}") from None
        try:
            self._read(stream, message)
        except InvalidInput as error:
            fix = "; name the fields as in --range-fields peer=id,range=distance"
            raise self._bags.blame(
                f"{channel.topic}: {error}{fix * (channel.type != RANGE)}"
            ) from None

    def _read(self, stream: ChannelMessages, message: Any) -> list[Ranging]:
        rules = self._standard if stream.channel.type == RANGE else self._custom
        return rules.read(stream.channel.topic, message)

    def _name_ends(
        self, swarm: RecordedRobots, stream: ChannelMessages, own: str | None, peer: str
    ) -> tuple[str, str]:
        """Return both ends as robots or fixed radios. The first is "" if nothing names it."""
        radios, topic = self._options.radios, stream.channel.topic

        def name_end(end: str) -> str:
            if end in radios:
                return swarm.find_named(radios[end]) or end
            if radios and end.isdigit():  # radios have their own numbers, so this one is fixed
                return f"radio {end}" if end in swarm.robots else end
            return swarm.find_named(end) or swarm.find_owner(end) or end

        # The peer's part of the topic must not pass for the owner's.
        holes = (match_template(each, topic) or () for each in self._standard.topics)
        if "peer" not in self._options.range_fields and any(peer in each for each in holes):
            topic = "".join(topic.rsplit(peer, 1))
        owner = swarm.find_owner(topic, stream.recording)
        if own is None or (own not in radios and owner and swarm.find_named(own) == owner):
            return owner or "", name_end(peer)
        return name_end(own), name_end(peer)
