"""A memory that serves both ends of a link in each cycle."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.relax.formats import struct


class PairedMemory(wiring.Component):
    """A memory with two read ports and two write ports, for the price of one each.

    One bank holds the even slots, and another the odd ones, so two ports that are used together
    must differ in parity. A link's lanes have consecutive slots. Its second end therefore uses its
    port one cycle after the first, which has gone on to the next lane by then.

    A word can be read from the cycle after it is `written`.

    Parameters
    ----------
    width: bits of a word. slots: number of words, which is even.

    Members
    -------
    reads: two of ``{slot, valid: 1}``
    values: their words, `latency` cycles later
    writes: two of ``{slot, valid: 1}``
    written: their words, one cycle later
    """

    latency = BlockMemory.latency + 2

    def __init__(self, *, width: int, slots: int) -> None:
        self._width, self._slots = width, slots
        access = In(struct(slot=range(slots), valid=1)).array(2)
        words = {"values": Out(width).array(2), "written": In(width).array(2)}
        super().__init__({"reads": access, "writes": access, **words})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        banks = [BlockMemory(width=self._width, depth=self._slots // 2) for _ in range(2)]
        for parity, bank in enumerate(banks):
            m.submodules[f"bank{parity}"] = bank
            read, write = (_choose(m, ports, parity) for ports in (self.reads, self.writes))
            is_first = add_delays(m, _uses(self.writes[0], parity), 1, reset_less=True, keep=1)[-1]
            access = Signal.like(bank.write, reset_less=True)
            m.d.sync += [
                access.address.eq(write.slot[1:]),
                access.value.eq(Mux(is_first, *self.written)),
                access.valid.eq(_uses(write, parity)),
            ]
            m.d.comb += [bank.address.eq(read.slot[1:]), bank.write.eq(access)]
        for read, output in zip(self.reads, self.values, strict=True):
            early = add_delays(m, read.slot[0], self.latency - 2, reset_less=True)[-1]
            is_odd = add_delays(m, early, 1, reset_less=True, keep=1)[-1]
            value = Signal(self._width, reset_less=True)
            m.d.sync += value.eq(Mux(is_odd, banks[1].value, banks[0].value))
            m.d.comb += output.eq(value)
        return m


def _uses(port: Any, parity: int) -> Value:
    return Value.cast(port.valid & (port.slot[0] == parity))


def _choose(m: Module, ports: Any, parity: int) -> Any:
    """Return a register with the first of two `ports` if it uses this bank, else the second."""
    first, second = ports
    chosen = Signal.like(first, name="chosen", reset_less=True)
    m.d.sync += chosen.eq(Mux(_uses(first, parity), first, second))
    return chosen
