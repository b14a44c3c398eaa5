"""Gateware that echoes the link's words in place of an engine, for tests of the link."""

from typing import Any

from amaranth import Module, ResetInserter
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.ethernet import BoardDatagramLink
from tmesh_hw.ethernet.layouts import SOCKET
from tmesh_hw.layouts import word_layout
from tmesh_hw.link import BoardLink
from tmesh_hw.link.wire import BYTE


class Loopback(wiring.Component):
    """Test gateware that echoes the host's words through a `tmesh_hw.link.BoardLink`.

    In the last word of each packet, the echo has bit 0 flipped.

    Members
    -------
    i, o: streams of bytes from and to the host
    """

    def __init__(self, *, link: int, depth: int) -> None:
        self.link, self.depth = link, depth
        super().__init__(
            {
                "i": In(stream.Signature(BYTE, always_ready=True)),
                "o": Out(stream.Signature(BYTE)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.link = link = BoardLink(link=self.link, depth=self.depth)
        m.d.comb += [link.i.payload.eq(self.i.payload), link.i.valid.eq(self.i.valid)]
        wiring.connect(m, link.o, wiring.flipped(self.o))
        _loop_back(m, link)
        return m


class DatagramLoopback(wiring.Component):
    """Test gateware that echoes the host's words over UDP, through a `BoardDatagramLink`.

    In the last word of each packet, the echo has bit 0 flipped.

    Members
    -------
    socket: datagrams from and to the block that implements UDP
    busy: high while the link may still send without new input
    """

    def __init__(self, *, link: int, depth: int | None = None) -> None:
        self._link = BoardDatagramLink(link=link, depth=depth)
        super().__init__({"socket": Out(SOCKET), "busy": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.link = link = self._link
        wiring.connect(m, link.socket, wiring.flipped(self.socket))
        m.d.comb += self.busy.eq(link.busy)
        _loop_back(m, link)
        return m


def _loop_back(m: Module, link: BoardLink | BoardDatagramLink) -> None:
    word = Queue(word_layout(link.link), depth=4)
    m.submodules.word = ResetInserter(link.reset)(word)
    wiring.connect(m, link.commands, word.i)
    wiring.connect(m, word.o, link.replies)
    with m.If(word.o.payload.last):
        m.d.comb += link.replies.payload.data[0].eq(~word.o.payload.data[0])
