"""The calls of `client.ledger`, which block until the node in a folder has answered."""

import contextlib
from collections.abc import Callable, Generator, Iterator
from pathlib import Path
from typing import Any, Protocol

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.ledger import plain
from tmesh.node.ledger.calls import Holding, choose_id
from tmesh.node.ledger.keys import KeyName, find_key, find_payee
from tmesh.node.member_names import MemberNames
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import MayStillCommit
from tmesh.payments.roster import NO_LEDGER
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import Coin, Transfer
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, LinkError, NotSupported

#: The seconds beyond a call's timeout in which the node can still say why it is late.
_GRACE = 2.0

Replies = Generator[dict[str, Any], None, None]


class Connector(Protocol):
    """Sends a command to the node, and yields the replies."""

    def __call__(
        self, command: str, arguments: Any, timeout: float | None, on_sent: Callable[[], None], /
    ) -> Replies:
        """Wait `timeout` seconds at most for each reply. Call `on_sent` once the node has it."""


class LedgerClient:
    """The calls of `tmesh.node.ledger.calls.Ledger`, for another process.

    `tmesh.Client.ledger` returns it. A call's `timeout` replaces that of the client. If the node
    restarts for a change of members, the call is repeated with the same id.
    """

    def __init__(self, folder: Path, timeout: float | None, connect: Connector) -> None:
        self._folder = folder
        self._timeout = timeout
        self._connect = connect

    @property
    def key(self) -> bytes:
        """The node's public key, which owns its coins and issues its assets."""
        return self._read_status("key")

    @property
    def swarm_id(self) -> bytes:
        """The id that `Transfer.sign` needs."""
        return self._read_status("swarm")

    def issue(
        self,
        amount: int,
        asset: str,
        *,
        to: KeyName | None = None,
        memo: str = "",
        team: str | None = None,
        id: str | None = None,
        timeout: float | None = None,
    ) -> Receipt:
        """Create an amount of the node's own asset with this name."""
        payee = None if to is None else find_payee(to, MemberNames(self._folder)).hex()
        order = _describe_order(amount, asset, memo, team)
        return self._transfer("issue", timeout, to=payee, id=choose_id(id), **order)

    def pay(
        self,
        amount: int,
        asset: str,
        to: KeyName,
        *,
        issuer: KeyName | None = None,
        memo: str = "",
        team: str | None = None,
        id: str | None = None,
        timeout: float | None = None,
    ) -> Receipt:
        """Pay from the node's coins."""
        # A repeated call must name keys, since a change of members can renumber the agents.
        payee = find_payee(to, MemberNames(self._folder)).hex()
        order = _describe_order(amount, asset, memo, team) | self._name_key("issuer", issuer)
        return self._transfer("pay", timeout, to=payee, id=choose_id(id), **order)

    def balance(self, owner: KeyName | None = None) -> list[Holding]:
        """Return the total of each asset in each team, for the node or for another `owner`."""
        rows = self._call("balance", **self._name_key("owner", owner))["balance"]
        return [Holding(**row | {"issuer": bytes.fromhex(row["issuer"])}) for row in rows]

    def coins(self, owner: KeyName | None = None) -> list[Coin]:
        """List the unspent outputs of the node or of another `owner`; ``b""`` is nobody."""
        rows = self._call("coins", **self._name_key("owner", owner))["coins"]
        return list(map(plain.parse_coin, rows))

    def submit(
        self, transfer: Transfer | SignedTransfer, *, timeout: float | None = None
    ) -> Receipt:
        """Have a block judge a transfer. The node signs a `Transfer` with its own key."""
        if isinstance(transfer, Transfer):
            return self._transfer("submit", timeout, body=transfer.encode().hex())
        if not isinstance(transfer, SignedTransfer):
            raise InvalidInput("transfer must be a Transfer, or the result of its method `sign`")
        return self._transfer("submit", timeout, **plain.describe_fields(transfer._asdict()))

    def receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a transfer that the node knows to have committed, or else None."""
        reply = self._call("receipt", **plain.describe_fields({"id": transfer_id}))
        return None if reply["receipt"] is None else plain.parse_receipt(reply)

    def watch(self) -> Iterator[TransferResult]:
        """Yield each verdict of the node's teams from now on, and each payment into these teams."""
        replies = self._connect("ledger", {"watch": {}}, self._timeout, lambda: None)
        yield from map(plain.parse_result, replies)

    def _name_key(self, argument: str, name: KeyName | None) -> dict[str, str]:
        if name is None:
            return {}
        if argument == "owner" and name in (b"", ""):
            return {argument: ""}
        return {argument: find_key(argument, name, MemberNames(self._folder)).hex()}

    def _read_status(self, key: str) -> bytes:
        status = _take_first(self._connect("status", {}, self._timeout, lambda: None))
        if "ledger" not in status:
            raise NotSupported(NO_LEDGER)
        return bytes.fromhex(status["ledger"][key])

    def _call(self, name: str, **arguments: object) -> dict[str, Any]:
        return _take_first(self._connect("ledger", {name: arguments}, self._timeout, lambda: None))

    def _transfer(self, name: str, timeout: float | None, **arguments: Any) -> Receipt:
        seconds = self._timeout if timeout is None else checks.positive("timeout", timeout)
        patience = None if seconds is None else seconds + _GRACE
        call = {name: arguments | {"timeout": seconds}}
        sent: list[bool] = []
        try:
            reply = _take_first(self._connect("ledger", call, patience, lambda: sent.append(True)))
        except MayStillCommit:
            raise
        except (LinkError, TimeoutError) as error:
            if not sent:
                raise
            reason = str(error) if isinstance(error, LinkError) else "the node does not answer"
            raise MayStillCommit(reason, arguments.get("id")) from None
        return plain.parse_receipt(reply)


def _describe_order(amount: int, asset: str, memo: str, team: str | None) -> dict[str, Any]:
    for name, text in {"asset": asset, "memo": memo, "team": "" if team is None else team}.items():
        if not isinstance(text, str):
            raise InvalidInput(f"{name} must be text, not {type(text).__name__}")
    return {"amount": checks.integer("amount", amount), "asset": asset, "memo": memo, "team": team}


def _take_first(replies: Replies) -> dict[str, Any]:
    with contextlib.closing(replies):
        return next(replies)
