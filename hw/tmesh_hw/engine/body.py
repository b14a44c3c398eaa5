"""The reader for command packets whose body has a fixed length."""

from typing import Any

from amaranth import Cat, Module, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import INTEGER
from tmesh_hw.layouts import NamedArray, word_layout
from tmesh_hw.vendor import vendor_of


class BodyReader(wiring.Component):
    """Reads and checks the body of a command packet whose length is known from its header.

    The body consists of 32-bit integers. The reader checks that the right number of them arrived,
    and that each fits the fixed-point format Q(2, f).

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    start: ``{words, valid: 1}``: a body of ``words + 1`` words is expected
    i: stream of the body's words
    reads: an input; words are accepted only while it is high
    complete: high when the accepted word ends the packet, or is the last expected one
    whole: high one cycle after `complete` if the packet had exactly the expected length
    fits: high one cycle after `complete` if all integers fit the format
    integers: array of signed(f+2), sized for the longest body. A body of n integers fills its last
       n entries, which the method ``last(n)`` returns.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        longest = max(command.spec.integers for command in Command.of(config))
        words = range(longest * INTEGER // config.link)
        super().__init__(
            {
                "start": In(data.StructLayout({"words": words, "valid": 1})),
                "i": In(stream.Signature(word_layout(config.link))),
                "reads": In(1),
                "complete": Out(1),
                "whole": Out(1),
                "fits": Out(1),
                "integers": Out(NamedArray(signed(config.f + 2), longest)),
            }
        )

    def last(self, count: int) -> list[Value]:
        """Return the `count` signals that hold the integers of a received packet body, in order.

        A body is shifted into the output array `integers` from the end, so it occupies that array's
        last `count` entries.
        """
        first = len(self.integers) - count
        return [self.integers[first + n] for n in range(count)]

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, i = self.config.f, self.i
        word = i.payload.data
        integers = [word[n : n + INTEGER] for n in range(0, self.config.link, INTEGER)]
        came = Signal()
        left = Signal(self.start.words.shape())
        takes = Signal()
        m.d.comb += [
            i.ready.eq(self.reads),
            takes.eq(i.valid & self.reads),
            self.complete.eq(takes & (i.payload.last | (left == 0))),
        ]
        with m.If(takes):
            m.d.sync += [left.eq(left - 1), self.whole.eq(i.payload.last & (left == 0))]
        m.d.sync += came.eq(takes)

        # A word is checked in two cycles: half by half, then all. All bits above the sign equal it.
        middle = (f + 1 + INTEGER) // 2
        halves = [half for value in integers for half in (value[f + 1 : middle], value[middle:])]
        found = Signal(2 * len(halves))
        m.d.sync += found.eq(Cat(bit for half in halves for bit in (half.all(), half.any())))
        parts = [found[n : n + 4] for n in range(0, len(found), 4)]
        fits = Cat((all0 & all1) | ~(any0 | any1) for all0, any0, all1, any1 in parts).all()
        so_far = Signal()
        m.d.comb += self.fits.eq(so_far & fits)
        with m.If(came):
            m.d.sync += so_far.eq(self.fits)
        with m.If(self.start.valid):
            m.d.sync += [left.eq(self.start.words), so_far.eq(1)]
        # The last word is checked one cycle after it arrives, and is in `integers` a cycle later.
        if len(self.integers):  # an engine may have only commands with records
            self._shift(m, came, Cat(value[: f + 2] for value in integers), platform)
        return m

    def _shift(self, m: Module, came: ValueLike, word: Value, platform: Any) -> None:
        """Add the shift register that collects a packet's body in the output array `integers`.

        `word` is the input stream's data, and `came` goes high one cycle after a word is accepted.
        That word is shifted in another cycle later.
        """
        low, late = (Signal(len(word), name=name, reset_less=True) for name in ("low", "late"))
        kept = Signal.like(self.integers, reset_less=True)
        m.d.sync += [low.eq(word), late.eq(low)]
        m.d.comb += self.integers.eq(kept)
        bits, above = kept.as_value(), Cat(kept, late)[len(late) :]
        # One enable register per slice, to limit fan-out.
        shifts = vendor_of(platform).duplicate_register(m, came, len(kept) // 8, name="shifts")
        part = -(-len(bits) // len(shifts))
        for n, shift in enumerate(shifts):
            with m.If(shift):
                where = slice(part * n, part * (n + 1))
                m.d.sync += bits[where].eq(above[where])
