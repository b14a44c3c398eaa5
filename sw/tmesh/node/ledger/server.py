"""The command `ledger` of the control socket. docs/socket.md lists its calls."""

import contextlib
import inspect
from collections.abc import AsyncGenerator
from pathlib import Path
from typing import Any

from tmesh.node.ledger import plain
from tmesh.node.ledger.calls import Ledger
from tmesh.node.ledger.listings import LedgerRows
from tmesh.payments.account import HistoryRow
from tmesh.payments.receipts import Receipt
from tmesh.support.errors import InvalidInput


def _list_arguments(call: str) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the required and the optional arguments of a method of `Ledger`."""
    _, *parameters = inspect.signature(getattr(Ledger, call)).parameters.values()
    required = tuple(each.name for each in parameters if each.default is each.empty)
    return required, tuple(each.name for each in parameters if each.name not in required)


_WALLET_CALLS = "issue", "pay", "pay_many"

#: The required and the optional arguments of each call. Most are those of its method.
LEDGER_ARGUMENTS = {
    **{
        call: _list_arguments(call)
        for call in (*_WALLET_CALLS, "lookup", "balance", "coins", "deposit", "history", "backup")
    },
    "submit": (("body",), ("proofs", "timeout")),
    "receipt": (("id",), ()),
    "watch": ((), ("after", "ready")),
}


async def answer_call(ledger: Ledger, call: object) -> AsyncGenerator[dict[str, Any]]:
    """Yield the replies to one call, such as ``{"balance": {}}``."""
    name, arguments = _check_call(call)
    match name:
        case _ if name in _WALLET_CALLS:
            yield plain.describe_receipt(await getattr(ledger, name)(**arguments))
        case "lookup":
            yield _describe_known(await ledger.lookup(**arguments))
        case "balance":
            holdings = await ledger.balance(**arguments)
            rows = [plain.describe_fields(holding._asdict()) for holding in holdings]
            yield {"balance": rows, **_describe_freshness(holdings)}
        case "coins":
            coins = await ledger.coins(**arguments)
            yield {"coins": list(map(plain.describe_coin, coins)), **_describe_freshness(coins)}
        case "history":
            page = await ledger.history(**arguments)
            rows = list(map(plain.describe_row, page))
            yield {"history": rows, "cursor": page.cursor, **_describe_freshness(page)}
        case "submit":
            transfer = plain.parse_transfer(arguments)
            receipt = await ledger.submit(transfer, timeout=arguments.get("timeout"))
            yield plain.describe_receipt(receipt)
        case "receipt":
            yield _describe_known(ledger.receipt(plain.parse_bytes("id", arguments)))
        case "deposit":
            receipt = Receipt.decode(plain.parse_bytes("receipt", arguments))
            await ledger.deposit(receipt)
            yield plain.describe_receipt(receipt)
        case "backup":
            if not (isinstance(arguments["file"], str) and Path(arguments["file"]).is_absolute()):
                raise InvalidInput("file: it must be an absolute path")
            await ledger.backup(arguments["file"])
            yield {}
        case "watch":
            async with contextlib.aclosing(_watch(ledger, **arguments)) as replies:
                async for reply in replies:
                    yield reply


async def _watch(
    ledger: Ledger, after: str | None = None, ready: object = False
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


def _check_call(call: object) -> tuple[str, dict[str, Any]]:
    """Return a call's name and arguments. An ignored argument could cost money, so none passes."""
    if not isinstance(call, dict) or len(call) != 1 or not call.keys() <= LEDGER_ARGUMENTS.keys():
        raise InvalidInput(f"ledger: give exactly one call of {', '.join(LEDGER_ARGUMENTS)}")
    ((name, arguments),) = call.items()
    if not isinstance(arguments, dict):
        raise InvalidInput(f"{name}: its arguments must be an object")
    required, optional = LEDGER_ARGUMENTS[name]
    if unknown := [key for key in arguments if key not in required + optional]:
        known = ", ".join(required + optional) or "none"
        raise InvalidInput(f"{name}: {unknown[0][:40]!r} is no argument; it takes {known}")
    if missing := [key for key in required if key not in arguments]:
        raise InvalidInput(f"{name}: `{missing[0]}` is missing")
    return name, arguments
