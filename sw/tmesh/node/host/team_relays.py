"""The service that relays the certificates of all teams, as messages of the catch-up."""

import random
from collections.abc import Iterable
from functools import partial

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.seam import Send, SetTimer, Timer
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.teams.relay import CertificateRelay, Relayed, RelayEffect
from tmesh.consensus.teams.rounds import TeamRound
from tmesh.node.host.certificates import Certificates
from tmesh.node.host.runtime import Runtime, log

#: The number of rounds that a node relays: those that its user named last. The slower catch-up
#: brings the certificates of all rounds, but it compares only slots, and so misses a fork.
RELAYED_ROUNDS = 4


class TeamRelays:
    """Runs a relay for each recent round of frames, on a member of a swarm with teams."""

    def __init__(self, runtime: Runtime, certificates: Certificates) -> None:
        self._runtime, self._certificates = runtime, certificates
        self._genesis = runtime.swarm.genesis
        self.is_active = bool(self._genesis.teams) and runtime.me is not None
        #: The round that was named longest ago comes first.
        self._relays = dict[TeamRound, CertificateRelay]()

    def list_certificates(self, team_round: TeamRound) -> list[Certificate]:
        """Return the archived certificates of a round, with both of each fork."""
        archive, slots = self._runtime.archive, team_round.list_slots(self._genesis)
        return [each for slot in slots for each in (*archive.find(slot), *archive.find_forks(slot))]

    def join(self, team_round: TeamRound) -> None:
        """Relay the certificates of a round from now on, if the swarm has teams."""
        if team_round in self._relays:
            self._relays[team_round] = self._relays.pop(team_round)
        elif self._genesis.teams and (me := self._runtime.me) is not None:
            certificates = self.list_certificates(team_round)
            if len(self._relays) == RELAYED_ROUNDS:
                del self._relays[next(iter(self._relays))]
            relay = CertificateRelay(self._genesis, me, team_round, random.uniform)
            self._relays[team_round] = relay
            self._serve(relay.connect(self._runtime.find_neighbours()))
            for certificate in certificates:
                self.pass_on(certificate)

    def connect(self) -> None:
        """Tell the relays which members answer."""
        for relay in self._relays.values():
            self._serve(relay.connect(self._runtime.find_neighbours()))

    def receive(self, station: int, message: bytes) -> None:
        """Hand a member's notice to the relay of its round."""
        for relay in self._relays.values():
            if message.startswith(relay.head) and station in self._runtime.directory.agents:
                self._serve(relay.receive(message, self._runtime.directory.agents[station]))

    def keep_fork(self, certificate: ValueCertificate) -> bool:
        """Archive a certificate if it is the second value of its slot, and tell whether it is."""
        if is_fork := self.is_active and self._runtime.archive.add_fork(certificate):
            log.warning("%r: its members have certified two values", certificate.name)
        return is_fork

    def pass_on(self, certificate: Certificate) -> None:
        """Give a certificate to the relay of its round, if a present team has signed it."""
        swarm = self._runtime.swarm
        relay = self._relays.get(TeamRound.from_slot(certificate.slot, swarm.genesis))
        if relay is None or not swarm.genesis.find_prefix(certificate.resource):
            return
        is_present = not swarm.earlier or swarm.find_generation(certificate) == swarm.generation
        if is_present and isinstance(certificate, ValueCertificate):
            self._serve(relay.add(SlotCertificate.from_labelled(certificate)))

    def _serve(self, effects: Iterable[RelayEffect]) -> None:
        runtime = self._runtime
        for effect in effects:
            match effect:
                case Send(to, message):
                    self._certificates.send(runtime.directory.stations[to], message)
                case SetTimer(seconds, timer):
                    runtime.loop.call_later(seconds, runtime.run, partial(self._expire, timer))
                case Relayed(certificate):
                    self._certificates.settle(certificate.to_labelled(self._genesis))

    def _expire(self, timer: Timer) -> None:
        for relay in self._relays.values():
            self._serve(relay.expire(timer))
