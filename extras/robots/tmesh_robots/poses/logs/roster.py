"""Names the robot or the fixed radio at each end of a measurement."""

import re
from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence

from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.tables.ids import sort_ids
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.aliases import list_false_aliases
from tmesh_robots.poses.logs.entries import Entry


def _join_words(firsts: str, lasts: str) -> tuple[str, ...]:
    return tuple(first + last for first in firsts.split(",") for last in lasts.split(","))


_ENDINGS = "id,ids,,addr,address,mac,name"

#: The usual names of a range and its ends, as keys of columns and of fields, in order of priority.
RANGE_KEYS = (
    *_join_words(",uwb,measured,raw", "range,distance,dist,dis,ranges,distances,disarr"),
    *_join_words("range,distance,dist", "raw"),
)
PEER_KEYS = _join_words(
    "target,to,peer,anchor,beacon,responder,remote,neighbour,neighbor,dst,dest,destination",
    _ENDINGS,
)
RADIO_KEYS = _join_words("from,tag,initiator,requester,source,src", _ENDINGS)

_HEXADECIMAL = re.compile(r"(?i)0x[0-9a-f]{1,16}|(?=.*[a-f])([0-9a-f]{2}:?[0-9a-f]{2}:?){1,4}")

#: The most ids that a roster remembers, since a live topic may name any number.
_MAX_IDS = 4096


class Roster:
    """The `robots` of a swarm, the robot that carries each of the `radios`, and the `anchors`.

    The callback `find_robot` returns the robot that another name stands for, such as its frame.
    Raises `InvalidInput` if a radio's carrier is no robot.
    """

    def __init__(
        self,
        robots: Collection[str],
        radios: Mapping[str, str],
        anchors: Collection[str],
        find_robot: Callable[[str], str | None],
    ) -> None:
        self.robots, self._anchors, self._find_robot = robots, anchors, find_robot
        self._radios = {radio: self._name_carrier(robot) for radio, robot in radios.items()}
        self._ids = dict.fromkeys([*robots, *radios, *anchors])
        self._spellings = {
            spelling: name for name in self._ids for spelling in _list_spellings(name)[1:]
        } | {_simplify_id(name): name for name in self._ids}
        #: Each id of a range so far, with the spelling under which it counts.
        self._heard: dict[str, str] = {}
        #: The ids that look like another's, but name radios of their own.
        self._apart = set[str]()

    def check_aliases(self, ranges: Sequence[tuple[Entry, str]]) -> None:
        """Keep look-alikes apart if a whole log refutes them. Call this before `name_ends`.

        The `ranges` have that method's arguments. The robots' aliases stand or fall together, and
        fall only if more of them are refuted than may lie.
        """
        written = sort_ids({end for entry, radio in ranges for end in (entry.target, radio) if end})
        names = {name: self.name_end(name) for name in written}
        aliases = {
            name: own for name, own in names.items() if name != own and name not in self._ids
        }
        ends = (
            (e.time, names.get(own, e.robot), other, aliases.get(other, other), e.numbers[0])
            for e, radio in ranges
            for own, other in [(radio, e.target), (e.target, radio)][: 1 + bool(radio)]
        )
        false = {*list_false_aliases(ends if aliases else ())}
        robots = {*aliases.values()} & {*self.robots}
        false = false | robots if 3 * len(false & robots) > len(robots) else false - robots
        self._apart = {
            name
            for name, own in aliases.items()
            if own in false and self._respell(name) not in self._radios
        }
        if not any(map(_HEXADECIMAL.fullmatch, [*written, *self._ids])):  # so no number is one
            respelt = {name: self._respell(name) for name in aliases}
            self._apart |= {a for a, b in respelt.items() if _simplify_id(a) != _simplify_id(b)}
        self._heard.update((name, name) for name in self._apart)

    def name_ends(self, entry: Entry, radio: str = "") -> Entry:
        """Replace the ids of a range by robots and fixed radios.

        `radio` is the id of the measuring end, unless the entry has its robot already.
        """
        peer = self._respell(entry.target)
        # Some systems count both their tags and their anchors from 0.
        own = self.name_end(radio, peer not in self._anchors) if radio else entry.robot
        return entry._replace(robot=own, target=self.name_end(peer))

    def name_end(self, radio: str, may_be_anchor: bool = True) -> str:
        """Return the robot that carries a radio, or else the radio's name as a landmark."""
        if (radio := self._respell(radio)) in self._apart:
            return radio
        is_anchor = may_be_anchor and radio in self._anchors
        if radio in self._radios and not is_anchor:
            return self._radios[radio]
        if is_anchor or (self._radios and radio.isdigit()):  # radios have their own numbers
            return name_fixed_radio(radio, self.robots)
        return self._find_robot(radio) or radio

    def knows(self, name: str) -> bool:
        """Tell whether `name` stands for a robot, a stated radio or an anchor, in any spelling."""
        return _simplify_id(name) in self._spellings or bool(self._find_robot(name))

    def list_notes(self) -> Iterator[str]:
        """Tell which ids were merged, and which of the user's radios never occurred."""
        if merged := sort_ids(f"{a}={b}" for a, b in self._heard.items() if a != b):
            yield f"ids that differ only in spelling count as one: {list_names(merged)}"
        if apart := sort_ids(self._apart):
            yield f"their ranges keep these ids apart from similar ones: {list_names(apart)}"
        if silent := sort_ids(self._radios.keys() - self._heard.values()):
            yield f"--radios names radios that no range has: {list_names(silent)}"
        fixed = {*map(self.name_end, [*self._heard.values()])} - {*self.robots}
        if fixed and len(self.robots) > 1 and not (self._radios or self._anchors):
            fix = "if they ride on robots, give --radios RADIO=ROBOT,..."
            yield f"no robot carries the radios {list_names(sort_ids(fixed))}; {fix}"

    def _name_carrier(self, name: str) -> str:
        if robot := name if name in self.robots else self._find_robot(name):
            return robot
        fix = f"choose among {list_names(sort_ids(self.robots))}"
        raise InvalidInput(f"--radios names {quote_cell(name)}, which is no robot; {fix}")

    def _respell(self, name: str) -> str:
        if name not in self._heard and len(self._heard) < _MAX_IDS:
            known = (self._spellings.get(spelling) for spelling in _list_spellings(name))
            first = next((each for each in known if each in self._ids), None)
            first = first or self._spellings.setdefault(_simplify_id(name), name)
            self._heard[name] = name if name in self._ids else first
        return self._heard.get(name, name)


def name_fixed_radio(radio: str, robots: Container[str]) -> str:
    """Return a fixed radio's name as a landmark, which differs from any robot's."""
    return f"radio {radio}" if radio in robots else radio


def admit_entry(entry: Entry, robots: Container[str]) -> Entry | None:
    """Return a measurement with one of the `robots` first, or None for a range between others.

    Raises `InvalidInput` for a measurement that no trail takes.
    """
    if entry.sort == "range" and entry.robot not in robots:
        if entry.target not in robots:
            return None
        entry = entry._replace(robot=entry.target, target=entry.robot)
    if entry.robot not in robots:
        raise InvalidInput(f"{quote_cell(entry.robot)} has no odometry; add it, or correct the id")
    if entry.robot == entry.target:
        fix = "; name the peer instead, or give an anchor with that id in --anchors" * (
            entry.sort == "range"
        )
        raise InvalidInput(f"{quote_cell(entry.robot)} is its own target{fix}")
    entry.check()
    return entry


def _list_spellings(name: str) -> list[str]:
    """Return an id's simplest spelling, and its value if its digits can be hexadecimal too.

    That needs four digits, since short numbers would meet by chance.
    """
    is_bare = re.fullmatch(r"(?i)\d{4,16}", name)
    return [_simplify_id(name), *([str(int(name, 16))] if is_bare else [])]


def _simplify_id(name: str) -> str:
    """Reduce the spellings of an id to one: ``UAV_01`` is ``uav1``, and ``0x1A`` is ``26``."""
    name = name.casefold()
    if _HEXADECIMAL.fullmatch(name):
        return str(int(name.replace(":", ""), 16))
    return re.sub(r"(?<=[a-z])[ _-](?=\d)|(?<!\d)0+(?=\d)", "", name)
