"""A memory that serves both ends of a link in each cycle."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays


class PairedMemory(wiring.Component):
    """A memory with two read ports and two write ports, for the price of one each.

    One bank holds the even slots, and another the odd ones, so two ports that are used together
    must differ in parity. A link's lanes have consecutive slots. Its second end therefore uses its
    port one cycle after the first, which has gone on to the next lane by then.

    A word can be read from the cycle after it is `written`.

    Parameters
    ----------
    width: bits of a word. slots: number of words, which is even.
    single: whether a link has only one lane. Its ends then take turns, so one dense bank suffices.

    Members
    -------
    reads: two of ``{slot, valid: 1}``
    values: their words, `latency` cycles later
    writes: two of ``{slot, valid: 1}``
    written: their words, one cycle later

    Resources
    ---------
    `width` × `slots` bits of `BlockMemory`, since no word is stored twice.
    """

    latency = BlockMemory.latency + 2

    def __init__(self, *, width: int, slots: int, single: bool) -> None:
        self._width, self._slots, self._bits = width, slots, int(not single)
        access = In(struct(slot=range(slots), valid=1)).array(2)
        words = {"values": Out(width).array(2), "written": In(width).array(2)}
        super().__init__({"reads": access, "writes": access, **words})

    def elaborate(self, platform: Any) -> Module:
        m, bits = Module(), self._bits
        banks = [
            BlockMemory(width=self._width, depth=self._slots >> bits, dense=not bits)
            for _ in range(1 << bits)
        ]
        for parity, bank in enumerate(banks):
            m.submodules[f"bank{parity}"] = bank
            read, write = (self._choose(m, ports, parity) for ports in (self.reads, self.writes))
            is_first = add_delays(
                m, self._uses(self.writes[0], parity), 1, reset_less=True, keep=1
            )[-1]
            access = Signal.like(bank.write, reset_less=True)
            m.d.sync += [
                access.address.eq(write.slot[bits:]),
                access.value.eq(Mux(is_first, *self.written)),
                access.valid.eq(self._uses(write, parity)),
            ]
            m.d.comb += [bank.address.eq(read.slot[bits:]), bank.write.eq(access)]
        for read, output in zip(self.reads, self.values, strict=True):
            early = add_delays(m, read.slot[:bits], self.latency - 2, reset_less=True)[-1]
            is_odd = add_delays(m, early, 1, reset_less=True, keep=1)[-1]
            value = Signal(self._width, reset_less=True)
            m.d.sync += value.eq(Mux(is_odd, banks[-1].value, banks[0].value))
            m.d.comb += output.eq(value)
        return m

    def _uses(self, port: Any, parity: int) -> Value:
        return Value.cast(port.valid & (port.slot[: self._bits] == parity))

    def _choose(self, m: Module, ports: Any, parity: int) -> Any:
        """Return a register with the first of two `ports` if it uses this bank, else the second."""
        first, second = ports
        chosen = Signal.like(first, name="chosen", reset_less=True)
        m.d.sync += chosen.eq(Mux(self._uses(first, parity), first, second))
        return chosen
