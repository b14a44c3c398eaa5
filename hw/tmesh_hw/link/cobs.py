"""Consistent overhead byte stuffing (COBS), which marks the ends of frames in a byte stream.

COBS removes all zero bytes from a frame, so that a zero byte can end it. An encoded frame is a
sequence of blocks. Each block is a code byte c, from 1 to 255, followed by c − 1 nonzero data
bytes. The decoder inserts a zero after each block, unless c is 255 or the block is the frame's
last.

S. Cheshire, M. Baker, "Consistent Overhead Byte Stuffing", IEEE/ACM Transactions on Networking 7
(1999).
"""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.link.wire import BYTE
from tmesh_hw.vendor import vendor_of

#: Bytes of the longest block, without its code.
LONGEST = 254


class CobsDecoder(wiring.Component):
    """Decodes a stream of COBS-encoded frames, at one byte per cycle and one cycle of latency.

    Members
    -------
    i: stream of encoded bytes, always ready
    o: stream of ``{data: 8, end: 1, bad: 1}`` without back pressure. A transfer with `end` set
       marks the end of a frame, and carries no data. `bad` then says that the frame was truncated.
    """

    def __init__(self) -> None:
        layout = data.StructLayout({"data": 8, "end": 1, "bad": 1})
        super().__init__(
            {
                "i": In(stream.Signature(BYTE, always_ready=True)),
                "o": Out(stream.Signature(layout, always_ready=True)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, o = self.i.payload.data, self.o.payload
        # Bytes left in the block; whether a zero precedes the next block.
        left = Signal(8)
        zero = Signal()
        m.d.sync += [self.o.valid.eq(0), o.data.eq(i), o.end.eq(0)]
        with m.If(self.i.valid):
            with m.If(i == 0):
                m.d.sync += [
                    self.o.valid.eq(1),
                    o.end.eq(1),
                    o.bad.eq(left != 0),
                    left.eq(0),
                    zero.eq(0),
                ]
            with m.Elif(left != 0):
                m.d.sync += [self.o.valid.eq(1), left.eq(left - 1)]
            with m.Else():
                m.d.sync += [
                    self.o.valid.eq(zero),
                    o.data.eq(0),
                    left.eq(i - 1),
                    zero.eq(i != LONGEST + 1),
                ]
        return m


class CobsEncoder(wiring.Component):
    """Encodes frames with COBS byte stuffing, and ends each with a zero byte.

    COBS prefixes each run of nonzero bytes with its length. The encoder therefore buffers a run in
    a block RAM before it sends it. A run of n bytes takes 2n + 2 cycles.

    Members
    -------
    i: stream of ``{data: 8, last: 1}``
    o: stream of bytes
    """

    def __init__(self) -> None:
        layout = data.StructLayout({"data": 8, "last": 1})
        super().__init__({"i": In(stream.Signature(layout)), "o": Out(stream.Signature(BYTE))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        write, read = vendor_of(platform).add_memory(m, "block", 8, 256)
        i, o = self.i, self.o
        count = Signal(8)
        sent = Signal(8)
        # The block ends the frame; the frame ends with a zero, so an empty block must follow.
        last = Signal()
        after = Signal()
        zero = i.payload.data == 0
        m.d.comb += [
            write.addr.eq(count),
            write.data.eq(i.payload.data),
            read.addr.eq(sent),
        ]
        with m.FSM():
            with m.State("FILL"):
                m.d.comb += i.ready.eq(1)
                m.d.sync += sent.eq(0)
                with m.If(i.valid):
                    m.d.comb += write.en.eq(~zero)
                    m.d.sync += [
                        count.eq(count + ~zero),
                        last.eq(i.payload.last & ~zero),
                        after.eq(i.payload.last & zero),
                    ]
                    with m.If(zero | i.payload.last | (count == LONGEST - 1)):
                        m.next = "CODE"
            with m.State("CODE"):
                m.d.comb += [o.valid.eq(1), o.payload.data.eq(count + 1)]
                with m.If(o.ready):
                    m.next = "BYTES"
            with m.State("BYTES"):
                m.d.comb += [o.valid.eq(sent != count), o.payload.data.eq(read.data)]
                with m.If(sent == count):
                    m.d.sync += [count.eq(0), sent.eq(0), after.eq(0), last.eq(after)]
                    with m.If(last):
                        m.next = "END"
                    with m.Elif(after):
                        m.next = "CODE"
                    with m.Else():
                        m.next = "FILL"
                with m.Elif(o.ready):
                    m.d.comb += read.addr.eq(sent + 1)
                    m.d.sync += sent.eq(sent + 1)
            with m.State("END"):
                m.d.comb += o.valid.eq(1)
                with m.If(o.ready):
                    m.next = "FILL"
        return m
