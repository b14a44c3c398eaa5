"""Assembly of outgoing datagrams from words."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import crc, stream, wiring
from amaranth.lib.crc.catalog import CRC32_ISO_HDLC
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import datagrams, frames
from tmesh_hw.ethernet.layouts import BEAT, BEAT_BITS, HEADER, HEADER_BEATS
from tmesh_hw.layouts import word_layout


class DatagramSender(wiring.Component):
    """Builds the board's UDP payloads from a header, data words and a CRC, at 32 bits per cycle.

    It must keep that rate, because an Ethernet MAC cannot pause within a frame.

    Parameters
    ----------
    link: The width of a data word in bits, 64 or more.

    Members
    -------
    start: Stream of headers, each of which starts a datagram. It stalls until the previous
       datagram has been sent.
    i: Stream of data words. It must supply as many as the header announces, at least one every
       other cycle.
    o: Stream of the datagram, 32 bits at a time.
    length: The length of the datagram at `o`, in bytes.
    """

    def __init__(self, *, link: int) -> None:
        self.link = link
        super().__init__(
            {
                "start": In(stream.Signature(HEADER)),
                "i": In(stream.Signature(word_layout(link))),
                "o": Out(stream.Signature(BEAT)),
                "length": Out(16),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.crc = check = crc.Processor(CRC32_ISO_HDLC(data_width=BEAT_BITS))
        header, beat = self.start.payload, self.o.payload
        # Beats left in `bits` after this one, and words left in the queue.
        bits = Signal(HEADER.size, reset_less=True)
        beats = Signal(range(HEADER_BEATS))
        words = Signal.like(header.count)
        m.d.comb += [beat.data.eq(bits), check.data.eq(bits)]
        with m.FSM():
            with m.State("IDLE"):
                m.d.comb += [self.start.ready.eq(1), check.start.eq(1)]
                around = datagrams.HEADER.itemsize + frames.CRC_BYTES
                m.d.sync += [
                    bits.eq(header),
                    beats.eq(HEADER_BEATS - 1),
                    words.eq(header.count),
                    self.length.eq(header.count * (self.link // 8) + around),
                ]
                with m.If(self.start.valid):
                    m.next = "CONTENT"
            with m.State("CONTENT"):
                loads = (beats == 0) & (words != 0)
                m.d.comb += [
                    self.o.valid.eq(~loads | self.i.valid),
                    self.i.ready.eq(loads & self.o.ready),
                ]
                with m.If(self.o.valid & self.o.ready):
                    m.d.comb += check.valid.eq(1)
                    m.d.sync += [bits.eq(bits >> BEAT_BITS), beats.eq(beats - 1)]
                    with m.If(loads):
                        m.d.sync += [
                            bits.eq(self.i.payload.data),
                            beats.eq(self.link // BEAT_BITS - 1),
                            words.eq(words - 1),
                        ]
                    with m.Elif(beats == 0):
                        m.next = "CRC"
            with m.State("CRC"):
                m.d.comb += [self.o.valid.eq(1), beat.data.eq(check.crc), beat.last.eq(1)]
                with m.If(self.o.ready):
                    m.next = "IDLE"
        return m
