"""An asynchronous serial line: a start bit, eight data bits, lowest first, and a stop bit."""

import operator
from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.cdc import FFSynchronizer
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.link.wire import BYTE

#: The fewest clock cycles per bit with which the receiver can sample mid-bit.
FEWEST = 3

#: Bits of a byte on the line.
_BITS = 10


def _check_divisor(divisor: int | Signal) -> int | Signal:
    if not isinstance(divisor, Signal) and operator.index(divisor) < FEWEST:
        raise InvalidInput(f"divisor must be at least {FEWEST}, not {divisor!r}")
    return divisor


def _list_counts(divisor: int | Signal) -> range:
    """Return the values of a counter of the cycles within a bit."""
    return range(1 << len(divisor) if isinstance(divisor, Signal) else divisor)


class UartReceiver(wiring.Component):
    """Receives bytes from a serial line. It samples mid-bit, timed from the start bit's edge.

    Each byte is output for one cycle, in the middle of its stop bit. A byte without a valid stop
    bit is dropped.

    Parameters
    ----------
    divisor: clock cycles per bit, at least 3. A signal may change only while the line is idle.

    Members
    -------
    rx: the serial line, which may be asynchronous to the clock
    o: stream of bytes, without back pressure
    """

    def __init__(self, *, divisor: int | Signal) -> None:
        self.divisor = _check_divisor(divisor)
        super().__init__({"rx": In(1, init=1), "o": Out(stream.Signature(BYTE, always_ready=True))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        line = Signal(init=1)
        m.submodules.synchroniser = FFSynchronizer(self.rx, line, init=1)
        # Samples that are left of a byte: the start bit, data, the stop bit.
        clock = Signal(_list_counts(self.divisor))
        left = Signal(range(1 + _BITS))
        m.d.sync += self.o.valid.eq(0)
        with m.If(left == 0):
            m.d.sync += clock.eq(self.divisor // 2 - 1)
            with m.If(~line):
                m.d.sync += left.eq(_BITS)
        with m.Elif(clock != 0):
            m.d.sync += clock.eq(clock - 1)
        with m.Else():
            m.d.sync += [clock.eq(self.divisor - 1), left.eq(left - 1)]
            with m.If(left == _BITS), m.If(line):  # a spike
                m.d.sync += left.eq(0)
            with m.Elif(left == 1):
                m.d.sync += self.o.valid.eq(line)
            with m.Else():
                m.d.sync += self.o.payload.data.eq(Cat(self.o.payload.data[1:], line))
        return m


class UartTransmitter(wiring.Component):
    """Sends bytes on a serial line, back to back.

    Parameters
    ----------
    divisor: clock cycles per bit, at least 3. A signal may change only while the line is idle.

    Members
    -------
    i: stream of bytes
    tx: the line
    """

    def __init__(self, *, divisor: int | Signal) -> None:
        self.divisor = _check_divisor(divisor)
        super().__init__({"i": In(stream.Signature(BYTE)), "tx": Out(1, init=1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        clock = Signal(_list_counts(self.divisor))
        left = Signal(range(1 + _BITS))
        later = Signal(_BITS - 1)
        ends = clock == 0
        m.d.comb += self.i.ready.eq((left == 0) | ((left == 1) & ends))
        m.d.sync += clock.eq(Mux(ends, self.divisor - 1, clock - 1))
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [
                clock.eq(self.divisor - 1),
                left.eq(_BITS),
                self.tx.eq(0),
                later.eq(Cat(self.i.payload.data, 1)),
            ]
        with m.Elif(ends & (left != 0)):
            m.d.sync += [
                left.eq(left - 1),
                self.tx.eq(later[0]),
                later.eq(Cat(later[1:], 1)),
            ]
        return m
