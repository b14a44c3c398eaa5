"""Reading radio ranges from messages: who measured how far to whom."""

import dataclasses
import math
import numbers
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from tmesh.formats.units import METRES
from tmesh.support.errors import InvalidInput

_ROLES = ("peer", "range", "radio", "unit")


class Ranging(NamedTuple):
    """A range between two ends. Each is a robot, or else a radio that belongs to none."""

    #: The end that measured; None if the message does not name it.
    owner: str | None
    peer: str
    metres: float


@dataclasses.dataclass(frozen=True)
class RangeRules:
    """Where messages have a range and its ends. Raises `InvalidInput` for a bad rule.

    A field names an end if one is given, or else the topic does. The last resort for the peer is
    the message's frame.
    """

    #: Templates of topics. One {} stands for the peer; two for the measuring end and the peer.
    topics: Sequence[str] = ()
    #: The dotted paths of a custom message's `range`, `peer` and own `radio`, and the `unit`.
    fields: Mapping[str, str] = dataclasses.field(default_factory=dict)
    #: The robot that carries each radio.
    radios: Mapping[str, str] = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        for topic in self.topics:
            if topic.count("{}") > 2 or "{}{}" in topic or set(topic.replace("{}", "")) & {*"{}"}:
                raise InvalidInput(f"--ranges takes a topic with up to two {{}}, not {topic!r}")
        if unknown := [role for role in self.fields if role not in _ROLES]:
            raise InvalidInput(f"--range-fields takes {', '.join(_ROLES)}, not {unknown[0]!r}")
        if (unit := self.fields.get("unit", "m")) not in METRES:
            raise InvalidInput(f"--range-fields takes a unit such as m, cm or mm, not {unit!r}")

    def matches(self, topic: str) -> bool:
        """Tell whether a topic fits one of the templates."""
        return any(match_template(template, topic) is not None for template in self.topics)

    def read(self, topic: str, message: Any) -> list[Ranging]:
        """Return a message's ranges, without those that failed or lie beyond its own bounds.

        Raises `InvalidInput` if the message lacks a field, or names no peer.
        """
        path = self.fields.get("range", "range")
        values = _follow_path(message, path)
        if not all(isinstance(value, numbers.Real) for value in values):
            raise InvalidInput(f"the field {path!r} holds no numbers")
        holes = next(filter(None, (match_template(each, topic) for each in self.topics)), ())
        frame = getattr(getattr(message, "header", None), "frame_id", "").removeprefix("/")
        owners = self._list_ends(message, "radio", holes[0] if holes[1:] else "", len(values))
        peers = self._list_ends(message, "peer", holes[-1] if holes else frame, len(values))
        unit, rangings = METRES[self.fields.get("unit", "m")], []
        for owner, peer, value in zip(owners, peers, values, strict=True):
            if (distance := read_distance(message, value)) is not None:
                if not peer:
                    raise InvalidInput(
                        "the range names no peer: put it in the frame_id, or give --ranges a {}"
                    )
                rangings.append(Ranging(owner or None, peer, unit * distance))
        return rangings

    def _list_ends(self, message: Any, role: str, default: str, count: int) -> list[str]:
        if role not in self.fields:
            return [self.radios.get(default, default)] * count
        ids = _follow_path(message, path := self.fields[role])
        if not all(isinstance(each, str | numbers.Integral) for each in ids):
            raise InvalidInput(f"the field {path!r} holds neither text nor whole numbers")
        if len(ids) not in (1, count):
            raise InvalidInput(f"the field {path!r} has {len(ids)} ids for {count} ranges")
        names = [self.radios.get(name, name) for name in map(str, ids)]
        return names if len(names) == count else names * count


def read_distance(message: Any, value: float) -> float | None:
    """Return one of a message's readings, or None if it failed or lies beyond the bounds."""
    # REP 117 discards readings beyond the bounds, but many drivers leave both at zero.
    low, high = getattr(message, "min_range", 0), getattr(message, "max_range", 0)
    is_within = low <= value <= high or not high > low
    return float(value) if 0 < value < math.inf and is_within else None


def match_template(template: str, name: str) -> tuple[str, ...] | None:
    """Return the text at each {} of a template, or None if the topic or frame does not fit.

    A {} stands for text without a slash. A leading slash is ignored.
    """
    pattern = "([^/]+)".join(map(re.escape, template.removeprefix("/").split("{}")))
    match = re.fullmatch(pattern, name.removeprefix("/"))
    return match.groups() if match else None


def parse_pairs(option: str, words: Iterable[str] | None) -> dict[str, str]:
    """Parse the values of an option such as ``--radios 7=0,2=1``. Raises `InvalidInput`."""
    pairs: dict[str, str] = {}
    for pair in (pair for word in words or () for pair in word.split(",")):
        key, _, value = map(str.strip, pair.partition("="))
        if not key or not value or key in pairs:
            raise InvalidInput(f"{option} takes NAME=VALUE once for each name, not {pair!r}")
        pairs[key] = value
    return pairs


def _follow_path(message: Any, path: str) -> list[Any]:
    """Return the values at a dotted path, with one for each element of the arrays on the way."""
    values = [message]
    for name in path.replace("[]", "").split("."):
        parents, values = values, []
        for parent in parents:
            known = [key for key in getattr(parent, "__dataclass_fields__", ()) if key[0] != "_"]
            if name.startswith("_") or not hasattr(parent, name):
                choice = f", but {', '.join(known)}" if known else ""
                raise InvalidInput(f"the message has no field {name!r}{choice}")
            value = getattr(parent, name)
            is_array = isinstance(value, Iterable) and not isinstance(value, str)
            values += list(value) if is_array else [value]
    return values
