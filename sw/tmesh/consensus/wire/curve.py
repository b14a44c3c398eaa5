"""Checks that 32 bytes are a safe Ed25519 public key: one for which only its owner can sign.

A key is a point of the curve −x² + y² = 1 + dx²y² over the integers modulo 2²⁵⁵ − 19. The curve has
8L points, where L is a large prime (RFC 8032, 5.1). An honestly generated key has order L, and all
other keys are refused, for two reasons:

- For a key of order 1, 2, 4 or 8, anybody can make valid signatures without a secret.
- The sum of such a point and an honest key is a key whose signatures verify for only some messages.
"""

from functools import lru_cache

P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
_D = -121665 * pow(121666, -1, P) % P
_ROOT = pow(2, (P - 1) // 4, P)  # of −1

#: X, Y, Z and T with x = X/Z, y = Y/Z and xy = T/Z.
Point = tuple[int, int, int, int]
_NEUTRAL: Point = (0, 1, 1, 0)

#: The points of order 1, 2, 4 and 8 have these y. Those of order 8 solve dy⁴ + 2y² = 1.
_EIGHTH_Y = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7
_SMALL_ORDER_YS = frozenset((1, P - 1, 0, _EIGHTH_Y, P - _EIGHTH_Y))


def is_weak(key: bytes) -> bool:
    """Tell whether a key has a small order, or a y that is not reduced. It takes a microsecond.

    Libraries disagree on signatures by such keys. The only other keys with a second encoding have
    x = 0, and thus a small order.
    """
    y = int.from_bytes(key, "little") & (1 << 255) - 1
    return y >= P or y in _SMALL_ORDER_YS


@lru_cache(maxsize=1 << 14)
def flaw(key: bytes) -> str | None:
    """Return why 32 bytes are not a safe Ed25519 public key, or None if they are. Takes 2 ms."""
    point = _decode_point(key)
    if point is None:
        return "is no point of the curve in its one encoding"
    if not _is_neutral(_multiply_point(ORDER, point)):
        return "is a point of another order than the base point"
    return "is the neutral point" if _is_neutral(point) else None


def _decode_point(key: bytes) -> Point | None:
    """Decode a point as in RFC 8032, 5.1.3. Return None for an invalid encoding."""
    number = int.from_bytes(key, "little")
    y, sign = number & ((1 << 255) - 1), number >> 255
    if y >= P:
        return None
    above, below = (y * y - 1) % P, (_D * y * y + 1) % P
    x = above * pow(below, 3, P) * pow(above * pow(below, 7, P), (P - 5) // 8, P) % P
    if (below * x * x - above) % P:
        x = x * _ROOT % P
    if (below * x * x - above) % P or (x == 0 and sign):
        return None
    if x & 1 != sign:
        x = P - x
    return x, y, 1, x * y % P


def _add_points(one: Point, other: Point) -> Point:
    """Add two points of the Ed25519 curve, in extended coordinates (X, Y, Z, T).

    The formula (Hisil, Wong, Carter and Dawson 2008, 3.1) holds for all pairs of points.
    """
    a = (one[1] - one[0]) * (other[1] - other[0]) % P
    b = (one[1] + one[0]) * (other[1] + other[0]) % P
    c = 2 * one[3] * other[3] * _D % P
    d = 2 * one[2] * other[2] % P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % P, g * h % P, f * g % P, e * h % P


def _double(point: Point) -> Point:
    """Add a point of the Ed25519 curve to itself (Hisil, Wong, Carter and Dawson 2008, 3.3)."""
    a, b = point[0] * point[0] % P, point[1] * point[1] % P
    h, g = a + b, a - b
    e = h - (point[0] + point[1]) ** 2 % P
    f = 2 * point[2] * point[2] % P + g
    return e * f % P, g * h % P, f * g % P, e * h % P


def _multiply_point(factor: int, point: Point) -> Point:
    total = _NEUTRAL
    for bit in bin(factor)[2:]:
        total = _double(total)
        if bit == "1":
            total = _add_points(total, point)
    return total


def _is_neutral(point: Point) -> bool:
    x, y, z, _ = point
    return x == 0 and y == z
