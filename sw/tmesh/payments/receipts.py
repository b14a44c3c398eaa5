"""Receipts: short proofs of a commit, which anybody can check with the swarm file."""

import dataclasses
import functools
from collections.abc import Sequence
from typing import Protocol, Self

import cbor2

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic
from tmesh.consensus.wire.bitmasks import packed, unpacked
from tmesh.consensus.wire.bls import BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.encoding import array, check_version, loaded, number, octets, shown
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.fusion import Value
from tmesh.fusion.blocks.agenda import Agenda, follow_path, hash_bytes, hash_leaf
from tmesh.fusion.blocks.header import BlockHeader
from tmesh.fusion.blocks.kind import BlockKind
from tmesh.fusion.encoding import DIGEST_BYTES, Reader
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.payments.roster import SwarmRoster, name_slot
from tmesh.payments.transfers import Transfer
from tmesh.support.errors import InvalidCertificate, InvalidInput

DOMAIN = "tmesh receipt 1"

#: The most bytes of a receipt. Its votes take 64 for each signer.
MAX_RECEIPT_BYTES = 1 << 20

_FIELDS = 10

#: The first bytes of the value of a backed block.
_BACKED_BLOCK = bytes([BlockKind.code, True])


class HasGeneses(Protocol):
    """A swarm file, as `tmesh.node.members.Swarm.load` returns it."""

    @property
    def geneses(self) -> Sequence[Genesis]:
        """All geneses of the swarm, oldest first."""


@dataclasses.dataclass(frozen=True)
class Receipt:
    """Proves that `transfer` has committed: a block's header, its votes, and a Merkle path.

    `verify` checks it, and `decode` does not. `encoded` has the bytes for a file.
    """

    number: int  #: of the block's slot
    epoch: int = dataclasses.field(repr=False)
    header: BlockHeader = dataclasses.field(repr=False)
    signers: int = dataclasses.field(repr=False)  #: a bitmask of agents
    signatures: bytes = dataclasses.field(repr=False)
    place: int  #: of the transfer in the judged agenda
    path: bytes = dataclasses.field(repr=False)
    body: bytes = dataclasses.field(repr=False)
    proofs_hash: bytes = dataclasses.field(repr=False)

    @classmethod
    def build(cls, certificate: SlotCertificate, judged: Agenda, place: int) -> Self:
        """Prove the commit at `place` of the agenda that `certificate` has `judged`."""
        entry = judged.entries[place]
        return cls(
            number=certificate.slot.number,
            epoch=certificate.epoch,
            header=certificate.verdict.answer.header,
            signers=certificate.signers,
            signatures=certificate.signatures,
            place=place,
            path=judged.build_path(place),
            body=entry.body,
            proofs_hash=hash_bytes(entry.proofs),
        )

    @functools.cached_property
    def transfer(self) -> Transfer:
        """The committed transfer."""
        return Transfer.decode(self.body)

    @property
    def id(self) -> bytes:
        """The transfer's id."""
        return hash_bytes(self.body)

    @property
    def height(self) -> int:
        """The height of the block that committed the transfer."""
        return self.header.parent.height + 1

    @property
    def encoded(self) -> bytes:
        """The receipt as deterministic CBOR."""
        block = self.number, self.epoch, self.header.encode(), packed(self.signers), self.signatures
        return cbor2.dumps([DOMAIN, *block, self.place, self.path, self.body, self.proofs_hash])

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Parse a receipt. Raises `InvalidCertificate` for malformed or non-canonical bytes."""
        try:
            fields = loaded(data, MAX_RECEIPT_BYTES, _FIELDS + 1)
            check_version(fields, DOMAIN)
            receipt = cls._read_fields(array("receipt", fields, _FIELDS))
            Transfer.decode(receipt.body)
            if receipt.encoded != data:
                raise InvalidInput("the encoding is not canonical")
        except InvalidInput as error:
            raise InvalidCertificate(f"no receipt, or a damaged one: {error}") from None
        return receipt

    def verify(self, swarm: HasGeneses) -> None:
        """Check that a quorum of the transfer's team has committed it, in any generation.

        Raises `InvalidCertificate` otherwise, and `NotSupported` if the swarm has no ledger.
        """
        roster = swarm if isinstance(swarm, SwarmRoster) else SwarmRoster(swarm.geneses)
        judged = self.header.parent
        leaf = hash_leaf(self.id, self.proofs_hash)
        try:
            root = follow_path(leaf, self.place, judged.size, self.path)
        except InvalidInput as error:
            raise InvalidCertificate(f"receipt: {error}") from None
        if root != judged.root:
            raise InvalidCertificate("receipt: its block has not judged this transfer")
        if self.header.verdicts[self.place] != COMMIT:
            raise InvalidCertificate("receipt: the transfer's verdict is no commit")
        # The header alone has the digest of the whole value.
        value = Value(_BACKED_BLOCK + self.header.encode(), BlockKind.name, True, False, None)
        slot = name_slot(self.transfer.team, self.number)
        topic = Topic(Form.COMMIT, self.epoch)
        roster.find_generation(SlotCertificate(slot, topic, value, self.signers, self.signatures))

    @classmethod
    def _read_fields(cls, fields: Sequence[object]) -> Self:
        domain, slot, epoch, header, signers, signatures, place, path, body, proofs_hash = fields
        if domain != DOMAIN:
            raise InvalidInput(f"it is of {shown(domain)}, not of {DOMAIN!r}")
        signers = unpacked("signers", signers)
        signatures = octets("signatures", signatures)
        if len(signatures) != BLS_SIGNATURE_BYTES:
            octets("signatures", signatures, SIGNATURE_BYTES * signers.bit_count())
        return cls(
            number=number("number", slot),
            epoch=number("epoch", epoch, least=1),
            header=BlockHeader.read(Reader(octets("header", header))),
            signers=signers,
            signatures=signatures,
            place=number("place", place),
            path=octets("path", path),
            body=octets("transfer", body),
            proofs_hash=octets("the proofs' hash", proofs_hash, DIGEST_BYTES),
        )


def is_receipt(data: bytes) -> bool:
    """Tell whether the first bytes of a file are those of a receipt of any version."""
    return data[2:].startswith(DOMAIN.rpartition(" ")[0].encode())
