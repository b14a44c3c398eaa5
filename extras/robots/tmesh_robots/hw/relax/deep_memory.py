"""A memory of many block RAMs."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.block_memory import BlockMemory
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of

#: The address bits of a bank, and the bits of a column. Two block RAMs of 18 kbit hold their words.
BANK_BITS, COLUMN_BITS = 11, 18


class DeepMemory(wiring.Component):
    """Banks of `BlockMemory`, between registers that bridge the distance to them.

    The RAMs may span the chip. Each *column* of the words therefore has its own copy of the
    address, and chooses among its own banks. A word can be read from the cycle after its write.

    Parameters
    ----------
    width: bits of a word. depth: number of words.
    dense: whether to save area, with one column of dense banks.

    Members
    -------
    write: ``{address, value, valid: 1}``
    address: the read address, which is ignored during a write
    value: the word at `address`, `latency` cycles later

    Resources
    ---------
    `width` × `depth` bits of `BlockMemory`, and the address registers of each column.
    """

    latency = BlockMemory.latency + 4

    def __init__(self, *, width: int, depth: int, dense: bool) -> None:
        self.width, self.depth, self.dense = width, depth, dense
        address = max(1, (depth - 1).bit_length())
        write = data.StructLayout({"address": address, "value": width, "valid": 1})
        super().__init__({"write": In(write), "address": In(address), "value": Out(width)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        write = Signal.like(self.write, reset_less=True)
        m.d.sync += write.eq(self.write)
        with m.If(~self.write.valid):
            m.d.sync += write.address.eq(self.address)
        splits = vendor_of(platform).splits_memories
        size = COLUMN_BITS if splits and not self.dense else self.width
        bank_bits = BANK_BITS if splits else len(self.address)
        for start in range(0, self.width, size):
            bits = slice(start, start + size)
            chosen = self._add_column(m, write.address, write.value[bits], write.valid, bank_bits)
            m.d.comb += self.value[bits].eq(add_delays(m, chosen, 1, reset_less=True)[-1])
        return m

    def _add_column(
        self, m: Module, address: Value, value: Value, writes: Value, bank_bits: int
    ) -> Value:
        """Add the banks of some bits of each word, and return a register with the chosen one's."""
        addresses = add_delays(m, address[:bank_bits], 1, reset_less=True, keep=1)
        numbers = add_delays(m, address[bank_bits:], BlockMemory.latency, reset_less=True)
        starts = range(0, self.depth, 1 << bank_bits)
        # One-hot, since that choice takes fewer levels of logic.
        turns = Cat(numbers[-1] == number for number in range(len(starts)))
        turns = add_delays(m, turns, 1, reset_less=True, keep=1)[-1]
        written = add_delays(m, value, 1, reset_less=True)[-1]
        banks: list[BlockMemory] = []
        for start in starts:
            depth = min(self.depth - start, 1 << bank_bits)
            bank = BlockMemory(width=len(value), depth=depth, dense=self.dense)
            is_written = Signal(reset_less=True, attrs={"keep": 1})
            m.d.sync += is_written.eq(writes & (numbers[0] == len(banks)))
            m.d.comb += [
                bank.address.eq(addresses[1]),
                bank.write.address.eq(addresses[1]),
                bank.write.value.eq(written),
                bank.write.valid.eq(is_written),
            ]
            m.submodules += bank
            banks.append(bank.value)
        chosen = Signal(len(value), reset_less=True)
        m.d.sync += chosen.eq(onehot_mux(turns, banks) if banks[1:] else banks[0])
        return chosen
