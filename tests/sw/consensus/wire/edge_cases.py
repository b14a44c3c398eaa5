"""Builds the signatures of `tmesh.consensus.wire.edge_signatures` from the curve's equations.

The notation is that of RFC 8032: a key A = [a]B, a commitment R = [r]B, and S = r + k·a. Points are
affine pairs, and T has the order 8.
"""

import hashlib
import itertools

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
NEUTRAL = 0, 1

SECRET = 3**150
NONCE = 5**100


def add(first, second):
    (x1, y1), (x2, y2) = first, second
    term = D * x1 * x2 * y1 * y2
    x = (x1 * y2 + x2 * y1) * pow(1 + term, -1, P)
    y = (y1 * y2 + x1 * x2) * pow(1 - term, -1, P)
    return x % P, y % P


def multiply(factor, point):
    total = NEUTRAL
    for bit in f"{factor:b}":
        total = add(total, total)
        if bit == "1":
            total = add(total, point)
    return total


def find_point(y):
    """Return the point with this y and an even x."""
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    root = pow(square, (P + 3) // 8, P)
    x = root if root * root % P == square else root * pow(2, (P - 1) // 4, P) % P
    assert x * x % P == square
    return P - x if x % 2 else x, y


def encode(point):
    x, y = point
    return (y + (x % 2 << 255)).to_bytes(32, "little")


B = find_point(4 * pow(5, -1, P) % P)
T = multiply(L, find_point(3))

#: Two encodings of the neutral point that are not canonical.
WRAPPED = (P + 1).to_bytes(32, "little")
NEGATIVE_ZERO = (1 + (1 << 255)).to_bytes(32, "little")


def forge(a=SECRET, r=NONCE, *, in_key=0, in_r=0, is_exact=True, key=None, r_bytes=None, excess=0):
    """Return a key, a message and a signature. `in_key` and `in_r` are the multiples of T added.

    With `is_exact`, the equation holds without the factor 8. `key` and `r_bytes` replace the
    encodings, and `excess` is added to S.
    """
    key = key or encode(add(multiply(a, B), multiply(in_key, T)))
    r_bytes = r_bytes or encode(add(multiply(r, B), multiply(in_r, T)))
    for number in itertools.count():
        message = bytes([number])
        k = int.from_bytes(hashlib.sha512(r_bytes + key + message).digest(), "little") % L
        if ((in_r + k * in_key) % 8 == 0) == is_exact:
            s = (r + k * a) % L + excess
            return key, message, r_bytes + s.to_bytes(32, "little")


def build_cases():
    return {
        "key of order 8": forge(a=0, in_key=1),
        "key with y above p": forge(a=0, key=WRAPPED),
        "key with x = -0": forge(a=0, key=NEGATIVE_ZERO),
        "neutral R": forge(r=0),
        "torsion in key and R that cancels": forge(in_key=1, in_r=1),
        "torsion in the key": forge(in_key=1, is_exact=False),
        "torsion of order 8 in R": forge(in_r=1, is_exact=False),
        "torsion of order 4 in R": forge(in_r=2, is_exact=False),
        "torsion of order 2 in R": forge(in_r=4, is_exact=False),
        "S + L": forge(excess=L),
        "S with its top bit set": forge(excess=1 << 255),
        "R with y above p": forge(r=0, r_bytes=WRAPPED),
        "R with x = -0": forge(r=0, r_bytes=NEGATIVE_ZERO),
    }
