"""Reading radio ranges from messages: who measured how far to whom."""

import dataclasses
import functools
import math
import numbers
import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tmesh.formats.tables.units import METRES, split_length_unit
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.roster import PEER_KEYS, RADIO_KEYS, RANGE_KEYS
from tmesh_robots.poses.topics.peers import ArrayIndex
from tmesh_robots.poses.topics.transforms import read_frame

_ROLES = ("peer", "range", "radio", "unit")

#: A message's values by their dotted paths, and then by their indices in the arrays on the way.
_Leaves = dict[str, dict[tuple[int, ...], Any]]


class Ranging(NamedTuple):
    """A range between the ids of two radios."""

    #: The end that measured; empty if that is the robot which has the topic.
    radio: str
    peer: str
    metres: float


@dataclasses.dataclass(frozen=True)
class RangeRules:
    """Where messages have a range and its ends. Raises `InvalidInput` for a bad rule.

    The peer is in a field, or else an array's index, the topic's last {}, or the message's frame.
    The field `index` asks for the index, which is otherwise only a guess for `PeerChooser`.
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

    def match(self, topic: str) -> tuple[str, ...] | None:
        """Return the text at each {} of the template that a topic fits, or None if it fits none."""
        matches = (match_template(template, topic) for template in self.topics)
        return max((holes for holes in matches if holes is not None), key=bool, default=None)

    def read(self, topic: str, message: Any) -> list[Ranging]:
        """Return a message's ranges, without those that failed or reach their own bounds.

        Raises `InvalidInput` if the message lacks a field, or names no peer.
        """
        leaves: _Leaves = {}
        _flatten(message, "", (), leaves)
        if not (paths := self._choose_paths(leaves)):
            return []
        unit = METRES[self.fields.get("unit") or split_length_unit(paths["range"])[1]]
        holes, rangings = self.match(topic) or (), []
        parts = paths["range"].split(".")  # the nearest bounds count, such as a nested `Range`'s
        prefixes = [".".join([*parts[:depth], ""]) for depth in reversed(range(len(parts)))]
        prefix = next((each for each in prefixes if f"{each}max_range" in leaves), "")
        for index, value in leaves[paths["range"]].items():
            if not isinstance(value, numbers.Real):
                raise InvalidInput(f"the field {paths['range']!r} holds no numbers")
            low, high = (_look_up(leaves, f"{prefix}{end}_range", index) for end in ("min", "max"))
            is_valid = leaves.get(paths["valid"], {}).get(index, True)
            if not (is_valid and is_valid_range(float(value), low, high)):
                continue
            radio, peer = (_read_id(leaves, paths[role], index) for role in ("radio", "peer"))
            ends = [*holes]
            if not peer and index and "peer" not in self.fields:
                peer = ArrayIndex(index[-1])
                peer.ids = _list_ids(leaves, paths["range"], index)
            elif not peer:
                peer = str(index[-1]) if index else ends.pop() if ends else read_frame(message)
            if not peer:
                fix = "put it in the frame_id, or give --ranges a {} or --range-fields a peer"
                raise InvalidInput(f"the range names no peer: {fix}")
            if not radio and ends and (index or ends[0] != peer):
                radio = ends[0]
            rangings.append(Ranging(radio, peer, unit * float(value)))
        return rangings

    def _choose_paths(self, leaves: _Leaves) -> dict[str, str]:
        """Return the user's path of each role, or else a usual one. An empty array gives none."""
        paths = {
            role: path.replace("[]", "") for role, path in self.fields.items() if role != "unit"
        }
        if is_indexed := paths.get("peer") == "index" and "index" not in leaves:
            del paths["peer"]
        filled = tuple(path for path in leaves if leaves[path])
        path = paths.setdefault("range", _find_path(filled, (*RANGE_KEYS, "data")) or "range")
        for stated in paths.values():
            if stated not in filled:
                empty = leaves.keys() - filled
                if any("range" not in self.fields or f"{path}.".startswith(f"{e}.") for e in empty):
                    return {}
                fix = "name the fields as in --range-fields peer=id,range=distance"
                raise InvalidInput(
                    f"the message has no field {stated!r}, but {', '.join(filled)}; {fix}"
                )
        alike = tuple(other for other in filled if leaves[other].keys() == leaves[path].keys())
        if is_indexed:
            paths["peer"] = ""
        elif "peer" not in paths:  # outside an array, a bare id is the radio's own
            of_element = () if () in leaves[path] else ("id", "ids", "address", "frameid")
            paths["peer"] = _find_path(alike, (*PEER_KEYS, *of_element))
            paths.setdefault("radio", paths["peer"] and _find_path(filled, RADIO_KEYS))
        return {"radio": "", "valid": _find_path(alike, ("valid", "isvalid"))} | paths


def is_valid_range(value: float, low: Any, high: Any) -> bool:
    """Tell whether a reading succeeded, and lies between its bounds, if it has any."""
    # REP 117 discards readings beyond the bounds. Many drivers clamp those, or leave both at zero.
    low, high = (float(each) if isinstance(each, numbers.Real) else 0 for each in (low, high))
    return 0 < value < math.inf and (low < value < high or not high > low)


def match_template(template: str, name: str) -> tuple[str, ...] | None:
    """Return the text at each {} of a template, or None if the topic or frame does not fit.

    A {} stands for text without a slash. A leading slash is ignored.
    """
    pattern = "([^/]+)".join(map(re.escape, template.removeprefix("/").split("{}")))
    match = re.fullmatch(pattern, name.removeprefix("/"))
    return match.groups() if match else None


def _flatten(value: Any, path: str, index: tuple[int, ...], leaves: _Leaves) -> None:
    if dataclasses.is_dataclass(value):
        for name in (field.name for field in dataclasses.fields(value)):
            if not name.startswith("_") and not name.isupper():  # those are constants
                _flatten(getattr(value, name), f"{path}.{name}".lstrip("."), index, leaves)
    elif not isinstance(value, list | np.ndarray):
        leaves.setdefault(path, {})[index] = value
    elif len(value):
        for position, element in enumerate(value):
            _flatten(element, path, (*index, position), leaves)
    else:
        leaves.setdefault(path, {})


@functools.lru_cache(maxsize=256)
def _find_path(paths: tuple[str, ...], keys: tuple[str, ...]) -> str:
    """Return the path that ends in the first of the `keys`, or "" if none does."""
    names = (split_length_unit(path.rpartition(".")[2])[0] for path in paths)
    own = [name.replace("_", "").lower() for name in names]
    return next((paths[own.index(key)] for key in keys if key in own), "")


def _look_up(leaves: _Leaves, path: str, index: tuple[int, ...]) -> Any:
    """Return the value at `path` that belongs to the range at `index`, or None."""
    values, keys = leaves.get(path, {}), (index[:depth] for depth in range(len(index) + 1))
    return next((values[key] for key in keys if key in values), None)


def _list_ids(leaves: _Leaves, own: str, index: tuple[int, ...]) -> dict[str, str]:
    """Return the texts and whole numbers beside the range at the path `own`, without stamps."""
    beside = {p: v.get(index) for p, v in leaves.items() if p != own and ".stamp." not in p}
    ids = {p: v for p, v in beside.items() if isinstance(v, str | numbers.Integral)}
    return {path: str(name) for path, name in ids.items() if not isinstance(name, bool)}


def _read_id(leaves: _Leaves, path: str, index: tuple[int, ...]) -> str:
    """Return the id at `path` that belongs to the range at `index`, or "" without a path."""
    name = _look_up(leaves, path, index) if path else ""
    if not isinstance(name, str | numbers.Integral):
        raise InvalidInput(f"the field {path!r} needs text or a whole number for each range")
    return str(name)
