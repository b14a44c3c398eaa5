"""Checks the file of a receipt for `tmesh verify`, and prints its transfer."""

from pathlib import Path

from tmesh.cli.ledger_lines import KeyLabels, print_verdict
from tmesh.cli.node_text import read_swarm
from tmesh.node.ledger.plain import describe_receipt
from tmesh.payments import Receipt
from tmesh.payments.receipts import MAX_RECEIPT_BYTES, is_receipt
from tmesh.support.errors import InvalidCertificate
from tmesh.support.files import read_at_most
from tmesh.support.settings import within


def print_receipt(receipt: Receipt, labels: KeyLabels, as_json: bool) -> None:
    """Print the commit that a receipt shows."""
    print_verdict(describe_receipt(receipt), labels, as_json)


def holds_receipt(path: Path) -> bool:
    """Tell whether a file starts like a receipt. A pipe is not read, since it cannot be rewound."""
    try:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            return is_receipt(_undo_hex(file.read(64)))
    except OSError:
        return False


def verify_receipt(path: Path, swarm_file: Path, as_json: bool) -> None:
    """Check the receipt in a file, and print its transfer. Raises `InvalidInput` if it is false."""
    data = _undo_hex(read_at_most(path, MAX_RECEIPT_BYTES))
    with within(path):
        receipt = Receipt.decode(data)
    swarm = read_swarm(swarm_file)
    try:
        receipt.verify(swarm)
    except InvalidCertificate as error:
        raise InvalidCertificate(
            f"{error}: it is false, or {swarm_file} is old or of another swarm"
        ) from None
    print_receipt(receipt, KeyLabels(member.key for member in swarm.members), as_json)
    if not as_json:
        print(f"{receipt.signers.bit_count()} members signed it")


def _undo_hex(data: bytes) -> bytes:
    """Return the bytes of a file, which may be in the hexadecimal form of the socket."""
    try:
        return bytes.fromhex(data.decode())
    except ValueError:
        return data
