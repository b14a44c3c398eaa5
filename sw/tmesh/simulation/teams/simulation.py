"""The event loop of a swarm whose agents also relay the certificates of teams."""

from collections.abc import Sequence
from typing import Any

from tmesh.consensus.seam import Timer
from tmesh.consensus.sections import Finalised, SectionAgent, SlotCertificate
from tmesh.consensus.teams.notice import NOTICE_TAG
from tmesh.consensus.teams.relay import CertificateRelay, Relayed
from tmesh.simulation.swarm.simulation import SectionSimulation
from tmesh.support.errors import InvalidInput


class TeamSimulation(SectionSimulation):
    """Runs a `CertificateRelay` beside each agent that has an entry in `relays`.

    - slots: the ids of the round's slots.
    - held: each agent's certificates of the round, with the time at which each arrived. Like a
      node's archive, they survive a kill.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.slots = set[bytes]()
        self.relays = dict[int, CertificateRelay]()
        self.held = [dict[tuple[bytes, bytes], float]() for _ in self.agents]
        #: One certificate of each value, by the keys of `held`: the slot's id and the digest.
        self.certificates = dict[tuple[bytes, bytes], SlotCertificate]()

    def hand_over(self, agent: int, certificate: SlotCertificate) -> None:
        """Give an agent a certificate of the round, and end its work on that slot."""
        slot = certificate.slot
        key = slot.id, certificate.verdict.digest
        self.certificates.setdefault(key, certificate)
        self.held[agent].setdefault(key, self.network.now)
        machine = self.agents[agent]
        if machine.genesis.find_deciders(slot.resource).members >> agent & 1:
            self._note_decided(agent, slot.id)
            if slot.id not in machine.certificates:
                machine.certificates[slot.id] = certificate
                self.act(agent, machine.abandon(slot))
        if agent in self.relays:
            self.act(agent, self.relays[agent].add(certificate))

    def _deliver(self, agent: SectionAgent, message: bytes, source: int) -> Sequence[object]:
        if not message.startswith(NOTICE_TAG):
            return agent.receive(message, source)
        try:
            return self.relays[agent.me].receive(message, source) if agent.me in self.relays else ()
        except InvalidInput:
            agent.refused += 1
            return ()

    def _expire(self, agent: SectionAgent, timer: Timer, is_stale: bool) -> Sequence[object]:
        relay = self.relays.get(agent.me)
        if relay is not None and timer[0] == relay.head:
            return relay.expire(timer)
        return super()._expire(agent, timer, is_stale)

    def _handle_effect(self, agent: int, effect: Any) -> None:
        if not isinstance(effect, Finalised | Relayed):
            super()._handle_effect(agent, effect)
        elif effect.certificate.slot.id in self.slots:  # colluders may open other slots
            self.hand_over(agent, effect.certificate)
