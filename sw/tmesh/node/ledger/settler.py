"""Sees one signed transfer of the node's wallet through: to its commit, or to its final failure."""

import contextlib
from collections.abc import Awaitable, Iterator

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.waits import await_verdict
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.transfers import NEVER, Transfer
from tmesh.payments.wallet import LIFETIME_BLOCKS

#: After these causes, the order is as good as before, and only its transfer may need replacing.
_BAD_LUCK = (Cause.EXPIRED, Cause.SPENT_INPUT, Cause.RIVAL)


class NotListed(Exception):
    """The node could not list a new transfer, so nobody else has it. The `refusal` says why."""

    def __init__(self, refusal: Refused) -> None:
        super().__init__(refusal)
        self.refusal = refusal


class Settler:
    """Lists transfers through `service`. Their inputs are in `reserved` meanwhile."""

    def __init__(self, service: LedgerService, reserved: set[bytes]) -> None:
        self._service = service
        self._keeper = service.keeper
        self._reserved = reserved

    async def settle(self, entry: SignedTransfer, *, was_listed: bool = False) -> Receipt | None:
        """List a transfer until it commits. Return None if a new one must take its place.

        The receipt is that of another transfer, if one with the same nonce has committed first.
        Raises `Refused` once the transfer has failed for good, for a cause that would recur. Raises
        `NotListed` only if it was not listed before.
        """
        transfer = Transfer.decode(entry.body)
        if was_listed and self._keeper.has_failed(transfer):
            return None
        undecided = 0
        with self._reserve(entry, transfer):
            while True:
                try:
                    outcome = await self._await_verdict(entry, transfer, was_listed)
                except Refused as refusal:
                    raise NotListed(refusal) from None
                was_listed = True
                if isinstance(outcome, Receipt):
                    return outcome
                has_tries = transfer.expiry != NEVER or undecided < LIFETIME_BLOCKS
                if outcome == Cause.UNDECIDED and has_tries:
                    undecided += 1  # a busy judge is no refusal
                elif outcome not in _BAD_LUCK:
                    return await self._cancel(entry, transfer, outcome)
                if self._keeper.has_failed(transfer):
                    if undecided:
                        raise Refused(Cause.UNDECIDED)
                    return None

    async def _cancel(self, entry: SignedTransfer, transfer: Transfer, cause: Cause) -> Receipt:
        """Let a transfer expire, and raise `Refused`. A liar may get it committed meanwhile."""
        keeper, team = self._keeper, transfer.team
        if transfer.expiry == NEVER:  # it only moves the node's own coins
            raise Refused(cause)
        while True:
            paid = keeper.store.find_signed(transfer.nonce) or transfer.id
            if receipt := keeper.find_receipt(paid):
                return receipt
            if keeper.has_failed(transfer):
                raise Refused(cause)
            if reason := keeper.replicas[team].halted:
                raise Refused(Cause.HALTED, reason, may_commit=True)
            if team in keeper.teams:
                keeper.replicas[team].demand_height(transfer.expiry)
                self._service.plan_step()
            else:  # only an entry makes another team raise its height
                outcome = await self._await_verdict(entry, transfer, was_listed=True)
                if isinstance(outcome, Receipt) or outcome in (Cause.DISBELIEVED, Cause.UNDECIDED):
                    continue
            await self._service.events.await_change()

    def _await_verdict(
        self, entry: SignedTransfer, transfer: Transfer, was_listed: bool
    ) -> Awaitable[Receipt | Cause]:
        return await_verdict(self._service, entry, transfer.team, was_listed, transfer.nonce)

    @contextlib.contextmanager
    def _reserve(self, entry: SignedTransfer, transfer: Transfer) -> Iterator[None]:
        self._reserved.update(transfer.inputs)
        self._keeper.awaited[transfer.nonce] = entry, transfer.team
        try:
            yield
        finally:
            self._keeper.awaited.pop(transfer.nonce, None)
            self._reserved.difference_update(transfer.inputs)
            self._service.events.note_change()
