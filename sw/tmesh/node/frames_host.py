"""The host of a member, with its rounds of frames."""

import asyncio

from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.teams.rounds import TeamRound, check_report_size, list_teams, restrict_frames
from tmesh.fusion import Frames
from tmesh.node.health import explain_wait
from tmesh.node.sections_host import SectionsHost
from tmesh.node.team_frames import TeamFrames
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


class FramesHost(SectionsHost):
    """Reports a node's links to each of its teams. A swarm without teams acts as one team."""

    def join_round(self, team_round: TeamRound) -> None:
        """Prepare for a round. Only `TeamsHost` must act, since it relays other teams' results."""

    def list_certificates(self, team_round: TeamRound) -> list[Certificate]:
        """Return the archived certificates of a round, with both of each fork."""
        return [
            certificate
            for slot in team_round.list_slots(self.swarm.genesis)
            for certificate in (*self.archive.find(slot), *self.archive.find_forks(slot))
        ]

    async def certify_frames(
        self, team_round: TeamRound, evidence: Frames | None, timeout: float | None
    ) -> TeamFrames:
        """Decide the round's slot in each team of this node; see `tmesh.Node.certify_frames`."""
        teams = [team for team in list_teams(self.swarm.genesis) if self.agent.me in team.agents]
        if not teams:
            raise InvalidInput(f"teams: agent {self.agent.me} is in none")
        for neighbour in evidence.links if evidence else ():
            checks.integer("a neighbour", neighbour, 0, len(self.swarm.members) - 1)
        reports = {team: restrict_frames(evidence, team) for team in teams}
        for team, links in reports.items():  # a report that one team would refuse must reach none
            check_report_size(links, team)
            self._encode_evidence(links)
        already_decided = tuple(
            team.prefix for team in teams if self.archive.is_final(team_round.name_slot(team))
        )
        calls = {
            team.prefix: asyncio.create_task(self._decide_team(team_round.name_slot(team), links))
            for team, links in reports.items()
        }
        try:
            done, _ = await asyncio.wait(calls.values(), timeout=timeout)
        finally:
            for call in calls.values():
                call.cancel()
        certificates = {prefix: call.result() for prefix, call in calls.items() if call in done}
        # `tmesh glue` reads the certificates from the disk.
        self._run(lambda: self._release(self.archive.write()))
        pending = {
            team.prefix: self._explain_wait(team_round.name_slot(team))
            for team in teams
            if team.prefix not in certificates
        }
        return TeamFrames(certificates, pending, already_decided)

    async def _decide_team(self, slot: Slot, links: Frames | None) -> Certificate:
        with self.decisions.count_wait():
            return await self.decide(slot, links)

    def _explain_wait(self, slot: Slot) -> str:
        cause = explain_wait(self.describe_health() | self.describe_agent(), slot.resource.decode())
        is_reported = self.agent.find_report(slot) is not None
        return f"{cause}; {'the decision continues' if is_reported else 'repeat the call'}"
