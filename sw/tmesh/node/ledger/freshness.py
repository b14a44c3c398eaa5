"""Whether a node has the blocks that its neighbours have, so that its answers are fresh."""

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from tmesh.consensus.seam import Send
from tmesh.consensus.teams.rounds import name_team
from tmesh.payments.keeper import Keeper
from tmesh.payments.store import LogId


class Surroundings(NamedTuple):
    """Functions that tell whom a node hears now."""

    #: Returns the agent number of each neighbour that answers, by its station.
    list_neighbours: Callable[[], Mapping[int, int]]
    #: Returns the agents that the node hears, also through relays, and itself.
    list_reachable: Callable[[], set[int]]


class Freshness:
    """Compares the ledgers of `keeper` with the lengths that its neighbours claim.

    A ledger's *target* is a length that over f neighbours claim, so that one of them is honest. The
    host sets `is_late` a while after the start. From then on, fewer neighbours must suffice.
    """

    def __init__(self, keeper: Keeper, surroundings: Surroundings) -> None:
        self._keeper = keeper
        self._surroundings = surroundings
        self.is_late = False
        #: The teams whose target the node has reached once since its start.
        self._caught_up = set[str]()

    def build_probes(self) -> Iterator[Send]:
        """Ask each neighbour for the lengths that it has not told yet."""
        logs, neighbours = self._keeper.logs, self._surroundings.list_neighbours()
        for team in dict.fromkeys([*self._list_paying(), *self._keeper.replicas]):
            log = LogId(team, team)
            for station in sorted(neighbours.keys() - logs.list_claims(log).keys()):
                yield Send(station, logs.build_probe(log))

    def may_sign(self) -> bool:
        """Tell whether the node has the blocks in which to look for its own earlier payments.

        A team of which no neighbour tells may hold up the other teams only briefly.
        """
        keeper, teams = self._keeper, self._list_paying()
        if any(replica.is_replaying for replica in keeper.replicas.values()):
            return False
        for team in teams:
            if team not in self._caught_up:
                target = self._find_target(team)
                if target is not None and self._has_reached(team, target):
                    self._caught_up.add(team)
                elif target is not None or not self.is_late:
                    return False
        return not keeper.is_rebuilding and (not teams or bool(self._caught_up))

    def list_targets(self) -> dict[str, int]:
        """Return the present target of each ledger that may hold the node's coins."""
        return {team: self._find_target(team) or 0 for team in self._list_watched()}

    def has_reached(self, targets: Mapping[str, int]) -> bool:
        """Tell whether the node has applied all that it holds, up to earlier `targets`."""
        return all(self._has_reached(team, target) for team, target in targets.items())

    def list_doubts(self, targets: Mapping[str, int]) -> list[str]:
        """Return a reason for each ledger of which the node may lack blocks."""
        doubts = {team: self._find_doubt(team, target) for team, target in targets.items()}
        return [
            f"the ledger of {name_team(team)} may be stale, since {doubt}"
            for team, doubt in doubts.items()
            if doubt is not None
        ]

    def _find_doubt(self, team: str, target: int) -> str | None:
        keeper = self._keeper
        if team in keeper.replicas and keeper.replicas[team].halted:
            return "the node has stopped it"
        if not self._has_reached(team, target):
            return "the node is still fetching its blocks"
        if team in self._list_paying() and self._find_target(team) is None:
            return "too few neighbours have told its height"
        if team in keeper.teams:
            deciders = keeper.roster.teams[team]
            heard = sum(deciders.members >> a & 1 for a in self._surroundings.list_reachable())
            if heard < deciders.needed:
                return f"{heard} members are reachable, and {deciders.needed} are needed"
        return None

    def _has_reached(self, team: str, target: int) -> bool:
        keeper = self._keeper
        length = keeper.store.lengths.get(LogId(team, team), 0)
        if (replica := keeper.replicas.get(team)) is None:
            return length >= target
        if replica.halted:
            return True
        applied = replica.state.slot.number + keeper.count_forks(team)
        return applied >= target and not keeper.lacks_blocks(team)

    def _find_target(self, team: str) -> int | None:
        """Return a ledger's target, or None while too few neighbours have told their lengths."""
        deciders, neighbours = self._keeper.roster.teams[team], self._surroundings.list_neighbours()
        claims = self._keeper.logs.list_claims(LogId(team, team))
        claims = {station: claims[station] for station in claims.keys() & neighbours.keys()}
        if team not in self._keeper.teams:
            # A neighbour that keeps no such log counts too, or one liar could set the target.
            lengths = [claims.get(station, 0) for station in neighbours] if claims else []
        elif deciders.needed == 1:
            return 0
        else:
            lengths = [
                length
                for station, length in claims.items()
                if length or deciders.members >> neighbours[station] & 1
            ]
        if not lengths or (len(lengths) <= deciders.faults and not self.is_late):
            return None
        return sorted(lengths, reverse=True)[: deciders.faults + 1][-1]

    def _list_watched(self) -> list[str]:
        keeper = self._keeper
        return keeper.roster.prefixes if keeper.follows_all else list(keeper.replicas)

    def _list_paying(self) -> list[str]:
        """List the teams in which the node's payments commit."""
        return self._keeper.teams or self._list_watched()
