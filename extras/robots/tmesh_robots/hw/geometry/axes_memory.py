"""The memory of the agents' axes, with a read port and a write port for each end of a link."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ShapeLike
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays


class AxesMemory(wiring.Component):
    """Reads two words and writes two words in each cycle, on RAMs with one port of each kind.

    Each write port has a bank, and each bank a copy for each read port. Every word of a bank has a
    tag bit, and the XOR of an address's two tags names the bank that was written last. A writer
    must therefore pass the tags that it read at that address, with no other write in between.
    A caller without the tags writes the same value through both ports.

    Parameters
    ----------
    shape: the shape of a word. depth: the number of words.

    Members
    -------
    address: the two read addresses
    read: for each address ``{value, tags}``, `latency` cycles later
    write: two of ``{address, value, tags, valid}``. A read of that address is undefined in the same
       cycle and the next.
    """

    latency = 1 + BlockMemory.latency + 1

    def __init__(self, *, shape: ShapeLike, depth: int) -> None:
        self._depth, word = depth, {"value": shape, "tags": 2}
        write = data.StructLayout({"address": range(depth), **word, "valid": 1})
        super().__init__(
            {
                "address": In(range(depth)).array(2),
                "read": Out(data.StructLayout(word)).array(2),
                "write": In(write).array(2),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        stores = [add_delays(m, write, 1, reset_less=True)[-1] for write in self.write]

        def add_copy(name: str, store: Any, value: Any, address: Value) -> Value:
            m.submodules[name] = copy = BlockMemory(width=len(Cat(value)), depth=self._depth)
            m.d.comb += copy.write.eq(Cat(store.address, value, store.valid))
            m.d.comb += copy.address.eq(address)
            return copy.value

        for port, read in enumerate(self.read):
            # The tags are read a cycle before the values, since they select many distant bits.
            early, late = add_delays(m, self.address[port], 1, reset_less=True)
            tags = Signal(2)
            values = []
            for bank, store in enumerate(stores):
                tag = add_copy(f"tags{bank}_{port}", store, store.tags[1 - bank] ^ bank, early)
                values.append(add_copy(f"values{bank}_{port}", store, store.value, late))
                m.d.comb += tags[bank].eq(tag)
            is_second = add_delays(m, tags.xor(), 1, reset_less=True)[-1]
            value = add_delays(m, Mux(is_second, values[1], values[0]), 1, reset_less=True)[-1]
            m.d.comb += read.eq(Cat(value, add_delays(m, tags, 2, reset_less=True)[-1]))
        return m
