"""The host of a node whose swarm has teams: it also relays their certificates."""

import contextlib
import logging
import random
from collections.abc import Iterable, Iterator
from functools import partial

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.seam import Send, SetTimer, Timer
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.teams.notice import NOTICE_TAG
from tmesh.consensus.teams.relay import CertificateRelay, Relayed, RelayEffect
from tmesh.consensus.teams.rounds import TeamRound
from tmesh.node.frames_host import FramesHost
from tmesh.node.home import Home

log = logging.getLogger("tmesh.node")

#: The number of rounds that a node relays: those that its user named last. The slower catch-up
#: brings the certificates of all rounds, but it compares only slots, and so misses a fork.
RELAYED_ROUNDS = 4


class TeamsHost(FramesHost):
    """Adds the relay of all teams' certificates to a node, as messages of the catch-up."""

    def __init__(self, home: Home, stack: contextlib.AsyncExitStack) -> None:
        super().__init__(home, stack)
        #: The round that was named longest ago comes first.
        self._relays = dict[TeamRound, CertificateRelay]()

    def join_round(self, team_round: TeamRound) -> None:
        """Relay the certificates of a round from now on."""
        if team_round in self._relays:
            self._relays[team_round] = self._relays.pop(team_round)
            return
        certificates = self.list_certificates(team_round)
        if len(self._relays) == RELAYED_ROUNDS:
            del self._relays[next(iter(self._relays))]
        relay = CertificateRelay(self.swarm.genesis, self.agent.me, team_round, random.uniform)
        self._relays[team_round] = relay
        self._serve_relay(relay.connect(self._find_neighbours()))
        for certificate in certificates:
            self._pass_on(certificate)

    def _meet_neighbours(self) -> None:
        super()._meet_neighbours()
        for relay in self._relays.values():
            self._serve_relay(relay.connect(self._find_neighbours()))

    def _answer_catch_up(self, station: int, message: bytes) -> Iterator[None]:
        if not message.startswith(NOTICE_TAG):
            yield from super()._answer_catch_up(station, message)
            return
        for relay in self._relays.values():
            if message.startswith(relay.head) and station in self.directory.agents:
                self._serve_relay(relay.receive(message, self.directory.agents[station]))

    def _settle(self, certificate: Certificate) -> None:
        if isinstance(certificate, ValueCertificate) and self.archive.add_fork(certificate):
            log.warning("%r: its members have certified two values", certificate.name)
        else:
            super()._settle(certificate)
        self._pass_on(certificate)

    def _pass_on(self, certificate: Certificate) -> None:
        """Give a certificate to the relay of its round, if a present team has signed it."""
        swarm = self.swarm
        relay = self._relays.get(TeamRound.from_slot(certificate.slot, swarm.genesis))
        if relay is None or not swarm.genesis.find_prefix(certificate.resource):
            return
        is_present = not swarm.earlier or swarm.find_generation(certificate) == swarm.generation
        if is_present and isinstance(certificate, ValueCertificate):
            self._serve_relay(relay.add(SlotCertificate.from_labelled(certificate)))

    def _serve_relay(self, effects: Iterable[RelayEffect]) -> None:
        for effect in effects:
            match effect:
                case Send(to, message):
                    self._send_catch_up(self.directory.stations[to], message)
                case SetTimer(seconds, timer):
                    self._loop.call_later(seconds, self._run, partial(self._expire_relay, timer))
                case Relayed(certificate):
                    self._settle(certificate.to_labelled(self.swarm.genesis))

    def _expire_relay(self, timer: Timer) -> None:
        for relay in self._relays.values():
            self._serve_relay(relay.expire(timer))
