"""Cosine, logarithm and exponential in integers, for thresholds that all machines must share.

Two maths libraries may differ in the last bit, and one bit can move a threshold. These power series
use Python's integers alone. Arguments and results have `BITS` fraction bits, and every division
rounds down.
"""

BITS = 64
ONE = 1 << BITS
PI = 0x3_243F_6A88_85A3_08D3

#: Angles count hundredths of a degree.
DEGREE = 100
HALF_TURN = 180 * DEGREE


def to_radians(angle: int) -> int:
    """Convert hundredths of a degree to radians, as an integer with `BITS` fraction bits."""
    return angle * PI // HALF_TURN


def cos(x: int) -> int:
    """Return cos x for 0 ≤ x ≤ π. Both are integers with `BITS` fraction bits."""
    terms = _list_exponential_terms(x)
    return sum(terms[0::4]) - sum(terms[2::4])


def exp(x: int) -> int:
    """Return eˣ for x ≥ 0. Both are integers with `BITS` fraction bits."""
    return sum(_list_exponential_terms(x))


def log(x: int) -> int:
    """Return ln x for x > 0. Both are integers with `BITS` fraction bits."""
    exponent = x.bit_length() - 1 - BITS
    mantissa = (x << BITS) >> (BITS + exponent)
    return _log_mantissa(mantissa) + exponent * _log_mantissa(2 * ONE)


def _list_exponential_terms(x: int) -> list[int]:
    """List the terms xᵏ/k! of the series for eˣ, from k = 0 to the first that rounds down to zero.

    `x` and the terms are integers with `BITS` fraction bits.
    """
    terms = [ONE]
    while terms[-1]:
        terms.append(terms[-1] * x // (len(terms) * ONE))
    return terms


def _log_mantissa(x: int) -> int:
    """Return ln x = 2 artanh((x − 1)/(x + 1)) for 1 ≤ x ≤ 2."""
    ratio = (x - ONE) * ONE // (x + ONE)
    total, power, order = 0, ratio, 1
    while power:
        total += power // order
        power = (power * ratio * ratio) >> (2 * BITS)
        order += 2
    return 2 * total
