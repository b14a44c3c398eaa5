"""Parses the bytes that a board receives from its host into frames: a header, words and a CRC."""

from typing import Any

from amaranth import Cat, Const, Module, Signal, Value
from amaranth.lib import crc, data, stream, wiring
from amaranth.lib.crc.catalog import CRC32_ISO_HDLC
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import frames
from tmesh_hw.layouts import word_layout
from tmesh_hw.link.cobs import CobsDecoder
from tmesh_hw.link.wire import BYTE

#: Bytes of a header.
HEADER = frames.HEADER.itemsize


def header_layout() -> data.StructLayout:
    """Return the Amaranth layout of the header of a frame between host and board.

    It has the fields of `frames.HEADER`, but splits the first byte into three bit fields: the
    frame's kind, the word size and the protocol version.
    """
    names = [name for name in frames.HEADER.names or () if name != "kind"]
    fields = {name: 8 * frames.HEADER[name].itemsize for name in names}
    return data.StructLayout({**frames.KIND, **fields})


class FrameReceiver(wiring.Component):
    """Parses the host's COBS-encoded frames into a header and data words, and checks their CRC.

    It accepts one byte per cycle, and outputs a word three cycles after that word's last byte.
    Words therefore leave before the CRC is known. The consumer must discard them unless `good`
    pulses at the end of their frame.

    Parameters
    ----------
    link: bits of a data word.

    Members
    -------
    i: stream of bytes, always ready
    o: stream of data words, without back pressure
    header: the current frame's header, valid while its words are output and at its end. Its field
       `position` is the sequence number of the word at `o`, and is incremented after each word.
    good, bad: one-cycle pulses at the end of a valid or a damaged frame; an empty frame gives
       neither
    """

    def __init__(self, *, link: int) -> None:
        self.link = link
        super().__init__(
            {
                "i": In(stream.Signature(BYTE, always_ready=True)),
                "o": Out(stream.Signature(word_layout(link), always_ready=True)),
                "header": Out(header_layout()),
                "good": Out(1),
                "bad": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.decoder = decoder = CobsDecoder()
        m.submodules.crc = check = crc.Processor(CRC32_ISO_HDLC(data_width=8))
        m.d.comb += [decoder.i.payload.eq(self.i.payload), decoder.i.valid.eq(self.i.valid)]
        # Registers near their loads: a byte of a frame, or its end.
        byte, broken, arrives, ends = Signal(8, reset_less=True), Signal(), Signal(), Signal()
        m.d.sync += [
            byte.eq(decoder.o.payload.data),
            broken.eq(decoder.o.payload.bad),
            arrives.eq(decoder.o.valid & ~decoder.o.payload.end),
            ends.eq(decoder.o.valid & decoder.o.payload.end),
        ]
        m.d.comb += [
            check.data.eq(byte),
            check.valid.eq(arrives),
            check.start.eq(ends),
        ]
        # A word and its flag have more bytes than the CRC, so the CRC is never taken for a word.
        group = self.link // 8 + 1
        assert group > frames.CRC_BYTES
        count = Signal(range(max(group, HEADER)))
        heard = Signal()
        begun = Signal()
        header = self.header.as_value()
        bits = Signal(8 * group, reset_less=True)
        m.d.comb += self.o.payload.eq(bits)
        m.d.sync += self.o.valid.eq(0)
        with m.If(self.o.valid):
            m.d.sync += self.header.position.eq(self.header.position + 1)
        with m.If(arrives):
            m.d.sync += [begun.eq(1), count.eq(count + 1), bits.eq(Cat(bits[8:], byte))]
            with m.If(~heard):
                m.d.sync += header.eq(Cat(header[8:], byte))
                with m.If(count == HEADER - 1):
                    m.d.sync += [count.eq(0), heard.eq(1)]
            with m.Elif(count == group - 1):
                m.d.sync += [count.eq(0), self.o.valid.eq(1)]
        with m.If(ends):
            m.d.sync += [begun.eq(0), count.eq(0), heard.eq(0)]
        whole = heard & (count == frames.CRC_BYTES) & check.match_detected & ~broken
        m.d.comb += [self.good.eq(ends & whole), self.bad.eq(ends & begun & ~whole)]
        return m


def fits(header: data.View, link: int) -> Value:
    """Return a bit that is high if a received frame's header is compatible with this gateware.

    The header must name the gateware's protocol version, and a word size of `link` bits.
    """
    return (header.version == frames.VERSION) & (header.link == Const(frames.link_code(link), 2))
