"""The calls of `client.ledger`, which block until the node in a folder has answered."""

from collections.abc import Iterator
from pathlib import Path

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.ledger import plain
from tmesh.node.ledger.calls import Holding
from tmesh.node.ledger.keys import KeyName
from tmesh.node.ledger.requests import Connector, LedgerRequests, Order
from tmesh.payments.receipts import Receipt
from tmesh.payments.roster import NO_LEDGER
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import Coin, Transfer
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, NotSupported


class LedgerClient:
    """The calls of `tmesh.node.ledger.calls.Ledger`, for another process.

    `tmesh.Client.ledger` returns it. A call's `timeout` replaces that of the client. If the node
    restarts for a change of members, the call is repeated with the same id.
    """

    def __init__(
        self, folder: Path, timeout: float | None, connect: Connector | None = None
    ) -> None:
        self._requests = LedgerRequests(folder, timeout, connect)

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
        order = _check_order(amount, asset, memo, team)
        return plain.parse_receipt(self._requests.issue(order, to, id, timeout))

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
        order = _check_order(amount, asset, memo, team)
        return plain.parse_receipt(self._requests.pay(order, to, issuer, id, timeout))

    def balance(self, owner: KeyName | None = None) -> list[Holding]:
        """Return the total of each asset in each team, for the node or for another `owner`."""
        rows = self._requests.list_owned("balance", owner)
        return [Holding(**row | {"issuer": bytes.fromhex(row["issuer"])}) for row in rows]

    def coins(self, owner: KeyName | None = None) -> list[Coin]:
        """List the unspent outputs of the node or of another `owner`; ``b""`` is nobody."""
        rows = self._requests.list_owned("coins", owner)
        return list(map(plain.parse_coin, rows))

    def submit(
        self, transfer: Transfer | SignedTransfer, *, timeout: float | None = None
    ) -> Receipt:
        """Have a block judge a transfer. The node signs a `Transfer` with its own key."""
        if isinstance(transfer, Transfer):
            fields = {"body": transfer.encode().hex()}
        elif isinstance(transfer, SignedTransfer):
            fields = plain.describe_fields(transfer._asdict())
        else:
            raise InvalidInput("transfer must be a Transfer, or the result of its method `sign`")
        return plain.parse_receipt(self._requests.transfer("submit", fields, timeout))

    def receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a transfer that the node knows to have committed, or else None."""
        arguments = plain.describe_fields({"id": transfer_id})
        reply = self._requests.ask("ledger", {"receipt": arguments})
        return None if reply["receipt"] is None else plain.parse_receipt(reply)

    def watch(self) -> Iterator[TransferResult]:
        """Yield each verdict of the node's teams from now on, and each payment into these teams."""
        yield from map(plain.parse_result, self._requests.watch())

    def _read_status(self, key: str) -> bytes:
        status = self._requests.ask("status", {})
        if "ledger" not in status:
            raise NotSupported(NO_LEDGER)
        return bytes.fromhex(status["ledger"][key])


def _check_order(amount: int, asset: str, memo: str, team: str | None) -> Order:
    for name, text in {"asset": asset, "memo": memo, "team": "" if team is None else team}.items():
        if not isinstance(text, str):
            raise InvalidInput(f"{name} must be text, not {type(text).__name__}")
    return Order(checks.integer("amount", amount), asset, memo, team)
