"""A member's card: the signed public keys and address that a machine hands in to join a swarm."""

import hashlib
import re
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Self

import cbor2
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from pydantic import AfterValidator, Field, SerializerFunctionWrapHandler, model_serializer

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bls import BLS_KEY_BYTES, BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.keys import NO_SWARM
from tmesh.consensus.wire.vote_keys import VoteKey, VoteSigner
from tmesh.node.layout import LARGEST_CARD
from tmesh.node.network.addresses import checked_address
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings, read_json, within

#: Domain separators, which start the bytes that a member signs.
DOMAIN, VOTE_KEY_DOMAIN = "tmesh member 1", "tmesh vote key 1"

#: The most letters of an address: a full domain name, and a port.
LONGEST_ADDRESS = 260


def _check_hex(size: int, text: str) -> str:
    if not re.fullmatch(f"[0-9a-f]{{{2 * size}}}", text):
        raise InvalidInput(f"it must have {2 * size} hexadecimal digits")
    return text


Key = Annotated[str, AfterValidator(partial(_check_hex, 32))]


class VoteCard(Settings):
    """A member's key for aggregate votes."""

    key: Annotated[str, AfterValidator(partial(_check_hex, BLS_KEY_BYTES))]
    """BLS12-381 public key."""
    proof: Annotated[str, AfterValidator(partial(_check_hex, BLS_SIGNATURE_BYTES))]
    """Proof of possession."""
    signature: Annotated[str, AfterValidator(partial(_check_hex, 64))]
    """The member's Ed25519 signature of the key."""


class Member(Settings):
    """A member's card: its public keys and address, signed by the member against forgery."""

    key: Key
    """Ed25519 public key, for statements and votes."""
    link_key: Key
    """X25519 public key, for datagrams."""
    address: Annotated[str, Field(max_length=LONGEST_ADDRESS), AfterValidator(checked_address)]
    """`HOST:PORT` at which the other members reach it."""
    signature: Annotated[str, AfterValidator(partial(_check_hex, 64))]
    """Signature of the fields above."""
    votes: VoteCard | None = None
    """Key for swarms with the rule `aggregate`."""

    @model_serializer(mode="wrap")
    def _omit_unused(self, serialise: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Serialise the card without its unset fields."""
        return {key: value for key, value in serialise(self).items() if value is not None}

    def with_vote_key(self, secret: bytes) -> Self:
        """Return a copy of this card with a BLS key for votes, derived from the node's `secret`.

        Raises `NotSupported` if the BLS packages are not installed, and `InvalidInput` if `secret`
        does not match the card's public key.
        """
        signer = Signer(0, secret)
        if signer.public.hex() != self.key:
            raise InvalidInput("card: it is not that of this node's secret key")
        key, proof = VoteSigner(secret).prove_possession()
        signature = signer.sign(_encode_vote_key(key.hex()))
        votes = VoteCard(key=key.hex(), proof=proof.hex(), signature=signature.hex())
        return self.model_copy(update={"votes": votes})

    @classmethod
    def of(cls, secret: bytes, address: str) -> Self:
        """Make and sign the card for a secret key of 32 bytes and an address `HOST:PORT`."""
        signer, link = Signer(0, secret), link_key(secret).public_key().public_bytes_raw()
        signature = signer.sign(_signed(link.hex(), checked_address(address)))
        return cls(
            key=signer.public.hex(),
            link_key=link.hex(),
            address=address,
            signature=signature.hex(),
        )

    @classmethod
    def load(cls, path: str | Path) -> Self:
        """Read a card from a JSON file, without verifying its signature.

        Raises `InvalidInput`, naming the file, if it is unreadable, too large or malformed.
        """
        text = read_json(path := Path(path), LARGEST_CARD)
        with within(path):
            return cls.model_validate_json(text)


def check_cards(members: Sequence[Member], genesis: Genesis) -> None:
    """Raise `InvalidInput` unless the agents of `genesis` signed these cards, in this order."""
    keys, probe = genesis.keys.within(NO_SWARM), X25519PrivateKey.generate()
    if [member.key for member in members] != [keys[agent].hex() for agent in range(len(keys))]:
        raise InvalidInput("earlier: its cards are not those of its keys")
    for number, member in enumerate(members):
        message = _signed(member.link_key, member.address)
        if not keys.verify(number, message, bytes.fromhex(member.signature)):
            raise InvalidInput(f"member {member.address}: its owner did not sign this card")
        if (votes := member.votes) is not None:
            message = _encode_vote_key(votes.key)
            if not keys.verify(number, message, bytes.fromhex(votes.signature)):
                raise InvalidInput(f"member {member.address}: its owner did not sign this vote key")
        try:
            probe.exchange(X25519PublicKey.from_public_bytes(bytes.fromhex(member.link_key)))
        except ValueError:  # a point of low order
            raise InvalidInput(f"member {member.address}: its link key is none") from None


def read_vote_key(member: Member) -> VoteKey:
    """Return the BLS key on a card. Raises `InvalidInput` if it has none."""
    if member.votes is None:
        raise InvalidInput(
            f"member {member.address}: the rule aggregate needs a vote key on its card: "
            "run `tmesh node vote-key` on its folder, and copy the card again"
        )
    return VoteKey(bytes.fromhex(member.votes.key), bytes.fromhex(member.votes.proof))


def link_key(secret: bytes) -> X25519PrivateKey:
    """Derive the X25519 key for datagrams from a node's secret key of 32 bytes."""
    derived = hashlib.blake2b(b"link", key=secret, digest_size=32, person=b"tmesh node 1")
    return X25519PrivateKey.from_private_bytes(derived.digest())


def _signed(link: str, address: str) -> bytes:
    """Return the bytes that a member signs on its card: its key for datagrams, and its address."""
    return cbor2.dumps([DOMAIN, bytes.fromhex(link), address], canonical=True)


def _encode_vote_key(key: str) -> bytes:
    return cbor2.dumps([VOTE_KEY_DOMAIN, bytes.fromhex(key)], canonical=True)
