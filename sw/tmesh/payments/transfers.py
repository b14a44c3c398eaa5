"""Transfers: each spends earlier outputs and makes new ones. Their bytes, and their signatures."""

import reprlib
import struct
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple, Self

from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.encoding import array, number, octets
from tmesh.consensus.wire.keys import KEY_BYTES, SIGNATURE_BYTES, verify_signature
from tmesh.fusion.blocks.agenda import SignedTransfer, hash_bytes
from tmesh.fusion.encoding import DIGEST_BYTES, MAX_LABEL_BYTES, Reader
from tmesh.support.errors import InvalidInput

#: The most inputs of a transfer, and the most outputs.
MAX_ENDS = 16
MAX_AMOUNT = (1 << 63) - 1
MAX_TEXT_BYTES = 255

#: The expiry of a transfer that never expires.
NEVER = (1 << 64) - 1

#: An output's id is its transfer's id, and one byte with its place.
OUTPUT_ID_BYTES = DIGEST_BYTES + 1

NONCE_BYTES = 8

#: The start of the name of each asset whose outputs without an owner can be leased.
PAD_PREFIX = "lease:"

_NUMBER_BYTES = 8
_NUMBERS = struct.Struct(">QQ")
_INPUT = struct.Struct(f"{OUTPUT_ID_BYTES}s")
_SIGNED = struct.Struct(f"{KEY_BYTES}s{SIGNATURE_BYTES}s")
_RECEIPT_LENGTH_BYTES = 2
_DOMAIN = b"tmesh transfer 1"

#: The owner of each input, and the issuer of each asset on either side.
_MAX_SIGNERS = 3 * MAX_ENDS


class Output(NamedTuple):
    """An amount of an asset, which one later transfer can spend.

    An asset is its `issuer` and its name `asset`. Only the issuer can create or destroy it.
    """

    issuer: bytes  #: an Ed25519 public key
    asset: str  #: 1 to 64 bytes of text
    amount: int  #: from 1 to 2⁶³ − 1
    #: The public key that must sign to spend it. If empty, only the team's beliefs guard it.
    owner: bytes = b""
    team: str = ""  #: the prefix of the team that keeps it; empty in a swarm without teams

    @property
    def is_pad(self) -> bool:
        """Whether the rules of `tmesh.payments.leases` guard the output."""
        return not self.owner and self.asset.startswith(PAD_PREFIX)

    def encode(self) -> bytes:
        """Encode the output. Raises `InvalidInput` for a bad field."""
        owner = self.owner if self.owner == b"" else octets("owner", self.owner, KEY_BYTES)
        return b"".join(
            [
                octets("issuer", self.issuer, KEY_BYTES),
                encode_text("asset", self.asset, 1, MAX_LABEL_BYTES),
                number("amount", self.amount, 1, MAX_AMOUNT + 1).to_bytes(_NUMBER_BYTES),
                bytes([bool(owner)]) + owner,
                encode_text("team", self.team),
            ]
        )

    @classmethod
    def read(cls, reader: Reader) -> Self:
        """Read the output of `encode`."""
        issuer = reader.read_bytes("an issuer", KEY_BYTES)
        asset = _read_text(reader, "an asset's name", 1, MAX_LABEL_BYTES)
        amount = reader.read_unsigned("an amount", _NUMBER_BYTES, 1, MAX_AMOUNT)
        owner = reader.read_counted("an owner", 0, 1, KEY_BYTES)
        return cls(issuer, asset, amount, owner, _read_text(reader, "a team"))


class Coin(NamedTuple):
    """An output with its `id`, by which a transfer names it as an input."""

    id: bytes
    output: Output


class Transfer(NamedTuple):
    """Spends the outputs with the ids `inputs`, and makes the new `outputs`, all or nothing.

    Each side has at most 16. Transfers with equal fields are one transfer, which commits once. To
    issue the same amount twice, give each transfer another `nonce`.
    """

    inputs: Sequence[bytes] = ()
    outputs: Sequence[Output] = ()
    memo: str = ""  #: up to 255 bytes of public text
    expiry: int = NEVER  #: the height of the last block that may commit it
    nonce: int = 0
    team: str = ""  #: the prefix of the team that keeps the inputs, and decides

    @property
    def id(self) -> bytes:
        """The SHA-256 of the encoded transfer."""
        return hash_bytes(self.encode())

    def list_coins(self) -> list[Coin]:
        """Return the outputs with the ids that they have once the transfer has committed."""
        return name_outputs(self.id, self.outputs)

    def sign(
        self, swarm_id: bytes, secrets: Iterable[bytes] = (), receipts: Iterable[bytes] = ()
    ) -> SignedTransfer:
        """Sign the transfer with each Ed25519 private key in `secrets`, of 32 bytes each.

        The owners of all inputs must sign, and the issuer of each asset whose sum changes.
        `swarm_id` is the id of the swarm's first genesis. `receipts` has the encoded receipt of
        each transfer of another team that made an input. Raises `InvalidInput` for a bad field.
        """
        body = self.encode()
        message = _DOMAIN + hash_bytes(body)
        signers = [Signer(0, secret, swarm_id) for secret in secrets]
        signatures = {signer.public: signer.sign(message) for signer in signers}
        return SignedTransfer(body, Proofs(signatures, tuple(receipts)).encode())

    def encode(self) -> bytes:
        """Encode the transfer's body. Raises `InvalidInput` for a bad field."""
        inputs = [
            octets("an input", name, OUTPUT_ID_BYTES) for name in array("inputs", self.inputs)
        ]
        outputs = array("outputs", self.outputs)
        if not all(isinstance(output, Output) for output in outputs):
            raise InvalidInput("outputs: each must be an Output")
        _check_ends(inputs, outputs)
        return b"".join(
            [
                encode_text("team", self.team),
                number("expiry", self.expiry, below=NEVER + 1).to_bytes(_NUMBER_BYTES),
                number("nonce", self.nonce, below=NEVER + 1).to_bytes(_NUMBER_BYTES),
                bytes([len(inputs)]),
                *inputs,
                bytes([len(outputs)]),
                *(output.encode() for output in outputs),
                encode_text("memo", self.memo),
            ]
        )

    @classmethod
    def decode(cls, body: bytes) -> Self:
        """Invert `encode`. Raises `InvalidInput` for any other bytes."""
        reader = Reader(octets("transfer", body))
        team = _read_text(reader, "the team")
        expiry, nonce = _NUMBERS.unpack(reader.read_bytes("the expiry or nonce", _NUMBERS.size))
        field = reader.read_counted("the list of inputs", 0, MAX_ENDS, OUTPUT_ID_BYTES)
        inputs = tuple([name for (name,) in _INPUT.iter_unpack(field)])
        count = reader.read_unsigned("the number of outputs", 1, 0, MAX_ENDS)
        outputs = tuple([Output.read(reader) for _ in range(count)])
        memo = _read_text(reader, "the memo")
        reader.check_end()
        _check_ends(inputs, outputs)
        return cls(inputs, outputs, memo, expiry, nonce, team)


class Proofs(NamedTuple):
    """A transfer's signatures by public key, and the receipts of its inputs from other teams."""

    signatures: Mapping[bytes, bytes]
    receipts: Sequence[bytes] = ()

    def encode(self) -> bytes:
        """Encode the proofs. Raises `InvalidInput` if they are too many or too long."""
        parts = [bytes([number("signatures", len(self.signatures), below=_MAX_SIGNERS + 1)])]
        parts += [key + signature for key, signature in sorted(self.signatures.items())]
        parts.append(bytes([number("receipts", len(self.receipts), below=MAX_ENDS + 1)]))
        for receipt in self.receipts:
            size = len(octets("a receipt", receipt, most=(1 << 8 * _RECEIPT_LENGTH_BYTES) - 1))
            parts.append(size.to_bytes(_RECEIPT_LENGTH_BYTES) + receipt)
        return b"".join(parts)

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Read the output of `encode`, and check no signature. Raises `InvalidInput`."""
        reader = Reader(data)
        field = reader.read_counted("the list of signatures", 0, _MAX_SIGNERS, _SIGNED.size)
        signatures = dict(_SIGNED.iter_unpack(field))
        receipts = []
        for _ in range(reader.read_unsigned("the number of receipts", 1, 0, MAX_ENDS)):
            size = int.from_bytes(reader.read_bytes("a receipt", _RECEIPT_LENGTH_BYTES))
            receipts.append(reader.read_bytes("a receipt", size))
        reader.check_end()
        return cls(signatures, receipts)

    def has_signed(self, key: bytes, swarm_id: bytes, transfer_id: bytes) -> bool:
        """Tell whether the signature of `key`, which must be among the proofs, is genuine."""
        return verify_signature(key, swarm_id + _DOMAIN + transfer_id, self.signatures[key])


def name_outputs(transfer_id: bytes, outputs: Iterable[Output]) -> list[Coin]:
    """Give each of a transfer's `outputs` its id."""
    return [Coin(transfer_id + place.to_bytes(), output) for place, output in enumerate(outputs)]


def split_output_id(output_id: bytes) -> tuple[bytes, int]:
    """Return the id of the transfer that makes an output, and the output's place in it."""
    return output_id[:DIGEST_BYTES], output_id[DIGEST_BYTES]


def normalise_text(text: str) -> str:
    """Return an asset's name or a memo in Unicode's form NFC, to compare it with another."""
    return unicodedata.normalize("NFC", text)


def _check_ends(inputs: Sequence[bytes], outputs: Sequence[Output]) -> None:
    if not 0 < max(len(inputs), len(outputs)) <= MAX_ENDS:
        raise InvalidInput(
            f"a transfer has an input or an output, and at most {MAX_ENDS} of each; "
            f"this one has {len(inputs)} and {len(outputs)}"
        )


def encode_text(name: str, text: object, least: int = 0, most: int = MAX_TEXT_BYTES) -> bytes:
    """Encode the field `name` with its length in bytes. Raises `InvalidInput` for a bad one."""
    if not isinstance(text, str):
        raise InvalidInput(f"{name} must be text, not {reprlib.repr(text)}")
    try:
        encoded = text.encode()
    except UnicodeEncodeError:
        raise InvalidInput(f"{name}: {reprlib.repr(text)} has no UTF-8 form") from None
    if not least <= len(encoded) <= most:
        raise InvalidInput(f"{name} must take {least} to {most} bytes, not {len(encoded)}")
    return bytes([len(encoded)]) + encoded


def _read_text(reader: Reader, name: str, least: int = 0, most: int = MAX_TEXT_BYTES) -> str:
    try:
        return reader.read_counted(name, least, most).decode()
    except UnicodeDecodeError:
        raise InvalidInput(f"{name} is not UTF-8") from None
