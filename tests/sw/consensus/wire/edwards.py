"""The arithmetic of the curve Ed25519 in plain Python, as an oracle for the checks of keys."""

P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
_D = -121665 * pow(121666, -1, P) % P
_ROOT = pow(2, (P - 1) // 4, P)  # of −1

#: X, Y, Z and T with x = X/Z, y = Y/Z and xy = T/Z.
Point = tuple[int, int, int, int]
_NEUTRAL: Point = (0, 1, 1, 0)


def has_prime_order(key: bytes) -> bool:
    """Tell whether 32 bytes are a point of the base point's order."""
    point = decode_point(key)
    if point is None or _is_neutral(point):
        return False
    return _is_neutral(multiply_point(ORDER, point))


def decode_point(key: bytes) -> Point | None:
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


def add_points(one: Point, other: Point) -> Point:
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


def multiply_point(factor: int, point: Point) -> Point:
    total = _NEUTRAL
    for bit in bin(factor)[2:]:
        total = _double(total)
        if bit == "1":
            total = add_points(total, point)
    return total


def _is_neutral(point: Point) -> bool:
    x, y, z, _ = point
    return x == 0 and y == z
