"""The memory of the agents' axes, with a read port and a write port for each end of a link."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory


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
    write: two of ``{address, value, tags, valid}``; the words are stored a cycle later
    """

    latency = BlockMemory.latency + 1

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
        stores = []
        for bank, write in enumerate(self.write):
            word = Cat(write.value, write.tags[1 - bank] ^ bank)
            copies = [BlockMemory(width=len(word), depth=self._depth) for _ in self.read]
            store = Signal.like(copies[0].write, reset_less=True)
            m.d.sync += store.eq(Cat(write.address, word, write.valid))
            for port, copy in enumerate(copies):
                m.submodules[f"bank{bank}_copy{port}"] = copy
                m.d.comb += [copy.write.eq(store), copy.address.eq(self.address[port])]
            stores.append([copy.value for copy in copies])
        for read, first, second in zip(self.read, *stores, strict=True):
            live = Signal.like(read, reset_less=True)
            value = Mux(first[-1] ^ second[-1], second[:-1], first[:-1])
            m.d.sync += live.eq(Cat(value, first[-1], second[-1]))
            m.d.comb += read.eq(live)
        return m
