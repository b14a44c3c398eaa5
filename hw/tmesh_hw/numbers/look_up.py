"""A small table as gates."""

from collections.abc import Sequence

from amaranth import C, Cat, Value


def look_up(table: Sequence[int], index: Value) -> Value:
    """Return ``table[index]``, or zero beyond its end. Each bit is one function of `index`."""
    bits = range(max(table).bit_length())
    columns = (sum((entry >> bit & 1) << k for k, entry in enumerate(table)) for bit in bits)
    return Cat(C(column, 1 << len(index)).bit_select(index, 1) for column in columns)
