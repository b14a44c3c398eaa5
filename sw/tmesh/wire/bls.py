"""BLS signatures with proofs of possession (draft-irtf-cfrg-bls-signature), on abstract groups.

Signatures of one message add up to a signature under the sum of the keys. A liar could register
its own key minus the others', and then sign for all. A proof of possession rules that out.
"""

import abc
import functools
import hashlib
import operator
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from tmesh.errors import InvalidInput

BLS_KEY_BYTES, BLS_SIGNATURE_BYTES = 48, 96

#: The prime order of the groups of BLS12-381.
ORDER = 0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001

#: The domain tags of signatures, and of proofs of possession.
SIGNING = b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_"
POSSESSION = b"BLS_POP_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_"

#: A false batch passes with a chance of 2⁻¹²⁸.
WEIGHT_BYTES = 16

#: A key or signature as an element of its group, with `+` and `-`.
Element = Any


class Claim(NamedTuple):
    """The statement that the owner of a key signed a message."""

    key: bytes
    message: bytes
    signature: bytes


def derive_secret(seed: bytes) -> int:
    """Derive a secret key from at least 32 secret bytes, by the draft's KeyGen."""
    salt, secret = b"BLS-SIG-KEYGEN-SALT-", 0
    while not secret:
        salt = hashlib.sha256(salt).digest()
        expanded = HKDF(SHA256(), 48, salt, (48).to_bytes(2)).derive(seed + b"\0")
        secret = int.from_bytes(expanded) % ORDER
    return secret


def add_elements(elements: Iterable[Element]) -> Element:
    """Return the sum of one or more elements."""
    return functools.reduce(operator.add, elements)


class Scheme(abc.ABC):
    """The BLS signature scheme, for any curve. A subclass supplies the groups and the pairing."""

    def sign(self, secret: int, message: bytes, tag: bytes = SIGNING) -> bytes:
        """Return the signature of a message. Raises `InvalidInput` for a secret out of range."""
        if not 0 < secret < ORDER:
            raise InvalidInput("secret: it is no key of BLS12-381")
        return self.encode_signature(self.sum_weighted([self.hash_message(message, tag)], [secret]))

    def add_signatures(self, signatures: Sequence[bytes]) -> bytes:
        """Return the sum of signatures. Raises `InvalidInput` for none, or for malformed ones."""
        if not signatures:
            raise InvalidInput("aggregate: it has no signatures")
        return self.encode_signature(add_elements(map(self.decode_signature, signatures)))

    def read_key(self, data: bytes) -> Element:
        """Decode a public key. Raises `InvalidInput` for a malformed key, or for the identity."""
        key = self.decode_key(data)
        if self.is_identity(key):
            raise InvalidInput("it is the identity")
        return key

    def verify(self, keys: Mapping[bytes, Element], signature: bytes) -> bool:
        """Verify an aggregate signature; `keys` maps each message to its signers' summed key."""
        if not keys or any(map(self.is_identity, keys.values())):
            return False
        try:
            return self.check_pairing(keys, self.decode_signature(signature), SIGNING)
        except InvalidInput:
            return False

    def verify_batch(self, claims: Sequence[Claim], tag: bytes = SIGNING) -> bool:
        """Return whether all signatures in `claims` are valid, with one pairing for each message.

        Invalid signatures could cancel each other in a plain sum. Each is therefore multiplied by a
        pseudo-random weight, derived from a hash of all claims.
        """
        try:
            keys = [self.read_key(claim.key) for claim in claims]
            signatures = [self.decode_signature(claim.signature) for claim in claims]
        except InvalidInput:
            return False
        stream = hashlib.shake_256()
        for claim in claims:
            stream.update(claim.key + hashlib.sha256(claim.message).digest() + claim.signature)
        drawn = stream.digest(WEIGHT_BYTES * len(claims))
        weights = [
            int.from_bytes(drawn[start : start + WEIGHT_BYTES]) + 1
            for start in range(0, len(drawn), WEIGHT_BYTES)
        ]
        places = defaultdict[bytes, list[int]](list)
        for place, claim in enumerate(claims):
            places[claim.message].append(place)
        summed = {
            message: self.sum_weighted([keys[i] for i in group], [weights[i] for i in group])
            for message, group in places.items()
        }
        return self.check_pairing(summed, self.sum_weighted(signatures, weights), tag)

    @abc.abstractmethod
    def derive_key(self, secret: int) -> bytes:
        """Return the encoded public key of a secret."""

    @abc.abstractmethod
    def decode_key(self, data: bytes) -> Element:
        """Decode a public key into its group element. Raises `InvalidInput` unless canonical."""

    @abc.abstractmethod
    def decode_signature(self, data: bytes) -> Element:
        """Decode a signature into its group element. Raises `InvalidInput` unless canonical."""

    @abc.abstractmethod
    def encode_signature(self, signature: Element) -> bytes:
        """Invert `decode_signature`."""

    @abc.abstractmethod
    def is_identity(self, key: Element) -> bool:
        """Return whether a key is the neutral element."""

    @abc.abstractmethod
    def hash_message(self, message: bytes, tag: bytes) -> Element:
        """Map a message into the signatures' group."""

    @abc.abstractmethod
    def sum_weighted(self, elements: list[Element], weights: list[int]) -> Element:
        """Return the sum of elements of one group, each times its weight."""

    @abc.abstractmethod
    def check_pairing(self, keys: Mapping[bytes, Element], signature: Element, tag: bytes) -> bool:
        """Return whether e(generator, signature) is the product of all e(key, hash(message))."""
