"""Tells a node's watchers and waiting calls what its ledgers have done."""

import asyncio
from collections.abc import Iterable

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.feeds import Feed
from tmesh.payments.keeper import Keeper
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause
from tmesh.payments.roster import find_team
from tmesh.payments.state import TransferResult

#: The label of those subscribers to changes that each message of a neighbour wakes too.
_MESSAGES = "messages"


class LedgerEvents:
    """The events of the ledgers of `keeper`. Each wait raises `LinkError` once the node `stopped`.

    Attributes
    ----------
    results
        Publishes the verdicts of the node's teams, and other commits that pay into them or pay it.
    outcomes
        Publishes each verdict under its transfer's id. None asks a call to list its entry again.
    """

    def __init__(self, keeper: Keeper, stopped: asyncio.Future[None]) -> None:
        self._keeper = keeper
        self.results = Feed[TransferResult](stopped)
        self.outcomes = Feed[TransferResult | None](stopped)
        self._changes = Feed[None](stopped)

    async def await_change(self, *, or_message: bool = False) -> None:
        """Wait until coins or heights may have changed, and at most for a period."""
        with self._changes.subscribe(_MESSAGES if or_message else None) as changes:
            await changes.get()

    def note_change(self) -> None:
        """End each `await_change`."""
        self._changes.publish_to_all(None)

    def note_message(self) -> None:
        """Tell that a neighbour may have claimed another length of a log."""
        self._changes.publish(None, _MESSAGES)

    def recall_entries(self) -> None:
        """Have all waiting calls list their entries again."""
        self.outcomes.publish_to_all(None)

    def note_capture(self, team: str) -> None:
        """Let the waiting calls find out if a team's ledger has just halted."""
        if team in self._keeper.replicas and self._keeper.replicas[team].halted is not None:
            self.recall_entries()
            self.note_change()

    def publish_slot(self, slot: Slot, results: Iterable[TransferResult]) -> None:
        """Tell of an applied slot's verdicts."""
        is_own = find_team(slot) in self._keeper.joined_teams
        for result in results:
            # The receipt of a commit that pays into the node's teams tells the watchers.
            if is_own or (self._pays_node(result) and not self._pays_into_teams(result)):
                self.results.publish(result)
            self.outcomes.publish(result, result.entry.id)
        self.note_change()

    def publish_receipt(self, receipt: Receipt) -> None:
        """Tell of another team's commit."""
        result = TransferResult(SignedTransfer(receipt.body, b""), receipt.height, None, receipt)
        source = receipt.transfer.team
        is_unapplied = source not in self._keeper.replicas
        is_incoming = self._pays_into_teams(result) or (is_unapplied and self._pays_node(result))
        if is_incoming and source not in self._keeper.joined_teams:
            self.results.publish(result)
        self.outcomes.publish(result, receipt.id)
        self.note_change()

    def refuse_forwarded(self) -> None:
        """End the calls whose entries another team will never list, since they are invalid."""
        for entry, team in self._keeper.forwarder.own.items():
            state = self._keeper.replicas[team].state
            cause = state.check_new(entry)
            # The node may lag behind the block that makes an input.
            if isinstance(cause, Cause) and cause != Cause.UNKNOWN_INPUT:
                result = TransferResult(entry, state.tip.height, cause, None)
                self.outcomes.publish(result, entry.id)

    def _pays_node(self, result: TransferResult) -> bool:
        outputs = () if result.receipt is None else result.receipt.transfer.outputs
        return any(output.owner == self._keeper.key for output in outputs)

    def _pays_into_teams(self, result: TransferResult) -> bool:
        outputs = () if result.receipt is None else result.receipt.transfer.outputs
        return any(output.team in self._keeper.teams for output in outputs)
