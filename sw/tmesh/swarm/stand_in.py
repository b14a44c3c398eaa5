"""A fast, insecure stand-in for BLS12-381 in simulations. Its public key is the secret itself."""

import hashlib
from collections.abc import Mapping

from tmesh.errors import InvalidInput
from tmesh.wire.bls import BLS_KEY_BYTES, BLS_SIGNATURE_BYTES, ORDER, Scheme


class StandIn(Scheme):
    """An insecure imitation of BLS on integers modulo its order, where a pairing is a product.

    The sizes and the algebra are those of the curve. So it accepts and rejects the same sums, as
    long as no agent signs with another's public key.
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
