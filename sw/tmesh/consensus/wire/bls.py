"""BLS signatures with proofs of possession (draft-irtf-cfrg-bls-signature), on abstract groups.

Signatures of one message add up to one signature, which is valid under the sum of the signers'
keys. An attacker could publish its real key minus the others' keys, and then sign for all of them.
To prevent that, each key comes with a proof that its owner knows the secret key.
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

from tmesh.support.errors import InvalidInput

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
    """A BLS signature to be verified, with the public key and the message that it should match."""

    key: bytes
    message: bytes
    signature: bytes


def derive_secret(seed: bytes) -> int:
    """Derive a BLS secret key from a `seed` of at least 32 secret bytes.

    The algorithm is KeyGen of the IETF specification draft-irtf-cfrg-bls-signature.
    """
    salt, secret = b"BLS-SIG-KEYGEN-SALT-", 0
    while not secret:
        salt = hashlib.sha256(salt).digest()
        expanded = HKDF(SHA256(), 48, salt, (48).to_bytes(2)).derive(seed + b"\0")
        secret = int.from_bytes(expanded) % ORDER
    return secret


def add_elements(elements: Iterable[Element]) -> Element:
    """Add up one or more BLS public keys, or signatures, given as elements of their group."""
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
        """Decode a BLS public key, and check that it is safe to use.

        Raises `InvalidInput` for malformed bytes. It also does so for the group's identity element,
        because anybody can sign for that key.
        """
        key = self.decode_key(data)
        if self.is_identity(key):
            raise InvalidInput("it is the identity")
        return key

    def verify(self, keys: Mapping[bytes, Element], signature: bytes) -> bool:
        """Return whether an aggregate BLS signature is valid.

        `keys` maps each signed message to the sum of the public keys of its signers.
        """
        if not keys or any(map(self.is_identity, keys.values())):
            return False
        try:
            return self.check_pairing(keys, self.decode_signature(signature), SIGNING)
        except InvalidInput:
            return False

    def verify_batch(self, claims: Sequence[Claim], tag: bytes = SIGNING) -> bool:
        """Return whether all BLS signatures in `claims` are valid, in one fast batch check.

        The check runs on the sum of the signatures, and needs only one pairing per distinct
        message. In a plain sum, invalid signatures could cancel each other. Each is therefore
        multiplied by a pseudo-random weight, derived from a hash of all claims.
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
        """Serialise a BLS signature from a group element into bytes."""

    @abc.abstractmethod
    def is_identity(self, key: Element) -> bool:
        """Return whether a BLS public key is the identity element of its elliptic-curve group."""

    @abc.abstractmethod
    def hash_message(self, message: bytes, tag: bytes) -> Element:
        """Hash a message to a point of the group of BLS signatures; `tag` separates domains."""

    @abc.abstractmethod
    def sum_weighted(self, elements: list[Element], weights: list[int]) -> Element:
        """Return Σ weights[i] · elements[i], for BLS keys or signatures as group elements."""

    @abc.abstractmethod
    def check_pairing(self, keys: Mapping[bytes, Element], signature: Element, tag: bytes) -> bool:
        """Return whether an aggregate `signature` satisfies the BLS verification equation.

        `keys` maps each message to the sum of its signers' public keys. With the curve's pairing e,
        e(generator, signature) must equal the product of e(key, hash(message)) over all messages.
        `tag` is the domain separation tag of the hash.
        """
