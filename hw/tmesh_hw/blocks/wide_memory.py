"""A memory whose block RAMs lie side by side, and may span the chip."""

from typing import Any

from amaranth import Cat, Module
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.block_memory import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of

#: The bits that one copy of an address serves: about nine block RAMs.
_COLUMN_BITS = 9 << 14


class WideMemory(wiring.Component):
    """A `BlockMemory` in columns, each with registers for its addresses and its data.

    Unlike a `DeepMemory`, it reads and writes in the same cycle. A word can be read from the cycle
    after its write.

    Members
    -------
    write: ``{address, value, valid: 1}``
    address: the read address. value: the word there, `latency` cycles later.
    """

    latency = 1 + BlockMemory.latency + 1

    def __init__(self, *, width: int, depth: int) -> None:
        self.width, self.depth = width, depth
        address = max(1, (depth - 1).bit_length())
        write = data.StructLayout({"address": address, "value": width, "valid": 1})
        super().__init__({"write": In(write), "address": In(address), "value": Out(width)})

    def elaborate(self, platform: Any) -> Module:
        m, write = Module(), self.write
        size = _COLUMN_BITS // self.depth if vendor_of(platform).splits_memories else self.width
        for start in range(0, self.width, size):
            bits = slice(start, start + size)
            column = BlockMemory(width=len(self.value[bits]), depth=self.depth)
            m.submodules[f"column{start}"] = column
            inputs = Cat(write.address, write.value[bits], write.valid, self.address)
            m.d.comb += [
                Cat(column.write, column.address).eq(
                    add_delays(m, inputs, 1, reset_less=True, keep=1)[-1]
                ),
                self.value[bits].eq(add_delays(m, column.value, 1, reset_less=True)[-1]),
            ]
        return m
