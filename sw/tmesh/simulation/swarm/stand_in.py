"""A fast, insecure stand-in for BLS12-381 in simulations. Its public key is the secret itself."""

import hashlib
from collections.abc import Mapping

from tmesh.consensus.wire.bls import BLS_KEY_BYTES, BLS_SIGNATURE_BYTES, ORDER, Scheme
from tmesh.support.errors import InvalidInput


class StandIn(Scheme):
    """A fast, insecure imitation of BLS signatures, for simulations.

    Keys and signatures are integers modulo the order of the BLS12-381 group, and a pairing is their
    product. Their encoded sizes are those of real BLS. It accepts the same aggregate signatures as
    real BLS, provided no agent forges one: the public key reveals the secret.
    """

    def derive_key(self, secret: int) -> bytes:
        return secret.to_bytes(BLS_KEY_BYTES)

    def decode_key(self, data: bytes) -> int:
        return _decode_number(data, BLS_KEY_BYTES)

    def decode_signature(self, data: bytes) -> int:
        return _decode_number(data, BLS_SIGNATURE_BYTES)

    def encode_signature(self, signature: int) -> bytes:
        return (signature % ORDER).to_bytes(BLS_SIGNATURE_BYTES)

    def is_identity(self, key: int) -> bool:
        return key % ORDER == 0

    def hash_message(self, message: bytes, tag: bytes) -> int:
        return int.from_bytes(hashlib.sha256(tag + message).digest())

    def sum_weighted(self, elements: list[int], weights: list[int]) -> int:
        return sum(element * weight for element, weight in zip(elements, weights, strict=True))

    def check_pairing(self, keys: Mapping[bytes, int], signature: int, tag: bytes) -> bool:
        expected = sum(key * self.hash_message(message, tag) for message, key in keys.items())
        return (expected - signature) % ORDER == 0


def _decode_number(data: bytes, size: int) -> int:
    number = int.from_bytes(data)
    if len(data) != size or number >= ORDER:
        raise InvalidInput("it is no element of its group")
    return number
