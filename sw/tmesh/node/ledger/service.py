"""Runs a node's `Keeper` with a clock, a disk and a network."""

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.seam import Broadcast, Send
from tmesh.consensus.sections import SectionAgent
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.records import JournalEntry
from tmesh.consensus.teams.rounds import name_team
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.transactions.stages import VERDICTS
from tmesh.node.feeds import Feed
from tmesh.node.home import Home
from tmesh.node.ledger.judge import JudgeCallback, JudgeRunner
from tmesh.node.ledger.tally import MemberTally
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.keeper import BeliefsWanted, Keeper, ReceiptArrived, SlotApplied, TeamCaptured
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause
from tmesh.payments.replica import believe_by_default
from tmesh.payments.roster import SwarmRoster, find_team
from tmesh.payments.state import TransferResult
from tmesh.payments.store import LogId

log = logging.getLogger("tmesh.node")

#: The turns of the event loop before each step. The agent's last votes leave meanwhile, and the
#: callers that a block has woken can submit in time for the next one.
_YIELDED_TURNS = 4

#: A call waits this many Δ at most for blocks that should be on their way.
_PATIENCE_DELTAS = 4


class LedgerPorts(NamedTuple):
    """The parts of a host that its ledger uses."""

    #: Calls a function unless the node has stopped, and stops the node if the function raises.
    run: Callable[[Callable[[], None]], None]
    #: Carries out the agent's effects.
    act: Callable[[Iterable[object]], None]
    #: Sends a message to one station, or to all neighbours for None.
    send: Callable[[int | None, bytes], None]
    #: Drops the journal records of the slots with these ids.
    release: Callable[[list[bytes]], None]
    stopped: asyncio.Future[None]


class LedgerService:
    """The ledgers of the node in `home`. Its file closes with `stack`.

    Attributes
    ----------
    results
        Publishes each verdict: for everybody, and also under the id of its transfer.
    changes
        Publishes None whenever coins or heights may have changed.
    """

    def __init__(self, home: Home, stack: contextlib.AsyncExitStack, ports: LedgerPorts) -> None:
        assert home.swarm.sections is not None
        self._rules = home.swarm.sections
        #: The seconds after which a call stops to expect a block.
        self.patience = _PATIENCE_DELTAS * self._rules.delta
        self._ports = ports
        self._loop = asyncio.get_running_loop()
        key = Signer(0, home.secret).public
        self.file = stack.enter_context(contextlib.closing(LedgerFile(home.ledger, key)))
        follow = home.settings.follow
        self.keeper = Keeper(
            SwarmRoster(home.swarm.geneses),
            key,
            self.file,
            follows_all=None if follow is None else follow == "all",
            signer=home.swarm.genesis.find_signer(home.secret),
        )
        self.results = Feed[TransferResult](ports.stopped)
        self.changes = Feed[None](ports.stopped)
        self._agent: SectionAgent | None = None
        self._mandate: Mandate | None = None
        self._judge: JudgeRunner | None = None
        self._judging = set[asyncio.Task[None]]()
        self._is_step_planned = False
        self._is_announcing = False
        self._verdicts = Counter[str]()
        self._tallies = {team: MemberTally() for team in self.keeper.replicas}
        #: The reports that the agent held in each final slot, until that is applied.
        self._reports: dict[Slot, Mapping[int, bytes]] = {}
        ports.stopped.add_done_callback(lambda _: [task.cancel() for task in self._judging])

    @property
    def has_stopped(self) -> bool:
        """Whether the node has stopped, so that its file may be closed."""
        return self._ports.stopped.done()

    def attach(self, agent: SectionAgent, mandate: Mandate) -> None:
        """Vote through `agent`. A node that has left its swarm has none, and only serves blocks."""
        self._agent = agent
        self._mandate = mandate

    def set_judge(self, judge: JudgeCallback, *, vouches: bool = False) -> None:
        """Take the node's beliefs from a callback, which gets Δ for each block.

        Members hear new entries in different orders, so judges with a memory would tie. The node
        therefore asks the callback about those only if it `vouches`.
        """
        self.keeper.vouches &= vouches
        self._judge = JudgeRunner(judge, self._rules.delta)

    # The host's calls

    def list_applied(self, records: Iterable[bytes]) -> list[bytes]:
        """Return the ids of the applied slots that journal `records` still tell of."""
        slots = {JournalEntry.decode(record).slot for record in records}
        return [
            slot.id
            for slot in slots
            if (team := find_team(slot)) is not None
            and slot.number < self.file.open_team(team).count_applied()
        ]

    def plan_step(self) -> None:
        """Apply new certificates soon, and report if that is due."""
        if not self._is_step_planned:
            self._is_step_planned = True
            self._wait_turns(_YIELDED_TURNS)

    def note_final(self, slot: Slot, reports: Mapping[int, bytes]) -> None:
        """Apply a slot soon that the agent has finished with these `reports`."""
        self._reports[slot] = reports
        self.plan_step()

    def start_period(self) -> None:
        """Send the heartbeat, and repeat all requests that may have been lost."""
        self._send(self.keeper.start_period())
        self.plan_step()

    def greet(self, stations: Iterable[int]) -> None:
        """Send a heartbeat to neighbours that have just come into range."""
        if heartbeat := self.keeper.logs.build_heartbeat():
            self._send(Send(station, heartbeat) for station in stations)

    def receive(self, station: int, message: bytes) -> Iterator[None]:
        """Handle a neighbour's message in steps. Raises `InvalidInput` for a malformed one."""
        try:
            for reply in self.keeper.receive(message, station):
                self._send([] if reply is None else [reply])
                yield
        finally:
            self.plan_step()

    def describe(self) -> dict[str, Any]:
        """Return the entry `ledger` of the node's status."""
        keeper = self.keeper
        teams = {
            team: {
                "height": replica.state.tip.height,
                "slots": replica.state.slot.number,
                "queue": len(replica.queue),
                "agenda": len(replica.state.waiting),
                "halted": replica.halted,
                "members": self._tallies[team].describe(bits(keeper.roster.teams[team].members)),
            }
            for team, replica in keeper.replicas.items()
        }
        followed = (team for team in keeper.roster.prefixes if team not in keeper.replicas)
        slots = {team: self.file.open_team(team).count_certified() for team in followed}
        return {
            "swarm": keeper.roster.swarm_id.hex(),
            "key": keeper.key.hex(),
            "version": keeper.roster.version,
            "teams": teams,
            "followed": {team: count for team, count in slots.items() if count},
            "forked": [team for team in keeper.roster.prefixes if keeper.count_forks(team)],
            "verdicts": {verdict: self._verdicts[verdict] for verdict in VERDICTS},
            "judge_failures": 0 if self._judge is None else self._judge.failures,
        }

    # The users' calls

    async def await_verdict(self, entry: SignedTransfer, team: str) -> Receipt | Cause:
        """List an entry, and return its receipt or the cause of its failure.

        Raises `Refused` if the node cannot list it, and `LinkError` if the node stops.
        """
        transfer_id = entry.id
        if receipt := self.keeper.find_receipt(transfer_id):
            return receipt
        with self.results.subscribe(transfer_id) as results:
            self._send(self.keeper.submit(entry, team))
            self.plan_step()
            try:
                # A liar may list the same transfer with false proofs.
                while (result := await results.get()).receipt is None and result.entry != entry:
                    pass
            finally:
                if self.results.count_subscribers(transfer_id) == 1:
                    self.keeper.withdraw(entry, team)
        outcome = result.receipt or self.keeper.find_receipt(transfer_id) or result.cause
        assert outcome is not None
        return outcome

    async def await_change(self) -> None:
        """Wait until coins or heights may have changed. Raises `LinkError` if the node stops."""
        with self.changes.subscribe() as changes:
            await changes.get()

    async def catch_up(self) -> None:
        """Wait briefly for the blocks that are being decided, or that over f neighbours have.

        A payee that asks right after its payer's call would otherwise often miss the payment.
        """
        targets = {team: self._find_target(team) for team in self.keeper.teams}
        replicas = self.keeper.replicas
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self.patience):
                while any(replicas[team].state.slot.number < end for team, end in targets.items()):
                    await self.await_change()

    def _find_target(self, team: str) -> int:
        state, faults = self.keeper.replicas[team].state, self.keeper.roster.teams[team].faults
        claims = sorted(self.keeper.logs.list_lengths(LogId(team, team)), reverse=True)
        is_open = self._agent is not None and state.slot.id in self._agent.instances
        running = state.slot.number + (is_open or bool(state.waiting))
        return max(running, state.store.count_certified(), *claims[faults : faults + 1])

    # Effects

    def _wait_turns(self, turns: int) -> None:
        if turns:
            self._loop.call_soon(self._wait_turns, turns - 1)
        else:
            self._is_step_planned = False
            self._ports.run(self._step)

    def _step(self) -> None:
        for effect in self.keeper.advance(self._agent, self._mandate):
            match effect:
                case BeliefsWanted():
                    self._collect_beliefs(effect)
                case SlotApplied(slot, results):
                    self._ports.release([slot.id])
                    self._count_slot(slot, results)
                    self._publish(results)
                    self.plan_step()
                case ReceiptArrived(receipt):
                    self._publish_receipt(receipt)
                case TeamCaptured(team, reason):
                    log.error("the ledger of %s: %s", name_team(team), reason)
                    self._refuse_waiters(team)
                case _:
                    self._ports.act([effect])
        if self.keeper.logs.has_news and len(self.keeper.roster.teams) > 1:
            self._plan_announcement()

    def _count_slot(self, slot: Slot, results: Sequence[TransferResult]) -> None:
        keeper, team = self.keeper, find_team(slot)
        assert team is not None
        self._verdicts.update(result.verdict for result in results)
        reports, state = self._reports.pop(slot, {}), keeper.replicas[team].state
        if not state.voids:
            readings = dict(zip(reports, keeper.read_reports(reports), strict=True))
            listed, find_signer = state.agenda.entries, keeper.forwarder.find_signer
            self._tallies[team].count_block(results, listed, readings, find_signer)

    def _collect_beliefs(self, wanted: BeliefsWanted) -> None:
        async def ask(judge: JudgeRunner) -> None:
            beliefs = await judge.collect_beliefs(wanted.transfers)
            self._ports.run(partial(self._report, wanted.slot, beliefs))

        if self._judge is None or not wanted.transfers:
            self._report(wanted.slot, list(map(believe_by_default, wanted.transfers)))
        else:
            task = self._loop.create_task(ask(self._judge))
            self._judging.add(task)
            task.add_done_callback(self._judging.remove)

    def _report(self, slot: Slot, beliefs: list[float]) -> None:
        assert self._agent is not None
        self._ports.act(self.keeper.report(self._agent, slot, beliefs))

    def _publish(self, results: Iterable[TransferResult]) -> None:
        for result in results:
            self.results.publish(result)
            self.results.publish(result, result.entry.id)
        self.changes.publish(None)

    def _publish_receipt(self, receipt: Receipt) -> None:
        """Tell of another team's commit. Watchers get it if it pays into the node's teams."""
        result = TransferResult(SignedTransfer(receipt.body, b""), receipt.height, None, receipt)
        transfer = receipt.transfer
        is_incoming = any(output.team in self.keeper.teams for output in transfer.outputs)
        if is_incoming and transfer.team not in self.keeper.replicas:
            self.results.publish(result)
        self.results.publish(result, receipt.id)
        self.changes.publish(None)

    def _refuse_waiters(self, team: str) -> None:
        """End the calls that wait for a ledger which has just halted."""
        replica = self.keeper.replicas.get(team)
        if replica is not None and replica.halted is not None:
            for entry in [*replica.queue, *replica.state.waiting]:
                result = TransferResult(entry, replica.state.tip.height, Cause.HALTED, None)
                self.results.publish(result, entry.id)
            self.changes.publish(None)

    def _plan_announcement(self) -> None:
        def announce() -> None:
            self._is_announcing = False
            self._send(self.keeper.announce())

        if not self._is_announcing:
            self._is_announcing = True
            self._loop.call_later(self._rules.beat, self._ports.run, announce)

    def _send(self, messages: Iterable[Send | Broadcast]) -> None:
        for message in messages:
            if isinstance(message, Send):
                self._ports.send(message.to, message.message)
            else:
                self._ports.send(None, message.frame)
