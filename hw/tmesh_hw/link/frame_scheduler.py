"""Scheduling of the gateware's outgoing frames."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.frames import Kind

#: Cycles from deciding to update `ReplayQueue` until its output is stable.
SETTLES = 6


class FrameScheduler(wiring.Component):
    """Decides when the FPGA sends its next frame to the host, and of which kind.

    A DATA frame carries an acknowledgement and any waiting words. An AGAIN frame also asks the host
    to resend lost words. A RESET frame confirms a reset.

    The scheduler also decides when the send queue, a `ReplayQueue`, acts on the host's
    acknowledgements and requests to resend. That happens only between frames, so the words within a
    frame are always consecutive.

    Members
    -------
    due: Three flags. `answer` requests a frame, and `again` makes it an AGAIN frame. `hello`
       requests a RESET frame.
    news: The host has sent an acknowledgement.
    rewind: The host has asked for words to be resent.
    forget: A new session begins, so a pending `news` or `rewind` is dropped.
    words: Data waits to be sent.
    paused: No frame may start in this cycle.
    o: Stream with the kind of each frame to send.
    update: Two flags. `valid` tells the send queue to drop the acknowledged words. If `rewind` is
       also high, the queue resends the unacknowledged ones.
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "due": In(data.StructLayout({"answer": 1, "again": 1, "hello": 1})),
                "news": In(1),
                "rewind": In(1),
                "forget": In(1),
                "words": In(1),
                "paused": In(1),
                "o": Out(stream.Signature(Kind)),
                "update": Out(data.StructLayout({"valid": 1, "rewind": 1})),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        due = Signal.like(self.due)
        news = Signal()
        rewind = Signal()
        updates = Signal()
        settling = Signal(SETTLES)
        m.d.comb += self.o.payload.eq(
            Mux(due.hello, Kind.RESET, Mux(due.again, Kind.AGAIN, Kind.DATA))
        )
        m.d.sync += [
            self.update.valid.eq(updates),
            self.update.rewind.eq(rewind),
            settling.eq(Cat(updates, settling)),
        ]
        with m.If(self.o.ready & ~settling.any() & ~self.paused):
            with m.If(news):
                m.d.comb += updates.eq(1)
                m.d.sync += [news.eq(0), rewind.eq(0)]
            with m.Elif(due.answer | due.hello | self.words):
                m.d.comb += self.o.valid.eq(1)
                m.d.sync += due.eq(0)
        for name, _ in due.shape():
            with m.If(self.due[name]):
                m.d.sync += due[name].eq(1)
        with m.If(self.forget):
            m.d.sync += [news.eq(0), rewind.eq(0)]
        with m.If(self.news):
            m.d.sync += news.eq(1)
        with m.If(self.rewind):
            m.d.sync += rewind.eq(1)
        return m
