"""An engine, or one of its units, that runs on a faster clock than its link."""

import functools
from typing import Any

from amaranth import Cat, ClockDomain, ClockSignal, DomainRenamer, Module, Shape, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.cdc import FFSynchronizer
from amaranth.lib.fifo import AsyncFIFO
from amaranth.lib.memory import Memory
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.stream_register import StreamRegister
from tmesh_hw.vendor import vendor_of

#: The link's cycles for which a restart resets the engine and both FIFOs. It blocks the streams
#: for twice as long, so that the FIFOs' pointers settle in both domains.
RESETTING = 8


class Mailbox(wiring.Component):
    """Passes one word at a time between two clocks, with the members of an ``AsyncFIFO``.

    Each side flips a bit when it has written or read the word. The word rests in a register while
    those bits cross, so it needs no synchroniser. Both domains must be reset together.
    """

    def __init__(self, *, width: int, w_domain: str, r_domain: str) -> None:
        self._domains = w_domain, r_domain
        super().__init__(_list_fifo_members(width))

    def elaborate(self, platform: Any) -> Module:
        m, (writer, reader) = Module(), self._domains
        word = Signal.like(self.w_data, reset_less=True)
        sent, arrived, taken, freed = (
            Signal(name=n) for n in ("sent", "arrived", "taken", "freed")
        )
        m.submodules.there = FFSynchronizer(sent, arrived, o_domain=reader)
        m.submodules.back = FFSynchronizer(taken, freed, o_domain=writer)
        writes = self.w_en & self.w_rdy
        m.d[writer] += [sent.eq(sent ^ writes), self.w_rdy.eq((sent == freed) & ~writes)]
        with m.If(self.w_rdy):
            m.d[writer] += word.eq(self.w_data)
        m.d[reader] += taken.eq(taken ^ (self.r_en & self.r_rdy))
        m.d.comb += [self.r_data.eq(word), self.r_rdy.eq(arrived != taken)]
        return m


class PacedFifo(wiring.Component):
    """An ``AsyncFIFO`` of 16 words whose side in the domain ``fast`` waits a cycle after each word.

    That side's handshake and data then come straight from registers, which allows a much faster
    clock. The other side moves a word in every cycle. Both domains must be reset together.
    """

    def __init__(self, *, width: int, w_domain: str, r_domain: str) -> None:
        self._domains = w_domain, r_domain
        super().__init__(_list_fifo_members(width))

    def elaborate(self, platform: Any) -> Module:
        m, (writer, reader) = Module(), self._domains
        m.submodules.words = words = Memory(
            shape=len(self.w_data), depth=16, init=[], attrs={"ram_style": "distributed"}
        )
        write, read = words.write_port(domain=writer), words.read_port(domain="comb")
        writes, reads = self.w_en & self.w_rdy, self.r_en & self.r_rdy
        tail, sent, arrived = _count_words(m, writes, writer, reader)
        head, taken, freed = _count_words(m, reads, reader, writer)
        # In a Gray code, a count that is 16 ahead differs in its two upper bits.
        has_room, has_word = sent != freed ^ 0b11000, taken != arrived
        m.d.comb += [write.addr.eq(tail), write.data.eq(self.w_data), write.en.eq(self.w_rdy)]
        m.d.comb += read.addr.eq(head)
        if writer == "fast":
            m.d.fast += self.w_rdy.eq(has_room & ~writes)
            m.d.comb += [self.r_rdy.eq(has_word), self.r_data.eq(read.data)]
        else:
            word = Signal.like(self.r_data, reset_less=True)
            m.d.fast += [self.r_rdy.eq(has_word & ~reads), word.eq(read.data)]
            m.d.comb += [self.w_rdy.eq(has_room), self.r_data.eq(word)]
        return m


def _list_fifo_members(width: int) -> dict[str, Any]:
    writing = {"w_data": In(width), "w_en": In(1), "w_rdy": Out(1)}
    return {**writing, "r_data": Out(width), "r_en": In(1), "r_rdy": Out(1)}


def _count_words(m: Module, moves: Value, domain: str, other: str) -> tuple[Signal, ...]:
    """Count `moves` modulo 32. Return the count, its Gray code, and that code in `other`."""
    count, code, far = (Signal(5, name=name) for name in ("count", "code", "far"))
    following = Cat(bit ^ count[:n].all() for n, bit in enumerate(count))  # without a carry chain
    with m.If(moves):
        m.d[domain] += [count.eq(following), code.eq(following ^ following[1:])]
    m.submodules += FFSynchronizer(code, far, o_domain=other, reset_less=False)
    return count, code, far


class ClockCrossing(wiring.Component):
    """Runs `engine` on the input `clock`, which must be no slower than this component's own.

    With `one_by_one`, a `Mailbox` replaces each FIFO. That is smaller and allows a faster clock,
    but a payload takes about four cycles of the slow one. With `paced`, a `PacedFifo` does. It
    is as fast, and keeps the slow clock's rate if the other is at least twice as high.

    Members
    -------
    i, o: the engine's streams of commands and replies
    reset: a pulse restarts the engine, and drops all words on their way
    """

    def __init__(
        self, engine: wiring.Component, *, one_by_one: bool = False, paced: bool = False
    ) -> None:
        self._engine, plain = engine, functools.partial(AsyncFIFO, depth=16)
        self._fifo: Any = Mailbox if one_by_one else PacedFifo if paced else plain
        streams = {"i": In(engine.i.signature.flip()), "o": Out(engine.o.signature)}
        super().__init__({"clock": In(1), "reset": In(1), **streams})

    def elaborate(self, platform: Any) -> Module:
        m, layouts = Module(), (self.i.payload.shape(), self.o.payload.shape())
        age = Signal(range(2 * RESETTING + 1))
        resets = Signal(init=1)
        is_open = age == 2 * RESETTING
        far_resets = Signal()
        m.d.sync += [age.eq(age + ~is_open), resets.eq(age < RESETTING)]
        with m.If(self.reset):
            m.d.sync += age.eq(0)
        # Only a reset of the domain that writes a FIFO empties it.
        m.domains.slow = slow = ClockDomain(local=True)
        m.domains.fast = fast = ClockDomain(local=True)
        m.submodules.reset = FFSynchronizer(resets, far_resets, o_domain="fast", init=1, stages=3)
        m.d.comb += [
            slow.clk.eq(ClockSignal()),
            slow.rst.eq(resets),
            fast.clk.eq(self.clock),
            fast.rst.eq(vendor_of(platform).global_net(m, far_resets)),
        ]
        into = self._fifo(width=Shape.cast(layouts[0]).width, w_domain="slow", r_domain="fast")
        out_of = self._fifo(width=Shape.cast(layouts[1]).width, w_domain="fast", r_domain="slow")
        m.submodules.async_into, m.submodules.async_out_of = into, out_of
        # The engine may be far from the link on the chip.
        commands, replies = map(StreamRegister, layouts)
        for name, part in {
            "commands": commands,
            "engine": self._engine,
            "replies": replies,
        }.items():
            m.submodules[name] = DomainRenamer("fast")(part)
        wiring.connect(m, commands.o, self._engine.i)
        wiring.connect(m, self._engine.o, replies.i)
        m.d.comb += [
            into.w_data.eq(self.i.payload),
            into.w_en.eq(self.i.valid & is_open),
            self.i.ready.eq(into.w_rdy & is_open),
            commands.i.payload.eq(into.r_data),
            commands.i.valid.eq(into.r_rdy),
            into.r_en.eq(commands.i.ready),
            out_of.w_data.eq(replies.o.payload),
            out_of.w_en.eq(replies.o.valid),
            replies.o.ready.eq(out_of.w_rdy),
            self.o.payload.eq(out_of.r_data),
            self.o.valid.eq(out_of.r_rdy & is_open),
            out_of.r_en.eq(self.o.ready & is_open),
        ]
        return m
