"""The ledger's results as the JSON of the control socket, and back."""

from collections.abc import Iterable, Mapping
from typing import Any

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.payments.account import HistoryRow
from tmesh.payments.leases import Pad
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause
from tmesh.payments.state import TransferResult
from tmesh.payments.transfers import NEVER, Coin, Output, Transfer
from tmesh.support.errors import InvalidInput


def describe_fields(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of an output or a holding, with their keys as hexadecimal digits."""
    return {
        key: field.hex() if isinstance(field, bytes) else field for key, field in fields.items()
    }


def describe_coin(coin: Coin) -> dict[str, Any]:
    """Return an output with its id."""
    return describe_fields({"id": coin.id, **coin.output._asdict()})


def parse_coin(fields: Mapping[str, Any]) -> Coin:
    """Invert `describe_coin`."""
    return Coin(bytes.fromhex(fields["id"]), _parse_output(fields))


def describe_transfer(transfer: Transfer) -> dict[str, Any]:
    """Return a transfer's fields. An expiry of null means never."""
    return {
        "team": transfer.team,
        "inputs": [output_id.hex() for output_id in transfer.inputs],
        "outputs": list(map(describe_coin, transfer.list_coins())),
        "memo": transfer.memo,
        "expiry": None if transfer.expiry == NEVER else transfer.expiry,
        "nonce": transfer.nonce,
    }


def parse_transfer(fields: Mapping[str, Any]) -> Transfer | SignedTransfer:
    """Read the hexadecimal `body` of a transfer, with its `proofs` if it has any."""
    body = parse_bytes("body", fields)
    if fields.get("proofs") is None:
        return Transfer.decode(body)
    return SignedTransfer(body, parse_bytes("proofs", fields))


def describe_receipt(receipt: Receipt) -> dict[str, Any]:
    """Return the reply to a call whose transfer has committed."""
    return {
        "id": receipt.id.hex(),
        "verdict": "commit",
        "height": receipt.height,
        "transfer": describe_transfer(receipt.transfer),
        "receipt": receipt.encoded.hex(),
    }


def parse_receipt(fields: Mapping[str, Any]) -> Receipt:
    """Invert `describe_receipt`."""
    return Receipt.decode(bytes.fromhex(fields["receipt"]))


def describe_result(result: TransferResult) -> dict[str, Any]:
    """Return a verdict. It has the keys of a receipt, and also `cause`, `body` and `proofs`."""
    transfer = result.transfer
    return {
        "id": result.entry.id.hex(),
        "verdict": result.verdict,
        "cause": result.cause,
        "height": result.height,
        "transfer": None if transfer is None else describe_transfer(transfer),
        "receipt": None if result.receipt is None else result.receipt.encoded.hex(),
        **describe_fields(result.entry._asdict()),
    }


def parse_result(fields: Mapping[str, Any]) -> TransferResult:
    """Invert `describe_result`."""
    entry = SignedTransfer(parse_bytes("body", fields), parse_bytes("proofs", fields))
    if fields["cause"] is None:
        return TransferResult(entry, fields["height"], None, parse_receipt(fields))
    return TransferResult(entry, fields["height"], Cause(fields["cause"]), None)


def describe_row(row: HistoryRow) -> dict[str, Any]:
    """Return a row of a history."""
    return describe_fields(row._asdict())


def parse_row(fields: Mapping[str, Any]) -> HistoryRow:
    """Invert `describe_row`."""
    return HistoryRow(**_parse_keys(HistoryRow._fields, fields))


def parse_pad(fields: Mapping[str, Any]) -> Pad:
    """Read a row of the call `pads`."""
    return Pad(**_parse_keys(Pad._fields, fields))


def _parse_keys(names: Iterable[str], fields: Mapping[str, Any]) -> dict[str, Any]:
    row = {name: fields[name] for name in names}
    for name in row.keys() & {"issuer", "payer", "payee", "holder", "id"}:
        row[name] = None if row[name] is None else bytes.fromhex(row[name])
    return row


def parse_bytes(key: str, fields: Mapping[str, Any]) -> bytes:
    """Return the bytes of a field of hexadecimal digits. Raises `InvalidInput` for any other."""
    try:
        return bytes.fromhex(fields[key])
    except TypeError, ValueError:
        raise InvalidInput(f"{key}: it must be pairs of hexadecimal digits") from None


def _parse_output(fields: Mapping[str, Any]) -> Output:
    issuer, owner = parse_bytes("issuer", fields), parse_bytes("owner", fields)
    return Output(issuer, fields["asset"], fields["amount"], owner, fields["team"])
