"""The service that exchanges heartbeats (*pulses*), and so knows which members are reachable."""

from collections.abc import Set
from typing import Any

import cbor2

from tmesh.consensus.shares import Shares
from tmesh.consensus.wire.encoding import array, loaded
from tmesh.node.absences import Absences
from tmesh.node.health import describe_quorum
from tmesh.node.host.runtime import Runtime, log
from tmesh.node.host.voter import NodeVoter
from tmesh.node.network.envelope import Subject
from tmesh.node.network.reach import Reach, mark_weak_links

#: The most pulses of one neighbour that are answered in a second. A short pulse can cause a long
#: answer.
ANSWERED_PULSES = 16

#: The most bytes of a pulse: its fingerprints, and the entries of each member.
_PULSE_BYTES, _ENTRY_BYTES = 128, 16


class Pulses:
    """Sends and reads pulses, and tells the voter's agent who hears whom."""

    def __init__(self, runtime: Runtime, voter: NodeVoter | None) -> None:
        self._runtime, self._voter, self._agents = runtime, voter, runtime.directory.agents
        self._teams = [team for team in runtime.swarm.genesis.teams if runtime.me in team.agents]
        self._reach = Reach(len(runtime.swarm.members), [t.deciders.members for t in self._teams])
        self._absences = Absences()
        self._answers = Shares(ANSWERED_PULSES, ANSWERED_PULSES)
        self._met = frozenset[int]()
        #: Whether the node last had a quorum, by a team's prefix or "" for the whole swarm.
        self._had_quorum = dict[str, bool]()

    def greet_newcomers(self) -> Set[int]:
        """Send a pulse to the stations that have newly come into range, and return them."""
        self._note_returned()
        answering = self._runtime.messenger.answering
        newcomers, self._met = answering - self._met, answering
        self.send(newcomers)
        return newcomers

    def send(self, stations: Set[int]) -> None:
        """Send each station a pulse, the requests for its seals, and the keys of the multicast."""
        runtime, membership, weak = self._runtime, self._runtime.membership, 0
        broadcaster = self._voter and self._voter.gossip.broadcaster
        if self._voter and broadcaster:
            weak = broadcaster.find_weak_neighbours(runtime.loop.time())
            self._voter.agent.note_neighbours(
                self._voter.agent.me, runtime.find_neighbours() & ~weak
            )
        reachable = mark_weak_links(self._list_reachable(), weak)
        fingerprints = membership.take_fingerprints()
        turn = runtime.periods + runtime.directory.me  # a node's neighbours name different members
        for station in stations:
            agent = self._agents.get(station, len(runtime.swarm.members))
            entries = self._reach.select_entries(reachable, agent, turn)
            runtime.send(Subject.PULSE, station, cbor2.dumps([entries, fingerprints]))
            for request in membership.transfer.build_requests(station):
                runtime.send(Subject.SEAL_WANTED, station, request)
        if broadcaster and stations:
            broadcaster.introduce_keys(set(stations), runtime.loop.time())

    def receive(self, station: int, body: bytes) -> None:
        """Read a pulse, and send what its sender lacks of a change of members."""
        runtime, agent, now = self._runtime, self._agents.get(station), self._runtime.loop.time()
        most = _PULSE_BYTES + _ENTRY_BYTES * len(runtime.swarm.members)
        reachable, fingerprints = array("pulse", loaded(body, most), 2)
        if agent is not None:
            self._reach.merge(reachable, now, len(runtime.list_neighbours()), agent)
        if self._answers.take(station, 1, now):
            for subject, letter in runtime.membership.answer_fingerprints(fingerprints):
                runtime.send(subject, station, letter)
        if agent is not None and self._voter is not None:
            self._voter.agent.note_neighbours(agent, self._reach.list_neighbours(agent, now))
            self._note_returned()

    def note_absent(self) -> None:
        """Record the members that the agent no longer awaits."""
        if self._voter is not None:
            self._absences.note_absent(self._voter.agent.count_misses(), self._runtime.loop.time())

    def find_reachable(self) -> set[int]:
        """Return the agents that the node hears, also through relays, and itself."""
        direct = {self._runtime.directory.me, *self._runtime.messenger.answering}
        relayed = {agent for agent, *_ in self._list_reachable()}
        return relayed | {self._agents[station] for station in direct & self._agents.keys()}

    def describe_health(self) -> dict[str, Any]:
        """Return the status of the swarm's quorum, and under `teams` that of the node's teams."""
        reachable = self.find_reachable()
        health = describe_quorum(self._runtime.swarm.genesis.deciders[""], len(reachable))
        teams = {
            team.prefix: describe_quorum(team.deciders, len(reachable.intersection(team.agents)))
            for team in self._teams
        }
        return health | {"teams": teams} if teams else health

    def log_quorums(self) -> None:
        """Log each quorum that the node has gained or lost since the last call."""
        status = self.describe_health()
        for prefix, health in {"": status, **status.get("teams", {})}.items():
            if health["has_quorum"] != self._had_quorum.get(prefix, False):
                self._had_quorum[prefix] = health["has_quorum"]
                report, state = (log.info, "a") if health["has_quorum"] else (log.warning, "no")
                where = f" in the team {prefix!r}" if prefix else ""
                text = "%s quorum%s: %d members are reachable, and %d are needed"
                report(text, state, where, health["reachable"], health["quorum"])

    def _note_returned(self) -> None:
        if self._voter is not None:
            self.note_absent()
            returned = self._absences.find_returned(self.find_reachable(), self._reach.last_heard)
            self._voter.agent.note_returned(returned)

    def _list_reachable(self) -> list[tuple[int, int, int]]:
        for station, peer in self._runtime.messenger.exchange.peers.items():
            if station in self._agents and peer.heard is not None:
                self._reach.note_heard(self._agents[station], peer.heard)
        return self._reach.list_reachable(self._runtime.loop.time())
