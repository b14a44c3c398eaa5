"""The command `ledger` of the control socket. docs/formats/control.md lists its calls."""

import contextlib
from collections.abc import AsyncGenerator
from typing import Any

from tmesh.node.ledger import plain
from tmesh.node.ledger.calls import Ledger
from tmesh.support.errors import InvalidInput

_ORDER_OPTIONS = ("memo", "team", "id", "timeout")

#: The required and the optional arguments of each call.
_ARGUMENTS: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "issue": (("amount", "asset"), ("to", *_ORDER_OPTIONS)),
    "pay": (("amount", "asset", "to"), ("issuer", *_ORDER_OPTIONS)),
    "balance": ((), ("owner",)),
    "coins": ((), ("owner",)),
    "submit": (("body",), ("proofs", "timeout")),
    "receipt": (("id",), ()),
    "watch": ((), ()),
}


async def answer_call(ledger: Ledger, call: object) -> AsyncGenerator[dict[str, Any], None]:
    """Yield the replies to one call, such as ``{"balance": {}}``."""
    name, arguments = _check_call(call)
    match name:
        case "issue":
            yield plain.describe_receipt(await ledger.issue(**arguments))
        case "pay":
            yield plain.describe_receipt(await ledger.pay(**arguments))
        case "balance":
            holdings = await ledger.balance(**arguments)
            yield {"balance": [plain.describe_fields(holding._asdict()) for holding in holdings]}
        case "coins":
            yield {"coins": list(map(plain.describe_coin, await ledger.coins(**arguments)))}
        case "submit":
            transfer = plain.parse_transfer(arguments)
            receipt = await ledger.submit(transfer, timeout=arguments.get("timeout"))
            yield plain.describe_receipt(receipt)
        case "receipt":
            known = ledger.receipt(plain.parse_bytes("id", arguments))
            yield {"receipt": None} if known is None else plain.describe_receipt(known)
        case "watch":
            async with contextlib.aclosing(ledger.watch()) as results:
                async for result in results:
                    yield plain.describe_result(result)


def _check_call(call: object) -> tuple[str, dict[str, Any]]:
    """Return a call's name and arguments. An ignored argument could cost money, so none passes."""
    if not isinstance(call, dict) or len(call) != 1 or not call.keys() <= _ARGUMENTS.keys():
        raise InvalidInput(f"ledger: give exactly one call of {', '.join(_ARGUMENTS)}")
    ((name, arguments),) = call.items()
    if not isinstance(arguments, dict):
        raise InvalidInput(f"{name}: its arguments must be an object")
    required, optional = _ARGUMENTS[name]
    if unknown := [key for key in arguments if key not in required + optional]:
        known = ", ".join(required + optional) or "none"
        raise InvalidInput(f"{name}: {unknown[0][:40]!r} is no argument; it takes {known}")
    if missing := [key for key in required if key not in arguments]:
        raise InvalidInput(f"{name}: `{missing[0]}` is missing")
    return name, arguments
