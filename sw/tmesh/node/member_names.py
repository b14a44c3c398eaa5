"""Finds the agent number of a member that a link names."""

import contextlib
import functools
import json
import re
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.node.layout import CARD, LARGEST_CARD, LARGEST_SWARM, SWARM
from tmesh.node.network.addresses import split_address
from tmesh.support.errors import InvalidInput, TMeshError
from tmesh.support.files import decode_text, read_at_most

#: The cards that give names, relative to the folder that holds the node's own.
_CARD_PATTERNS = (f"*/{CARD}", "*.json", "cards/*.json")

#: Stands for the owner of a card that is no member. A leaver's folder may be named by the number
#: that another robot has now.
_STRANGER = -1

#: The fields of a card. Another JSON file has others.
_CARD_FIELDS = {"key", "link_key", "address", "signature"}


class _Card(NamedTuple):
    """The fields of a `Member` that name it."""

    key: str
    address: str


def name_card(file: Path) -> str:
    """Return the name of a card: ``a`` for ``a.json`` or ``a/member.json``."""
    return file.absolute().parent.name if file.name == CARD else file.stem


class MemberNames:
    """The names of the members of the swarm to which the node in `folder` belongs.

    A member goes by its agent number, its address, its host, or the name of a card beside `folder`.
    Unless it `verifies` the swarm file, it loads none of the packages that a node needs.
    """

    def __init__(self, folder: Path, *, verifies: bool = True) -> None:
        self._folder = folder
        self._verifies = verifies

    def find_agent(self, name: str, argument: str = "links") -> int:
        """Return the number of the member `name`. Raises `InvalidInput` unless exactly one fits."""
        agents = self._agents.get(name, ())
        if _STRANGER in agents:
            raise InvalidInput(
                f"{argument}: {name[:80]!r} is the card of no member; write HOST:PORT"
            )
        if len(agents) > 1:
            raise InvalidInput(
                f"{argument}: {name[:80]!r} could mean the agents {min(agents)} and {max(agents)}; "
                "write HOST:PORT"
            )
        if not agents:
            raise InvalidInput(
                f"{argument}: no member is called {name[:80]!r}; write its agent number, "
                "its HOST:PORT, or the name of a card beside the node's folder"
            )
        return min(agents)

    def find_key(self, name: str, argument: str) -> bytes:
        """Return the public key of the member `name`. Errors start with the name `argument`."""
        return self.keys[self.find_agent(name, argument)]

    @functools.cached_property
    def keys(self) -> list[bytes]:
        """The members' public keys, by agent number."""
        return [bytes.fromhex(member.key) for member in self._members]

    def number_links(self, links: Mapping[str, Any]) -> dict[str, Any]:
        """Return `links` by the neighbours' agent numbers. Digits always are such a number."""
        numbered = {
            name if name.isdecimal() else str(self.find_agent(name)): link
            for name, link in links.items()
        }
        if len(numbered) < len(links):
            raise InvalidInput("links: two names mean the same neighbour")
        return numbered

    @functools.cached_property
    def _members(self) -> list[_Card]:
        if not (self._folder / SWARM).exists():
            raise InvalidInput(
                f"{self._folder}: it has no {SWARM} that tells a neighbour's number; "
                "give a node's folder"
            )
        if not self._verifies:
            with contextlib.suppress(TMeshError, LookupError, TypeError):
                cards = _read_json(self._folder / SWARM, LARGEST_SWARM)["members"]
                return list(map(_parse_card, cards))
        from tmesh.node.members import Swarm  # this also tells why a file is malformed

        members = Swarm.load(self._folder / SWARM).members
        return [_Card(member.key, member.address) for member in members]

    @functools.cached_property
    def _agents(self) -> dict[str, set[int]]:
        members = self._members
        agents = defaultdict[str, set[int]](set)
        for agent, member in enumerate(members):
            host, _ = split_address(member.address)
            for name in (str(agent), member.address, host):
                agents[name].add(agent)
        numbers = {member.key: agent for agent, member in enumerate(members)}
        place = self._folder.resolve().parent
        files = (file for pattern in _CARD_PATTERNS for file in place.glob(pattern))
        for file in filter(Path.is_file, files):
            with contextlib.suppress(TMeshError):  # most JSON files are no cards
                card = _parse_card(_read_json(file, LARGEST_CARD))
                agent = numbers.get(card.key, _STRANGER)
                agents[name_card(file)].add(agent)
        return agents


def _read_json(path: Path, max_bytes: int) -> Any:
    try:
        return json.loads(decode_text(path, read_at_most(path, max_bytes)))
    except (ValueError, RecursionError) as error:
        raise InvalidInput(f"{path}: {error}") from None


def _parse_card(fields: object) -> _Card:
    if not isinstance(fields, dict) or fields.keys() - {"votes"} != _CARD_FIELDS:
        raise InvalidInput("it is no card")
    card = _Card(str(fields["key"]), str(fields["address"]))
    if not re.fullmatch("[0-9a-f]{64}", card.key):
        raise InvalidInput("its key is none")
    split_address(card.address)
    return card
