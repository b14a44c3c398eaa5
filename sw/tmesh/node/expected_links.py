"""Reads the table of expected radio links, from which `tmesh genesis` builds teams."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

import networkx as nx

from tmesh.consensus.genesis import Team
from tmesh.consensus.teams.cover import CELL_SIZE, build_cover
from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.surveys.edges import read_edges
from tmesh.formats.tables.ids import read_ids
from tmesh.node.home import CARD
from tmesh.node.members import Member


class ExpectedLinks:
    """The links in the file `path`.

    It names a member by its address, or by its file among `cards`: ``a`` stands for ``a.json`` or
    ``a/member.json``. The attribute `notes` lists the reader's assumptions.
    """

    def __init__(self, path: Path, cards: Mapping[Path, Member], cell_size: int | None) -> None:
        self._path = path
        self._edges = read_edges(path)
        self._cell_size = CELL_SIZE if cell_size is None else cell_size
        self._names = {
            member.address: file.absolute().parent.name if file.name == CARD else file.stem
            for file, member in cards.items()
        }
        # The swarm numbers the agents, and not the table.
        self.notes = [note for note in self._edges.notes if "count from 0" not in note]

    def build_teams(self, members: Sequence[Member]) -> tuple[Team, ...]:
        """Cover the `members`, which are in the order of their numbers."""
        return build_cover(self.build_mesh(members), self._cell_size)

    def build_mesh(self, members: Sequence[Member]) -> "nx.Graph[int]":
        """Return the links by agent numbers. Raises `InvalidInput` unless the names match."""
        agents = defaultdict[str | None, set[int]](set)
        for agent, member in enumerate(members):
            for name in read_ids({member.address, self._names.get(member.address, "")}).values():
                agents[name].add(agent)
        if unclear := [name for name in self._edges.names if len(agents[name]) != 1]:
            cause = f"no single member is called {list_names(unclear)}"
            raise blame_file(self._path, f"{cause}; write its HOST:PORT, or the name of its card")
        numbers = [min(agents[name]) for name in self._edges.names]
        links = ((numbers[first], numbers[second]) for first, second in self._edges.pairs.tolist())
        mesh = nx.Graph((first, second) for first, second in links if first != second)
        if unlinked := [card.address for agent, card in enumerate(members) if agent not in mesh]:
            raise blame_file(self._path, f"it has no link of {list_names(unlinked)}; add some")
        return mesh
