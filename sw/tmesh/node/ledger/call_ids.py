"""The ids of a wallet's calls: which transfer belongs to one, and which calls are the same."""

import dataclasses
import hmac
import unicodedata

from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.keeper import Keeper
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.transfers import Transfer
from tmesh.payments.wallet import PaymentOrder

_DOMAIN = b"tmesh call 1"
_NONCE_BYTES = 8


@dataclasses.dataclass
class WalletCall:
    """One call of `pay` or `issue`. An empty issuer in its `order` means a bare asset name."""

    id: str
    order: PaymentOrder
    is_issue: bool


class CallRecords:
    """Finds the transfers of calls in the node's `file`, and in its blocks if that was lost.

    The nonce of a call's transfers derives from the node's `secret` and the call's id.
    """

    def __init__(self, keeper: Keeper, file: LedgerFile, secret: bytes) -> None:
        self._keeper = keeper
        self._file = file
        self._secret = secret

    def derive_nonce(self, call_id: str) -> int:
        """Return the nonce of all transfers that pay for a call."""
        message = _DOMAIN + self._keeper.roster.swarm_id + call_id.encode()
        return int.from_bytes(hmac.digest(self._secret, message, "sha256")[:_NONCE_BYTES])

    def find_commit(self, call_id: str) -> Receipt | None:
        """Return the receipt of a call's payment, if the node knows that it has committed."""
        entry = self._file.find_call(call_id)
        if entry is not None and (receipt := self._keeper.find_receipt(entry.id)):
            return receipt
        transfer_id = self._file.find_signed(self.derive_nonce(call_id))
        return None if transfer_id is None else self._keeper.find_receipt(transfer_id)

    def is_in_doubt(self, call_id: str) -> bool:
        """Tell whether a call has a stored transfer that has not failed for good."""
        entry = self._file.find_call(call_id)
        return entry is not None and not self._keeper.has_failed(Transfer.decode(entry.body))

    def check_repeat(self, call: WalletCall) -> Receipt | None:
        """Return the receipt of an earlier call with this id, if that has committed.

        Raises `Refused` if the earlier call meant another payment.
        """
        if receipt := self.find_commit(call.id):
            if not self._means_same(call, receipt.transfer):
                raise Refused(Cause.ID_REUSED, f"the id is {call.id!r}, and its transfer committed")
            return receipt
        entry = self._file.find_call(call.id)
        if entry is not None and not self._means_same(call, Transfer.decode(entry.body)):
            raise Refused(Cause.ID_REUSED, f"the id is {call.id!r}", self.is_in_doubt(call.id))
        return None

    def _means_same(self, call: WalletCall, transfer: Transfer) -> bool:
        """Tell whether a transfer is the payment that a call asks for. It may leave fields open."""
        order = call.order
        if not transfer.outputs or call.is_issue == bool(transfer.inputs):
            return False
        paid = transfer.outputs[0]
        issuer = order.issuer or self._file.find_usual_issuer(normalise(order.asset))
        return (
            (paid.amount, paid.owner) == (order.amount, order.payee)
            and normalise(paid.asset) == normalise(order.asset)
            and normalise(transfer.memo) == normalise(order.memo)
            and issuer in (None, paid.issuer)
            and order.team in (None, paid.team)
        )


def normalise(text: str) -> str:
    """Return a text in Unicode's form NFC."""
    return unicodedata.normalize("NFC", text)
