"""The command `ledger` of the control socket. docs/socket.md lists its calls."""

import contextlib
from collections.abc import AsyncGenerator
from pathlib import Path
from typing import Any, assert_never

from tmesh.node.connection import name_command
from tmesh.node.ledger import commands, plain
from tmesh.node.ledger.calls import Ledger
from tmesh.node.ledger.listings import LedgerRows
from tmesh.payments.account import HistoryRow
from tmesh.payments.receipts import Receipt
from tmesh.payments.transfers import Transfer
from tmesh.support.errors import InvalidInput


async def answer_call(ledger: Ledger, call: commands.LedgerCall) -> AsyncGenerator[dict[str, Any]]:
    """Yield the replies to one call."""
    arguments = call._asdict()
    match call:
        case (
            commands.IssueCall()
            | commands.PayCall()
            | commands.PayManyCall()
            | commands.MakePadCall()
        ):
            method = getattr(ledger, name_command(type(call)))
            yield plain.describe_receipt(await method(**arguments))
        case commands.LookupCall():
            yield _describe_known(await ledger.lookup(**arguments))
        case commands.BalanceCall():
            holdings = await ledger.balance(**arguments)
            rows = [plain.describe_fields(holding._asdict()) for holding in holdings]
            yield {"balance": rows, **_describe_freshness(holdings)}
        case commands.CoinsCall():
            coins = await ledger.coins(**arguments)
            yield {"coins": list(map(plain.describe_coin, coins)), **_describe_freshness(coins)}
        case commands.HistoryCall():
            page = await ledger.history(**arguments)
            rows = list(map(plain.describe_row, page))
            yield {"history": rows, "cursor": page.cursor, **_describe_freshness(page)}
        case commands.SubmitCall():
            receipt = await ledger.submit(plain.parse_transfer(arguments), timeout=call.timeout)
            yield plain.describe_receipt(receipt)
        case commands.ReceiptCall():
            yield _describe_known(ledger.receipt(plain.parse_bytes("id", arguments)))
        case commands.DepositCall():
            receipt = Receipt.decode(plain.parse_bytes("receipt", arguments))
            await ledger.deposit(receipt)
            yield plain.describe_receipt(receipt)
        case commands.BackupCall(file):
            if not (isinstance(file, str) and Path(file).is_absolute()):
                raise InvalidInput("file: it must be an absolute path")
            await ledger.backup(file)
            yield {}
        case commands.RemovePadCall():
            await ledger.remove_pad(**arguments)
            yield {}
        case commands.LeaseCall():
            if call.payment is not None:
                arguments["payment"] = Transfer.decode(plain.parse_bytes("payment", arguments))
            lease = await ledger.lease(**arguments)
            term = {"ends": lease.ends, "remaining": lease.remaining}
            yield plain.describe_receipt(lease.receipt) | term
        case commands.ReleaseCall():
            yield _describe_known(await ledger.release(**arguments))
        case commands.PadsCall():
            pads = await ledger.pads()
            rows = [plain.describe_fields(pad._asdict()) for pad in pads]
            yield {"pads": rows, **_describe_freshness(pads)}
        case commands.WatchCall():
            async with contextlib.aclosing(_watch(ledger, **arguments)) as replies:
                async for reply in replies:
                    yield reply
        case _:
            assert_never(call)


async def _watch(
    ledger: Ledger, after: str | None, ready: object
) -> AsyncGenerator[dict[str, Any]]:
    if not isinstance(ready, bool):
        raise InvalidInput("ready: it must be true or false")
    async with contextlib.aclosing(ledger.watch(after)) as events:
        if ready:
            if after is not None:
                await ledger.history(after, limit=1)  # that checks the cursor
            yield {"ready": True}
        async for event in events:
            if isinstance(event, HistoryRow):
                yield plain.describe_row(event)
            else:
                yield plain.describe_result(event)


def _describe_known(receipt: Receipt | None) -> dict[str, Any]:
    return {"receipt": None} if receipt is None else plain.describe_receipt(receipt)


def _describe_freshness(listing: LedgerRows[Any]) -> dict[str, Any]:
    warnings = {"warnings": listing.warnings} if listing.warnings else {}
    return {"heights": listing.heights, **warnings}
