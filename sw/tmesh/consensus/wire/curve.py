"""Checks that 32 bytes are a safe Ed25519 public key: one for which only its owner can sign.

A key is a point of the curve −x² + y² = 1 + dx²y² over the integers modulo 2²⁵⁵ − 19. The curve has
8L points, where L is a large prime (RFC 8032, 5.1). An honestly generated key has order L, and all
other keys are refused, for two reasons:

- For a key of order 1, 2, 4 or 8, anybody can make valid signatures without a secret.
- The sum of such a point and an honest key is a key whose signatures verify for only some messages.
"""

from functools import lru_cache

from nacl.bindings import crypto_core_ed25519_is_valid_point

P = 2**255 - 19

#: The points of order 1, 2, 4 and 8 have these y. Those of order 8 solve dy⁴ + 2y² = 1.
_EIGHTH_Y = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7
_SMALL_ORDER_YS = frozenset((1, P - 1, 0, _EIGHTH_Y, P - _EIGHTH_Y))


def is_weak(key: bytes) -> bool:
    """Tell whether a key has a small order, or a y that is not reduced. It takes a microsecond.

    Libraries disagree on signatures by such keys. The only other keys with a second encoding have
    x = 0, and thus a small order. The ledger's rules refuse only these, and not all unsafe keys.
    """
    y = int.from_bytes(key, "little") & (1 << 255) - 1
    return y >= P or y in _SMALL_ORDER_YS


@lru_cache(maxsize=1 << 14)
def is_safe(key: bytes) -> bool:
    """Tell whether 32 bytes are the one encoding of a point of order L."""
    # Before PyNaCl 1.6.2, this also accepted an honest key plus the point of order 2.
    return crypto_core_ed25519_is_valid_point(key)
