"""A single-port RAM for the microcoded engine: one read or one write in each cycle."""

from typing import Any

from amaranth import Module
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.vendor import vendor_of

#: Bits of a word.
WIDTH = 16


class SinglePortMemory(wiring.Component):
    """A memory of 16-bit words that does one read or one write per cycle.

    Some FPGAs have large RAM blocks with a single port, and this component uses them where it can.
    The initial content is undefined.

    Parameters
    ----------
    depth: words, a power of two.

    Members
    -------
    address: the word to access
    data, write: the value to write, and whether to write it
    enable: access the memory in this cycle
    q: the word read; it stays until the next access, and is undefined after a write
    """

    def __init__(self, *, depth: int) -> None:
        if depth < 2 or depth & (depth - 1):
            raise InvalidInput(f"depth must be a power of two, not {depth!r}")
        self.width, self.depth = WIDTH, depth
        super().__init__(
            {
                "address": In(range(depth)),
                "data": In(WIDTH),
                "write": In(1),
                "enable": In(1),
                "q": Out(WIDTH),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        vendor_of(platform).single_port_memory(m, self)
        return m
