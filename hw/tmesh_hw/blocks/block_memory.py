"""A memory with an output register."""

from collections.abc import Sequence
from typing import Any

from amaranth import Module
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.vendor import vendor_of


class BlockMemory(wiring.Component):
    """A memory with one write port, one read port and an output register.

    A read takes two cycles: one in the memory, and one in the output register. Initial contents are
    zero on FPGAs and undefined elsewhere. Reading a word while it is written gives an undefined
    value.

    Parameters
    ----------
    width: bits of a word. depth: number of words.
    table: unsigned initial contents, for a memory that is only read.
    dense: whether to take fewer RAMs for a shallow memory, even if their pins are then crowded.

    Members
    -------
    write: ``{address, value, valid: 1}``
    address: the read address
    value: the word at `address`, two cycles later
    enable: while low, reads in progress pause, and `value` does not change
    """

    #: Cycles of a read: the memory, then the output register.
    latency = 2

    def __init__(
        self, *, width: int, depth: int, table: Sequence[int] = (), dense: bool = False
    ) -> None:
        self.width, self.depth, self.table, self.dense = width, depth, table, dense
        address = max(1, (depth - 1).bit_length())
        write = data.StructLayout({"address": address, "value": width, "valid": 1})
        super().__init__(
            {
                "write": In(write),
                "address": In(address),
                "value": Out(width),
                "enable": In(1, init=1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        # The target chip may have a RAM macro that includes the output register.
        vendor_of(platform).block_memory(m, self)
        return m
