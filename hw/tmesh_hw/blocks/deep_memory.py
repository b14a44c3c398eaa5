"""A memory of many block RAMs."""

from typing import Any

from amaranth import Array, Module, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.block_memory import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays

#: The address bits of a bank. A block RAM of 18 kbit then holds nine bits of each word.
BANK_BITS = 11


class DeepMemory(wiring.Component):
    """Banks of `BlockMemory`, between registers that bridge the distance to them.

    A word can be read from the cycle after its write.

    Parameters
    ----------
    width: bits of a word. depth: number of words.

    Members
    -------
    write: ``{address, value, valid: 1}``
    address: the read address
    value: the word at `address`, `latency` cycles later
    """

    latency = BlockMemory.latency + 2

    def __init__(self, *, width: int, depth: int) -> None:
        self.width, self.depth = width, depth
        address = max(1, (depth - 1).bit_length())
        write = data.StructLayout({"address": address, "value": width, "valid": 1})
        super().__init__({"write": In(write), "address": In(address), "value": Out(width)})

    def elaborate(self, platform: Any) -> Module:
        m, values = Module(), []
        write = add_delays(m, self.write, 1, reset_less=True)[-1]
        addresses = add_delays(m, self.address, self.latency - 1, reset_less=True)
        for number, start in enumerate(range(0, self.depth, 1 << BANK_BITS)):
            bank = BlockMemory(width=self.width, depth=min(self.depth - start, 1 << BANK_BITS))
            m.submodules[f"bank{number}"] = bank
            writes = Signal()
            m.d.sync += writes.eq(self.write.valid & (self.write.address[BANK_BITS:] == number))
            m.d.comb += [
                bank.address.eq(addresses[1]),
                bank.write.address.eq(write.address),
                bank.write.value.eq(write.value),
                bank.write.valid.eq(writes),
            ]
            values.append(bank.value)
        value = Signal(self.width, reset_less=True)
        m.d.sync += value.eq(Array(values)[addresses[-1][BANK_BITS:]])
        m.d.comb += self.value.eq(value)
        return m
