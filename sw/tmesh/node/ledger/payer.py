"""Sees each call of a node's wallet through: to a commit, or to a failure that is final."""

import asyncio
import contextlib
import itertools
import json
import secrets
import weakref
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator
from functools import partial

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.ledger.service import LedgerService
from tmesh.node.storage.ledger_file import StoredCall
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, MayStillCommit, Refused
from tmesh.payments.transfers import MAX_ENDS, NEVER, Transfer
from tmesh.payments.wallet import PaymentOrder, PaymentPlan, Wallet

#: The most calls that wait at once.
MAX_CALLS = 2048

#: After these causes, the order is as good as before, and only its transfer may need replacing.
_BAD_LUCK = (Cause.EXPIRED, Cause.SPENT_INPUT, Cause.RIVAL)


class Payer:
    """Pays with the coins of the node whose ledgers `service` runs, and whose key is `secret`.

    A call is stored with its signed transfer before that is listed. It gets another transfer only
    after the stored one has failed for good. So each id pays at most once, whatever crashes.
    """

    def __init__(self, service: LedgerService, secret: bytes) -> None:
        self._service = service
        self._keeper = service.keeper
        self._wallet = Wallet(service.keeper, secret, partial(secrets.randbits, 64))
        self._calls = 0
        #: By a call's id, and by an asset's name.
        self._locks = weakref.WeakValueDictionary[tuple[str, str], asyncio.Lock]()
        #: By an asset's name: the amounts of the payments that have no coins yet.
        self._waiting = defaultdict[str, dict[object, int]](dict)

    async def issue(self, order: PaymentOrder, call_id: str) -> Receipt:
        """Create an amount of one of the node's own assets. Raises `Refused`."""

        async def plan(order: PaymentOrder) -> SignedTransfer:
            return self._wallet.plan_issue(order)

        return await self._complete("issue", order, call_id, plan)

    async def pay(self, order: PaymentOrder, call_id: str) -> Receipt:
        """Pay, and raise `Refused` otherwise. An empty issuer means the only one that fits."""
        return await self._complete("pay", order, call_id, self._plan_payment)

    async def _complete(
        self,
        verb: str,
        order: PaymentOrder,
        call_id: str,
        plan: Callable[[PaymentOrder], Awaitable[SignedTransfer]],
    ) -> Receipt:
        request = _describe_request(verb, order)
        if self._calls >= MAX_CALLS:
            if self._service.file.find_call(call_id) is not None:
                raise MayStillCommit(f"{self._calls:,} other calls are waiting", call_id)
            raise Refused(Cause.QUEUE_FULL, f"{self._calls:,} calls are waiting")
        with self._count_call():
            async with self._find_lock("id", call_id):
                stored = self._service.file.find_call(call_id)
                if stored is not None and stored.request != request:
                    raise Refused(Cause.ID_REUSED, f"the id is {call_id!r}")
                receipt = None
                if stored is not None:
                    receipt = await self._settle(stored.entry, was_listed=True)
                while receipt is None:
                    entry = await plan(order)
                    self._service.file.write_call(call_id, StoredCall(request, entry))
                    receipt = await self._settle(entry)
                    order = order._replace(failures=order.failures + 1)
                return receipt

    async def _plan_payment(self, order: PaymentOrder) -> SignedTransfer:
        """Return the payment's transfer. Calls for one asset get their coins in turn."""
        waiting, ticket = self._waiting[order.asset], object()
        try:
            while True:
                waiting[ticket] = order.amount
                await asyncio.sleep(0)  # calls that start together then know of each other
                async with self._find_lock("asset", order.asset):
                    del waiting[ticket]
                    plan = await self._await_plan(order)
                    if plan.payment is not None:
                        return plan.payment
                    # They reserve their coins before the next call gets its turn.
                    merging = asyncio.gather(
                        *map(self._settle, plan.merges), return_exceptions=True
                    )
                for outcome in (outcomes := await merging):
                    if isinstance(outcome, BaseException):
                        raise outcome
                order = order._replace(failures=order.failures + (None in outcomes))
        finally:
            waiting.pop(ticket, None)

    async def _await_plan(self, order: PaymentOrder) -> PaymentPlan:
        """Wait for enough free coins. Give up the turn after a while, as a team may be frozen."""
        try:
            plan = self._make_plan(order)
        except Refused:  # the coins may be on their way
            await self._service.catch_up()
            plan = self._make_plan(order)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._service.patience):
                while plan == PaymentPlan():
                    await self._service.await_change()
                    plan = self._make_plan(order)
        return plan

    def _make_plan(self, order: PaymentOrder) -> PaymentPlan:
        amounts = list(itertools.islice(self._waiting[order.asset].values(), MAX_ENDS))
        return self._wallet.plan_payment(self._find_issuer(order), amounts)

    def _find_issuer(self, order: PaymentOrder) -> PaymentOrder:
        if order.issuer:
            return order
        issuers = self._service.file.list_own_issuers(order.asset)
        if len(issuers) > 1:
            raise Refused(Cause.AMBIGUOUS_ASSET, "give the `issuer`, as the balance shows it")
        if not issuers:
            raise Refused(Cause.NO_FUNDS, f"it is 0 {order.asset}")
        return order._replace(issuer=issuers[0])

    async def _settle(self, entry: SignedTransfer, *, was_listed: bool = False) -> Receipt | None:
        """List a transfer until it commits. Return None if a new one must take its place.

        Raises `Refused` once the transfer has failed for good, for a cause that would recur.
        """
        transfer = Transfer.decode(entry.body)
        if was_listed and self._has_failed(transfer):
            return None
        with self._reserve_inputs(transfer):
            while True:
                outcome = await self._await_verdict(entry, transfer.team, was_listed)
                was_listed = True
                if isinstance(outcome, Receipt):
                    return outcome
                if outcome not in _BAD_LUCK:
                    return await self._cancel(transfer, outcome)
                if self._has_failed(transfer):
                    return None

    async def _await_verdict(
        self, entry: SignedTransfer, team: str, was_listed: bool
    ) -> Receipt | Cause:
        try:
            return await self._service.await_verdict(entry, team)
        except Refused as refusal:
            if was_listed:  # others may have it, so it must be cancelled first
                return refusal.cause
            raise

    async def _cancel(self, transfer: Transfer, cause: Cause) -> Receipt:
        """Let a transfer expire, and raise `Refused`. A liar may get it committed meanwhile."""
        replica = self._keeper.replicas.get(transfer.team)
        if replica is None or transfer.expiry == NEVER:  # it only moves the node's own coins
            raise Refused(cause)
        replica.demand_height(transfer.expiry)
        self._service.plan_step()
        while not self._has_failed(transfer):
            if receipt := self._keeper.find_receipt(transfer.id):
                return receipt
            if replica.halted is not None:
                raise Refused(Cause.HALTED, replica.halted, may_commit=True)
            await self._service.await_change()
        raise Refused(cause)

    def _has_failed(self, transfer: Transfer) -> bool:
        replica = self._keeper.replicas.get(transfer.team)
        return replica is not None and replica.state.has_failed(transfer)

    def _find_lock(self, kind: str, name: str) -> asyncio.Lock:
        return self._locks.setdefault((kind, name), asyncio.Lock())

    @contextlib.contextmanager
    def _reserve_inputs(self, transfer: Transfer) -> Iterator[None]:
        self._wallet.reserved.update(transfer.inputs)
        try:
            yield
        finally:
            self._wallet.reserved.difference_update(transfer.inputs)
            self._service.changes.publish(None)

    @contextlib.contextmanager
    def _count_call(self) -> Iterator[None]:
        self._calls += 1
        try:
            yield
        finally:
            self._calls -= 1


def _describe_request(verb: str, order: PaymentOrder) -> str:
    """Return the arguments of a call as the text that its repetitions must match."""
    keys = order.issuer.hex(), order.payee.hex()
    return json.dumps([verb, *keys, order.asset, order.amount, order.memo, order.team])
