"""A node's host, which owns the services in this package and hands each message to one of them."""

from collections.abc import Iterable, Iterator
from contextlib import AsyncExitStack, nullcontext
from functools import partial
from typing import Any

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.teams.notice import NOTICE_TAG
from tmesh.node.counters import DecisionCounters
from tmesh.node.handover.membership import Membership
from tmesh.node.home import Home
from tmesh.node.host.certificates import Certificates
from tmesh.node.host.decisions import Decisions
from tmesh.node.host.pulses import Pulses
from tmesh.node.host.runtime import Runtime
from tmesh.node.host.succession import Succession
from tmesh.node.host.team_relays import TeamRelays
from tmesh.node.host.voter import NodeVoter
from tmesh.node.inventory import update_inventory
from tmesh.node.ledger.freshness import Surroundings
from tmesh.node.ledger.service import LedgerPorts, LedgerService
from tmesh.node.network.envelope import Envelope, Subject
from tmesh.node.network.parts import LARGEST
from tmesh.node.network.transport import Messenger
from tmesh.support.errors import InvalidInput

#: Seconds between two runs of the upkeep.
PERIOD = 1.0

_FOR_VOTER = (Subject.GOSSIP, Subject.FRAME, Subject.SENDER_KEY, Subject.STREAM)


class Host:
    """Runs the services of the node in `home`. Their files close with the exit stack `stack`."""

    #: Only a member has these two. A node that has left its swarm just hands over its seal.
    voter: NodeVoter | None = None
    decisions: Decisions | None = None

    def __init__(self, home: Home, stack: AsyncExitStack, counters: DecisionCounters) -> None:
        runtime = self.runtime = Runtime(home, stack, counters)
        self.stop, self.stopped = runtime.stop, runtime.stopped
        if home.swarm.genesis.has_ledger:
            send = partial(runtime.send, Subject.LEDGER)
            ports = LedgerPorts(runtime.run, self.act, send, runtime.records, self.stopped)
            around = Surroundings(
                runtime.list_neighbours,
                lambda: self.pulses.find_reachable(),
                lambda team: runtime.membership.heritage.is_ready(team),
            )
            runtime.ledger = LedgerService(home, stack, ports, around)
            stack.callback(self.stop, None)  # before the ledger's file closes
        self.ledger = runtime.ledger
        keeper = None if self.ledger is None else self.ledger.keeper
        runtime.membership = Membership(home, runtime.archive, keeper)
        self.certificates = Certificates(runtime, self._settle)
        self.relays = TeamRelays(runtime, self.certificates)
        if runtime.me is not None:
            self.voter = NodeVoter(runtime, stack, self.certificates)
            self.agent = self.voter.agent
            self.decisions = Decisions(runtime, self.voter, self.describe)
        self.pulses: Pulses = Pulses(runtime, self.voter)
        self.succession = Succession(runtime, self.certificates, self.pulses, self.voter)
        update_inventory(home)  # all files exist now, and nothing is signed before `start`

    def start(self, messenger: Messenger) -> None:
        """Start the agent, which resumes its journalled decisions, and the periodic upkeep."""
        self.runtime.messenger = messenger
        self.runtime.run(self._resume)
        self.runtime.run(self._keep_up)

    def read(self, station: int, message: bytes) -> None:
        """Handle a message from the node `station`. An invalid one is counted as refused."""
        self.runtime.handle(self._dispatch, station, message)

    def act(self, effects: Iterable[object]) -> None:
        """Carry out the effects that the agent returned. A leaver has no agent, and so none."""
        if self.voter is not None:
            self.voter.act(effects)

    def describe(self) -> dict[str, Any]:
        """Return the entries of the node's status about its peers, its agent and its ledger."""
        runtime, now = self.runtime, self.runtime.loop.time()
        peers, stations = runtime.messenger.exchange.peers, enumerate(runtime.directory.stations)
        status = self.pulses.describe_health() | {
            "peers": {str(agent): peers[s].status(now) for agent, s in stations if s in peers},
            "protocol": "sections",
            "open": [],
            "excluded": [],
            "refused": runtime.refused,
            "awaits_seals": bool(runtime.membership.heritage.wanted),
            **({} if self.ledger is None else {"ledger": self.ledger.describe()}),
        }
        return status | (self.voter.describe(self.pulses.find_reachable()) if self.voter else {})

    def _resume(self) -> None:
        if self.voter is not None:
            self.voter.gossip.start()
        self.runtime.messenger.on_change = partial(self.runtime.run, self._meet_neighbours)
        self._meet_neighbours()
        if self.voter is not None:
            self.voter.start()

    def _meet_neighbours(self) -> None:
        """Tell the services that a node has come into range, or has left it."""
        if self.voter is not None:
            self.voter.connect()
        newcomers = self.pulses.greet_newcomers()
        if self.ledger is not None and newcomers:
            self.ledger.greet(newcomers)
        self.relays.connect()

    def _keep_up(self) -> None:
        """Give each service its periodic turn, and schedule the next one."""
        runtime = self.runtime
        runtime.loop.call_later(PERIOD, runtime.run, self._keep_up)
        runtime.periods += 1
        runtime.records.flush()
        self.certificates.start_period()
        self.pulses.log_quorums()
        self.succession.start_period()
        if self.ledger is not None:
            self.ledger.start_period()
        if self.voter is not None and self.voter.gossip.broadcaster is not None:
            self.voter.gossip.broadcaster.send_probe()

    def _dispatch(self, station: int, message: bytes) -> None:
        """Route a message to its service. Raises `InvalidInput` if either refuses it."""
        runtime = self.runtime
        subject, generation, body = Envelope.decode(message)
        if len(message) > LARGEST and subject != Subject.STREAM:
            raise InvalidInput(f"message: only a stream's may have over {LARGEST} bytes")
        ahead = generation - runtime.swarm.generation
        if ahead < 0:
            self.succession.send_swarm_file(station)
        elif subject == Subject.SWARM or (subject == Subject.CANDIDATE and not ahead):
            self.succession.read_swarm_file(station, subject, body)
        elif ahead:
            pass  # the sender answers this node's next pulse with its swarm file
        elif subject in _FOR_VOTER:
            if self.voter is not None and station in runtime.directory.agents:
                self.voter.receive(station, subject, body)
        elif subject == Subject.CATCH_UP:
            if self.relays.is_active and body.startswith(NOTICE_TAG):
                self.relays.receive(station, body)
            else:
                runtime.work_off(station, self._answer_catch_up(station, body))
        elif subject == Subject.LEDGER:
            if self.ledger is None:
                raise InvalidInput("message: it is about a ledger, which this swarm lacks")
            runtime.work_off(station, self.ledger.receive(station, body))
        elif subject == Subject.PULSE:
            self.pulses.receive(station, body)
        else:
            runtime.work_off(station, self.succession.receive(station, subject, body))

    def _answer_catch_up(self, station: int, message: bytes) -> Iterator[None]:
        for answer in self.certificates.catch_up.receive(message):
            if answer:
                self.certificates.send(station, answer)
            yield
        if self.runtime.membership.transfer.awaits_certificates(station):
            self.certificates.save()
            self.succession.advance()

    def _settle(self, certificate: Certificate) -> None:
        """Record a verified certificate, and end the work on its slot."""
        if not (isinstance(certificate, ValueCertificate) and self.relays.keep_fork(certificate)):
            self.pulses.note_absent()
            with (self.voter.end_slot if self.voter else nullcontext)(certificate) as own:
                self.certificates.announce(self.certificates.add_warnings(own))
                if own.slot == self.runtime.membership.reserved_slot:
                    self.succession.advance()
        self.relays.pass_on(certificate)
