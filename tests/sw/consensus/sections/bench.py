"""A bench for one part of an agent in one slot. The test plays all other parts and members."""

import heapq
from typing import Any

from tmesh.consensus.seam import SetTimer
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import BODY_BYTES, Form, Item, Topic
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.scope import AgentScope, SlotScope
from tmesh.fusion import Value

from .harness import PAD, Swarm

EAST, WEST, NORTH = (Value.decode(b"\1\1" + name) for name in (b"\4east", b"\4west", b"\5north"))
ATTESTS, COMMITS = Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1)

#: The seconds of a beat. The bench's clock counts beats, and so do Δ and the window.
BEAT, DELTA, WINDOW = 0.5, 10, 7


def mask(*agents: int) -> int:
    return sum(1 << agent for agent in set(agents))


def make_item(topic: Topic, author: int, body: bytes | None = None) -> Item:
    """Return an item without a valid signature, for the parts that check none."""
    blank = bytes(BODY_BYTES.get(topic.form, 1))
    return Item(topic, author, blank if body is None else body, bytes(64))


def make_lock(epoch: int, form: Form = Form.ATTEST) -> SlotCertificate:
    """Return a lock or certificate without a valid signature."""
    return SlotCertificate(PAD, Topic(form, epoch), EAST, 0b111, bytes(96))


class Bench:
    """The scopes of the agent `me`, and a clock for their timers."""

    def __init__(self, size: int = 4, *, me: int = 0, neighbours: int = 0, **rules: Any) -> None:
        times = {"beat": BEAT, "delta": DELTA * BEAT, "window": WINDOW * BEAT}
        self.swarm = swarm = Swarm(size, scripted=range(size), **times | rules)
        genesis, signer = swarm.genesis, swarm.signers[me]
        self.agent = AgentScope(genesis, genesis.sections, signer, neighbours, Mandate())
        self.scope = SlotScope(self.agent, PAD)
        self.now, self._timers = 0.0, list[tuple[float, int]]()

    def react(self) -> None:
        """Do what the agent does after each input. A subclass knows what that is."""

    def run_until(self, end: float) -> list[tuple[float, Any]]:
        """Run the timers. Return all other effects since the last call, each with its time."""
        log = []
        while True:
            effects, self.agent.effects = self.agent.effects, []
            for effect in effects:
                if isinstance(effect, SetTimer):
                    due = self.now + effect.seconds / BEAT
                    heapq.heappush(self._timers, (due, effect.timer[1]))
                else:
                    log.append((self.now, effect))
            if not self._timers or self._timers[0][0] > end:
                self.now = end
                return log
            self.now, number = heapq.heappop(self._timers)
            if number in self.scope.timers:
                self.scope.timers.pop(number)()
                self.react()
