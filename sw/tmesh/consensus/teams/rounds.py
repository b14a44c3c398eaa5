"""A round of teams: the slots in which all teams certify the frames of one instant."""

import dataclasses
from typing import NamedTuple, Self

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis, Team
from tmesh.fusion import Frames
from tmesh.fusion.frames import MAX_NEIGHBOURS
from tmesh.support.errors import InvalidInput

#: The default name of a round's resource, after each team's prefix.
RESOURCE = "frames"

#: A longer value is neither relayed nor glued. That of a team of 64 has about a kilobyte.
MAX_VALUE_BYTES = 1 << 16


class TeamRound(NamedTuple):
    """The slots with one `number`, whose resources are a team's prefix and then `resource`."""

    resource: bytes = RESOURCE.encode()
    number: int = 0

    @classmethod
    def from_slot(cls, slot: Slot, genesis: Genesis) -> Self:
        """Return the round to which a team's `slot` belongs."""
        prefix = genesis.find_prefix(slot.resource)
        return cls(slot.resource.removeprefix(prefix.encode()), slot.number)

    def name_slot(self, team: Team) -> Slot:
        """Return the slot of one team."""
        return Slot(team.prefix.encode() + self.resource, self.number)

    def list_slots(self, genesis: Genesis) -> list[Slot]:
        """Return the slot of each team. Raises `InvalidInput` if the swarm cannot run the round."""
        teams = list_teams(genesis)
        slots = [self.name_slot(team) for team in teams]
        for team, slot in zip(teams, slots, strict=True):
            if genesis.find_prefix(slot.resource) != team.prefix:
                raise InvalidInput(f"teams: {slot.name!r} does not belong to {team.prefix!r}")
        return slots


def build_suffix(genesis: Genesis) -> bytes:
    """Return the end of the resources of a genesis's rounds. The first genesis has none.

    Frames name agents by number, so a round must not outlast a change of members.
    """
    return f"@{genesis.id.hex()[:8]}".encode() if genesis.previous else b""


def list_teams(genesis: Genesis) -> tuple[Team, ...]:
    """Return the teams of a round. A swarm without teams acts as one, whose prefix is empty."""
    if genesis.teams:
        return genesis.teams
    everyone = tuple(range(len(genesis.keys)))
    # The validation refuses an empty prefix, which no swarm file may hold.
    return (Team.model_construct(prefix="", agents=everyone, faults=genesis.faults),)


def name_team(prefix: str) -> str:
    """Return the words for a team in a message."""
    return f"the team {prefix}" if prefix else "the swarm"


def check_links(evidence: object) -> None:
    """Raise `InvalidInput` for evidence of another kind than frames."""
    if not isinstance(evidence, Frames | None):
        raise InvalidInput(f"evidence must be Frames or None, not {type(evidence).__name__}")


def check_report_size(report: Frames | None, team: Team) -> None:
    """Raise `InvalidInput` if an agent's `report` to a team has too many links to sign."""
    if report is not None and len(report.links) > MAX_NEIGHBOURS:
        raise InvalidInput(
            f"links: {len(report.links):,} neighbours are in {name_team(team.prefix)}, but a "
            f"report holds at most {MAX_NEIGHBOURS}; leave out the weakest links, at both of their "
            "ends"
        )


def restrict_frames(evidence: Frames | None, team: Team) -> Frames | None:
    """Return an agent's report to one team: its links to the members. None abstains."""
    if evidence is None:
        return None
    links = {other: link for other, link in evidence.links.items() if other in team.agents}
    return dataclasses.replace(evidence, links=links)
