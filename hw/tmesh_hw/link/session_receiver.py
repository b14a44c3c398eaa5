"""Gateware that parses the host's frames, and drops words that are stale or out of sequence."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.frames import POSITION_BITS, Kind
from tmesh_hw.layouts import word_layout
from tmesh_hw.link.receiver import FrameReceiver, fits, header_layout
from tmesh_hw.link.wire import BYTE


class SessionReceiver(wiring.Component):
    """Parses the host's frames, and passes on only the current session's words, in sequence.

    A session lasts from one reset of the link to the next. A word's position is its sequence number
    in the session.

    Parameters
    ----------
    link: bits of a word.

    Members
    -------
    i: Stream of bytes, always ready.
    session: The current session's number, which a frame must carry to be accepted.
    expected: Position of the next word in sequence.
    o: Stream of words, without back pressure. Words at other positions than `expected` are dropped.
    header: The header of the last frame.
    accepted: Pulses at the end of a valid frame of this session.
    resets: Pulses at the end of a frame that requests a reset.
    damaged: Pulses at the end of a frame with an error.
    has_words: The accepted frame carried words.
    misses_words: Words before the accepted frame were lost.
    asks: The accepted frame asks the FPGA to resend words.
    """

    def __init__(self, *, link: int) -> None:
        self.link = link
        flags = ("accepted", "resets", "damaged", "has_words", "misses_words", "asks")
        super().__init__(
            {
                "i": In(stream.Signature(BYTE, always_ready=True)),
                "session": In(16),
                "expected": In(POSITION_BITS),
                "o": Out(stream.Signature(word_layout(link), always_ready=True)),
                "header": Out(header_layout()),
                **{name: Out(1) for name in flags},
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.receiver = receiver = FrameReceiver(link=self.link)
        wiring.connect(m, wiring.flipped(self.i), receiver.i)
        header = receiver.header
        m.d.comb += self.header.eq(header)
        payload = Signal(receiver.o.payload.shape(), reset_less=True)
        with m.If(receiver.o.valid):
            m.d.sync += payload.eq(receiver.o.payload)

        # Two stages: properties of the header, then what they mean for a word or for the frame.
        # The next frame cannot overwrite the header in these two cycles, because its first byte is
        # a COBS code, which `CobsDecoder` removes.
        word = Signal()
        ends = Signal()
        bad = Signal()
        belongs, is_next, is_later, word_came = Signal(), Signal(), Signal(), Signal()
        distance = (header.position - self.expected)[:POSITION_BITS].as_signed()
        m.d.sync += [
            word.eq(receiver.o.valid),
            ends.eq(receiver.good),
            bad.eq(receiver.bad),
            belongs.eq(
                fits(header, self.link)
                & (header.session == self.session)
                & (header.kind < Kind.RESET)
            ),
            is_next.eq(distance == 0),
            is_later.eq(distance > 0),
            self.o.valid.eq(word & belongs & is_next),
            self.accepted.eq(ends & belongs),
            self.resets.eq(ends & (header.kind == Kind.RESET)),
            self.damaged.eq(bad),
            self.misses_words.eq(is_later),
            self.asks.eq(header.kind == Kind.AGAIN),
            word_came.eq(word),
        ]
        m.d.comb += self.o.payload.eq(payload)
        ended = Signal()
        m.d.sync += ended.eq(ends | bad)
        with m.If(word_came):
            m.d.sync += self.has_words.eq(1)
        with m.If(ended):
            m.d.sync += self.has_words.eq(0)
        return m
