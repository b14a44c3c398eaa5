"""Sees each call of a node's wallet through: to a commit, or to a failure that is final."""

import asyncio
import dataclasses
from functools import partial

from tmesh.node.ledger.call_ids import CallRecords, WalletCall
from tmesh.node.ledger.planner import Planner
from tmesh.node.ledger.service import LedgerService
from tmesh.node.ledger.settler import NotListed
from tmesh.node.ledger.waits import run_call, run_query
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, MayStillCommit, Refused
from tmesh.payments.wallet import PaymentOrder

#: The most calls that wait at once.
MAX_CALLS = 2048

_BEHIND = "the node has not caught up with its neighbours"


@dataclasses.dataclass
class _Turns:
    """The running calls with one id. They run in turn, and share a refusal."""

    lock: asyncio.Lock = dataclasses.field(default_factory=asyncio.Lock)
    callers: int = 0
    refusal: Refused | None = None


class Payer:
    """Pays with the coins of the node whose ledgers `service` runs, and whose key is `secret`.

    A call is stored with its signed transfer before that is listed. It gets another transfer only
    after the stored one has failed for good. So each id pays at most once, whatever crashes.
    """

    def __init__(self, service: LedgerService, secret: bytes) -> None:
        self._service = service
        self._records = CallRecords(service.keeper, service.file, secret)
        self._planner = Planner(service, self._records, secret)
        self._calls = 0
        self._turns: dict[str, _Turns] = {}

    async def issue(self, order: PaymentOrder, call_id: str) -> Receipt:
        """Create an amount of one of the node's own assets. Raises `Refused`."""
        return await self._complete(WalletCall(call_id, order, is_issue=True))

    async def pay(self, order: PaymentOrder, call_id: str) -> Receipt:
        """Pay, and raise `Refused` otherwise. An empty issuer means the only one that fits."""
        return await self._complete(WalletCall(call_id, order, is_issue=False))

    def look_up(self, call_id: str) -> Receipt | None:
        """Return a call's receipt, or None if it cannot commit. Raises `MayStillCommit`."""
        if receipt := self._records.find_commit(call_id):
            return receipt
        if call_id in self._turns or self._records.is_in_doubt(call_id):
            raise MayStillCommit("the call has no verdict", call_id)
        if not self._service.freshness.may_sign():  # its file may have been restored
            raise MayStillCommit(_BEHIND, call_id)
        return None

    async def _complete(self, call: WalletCall) -> Receipt:
        if self._calls >= MAX_CALLS:
            return await run_query(self._service, partial(self._turn_away, call))
        turns = self._turns.setdefault(call.id, _Turns())
        self._calls += 1
        turns.callers += 1
        try:
            return await self._take_turn(call, turns)
        finally:
            self._calls -= 1
            turns.callers -= 1
            if not turns.callers:
                del self._turns[call.id]

    def _turn_away(self, call: WalletCall) -> Receipt:
        """Answer a call for which there is no room."""
        try:
            if self.look_up(call.id) and (receipt := self._records.check_repeat(call)):
                return receipt
        except MayStillCommit:
            raise MayStillCommit(f"{self._calls:,} other calls are waiting", call.id) from None
        raise Refused(Cause.QUEUE_FULL, f"{self._calls:,} calls are waiting")

    async def _take_turn(self, call: WalletCall, turns: _Turns) -> Receipt:
        last_refusal = turns.refusal
        async with turns.lock:
            # Another try would commit what the call before has just reported as final.
            if turns.refusal is not None and turns.refusal is not last_refusal:
                raise turns.refusal
            try:
                return await run_call(self._service, partial(self._see_through, call))
            except Refused as refusal:
                is_reused = refusal.cause == Cause.ID_REUSED
                may_commit = refusal.may_commit or (is_reused and turns.callers > 1)
                call_id = call.id if may_commit else None
                named = Refused(refusal.cause, refusal.detail, may_commit, call_id)
                if not is_reused:
                    turns.refusal = named
                raise named from None

    async def _see_through(self, call: WalletCall) -> Receipt:
        file, settler = self._service.file, self._planner.settler
        call.order = call.order._replace(nonce=self._records.derive_nonce(call.id))
        receipt = None
        if (stored := file.find_call(call.id)) is not None:
            receipt = self._records.check_repeat(call)
            receipt = receipt or await settler.settle(stored, was_listed=True)
        while receipt is None:
            if isinstance(planned := await self._planner.plan(call), Receipt):
                return planned
            file.write_call(call.id, planned)
            try:
                receipt = await settler.settle(planned)
            except NotListed as failure:
                file.write_call(call.id, stored)
                raise failure.refusal from None
            stored = planned
            call.order = call.order._replace(failures=call.order.failures + 1)
        return receipt
