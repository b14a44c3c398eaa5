"""The ledger's transfers and receipts as lines of text, and their files."""

import json
import re
from pathlib import Path
from typing import Self

from tmesh.cli.node_text import read_swarm
from tmesh.node.home import SWARM
from tmesh.node.ledger.calls import Holding
from tmesh.node.ledger.plain import describe_receipt, parse_transfer
from tmesh.node.members import Swarm
from tmesh.payments import Output, Receipt, SignedTransfer, Transfer, TransferResult
from tmesh.payments.receipts import MAX_RECEIPT_BYTES, is_receipt
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh.support.files import read_at_most
from tmesh.support.settings import read_json, within
from tmesh.support.text import format_json

#: The bytes of a transfer's id that a line shows.
_SHOWN_ID_BYTES = 8

#: A name that cannot pass for another part of a line.
_PLAIN_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_./-]*")


class KeyLabels:
    """Formats transfers. A member of `swarm` goes by its number, and others by their keys."""

    def __init__(self, swarm: Swarm) -> None:
        self._agents = {bytes.fromhex(card.key): agent for agent, card in enumerate(swarm.members)}

    @classmethod
    def of_folder(cls, folder: Path) -> Self:
        """Use the swarm file of a node's folder."""
        return cls(read_swarm(folder / SWARM))

    def name_key(self, key: bytes) -> str:
        """Name an owner or an issuer."""
        return f"agent {self._agents[key]}" if key in self._agents else key.hex() or "nobody"

    def format_amount(self, coin: Output | Holding) -> str:
        """Format an amount with its asset's name and issuer."""
        return f"{coin.amount} {quote_name(coin.asset)} of {self.name_key(coin.issuer)}"

    def format_team(self, team: str) -> str:
        """Return the words that name a team, or nothing in a swarm without teams."""
        return f" in {quote_name(team)}" if team else ""

    def format_transfer(self, transfer: Transfer) -> str:
        """List a transfer's outputs and its memo."""
        parts = [
            f"{self.format_amount(out)} to {self.name_key(out.owner)}{self.format_team(out.team)}"
            for out in transfer.outputs
        ]
        memo = [f"memo {format_json(transfer.memo)}"] if transfer.memo else []
        return "; ".join((parts or ["no outputs"]) + memo)

    def format_result(self, result: TransferResult) -> str:
        """Format a verdict on one line, whose first word is that verdict."""
        transfer = result.transfer
        line = (
            f"{result.verdict} {result.entry.id[:_SHOWN_ID_BYTES].hex()} at height {result.height}"
        )
        if transfer is not None:
            line += self.format_team(transfer.team)
        if result.cause is not None:
            line += f" ({result.cause})"
        return line if transfer is None else f"{line}: {self.format_transfer(transfer)}"


def quote_name(name: str) -> str:
    """Quote a name that anybody may have chosen, unless it is one plain word."""
    return name if _PLAIN_NAME.fullmatch(name) else format_json(name)


def print_receipt(receipt: Receipt, labels: KeyLabels, as_json: bool) -> None:
    """Print the commit that a receipt shows."""
    result = TransferResult(SignedTransfer(receipt.body, b""), receipt.height, None, receipt)
    print(format_json(describe_receipt(receipt)) if as_json else labels.format_result(result))


def holds_receipt(path: Path) -> bool:
    """Tell whether a file starts like a receipt. A pipe is not read, since it cannot be rewound."""
    try:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            return is_receipt(file.read(32))
    except OSError:
        return False


def verify_receipt(path: Path, swarm_file: Path, as_json: bool) -> None:
    """Check the receipt in a file, and print its transfer. Raises `InvalidInput` if it is false."""
    data = read_at_most(path, MAX_RECEIPT_BYTES)
    with within(path):
        receipt = Receipt.decode(data)
    swarm = read_swarm(swarm_file)
    try:
        receipt.verify(swarm)
    except InvalidCertificate as error:
        raise InvalidCertificate(
            f"{error}: it is false, or {swarm_file} is old or of another swarm"
        ) from None
    print_receipt(receipt, KeyLabels(swarm), as_json)
    if not as_json:
        print(f"{receipt.signers.bit_count()} members signed it")


def read_transfer(path: Path) -> Transfer | SignedTransfer:
    """Read a JSON file with the keys of the socket's call `submit`."""
    fields = json.loads(read_json(path))
    with within(path):
        if not isinstance(fields, dict) or "body" not in fields:
            raise InvalidInput('it must be a JSON object with the key "body"')
        return parse_transfer(fields)
