"""What a swarm file tells a ledger: its teams, and who may sign their blocks in each generation."""

import functools
import reprlib
from collections import defaultdict
from collections.abc import Sequence

from tmesh.consensus.finality.slot import LEDGER_SUFFIX, Deciders, Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.wire.bitmasks import bits
from tmesh.support.errors import InvalidCertificate, NotSupported

NO_LEDGER = "this swarm has no ledger; `tmesh genesis --replaces FILE --ledger` proposes one"


class SwarmRoster:
    """The ledgers of a swarm whose `geneses` are given, oldest first.

    Each team has a ledger. A swarm without teams has one, whose prefix is empty. Raises
    `NotSupported` unless the last genesis has the rule `ledger`.
    """

    def __init__(self, geneses: Sequence[Genesis]) -> None:
        self.geneses = tuple(geneses)
        self.genesis = geneses[-1]
        if not self.genesis.has_ledger:
            raise NotSupported(NO_LEDGER)
        #: Owners' signatures cover this id, so they outlast a change of members.
        self.swarm_id = geneses[0].id
        #: The present members of each ledger, by prefix. Prefixes never change.
        self.teams: dict[str, Deciders] = {
            team.prefix: team.deciders for team in self.genesis.teams
        } or self.genesis.deciders
        #: Messages name a team by its place in this list.
        self.prefixes = sorted(self.teams)
        self._routes: dict[str, dict[str, list[str]]] = {}

    def list_teams(self, key: bytes, *, ever: bool = False) -> list[str]:
        """List the teams of the member with a public key: now, or `ever` since the ledger began."""
        geneses = self._memberships if ever else self._memberships[-1:]
        return sorted({team for teams in geneses for team in teams.get(key, ())})

    def describe_teams(self) -> str:
        """Tell a user which prefixes there are."""
        if self.prefixes == [""]:
            return "this swarm has no teams"
        return f"the teams are {reprlib.repr(self.prefixes)[1:-1]}"

    def find_route(self, source: str, target: str) -> list[str]:
        """Return a shortest chain of teams that share members, or just the two ends without one."""
        if source not in self._routes:
            routes = self._routes[source] = {source: [source]}
            for team in (frontier := [source]):
                for other in self.prefixes:
                    if other not in routes and self.teams[team].members & self.teams[other].members:
                        routes[other] = [*routes[team], other]
                        frontier.append(other)
        return self._routes[source].get(target, [source, target])

    def find_generation(self, certificate: SlotCertificate) -> int:
        """Return the index of the genesis whose members certified a block.

        Raises `InvalidCertificate` if none did. A genesis without the rule `ledger` does not count,
        since any one of its members could have had a ledger's slot decided.
        """
        team = find_team(certificate.slot)
        if team in self.teams:
            for generation, genesis in reversed(list(enumerate(self.geneses))):
                if genesis.has_ledger and _has_certified(genesis, certificate):
                    return generation
        raise InvalidCertificate("no quorum of its team has signed the block")

    @functools.cached_property
    def _memberships(self) -> list[dict[bytes, list[str]]]:
        """For each genesis with the ledger: the teams of each member, by public key."""
        memberships = []
        for genesis in (genesis for genesis in self.geneses if genesis.has_ledger):
            teams = defaultdict[bytes, list[str]](list)
            for team in self.prefixes:
                for agent in bits(genesis.deciders[team].members):
                    teams[genesis.keys[agent]].append(team)
            memberships.append(dict(teams))
        return memberships


def name_slot(team: str, number: int) -> Slot:
    """Return the slot of a team's block."""
    return Slot(team.encode() + LEDGER_SUFFIX, number)


def find_team(slot: Slot) -> str | None:
    """Return the prefix of the ledger that a slot belongs to, or None for any other slot."""
    if not slot.is_of_ledger:
        return None
    return slot.resource.removesuffix(LEDGER_SUFFIX).decode(errors="surrogateescape")


def _has_certified(genesis: Genesis, certificate: SlotCertificate) -> bool:
    try:
        certificate.verify(genesis)
    except InvalidCertificate:
        return False
    return True
