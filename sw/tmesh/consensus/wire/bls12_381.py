"""BLS signatures on the curve BLS12-381, computed with the library arkworks.

Public keys are points of the group G1, and signatures points of G2. The module needs the package's
optional dependencies `bls`.
"""

import functools
from collections.abc import Mapping

from py_arkworks_bls12381 import GT, G1Point, G2Point, Scalar

from tmesh.consensus.wire.bls import Element, Scheme
from tmesh.support.errors import InvalidInput

# Decoding takes a square root and a check of the subgroup, and hashing takes a millisecond.
_REMEMBERED_POINTS, _REMEMBERED_HASHES = 1 << 14, 1 << 8

_hash_to_curve = functools.lru_cache(_REMEMBERED_HASHES)(G2Point.hash_to_curve)


@functools.lru_cache(_REMEMBERED_POINTS)
def _decode_point(group: type[G1Point | G2Point], data: bytes) -> Element:
    try:
        point = group.from_compressed_bytes(data)
    except ValueError:
        raise InvalidInput("it is no point of its group") from None
    if point.to_compressed_bytes() != data:  # arkworks ignores stray bits beside the infinity flag
        raise InvalidInput("its encoding is not canonical")
    return point


class Bls12381(Scheme):
    """BLS signatures on the curve BLS12-381, with the ciphersuite of Ethereum's validators."""

    def derive_key(self, secret: int) -> bytes:
        return (G1Point() * Scalar(secret)).to_compressed_bytes()

    def decode_key(self, data: bytes) -> Element:
        return _decode_point(G1Point, data)

    def decode_signature(self, data: bytes) -> Element:
        return _decode_point(G2Point, data)

    def encode_signature(self, signature: G2Point) -> bytes:
        return signature.to_compressed_bytes()

    def is_identity(self, key: G1Point) -> bool:
        return key == G1Point.identity()

    def hash_message(self, message: bytes, tag: bytes) -> G2Point:
        return _hash_to_curve(message, tag)

    def sum_weighted(self, elements: list[Element], weights: list[int]) -> Element:
        if len(elements) == 1:
            return elements[0] * Scalar(weights[0])
        return type(elements[0]).multiexp_unchecked(elements, list(map(Scalar, weights)))

    def check_pairing(self, keys: Mapping[bytes, G1Point], signature: G2Point, tag: bytes) -> bool:
        hashes = [self.hash_message(message, tag) for message in keys]
        return GT.pairing_check([*keys.values(), -G1Point()], [*hashes, signature])
