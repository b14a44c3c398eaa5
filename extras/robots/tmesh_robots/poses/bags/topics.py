"""Chooses the topics of a recording that hold the evidence, and the kind of that evidence."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase

from tmesh.formats.messages import list_names, quote_cell
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.bags.messages import FIELDS, FIX, ODOMETRY, RANGE, TRANSFORMS
from tmesh_robots.poses.bags.recordings import ChannelMessages, Recordings
from tmesh_robots.poses.topics.ranges import match_template

#: A topic's name and the type of its messages.
Topic = tuple[str, str]


def choose_topics(
    counts: Mapping[Topic, int], patterns: Sequence[str], kind: str | None
) -> tuple[str, list[Topic]]:
    """Return the kind and the topics to read, given each topic's number of messages.

    Without `patterns`, these are the topics of the type that has most of them. Raises
    `InvalidInput` if a pattern matches no topic with evidence, or if the types do not fit together.
    """
    topics = _match_topics(sorted(counts), patterns, kind)

    def rank(message_type: str) -> tuple[bool, int, int]:
        sizes = [counts[topic] for topic in topics if topic[1] == message_type]
        # Nearly every bag has transforms, and few of them are sightings.
        return message_type != TRANSFORMS, len(sizes), sum(sizes)

    commonest = max(dict.fromkeys(message_type for _, message_type in topics), key=rank)
    kind = kind or next(iter(FIELDS[commonest]))
    if not patterns:
        return kind, [topic for topic in topics if topic[1] == commonest]
    topics = _match_topics(sorted(counts), patterns, kind)
    if len({message_type == FIX for _, message_type in topics}) > 1:
        raise InvalidInput("some topics hold latitudes, and others metres; narrow --topics")
    return kind, topics


def choose_streams(
    bags: Recordings,
    streams: Sequence[ChannelMessages],
    option: str,
    templates: Sequence[str],
    types: Sequence[Collection[str]],
) -> list[ChannelMessages]:
    """Return the streams that fit an option's `templates`, preferring the earlier `types`."""
    chosen, groups = [], [[s for s in streams if s.channel.type in group] for group in types]
    for template in templates:
        fitting = [s for s in streams if match_template(template, s.channel.topic) is not None]
        if not (group := next((g for g in groups if {*g} & {*fitting}), None)):
            usable = list_streams(stream for each in groups for stream in each)
            cause = f"no topic fits {option} {quote_cell(template)}"
            if fitting:
                cause = f"{option} cannot read {fitting[0].channel.type} on {list_streams(fitting)}"
            raise bags.blame(
                f"{cause}; {f'choose among {usable}' if usable else 'the bag has no topic for it'}"
            )
        chosen += [stream for stream in group if stream in fitting]
    return [*dict.fromkeys(chosen)]


def note_other_topics(
    topics: Sequence[Topic], chosen: Sequence[Topic], kind: str, has_patterns: bool
) -> Iterator[str]:
    """Name the topics that a user may expect among the `chosen` ones."""
    others = [each for each in topics if kind in FIELDS.get(each[1], ()) and each not in chosen]
    if others := [each for each in others if not has_patterns or each[0].endswith("tf_static")]:
        yield f"topics of that kind that are not read: {list_topics(others)}"
    types = {message_type for _, message_type in topics}
    if not has_patterns and RANGE in types and types & {ODOMETRY, TRANSFORMS}:
        yield "the bag has ranges, which --kind trail fuses with odometry"


def matches(topic: str, pattern: str) -> bool:
    """Tell whether a topic fits a pattern of `--topics`."""
    return fnmatchcase(topic.lstrip("/"), pattern.lstrip("/"))


def _match_topics(
    topics: Sequence[Topic], patterns: Sequence[str], kind: str | None
) -> list[Topic]:
    if not topics:
        raise InvalidInput("the bag has no messages; record it again")
    usable = [
        (name, message_type)
        for name, message_type in topics
        if message_type in FIELDS and kind in (None, *FIELDS[message_type])
    ]
    evidence = f"evidence of the kind {kind}" if kind else "evidence"
    if not usable:
        present = list_names(sorted({message_type for _, message_type in topics}))
        types = [name.split("/")[-1] for name in FIELDS if kind in (None, *FIELDS[name])]
        raise InvalidInput(f"no topic holds {evidence}, only {present}; record {', '.join(types)}")
    chosen = set[Topic]()
    for pattern in patterns or ["*"]:
        if not (found := {each for each in usable if matches(each[0], pattern)}):
            cause = f"no topic with {evidence} matches {quote_cell(pattern)}"
            raise InvalidInput(f"{cause}; choose among {list_topics(usable)}")
        chosen |= found
    return sorted(chosen)


def list_streams(streams: Iterable[ChannelMessages]) -> str:
    """List the first topics of streams."""
    return list_topics(sorted(stream.channel[:2] for stream in streams))


def list_topics(topics: Sequence[Topic]) -> str:
    """List the first names of topics, each in full."""
    names = list(dict.fromkeys(name for name, _ in topics))
    return ", ".join(names[:8]) + (f" and {len(names) - 8:,} more" if len(names) > 8 else "")
