"""Reads the table of expected radio links, from which `tmesh genesis` builds teams."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

import networkx as nx

from tmesh.consensus.genesis import Team
from tmesh.consensus.teams.cover import CELL_SIZE, build_cover, renew_cover
from tmesh.consensus.teams.disjoint import build_disjoint_teams, renew_disjoint_teams
from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.surveys.edges import read_edges
from tmesh.formats.tables.ids import read_ids
from tmesh.node.member_names import name_card
from tmesh.node.members import Member
from tmesh.node.network.addresses import check_distinct


class ExpectedLinks:
    """The links in the file `path`.

    It names a member by its address, or by its file among `cards`: ``a`` stands for ``a.json`` or
    ``a/member.json``. The attribute `notes` lists the reader's assumptions. The teams overlap,
    unless they are to be `disjoint`.
    """

    def __init__(
        self,
        path: Path,
        cards: Mapping[Path, Member],
        cell_size: int | None,
        disjoint: bool = False,
    ) -> None:
        self.disjoint = disjoint
        self._path = path
        self._edges = read_edges(path)
        self._cell_size = cell_size
        self._names = {member.key: name_card(file) for file, member in cards.items()}
        self._cards = list(cards.values())
        # The swarm numbers the agents, and not the table.
        self.notes = [note for note in self._edges.notes if "count from 0" not in note]

    def build_teams(
        self, members: Sequence[Member], present: Sequence[Team] = ()
    ) -> tuple[Team, ...]:
        """Cover the `members`, in the order of their numbers. Keep the `present` prefixes."""
        mesh = self.build_mesh(members)
        if present:
            renew = renew_disjoint_teams if self.disjoint else renew_cover
            return renew(mesh, [team.prefix for team in present], self._cell_size)
        build = build_disjoint_teams if self.disjoint else build_cover
        return build(mesh, CELL_SIZE if self._cell_size is None else self._cell_size)

    def find_address(self, name: str) -> str:
        """Return the address on the only card of that `name`, or else the `name` itself."""
        addresses = {card.address for card in self._cards if self._names[card.key] == name}
        return min(addresses) if len(addresses) == 1 else name

    def name_members(self, members: Sequence[Member]) -> list[str]:
        """Return each member's name: that of its card, unless the table writes its address."""
        written = set(self._edges.names)
        names = [self._names.get(member.key, member.address) for member in members]
        counts = Counter(names)
        # A name that the table lacks only helps if the table uses names at all.
        has_names = not written <= {member.address for member in members}
        return [
            name
            if has_names and counts[name] == 1 and member.address not in written
            else member.address
            for name, member in zip(names, members, strict=True)
        ]

    def build_mesh(self, members: Sequence[Member]) -> "nx.Graph[int]":
        """Return the links by agent numbers. Raises `InvalidInput` unless the names match."""
        numbers = self._number_names(members)
        links = ((numbers[first], numbers[second]) for first, second in self._edges.pairs.tolist())
        mesh = nx.Graph((first, second) for first, second in links if first != second)
        names = self.name_members(members)
        if unlinked := [name for agent, name in enumerate(names) if agent not in mesh]:
            advice = "add some, or remove a present member with --without"
            raise blame_file(self._path, f"it has no link of {list_names(unlinked)}; {advice}")
        return mesh

    def _number_names(self, members: Sequence[Member]) -> list[int]:
        """Return the agent number for each name of the table."""
        check_distinct(member.address for member in members)
        agents = defaultdict[str | None, set[int]](set)
        for agent, member in enumerate(members):
            for name in read_ids({member.address, self._names.get(member.key, "")}).values():
                agents[name].add(agent)
        if shared := [name for name in self._edges.names if len(agents[name]) > 1]:
            cause = f"several cards are called {list_names(shared)}"
            raise blame_file(self._path, f"{cause}; rename them, or write each one's HOST:PORT")
        if unknown := [name for name in self._edges.names if not agents[name]]:
            advice = "remove the rows of a robot that leaves, or else write its card's name"
            if any(member.key not in self._names for member in members):
                advice = "a swarm file has no names, so give the cards too, or write HOST:PORT"
            raise blame_file(self._path, f"no member is called {list_names(unknown)}; {advice}")
        return [min(agents[name]) for name in self._edges.names]
