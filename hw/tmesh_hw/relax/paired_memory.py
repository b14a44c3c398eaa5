"""A memory that serves both ends of a link in each cycle."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.relax.formats import struct


class PairedMemory(wiring.Component):
    """A memory with two read ports and two write ports, for the price of one each.

    One bank holds the even slots, and another the odd ones, so two ports that are used together
    must differ in parity. A link's lanes have consecutive slots. Its second end therefore uses its
    port one cycle after the first, which has gone on to the next lane by then.

    A word can be read from the cycle after its write.

    Parameters
    ----------
    width: bits of a word. slots: number of words, which is even.

    Members
    -------
    reads: two of ``{slot, valid: 1}``
    values: their words, `latency` cycles later
    writes: two of ``{slot, value, valid: 1}``
    """

    latency = BlockMemory.latency + 2

    def __init__(self, *, width: int, slots: int) -> None:
        self._width, self._slots = width, slots
        super().__init__(
            {
                "reads": In(struct(slot=range(slots), valid=1)).array(2),
                "values": Out(width).array(2),
                "writes": In(struct(slot=range(slots), value=width, valid=1)).array(2),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        banks = [BlockMemory(width=self._width, depth=self._slots // 2) for _ in range(2)]
        for parity, bank in enumerate(banks):
            m.submodules[f"bank{parity}"] = bank
            read, write = (_choose(m, ports, parity) for ports in (self.reads, self.writes))
            m.d.comb += [
                bank.address.eq(read.slot[1:]),
                bank.write.address.eq(write.slot[1:]),
                bank.write.value.eq(write.value),
                bank.write.valid.eq(write.valid & (write.slot[0] == parity)),
            ]
        for read, output in zip(self.reads, self.values, strict=True):
            is_odd = add_delays(m, read.slot[0], self.latency - 1, reset_less=True)[-1]
            value = Signal(self._width, reset_less=True)
            m.d.sync += value.eq(Mux(is_odd, banks[1].value, banks[0].value))
            m.d.comb += output.eq(value)
        return m


def _choose(m: Module, ports: Any, parity: int) -> data.View:
    """Return a register with the first of two `ports` if it uses this bank, else the second."""
    first, second = ports
    chosen = Signal.like(first, name="chosen", reset_less=True)
    m.d.sync += chosen.eq(Mux(first.valid & (first.slot[0] == parity), first, second))
    return chosen
