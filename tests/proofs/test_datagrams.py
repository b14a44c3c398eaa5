"""The link over UDP keeps its words in order, whatever datagrams arrive, at whatever times.

The circuit is the real one, with short headers, short positions and short queues. Each word carries
its own position as its content, so a word that is lost, repeated or overwritten shows.
"""

import abc
from typing import Any

import pytest
from amaranth import Cat, ClockDomain, Module, Mux, Signal
from amaranth.asserts import AnySeq
from amaranth.hdl import Assert, Elaboratable
from amaranth.lib import crc, data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import datagrams, frames
from tmesh_hw.ethernet import batcher, link, receiver, sender
from tmesh_hw.link.queues import CommitQueue
from tmesh_sim.solver import proven

#: Bits of a position, words of a queue, and words of a full datagram.
BITS, DEPTH, MOST = 3, 2, 2

NUMBERS = dict.fromkeys(("session", "position", "acknowledged", "limit"), BITS)
HEADER = data.StructLayout(
    frames.KIND | {"count": 2, **NUMBERS, "unused": 22 - 4 * BITS, "marks": 32}
)

#: The content of a word from the host. `intact`: its datagram will pass the CRC.
TAG = data.StructLayout({"position": BITS, "session": BITS, "intact": 1})


class Checksum(wiring.Component):
    """Stands in for a CRC. The proof drives its verdict."""

    def __init__(self) -> None:
        ports = {"data": In(32), "valid": In(1), "start": In(1)}
        super().__init__(ports | {"crc": Out(32), "match_detected": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        return Module()


class Network(Elaboratable, abc.ABC):
    """A link between a network that delivers any datagrams and an engine that stalls at will."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.intact = intact = Signal()

        def build_checksum(_: Any) -> Checksum:
            checksum = Checksum()
            checksum.match_detected = intact
            return checksum

        patch.setattr(crc, "Processor", build_checksum)
        patch.setattr(datagrams, "words_per_datagram", lambda _: MOST)
        patch.setattr(batcher, "LINGER", 1)
        for module in (link, batcher):
            patch.setattr(module, "POSITION_BITS", BITS)
        for module in (receiver, sender):
            patch.setattr(module, "HEADER", HEADER)
            patch.setattr(module, "HEADER_BEATS", 2)
        self.dut = link.BoardDatagramLink(link=64, depth=DEPTH)

    def elaborate(self, platform: object) -> Module:
        m = Module()
        m.domains.sync = ClockDomain(reset_less=True)  # starts as after a reset
        m.submodules.dut = dut = self.dut
        m.d.comb += [
            dut.socket.o.ready.eq(AnySeq(1)),
            dut.commands.ready.eq(AnySeq(1)),
            dut.replies.valid.eq(AnySeq(1)),
            dut.replies.payload.last.eq(AnySeq(1)),
        ]
        self.deliver(m)
        self.watch(m)
        return m

    def deliver(self, m: Module) -> None:
        """Drive datagrams of any length, with any header."""
        port, header, tag = self.dut.socket.i, Signal(HEADER), Signal(TAG)
        has_header, is_odd = Signal(), Signal()
        is_first = ~has_header & ~is_odd
        m.d.comb += [
            header.eq(AnySeq(HEADER["unused"].offset)),
            tag.intact.eq(self.intact),
            port.valid.eq(AnySeq(1)),
            port.payload.last.eq(AnySeq(1)),
            port.payload.data.eq(Mux(is_odd, 0, Mux(has_header, tag, header))),
        ]
        position, session = Signal(BITS), Signal(BITS)
        m.d.comb += [tag.position.eq(position), tag.session.eq(session)]
        with m.If(port.valid & port.ready):
            m.d.sync += [is_odd.eq(~is_odd), has_header.eq(has_header | is_odd)]
            with m.If(is_first):
                m.d.sync += [position.eq(header.position), session.eq(header.session)]
                m.d.sync += self.intact.eq(AnySeq(1))
            with m.If(has_header & is_odd):
                m.d.sync += position.eq(position + 1)
            with m.If(port.payload.last):
                m.d.sync += [is_odd.eq(0), has_header.eq(0)]

    @abc.abstractmethod
    def watch(self, m: Module) -> None:
        """Add the property that the proof checks."""


class Commands(Network):
    """The engine gets each word once and in order, from intact datagrams of the present session."""

    def watch(self, m: Module) -> None:
        commands, expected = self.dut.commands, Signal(BITS)
        tag = TAG(commands.payload.data[: TAG.size])
        session = self.dut._sender.start.payload.session
        m.d.sync += expected.eq(expected + (commands.valid & commands.ready))
        with m.If(self.dut.reset):
            m.d.sync += expected.eq(0)
        with m.Elif(commands.valid):
            m.d.comb += Assert((tag.position == expected) & (tag.session == session) & tag.intact)


class Replies(Network):
    """A datagram to the host has the words that its header names, and never pauses."""

    def watch(self, m: Module) -> None:
        dut, replies, port = self.dut, self.dut.replies, self.dut.socket.o
        written, resets = Signal(BITS), Signal(2)
        m.d.comb += replies.payload.data.eq(written)
        m.d.sync += [
            written.eq(written + (replies.valid & replies.ready)),
            resets.eq(Cat(dut.reset, resets)),
        ]
        with m.If(dut.reset | resets.any()):
            m.d.sync += written.eq(0)

        header = HEADER(port.payload.data.replicate(2))
        has_header, is_odd, position, left = Signal(), Signal(), Signal(BITS), Signal(2)
        with m.If(has_header | is_odd):
            m.d.comb += Assert(port.valid)
        with m.If(port.valid & port.ready):
            m.d.sync += [is_odd.eq(~is_odd), has_header.eq(has_header | is_odd)]
            m.d.comb += Assert(port.payload.last == (has_header & ~is_odd & (left == 0)))
            with m.If(port.payload.last):
                m.d.sync += [is_odd.eq(0), has_header.eq(0)]
            with m.Elif(~has_header & ~is_odd):
                m.d.sync += [position.eq(header.position), left.eq(header.count)]
            with m.Elif(~is_odd):
                m.d.comb += Assert(port.payload.data == position)
                m.d.sync += [position.eq(position + 1), left.eq(left - 1)]


class Hoarding(CommitQueue):
    """Keeps the words of a damaged datagram."""

    def elaborate(self, platform: Any) -> Module:
        self.discard = Signal()
        return super().elaborate(platform)


@pytest.mark.slow
def test_commands_arrive_once_and_in_order(monkeypatch: pytest.MonkeyPatch) -> None:
    assert proven(Commands(monkeypatch))
    monkeypatch.setattr(link, "CommitQueue", Hoarding)
    assert not proven(Commands(monkeypatch))


@pytest.mark.long
def test_a_datagram_has_the_words_of_its_header(monkeypatch: pytest.MonkeyPatch) -> None:
    assert proven(Replies(monkeypatch))
    # The proof would notice a datagram that starts before its words are counted.
    monkeypatch.setattr(link, "SETTLES", -2)
    assert not proven(Replies(monkeypatch))
