"""Parsing of incoming datagrams into words."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import crc, stream, wiring
from amaranth.lib.crc.catalog import CRC32_ISO_HDLC
from amaranth.lib.wiring import In, Out

from tmesh_hw.ethernet.layouts import BEAT, BEAT_BITS, HEADER, HEADER_BEATS
from tmesh_hw.layouts import word_layout


class DatagramReceiver(wiring.Component):
    """Parses the host's UDP payloads into a header and data words, at 32 bits per cycle.

    Words are output before the CRC is checked. The consumer must discard them unless `whole` is
    high at the datagram's end.

    Parameters
    ----------
    link: bits of a data word, 64 or more.

    Members
    -------
    i: Stream of the payload's bytes, four per transfer. It stalls two cycles after each datagram.
    o: Stream of data words, without back pressure.
    header: The current datagram's header. Its field `position` is the sequence number of the word
       at `o`, and grows by 1 after each word. At the datagram's end it is one past the last word.
    ends: Pulses at the end of a datagram.
    whole: That datagram had the right length and CRC.
    """

    def __init__(self, *, link: int) -> None:
        self.link = link
        super().__init__(
            {
                "i": In(stream.Signature(BEAT)),
                "o": Out(stream.Signature(word_layout(link), always_ready=True)),
                "header": Out(HEADER),
                "ends": Out(1),
                "whole": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.crc = check = crc.Processor(CRC32_ISO_HDLC(data_width=BEAT_BITS))
        beat, header, word = self.i.payload, self.header, self.o.payload
        beats = Signal(range(HEADER_BEATS))
        words = Signal.like(header.count)
        # `sized`: the datagram ended where its header said.
        heard = Signal()
        sized = Signal()
        ending = Signal()
        arrives = self.i.valid & self.i.ready
        m.d.comb += [
            self.i.ready.eq(~ending & ~self.ends),
            check.data.eq(beat.data),
            check.valid.eq(arrives),
            check.start.eq(self.ends),
        ]
        m.d.sync += [
            self.o.valid.eq(0),
            ending.eq(arrives & beat.last),
            self.ends.eq(ending),
            self.whole.eq(sized & check.match_detected),
        ]
        with m.If(self.o.valid):
            m.d.sync += header.position.eq(header.position + 1)
        with m.If(arrives):
            m.d.sync += [
                beats.eq(beats + 1),
                word.data.eq(Cat(word.data[BEAT_BITS:], beat.data)),
                sized.eq(heard & (beats == 0) & (words == header.count)),
            ]
            with m.If(beat.last):
                m.d.sync += [beats.eq(0), words.eq(0), heard.eq(0)]
            with m.Elif(~heard):
                m.d.sync += header.eq(Cat(header.as_value()[BEAT_BITS:], beat.data))
                with m.If(beats == HEADER_BEATS - 1):
                    m.d.sync += [beats.eq(0), heard.eq(1)]
            with m.Elif(beats == self.link // BEAT_BITS - 1):
                m.d.sync += [
                    beats.eq(0),
                    words.eq(words + 1),
                    self.o.valid.eq(1),
                    word.last.eq(header.marks[0]),
                    header.marks.eq(header.marks >> 1),
                ]
        return m
