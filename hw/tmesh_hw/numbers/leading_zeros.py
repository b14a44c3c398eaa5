"""A priority encoder, as a tree."""

from amaranth import C, Cat, Mux, Value


def count_leading_zeros(value: Value) -> tuple[Value, Value]:
    """Return whether `value` has a set bit, and the number of its leading zeros."""
    if len(value) == 1:
        return value, C(0, 0)
    half = 1 << ((len(value) - 1).bit_length() - 1)
    (some, high), (more, low) = (
        count_leading_zeros(part) for part in (value[-half:], value[:-half])
    )
    return some | more, Cat(Mux(some, high, low), ~some)
