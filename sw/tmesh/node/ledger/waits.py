"""The waits of the users' calls: for a rebuild, for the neighbours' blocks, and for a verdict."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.ledger.service import LedgerService
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.state import TransferResult
from tmesh.payments.store import LogId
from tmesh.support.errors import LinkError


async def run_call[Answer](service: LedgerService, call: Callable[[], Awaitable[Answer]]) -> Answer:
    """Await a call that moves coins. The status counts it among the waiting payments."""
    ticket = object()
    service.waiting_since[ticket] = asyncio.get_running_loop().time()
    try:
        return await _run_safely(service, call)
    except asyncio.CancelledError:  # a caller's timeout must not end the alarm
        service.stalled_since = min(service.stalled_since, service.waiting_since[ticket])
        raise
    finally:
        del service.waiting_since[ticket]


async def run_query[Answer](service: LedgerService, query: Callable[[], Answer]) -> Answer:
    """Return the result of a query, once no rebuild runs."""

    async def ask() -> Answer:
        service.check_running()
        return query()

    return await _run_safely(service, ask)


async def _run_safely[Answer](
    service: LedgerService, call: Callable[[], Awaitable[Answer]]
) -> Answer:
    """Await a call once no rebuild runs. A crash cannot take back what it saw.

    The call is repeated if it has met damaged state.
    """
    try:
        while True:
            while service.keeper.is_rebuilding:
                await service.events.await_change()
            with service.guard_file():
                try:
                    answer = await call()
                except Refused:
                    service.save_answer()
                    raise
                service.save_answer()
                return answer
    except LinkError:
        service.check_healthy()  # that names the cause
        raise


async def await_signing(service: LedgerService) -> None:
    """Wait until the node has caught up, so that it may sign a payment."""
    while not service.freshness.may_sign():
        await service.events.await_change(or_message=True)


async def catch_up(
    service: LedgerService, *, spares_judge: bool = False, lists_income: bool = False
) -> list[str]:
    """Wait up to 4Δ for the blocks that are being decided, or that over f neighbours have.

    A payee that asks right after its payer's call would otherwise often miss the payment. With
    `spares_judge`, the wait ends while a block waits for the judge, who may be the caller.

    Returns a warning for each ledger that may still be stale, and in which the node's own payments
    can commit. So no other team can take a final answer. `lists_income` adds all other ledgers.
    """
    service.check_running()
    freshness = service.freshness
    running = {LogId(team, team): service.count_running(team) for team in service.keeper.teams}
    targets = freshness.list_targets()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(service.patience):
            while not (spares_judge and service.is_judging):
                # Just after the start, a doubt may only mean that a neighbour is about to answer.
                is_early = not freshness.is_late and freshness.list_doubts(targets)
                if not is_early and all(map(freshness.has_reached, (targets, running))):
                    break
                await service.events.await_change(or_message=True)
                if is_early:
                    targets = freshness.list_targets()
    return freshness.list_doubts(targets, is_for_verdict=not lists_income)


async def await_verdict(
    service: LedgerService,
    entry: SignedTransfer,
    team: str,
    was_listed: bool = False,
    nonce: int | None = None,
) -> Receipt | Cause:
    """List an entry, and return its receipt or the cause of its failure.

    With a `nonce`, any commit that has it and the node's signature ends the wait with its receipt.
    Raises `Refused` if the node cannot list the entry, unless it `was_listed`, so that others may
    have it. Raises `LinkError` if the node stops.
    """
    keeper = service.keeper
    keeper.adopt(team)  # its blocks have the verdict
    while True:
        while keeper.is_rebuilding or (
            team in keeper.replicas and keeper.replicas[team].is_replaying
        ):
            await service.events.await_change()
        paid = None if nonce is None else keeper.store.find_signed(nonce)
        if receipt := keeper.find_receipt(paid or entry.id):
            return receipt
        try:
            result = await _list_once(service, entry, team)
        except Refused as refusal:
            if was_listed:
                return refusal.cause
            raise
        if result is not None:
            outcome = result.receipt or keeper.find_receipt(entry.id) or result.cause
            assert outcome is not None
            return outcome
        was_listed = True


async def _list_once(
    service: LedgerService, entry: SignedTransfer, team: str
) -> TransferResult | None:
    """List an entry, and return its verdict, or None if it must be listed again."""
    outcomes, transfer_id = service.events.outcomes, entry.id
    with outcomes.subscribe(transfer_id) as results:
        service.submit(entry, team)
        try:
            while True:
                result = await results.get()
                # A liar may list the same transfer with false proofs.
                if result is None or result.receipt is not None or result.entry == entry:
                    return result
        finally:
            if outcomes.count_subscribers(transfer_id) == 1:
                service.keeper.withdraw(entry, team)
