"""Many decisions under a hostile load. Each must end in time, and with every honest opening.

A seed draws 4 to 7 members, a mesh, the rules, and a kind of Byzantine agent for each liar. Honest
agents call eight slots within three seconds, and the others answer within the window. Meanwhile
the liars open and offer junk slots at drawn agents, of a resource that honest agents believe in.
The network is timely and lossless throughout, so all promises of docs/protocol.md apply.
"""

import random
from collections.abc import Sequence
from typing import Any
from unittest import mock

import cbor2

from tmesh.consensus.seam import Persist
from tmesh.consensus.sections import Asked, Collapse, Finalised, Slot, offers
from tmesh.consensus.sections.frame import encode_frames
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.sections.message import Gossip
from tmesh.fusion import Point
from tmesh.simulation.adversaries.colluders import Collusion

from .harness import Host, Swarm
from .oracle import Oracle, require
from .schedules import ITEM_RECORD, KINDS, LIARS, draw_sparse_links, swap_signatures

WINDOW, DELTA, BEAT = 1.0, 0.4, 0.05

#: Small quotas keep a run short. One caller has at most `OFFERED` of the `CALLS`.
CALLS, OFFERED, QUOTA, BURSTS = 8, 3, 6, 8


def compute_deadline(epoch: int) -> float:
    """Return the seconds from a call until a certificate of `epoch` must have reached all agents.

    The answers come within Δ and half the window. The window and 2Δ follow, and then the epochs,
    each of which needs a further Δ to start.
    """
    return 1.5 * WINDOW + 3 * DELTA + sum((3 * e + 1) * DELTA for e in range(1, epoch + 1))


class Siege(Swarm):
    """One drawn run. Honest calls and junk share the resource `pad`; junk has higher numbers."""

    def __init__(self, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        size = rng.choice([4, 4, 5, 7])
        members, self.faults = rng.sample(range(size), size), (size - 1) // 3
        self.liars, self.honest = members[: self.faults], members[self.faults :]
        links = draw_sparse_links(self.honest, self.liars, rng) if rng.random() < 0.5 else None
        witnesses = rng.choice([self.faults + 1, 2 * self.faults + 1])
        self.frame_bytes = 1452 if rng.random() < 0.2 else None
        rules = {"window": WINDOW, "delta": DELTA, "beat": BEAT, "witnesses": witnesses}
        super().__init__(size, links=links, **rules)
        collusion = Collusion({liar: self.signers[liar] for liar in self.liars}, rng)
        collusion.frame_bytes = self.frame_bytes
        for liar in self.liars:
            kind = LIARS[rng.choice([kind for kind in KINDS if kind != "twins"])]
            self.hosts[liar] = Host(kind(self.genesis, liar, collusion))
        self.believers = rng.sample(self.honest, rng.randint(1, len(self.honest)))
        self.oracles: dict[Slot, Oracle] = {}
        self.starts: dict[Slot, float] = {}
        for number in range(CALLS):
            self._draw_call(Slot("pad", number), self.honest[number % len(self.honest)])
        self._junk = CALLS
        for _ in range(BURSTS):
            self.call_later(rng.uniform(0, 5), self._send_junk)

    def _draw_call(self, slot: Slot, caller: int) -> None:
        rng, start = self.rng, self.rng.uniform(0.2, 3)
        evidence = {agent: rng.randrange(100) for agent in self.honest}
        self.oracles[slot] = Oracle(len(self.signers), evidence)
        self.call_later(start, self.call, caller, "open", slot, Point([evidence[caller]]))
        for liar in self.liars:
            true, false = Point([50]), Point([rng.choice([-500, 500])])
            self.call_later(start, self.call, liar, "open_with_lie", slot, true, false)
        self.starts[slot] = start

    def _send_junk(self) -> None:
        rng, liar = self.rng, self.rng.choice(self.liars)
        near = [agent for agent in self.honest if self.genesis.neighbours[liar] >> agent & 1]
        targets = rng.sample(near, rng.randint(1, len(near)))
        evidence, has_offer = rng.choice([None, None, Point([7])]), rng.random() < 0.7
        for _ in range(rng.choice([2, QUOTA, 2 * QUOTA])):
            slot, self._junk = Slot("pad", self._junk), self._junk + 1
            offer = self.sign_item(liar, Topic(Form.OFFER, slot.number), slot=slot)
            gossip = Gossip(
                slot, items=(self.sign_opening(liar, evidence, slot), offer)[: 1 + has_offer]
            )
            (message,) = (
                encode_frames(gossip, len(self.signers), 1452)
                if self.frame_bytes
                else [gossip.encode()]
            )
            for target in targets:
                self.send_message(liar, target, message)

    def carry_out(self, number: int, effects: Sequence[Any]) -> None:
        super().carry_out(number, effects)
        for effect in effects if number in self.honest else ():
            if isinstance(effect, Asked):
                self._answer(number, effect.slot)
            elif isinstance(effect, Persist) and effect.record[0] == ITEM_RECORD:
                *slot, body = cbor2.loads(effect.record[33:])
                if oracle := self.oracles.get(Slot(*slot)):
                    oracle.see_batch(number, *cbor2.loads(body), [effect.record])

    def _answer(self, agent: int, slot: Slot) -> None:
        if oracle := self.oracles.get(slot):
            wait, evidence = self.rng.uniform(0, WINDOW / 2), Point([oracle.evidence[agent]])
            self.call_later(wait, self.call, agent, "believe", slot, evidence)
        elif agent in self.believers:
            self.call_later(0, self.call, agent, "believe", slot, Point([agent]))

    def run_and_judge(self) -> float:
        """Return the largest share of its deadline that a decision took. Raises `Violation`."""
        agents, worst = [self.hosts[agent].agent for agent in self.honest], 0.0

        def is_done() -> bool:
            return all(slot.id in agent.certificates for slot in self.oracles for agent in agents)

        with mock.patch.multiple(offers, OFFERED_SLOTS=OFFERED, QUOTA=QUOTA):
            self.run_until(max(self.starts.values()) + compute_deadline(self.faults + 2), is_done)
        require(is_done(), "too late")
        for agent in self.honest:
            for time, effect in self.hosts[agent].log:
                if isinstance(effect, Finalised) and effect.certificate.slot in self.oracles:
                    slot, value = effect.certificate.slot, effect.certificate.verdict
                    self.oracles[slot].check_value(value.digest, value.result, value.backed)
                    require(value.backed, "honest openings left out")
                    epoch = effect.certificate.epoch
                    require(epoch <= self.faults + 2, "an honest proposer failed")
                    worst = max(worst, (time - self.starts[slot]) / compute_deadline(epoch))
            for request in self.list_effects(agent, Collapse):
                for slot, oracle in self.oracles.items():
                    if request.token.startswith(slot.id):
                        oracle.check_section(set(request.reports), is_timely=True)
        require(worst <= 1, "too late")
        return worst


def run_sieges(count: int, first: int = 0) -> tuple[int, float]:
    """Run consecutive seeds. Return their decisions, and the largest share of a deadline taken."""
    worst = 0.0
    with swap_signatures():
        for seed in range(first, first + count):
            try:
                worst = max(worst, Siege(seed).run_and_judge())
            except Exception as error:
                error.add_note(f"seed {seed}")
                raise
    return count * CALLS, worst
