"""The event loop of a swarm whose agents also keep ledgers. It does the duties of a node."""

import heapq
import itertools
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Protocol

from tmesh.consensus.seam import Broadcast, Send
from tmesh.consensus.sections import Finalised, SectionAgent
from tmesh.consensus.sections.effects import Asked
from tmesh.consensus.sections.fragments import FRAGMENT_TAG, Reassembly, split_frame
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.keeper import Keeper
from tmesh.payments.notices import BeliefsWanted, Rebuilding, ReceiptArrived, SlotApplied
from tmesh.payments.roster import find_team
from tmesh.payments.state import TransferResult
from tmesh.payments.validity import ValidTransfer
from tmesh.simulation.adversaries.colluders import DROPPERS, Colluder
from tmesh.simulation.network import RadioChannel
from tmesh.simulation.swarm.simulation import SectionSimulation
from tmesh.support.errors import InvalidInput

#: The seconds between a keeper's heartbeats, as on a node.
PERIOD = 1.0

#: The first byte of a keeper's message. It stands for the subject in a node's envelope.
_TAG = b"\xb4"


class LedgerUsers(Protocol):
    """The applications on all agents."""

    def believe(self, valid: ValidTransfer) -> float:
        """Return one member's true belief that a transfer should commit."""

    def note_result(self, agent: int, result: TransferResult) -> None:
        """Hear of a verdict that an agent has applied."""

    def note_receipt(self, agent: int, transfer_id: bytes) -> None:
        """Hear that an agent has stored the receipt of another team's transfer."""


class LedgerSimulation(SectionSimulation):
    """Runs a `Keeper` beside each agent. Set `keepers` and `users` before the first step.

    The keepers work at the end of each batch of events, and take no simulated time. The users'
    beliefs do not depend on the order of the transfers, so their judges opt in to vouching.
    """

    keepers: Mapping[int, Keeper]
    users: LedgerUsers

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._ready = deque[Callable[[], None]]()
        self._timed: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()
        self._advancing = set[int]()
        self._announcing = set[int]()
        self._reassemblies = defaultdict[int, Reassembly](Reassembly)

    def call_later(self, seconds: float, callback: Callable[[], None]) -> None:
        """Call a function after some simulated seconds."""
        heapq.heappush(self._timed, (self.network.now + seconds, next(self._order), callback))
        self.network.wake(0, seconds, None)

    def start_periods(self, agent: int) -> None:
        """Send a keeper's heartbeat now, and again after each `PERIOD`."""
        self._transmit(agent, self.keepers[agent].start_period())
        self.plan_advance(agent)
        self.call_later(PERIOD, partial(self.start_periods, agent))

    def submit(self, agent: int, entry: SignedTransfer, team: str) -> None:
        """Have an agent list an entry in a team's ledger. Raises `Refused` if it cannot."""
        self._transmit(agent, self.keepers[agent].submit(entry, team))
        self.plan_advance(agent)

    def plan_advance(self, agent: int) -> None:
        """Let a keeper apply its new certificates, and report if that is due."""
        if agent not in self._advancing:
            self._advancing.add(agent)
            self._ready.append(partial(self._advance, agent))

    def step(self, until: float) -> bool:
        self._work_off()
        has_events = super().step(until)
        while self._timed and self._timed[0][0] <= self.network.now:
            self._ready.append(heapq.heappop(self._timed)[-1])
        self._work_off()
        return has_events

    def _work_off(self) -> None:
        while self._ready or self._waiting:
            if self._ready:
                self._ready.popleft()()
            else:
                self._compute()

    def _advance(self, agent: int) -> None:
        self._advancing.remove(agent)
        keeper, machine = self.keepers[agent], self.agents[agent]
        self.keys.reader = agent
        self.act(agent, keeper.advance(machine))
        if keeper.logs.has_news and len(keeper.roster.teams) > 1 and agent not in self._announcing:
            assert machine.genesis.sections is not None
            self._announcing.add(agent)
            self.call_later(machine.genesis.sections.beat, partial(self._announce, agent))

    def _announce(self, agent: int) -> None:
        self._announcing.remove(agent)
        self._transmit(agent, self.keepers[agent].announce())

    def _handle_effect(self, agent: int, effect: Any) -> None:
        match effect:
            case Asked() | Finalised() | Rebuilding():
                self.plan_advance(agent)
            case BeliefsWanted():
                self._report(agent, effect)
            case SlotApplied(_, results):
                for result in results:
                    self.users.note_result(agent, result)
                self.plan_advance(agent)
            case ReceiptArrived(receipt):
                self.users.note_receipt(agent, receipt.id)
            case _:
                super()._handle_effect(agent, effect)

    def _report(self, agent: int, wanted: BeliefsWanted) -> None:
        """Sign a member's report. A liar's false one is certain of the opposite in each entry."""
        keeper, machine = self.keepers[agent], self.agents[agent]
        beliefs = [self.users.believe(valid) for valid in wanted.transfers]
        if isinstance(machine, Colluder):
            replica = keeper.replicas[find_team(wanted.slot) or ""]
            true = replica.build_evidence(beliefs)
            false = replica.build_evidence([float(belief < 0.5) for belief in beliefs])
            self.act(agent, machine.open_with_lie(wanted.slot, true, false))
        else:
            self.act(agent, keeper.report(machine, wanted.slot, beliefs))

    # The keepers' messages

    def _transmit(self, agent: int, messages: Iterable[Send | Broadcast | None]) -> None:
        if isinstance(self.agents[agent], DROPPERS):
            return
        channel = self.network.channel
        for message in messages:
            match message:
                case Send(to, body) if isinstance(channel, RadioChannel):
                    for frame in _split_message(body, channel):
                        self._unicast(agent, to, frame)
                case Broadcast(body) if isinstance(channel, RadioChannel):
                    self.act(agent, map(Broadcast, _split_message(body, channel)))
                case Send(to, body):
                    self._send(agent, to, _TAG + body)
                case Broadcast(body):
                    for to in self.network.mesh.neighbours[agent].tolist():
                        self._send(agent, to, _TAG + body)

    def _deliver(self, agent: SectionAgent, message: bytes, source: int) -> Sequence[object]:
        if not message.startswith(_TAG):
            return agent.receive(message, source)
        self._ready.append(partial(self._hear, agent.me, message.removeprefix(_TAG), source))
        return ()

    def _hear(self, agent: int, body: bytes, source: int) -> None:
        self.keys.reader = agent
        try:
            is_fragment = body.startswith(FRAGMENT_TAG)
            if whole := self._reassemblies[agent].add(body, source) if is_fragment else body:
                self.plan_advance(agent)
                self._transmit(agent, list(self.keepers[agent].receive(whole, source)))
        except InvalidInput:
            self.agents[agent].refused += 1


def _split_message(body: bytes, channel: RadioChannel) -> list[bytes]:
    return [_TAG + part for part in split_frame(body, channel.profile.payload_bytes - len(_TAG))]
