"""The engine's output: it serialises replies into words."""

from typing import Any

from amaranth import C, Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import packets
from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.stream_register import PART
from tmesh_hw.layouts import NamedArray, reply_layout, word_layout
from tmesh_hw.vendor import vendor_of


class ReplyWriter(wiring.Component):
    """Serialises the engine's replies into words for the host, at one word per cycle.

    A long reply, such as that to a MATRIX command, is followed by an array of result integers.

    Parameters
    ----------
    link: bits of an output word.
    results: bits of each result integer, or 0 if there are no long replies.
    depth: that of its queue of words, 8 or 16.

    Members
    -------
    i: stream of replies. ``reply`` is the part that every reply has, and the bit ``long`` says
       whether the array ``results`` follows it. ``ready`` rises at least one cycle after ``valid``.
    o: stream of words of `link` bits
    """

    def __init__(self, *, link: int, results: int = 0, depth: int = 16) -> None:
        self.link, self.results, self._depth = link, results, depth
        integers = NamedArray(signed(max(1, results)), packets.RESULTS)
        layout = data.StructLayout({"reply": reply_layout(), "long": 1, "results": integers})
        super().__init__(
            {
                "i": In(stream.Signature(layout)),
                "o": Out(stream.Signature(word_layout(link))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, each, width = self.i.payload, self.link // packets.INTEGER, self.results
        short = -(-i.reply.as_value().shape().width // self.link)
        longer = packets.RESULTS // each if width else 0
        bits = Signal(short * self.link, reset_less=True)
        m.submodules.queue = queue = Queue(self.o.payload.shape(), depth=self._depth)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        # Words left of the reply itself, with flags for one and none; then words left in all.
        first = Signal(range(short + 1))
        one = Signal()
        none = Signal(init=1)
        left = Signal(range(short + longer + 1))
        last = Signal()
        empty, may_go, room = Signal(init=1), Signal(), Signal()
        goes = ~empty & may_go
        # A register, because `valid` comes from far away.
        seen = Signal()
        word = queue.i.payload
        m.d.comb += [
            self.i.ready.eq(seen),
            queue.i.valid.eq(goes),
            word.data.eq(bits),
            word.last.eq(last),
        ]
        waits = Mux(empty, ~seen, may_go & last)
        # One may have entered the queue in the cycle before, in this one, and in the next.
        m.d.sync += [
            seen.eq(empty & self.i.valid & ~seen),
            empty.eq(waits),
            may_go.eq(room),
            room.eq(queue.level < queue.depth - 3),
        ]
        with m.If(seen):
            m.d.sync += [
                first.eq(short),
                one.eq(0),  # a reply has two words at the least
                none.eq(0),
                left.eq(Mux(i.long, short + longer, short)),
                last.eq(0),
            ]
        with m.Elif(goes):
            m.d.sync += [
                first.eq(first - 1),
                one.eq(first == 2),
                none.eq(one | none),
                left.eq(left - 1),
                last.eq(left == 2),
            ]
        # The queue's room is known a cycle ahead, so each slice of this wide shift register can
        # have a registered enable, which limits fan-out.
        self._shift(m, platform, "reply", bits, i.reply.as_value(), self.link, (waits, room))
        if longer:
            results = Signal.like(i.results, reset_less=True)
            when = waits, room & ~empty & (none | (one & may_go))
            coming, step = i.results.as_value(), each * width
            self._shift(m, platform, "results", results.as_value(), coming, step, when)
            with m.If(none):
                for n in range(each):
                    m.d.comb += word.data.word_select(n, packets.INTEGER).eq(results[n])
        return m

    @staticmethod
    def _shift(
        m: Module,
        platform: Any,
        name: str,
        bits: Value,
        coming: Value,
        step: int,
        when: tuple[Value, Value],
    ) -> None:
        """Make `bits` a shift register that serialises a reply, `step` bits at a time.

        `when` is a pair of signals, (load, shift), which take effect one cycle later. Load copies
        the value `coming` into the register. Shift moves its contents towards bit 0.
        """
        following = Cat(bits[step:], C(0, step))
        parts = [slice(n, n + PART) for n in range(0, len(bits), PART)]
        waits, moves = when
        # Each slice has separate enable registers, to limit fan-out.
        free, changes = (
            vendor_of(platform).duplicate_register(
                m, value, len(parts), name=f"{name}_{what}", init=1
            )
            for what, value in (("free", waits), ("changes", waits | moves))
        )
        for part, is_free, changing in zip(parts, free, changes, strict=True):
            with m.If(changing):
                new = Cat(coming, C(0, len(bits)))[part]
                m.d.sync += bits[part].eq(Mux(is_free, new, following[part]))
