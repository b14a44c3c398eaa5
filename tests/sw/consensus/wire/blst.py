"""FastAggregateVerify on blst. It imports nothing of T-MESH."""

import functools
import operator

from pyblst import BlstP1Element, BlstP2Element, final_verify, miller_loop

GENERATOR = bytes.fromhex(
    "97f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905"
    "a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bb"
)


def verify_with_blst(keys, message, signature, tag=b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_"):
    total = functools.reduce(operator.add, map(BlstP1Element().uncompress, keys))
    hashed, signed = (
        BlstP2Element().hash_to_group(message, tag),
        BlstP2Element().uncompress(signature),
    )
    generator = BlstP1Element().uncompress(GENERATOR)
    return final_verify(miller_loop(total, hashed), miller_loop(generator, signed))
