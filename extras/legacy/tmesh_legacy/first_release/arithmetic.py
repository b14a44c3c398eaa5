"""Deprecated functions of `tmesh_hw.numbers` that add arithmetic and registers to a design.

Each takes an Amaranth `platform`, and delegates to the `tmesh_hw.vendor.Vendor` that builds
circuits for that platform's FPGA family.
"""

from typing import Any

from tmesh_hw.vendor import vendor_of


def add_subtract(
    m: Any, a: Any, b: Any, subtract: Any, platform: Any, *, inverted: bool = False
) -> Any:
    """Add hardware that computes ``a - b`` while the bit `subtract` is high, else ``a + b``."""
    return vendor_of(platform).add_subtract(m, a, b, subtract, inverted=inverted)


def copies(m: Any, value: Any, count: int, platform: Any, *, name: str, init: int = 0) -> list[Any]:
    """Register the bit `value` in `count` flip-flops to spread its fan-out, and return them."""
    return vendor_of(platform).duplicate_register(m, value, count, name=name, init=init)


def delayed(m: Any, value: Any, cycles: int, platform: Any, *, moves: Any = 1) -> Any:
    """Add a delay line to the module `m`, and return `value` delayed by `cycles` clock cycles.

    The line advances only in cycles in which the bit `moves` is high.
    """
    return vendor_of(platform).delay_line(m, value, cycles, moves=moves)


def multiply(m: Any, a: Any, b: Any, platform: Any, enable: Any = 1) -> Any:
    """Add a pipelined multiplier, and return ``a * b`` delayed by `MULTIPLY_LATENCY` cycles."""
    return vendor_of(platform).multiply(m, a, b, enable)
