"""Splits command packets into header and body, and validates each header."""

from typing import Any

from amaranth import Cat, Const, Module, Mux, Signal
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import INTEGER, Status
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import word_layout
from tmesh_hw.numbers import onehot_mux

#: Fields of a header, and their bits in all.
FIELDS = {name: 8 * packets.HEADER[name].itemsize for name in packets.HEADER.names or ()}
HEADER = sum(FIELDS.values())


def header_layout(config: CoreConfig) -> data.StructLayout:
    """Return the signal layout of a command packet's header, after decoding and checking.

    ``command`` is one-hot, with a named bit for each command that the engine supports. ``status``
    is OK, or the reason to refuse the packet. ``ended`` is set if the packet has no body. For a
    command with a fixed body length, ``words`` is that length in words, minus 1.
    """
    known = Command.of(config)
    longest = max(command.spec.integers for command in known) * INTEGER // config.link
    return data.StructLayout(
        {
            "command": data.StructLayout({command.name: 1 for command in known}),
            "tag": FIELDS["tag"],
            "argument": FIELDS["argument"],
            "status": Status,
            "ended": 1,
            "words": range(longest),
        }
    )


class PacketDecoder(wiring.Component):
    """Splits command packets into header and body, and checks each header before its command runs.

    The check takes two cycles. Meanwhile the body waits in a queue. The decoder reads the next
    packet's header only after the current one has been taken from `o`.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of words
    o: stream of headers, see `header_layout`
    body: stream of the words behind a header
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        word = stream.Signature(word_layout(config.link))
        super().__init__(
            {"i": In(word), "o": Out(stream.Signature(header_layout(config))), "body": Out(word)}
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, o = self.i, self.o.payload
        m.submodules.queue = queue = Queue(i.payload.shape(), depth=4)
        wiring.connect(m, queue.o, wiring.flipped(self.body))
        header = Signal(data.StructLayout(FIELDS), reset_less=True)
        words = max(1, HEADER // self.config.link)
        # Words of this header; whether all came; whether the packet ended, or its body follows.
        count, whole, ended, inside = Signal(range(words)), Signal(), Signal(), Signal()
        # A header is judged or offered.
        busy = Signal()
        stages = Signal(2)
        arrives = Signal()
        complete = Signal()
        m.d.comb += [
            i.ready.eq(Mux(inside, queue.i.ready, ~busy)),
            queue.i.valid.eq(i.valid & inside),
            queue.i.payload.eq(i.payload),
            arrives.eq(i.valid & i.ready),
            complete.eq(arrives & ~inside & (i.payload.last | (count == words - 1))),
        ]
        with m.If(arrives & ~inside):
            bits = header.as_value()
            part = bits.word_select(count, HEADER // words) if words > 1 else bits
            m.d.sync += [part.eq(i.payload.data), count.eq(count + 1)]
        with m.If(arrives & inside & i.payload.last):
            m.d.sync += inside.eq(0)
        with m.If(complete):
            m.d.sync += [
                count.eq(0),
                whole.eq(count == words - 1),
                ended.eq(i.payload.last),
                inside.eq(~i.payload.last),
                busy.eq(1),
            ]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), busy.eq(0)]
        m.d.sync += stages.eq(Cat(complete, stages))
        with m.If(stages[1]):
            m.d.sync += self.o.valid.eq(1)
        m.d.comb += [
            o.tag.eq(header.tag),
            o.argument.eq(header.argument),
            o.ended.eq(ended),
        ]
        self._judge(m, header, whole, ended)
        return m

    def _judge(self, m: Module, header: data.View, whole: ValueLike, ended: ValueLike) -> None:
        """Decode a packet's `header`, and drive the output fields ``command`` and ``status``.

        The status says whether the header is valid, and is ready two cycles later. `whole` is high
        if all words of the header arrived. `ended` is high if the packet has no body.
        """
        o, config = self.o.payload, self.config
        known = Command.of(config)
        is_it, exists = (
            {command: Signal(name=f"{verb}_{command.name.lower()}") for command in known}
            for verb in ("is", "names")
        )
        for command in known:
            argument = command.spec.accepts(header.argument, config)
            m.d.sync += [
                is_it[command].eq(header.command == command),
                exists[command].eq(argument),
            ]
            m.d.comb += o.command[command.name].eq(is_it[command])
        has_body = Cat(is_it[command] for command in known if command.spec.has_body).any()
        there = Cat(is_it[command] & exists[command] for command in known).any()
        lengths = {c: c.spec.integers * INTEGER // config.link for c in known if c.spec.integers}
        status = Signal(Status)
        last = Signal(o.words.shape())
        m.d.comb += [o.status.eq(status), o.words.eq(last)]
        if lengths:
            m.d.sync += last.eq(
                onehot_mux([is_it[c] for c in lengths], [Const(n - 1) for n in lengths.values()])
            )
        m.d.sync += status.eq(Status.OK)
        with m.If(~whole):
            m.d.sync += status.eq(Status.BAD_LENGTH)
        with m.Elif(header.version != packets.VERSION):
            m.d.sync += status.eq(Status.BAD_VERSION)
        with m.Elif(~Cat(is_it.values()).any()):
            m.d.sync += status.eq(Status.UNKNOWN_COMMAND)
        with m.Elif(has_body == ended):
            m.d.sync += status.eq(Status.BAD_LENGTH)
        with m.Elif(~there):
            m.d.sync += status.eq(Status.BAD_ADDRESS)
