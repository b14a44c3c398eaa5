"""The FPGA's end of the reliable link to the host, over a byte stream."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.hdl import ValueLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import frames
from tmesh.core.isa.frames import POSITION_BITS
from tmesh_hw.layouts import word_layout
from tmesh_hw.link.frame_scheduler import FrameScheduler
from tmesh_hw.link.queues import CommitQueue, ReplayQueue
from tmesh_hw.link.sender import FrameSender
from tmesh_hw.link.session_receiver import SessionReceiver
from tmesh_hw.link.wire import BYTE


class BoardLink(wiring.Component):
    """The FPGA's end of a reliable connection to the host, over a byte stream that may have errors.

    It delivers the host's commands in order and exactly once, and keeps each reply until the host
    acknowledges it. Damaged frames are discarded. The link has no timer: it resends words when the
    host asks. It asks the host to resend when a frame is damaged or reveals a gap.
    `tmesh.core.isa.frames` defines the protocol.

    Parameters
    ----------
    link: bits of a command or reply word.
    depth: the size of the send queue and of the receive queue, in words; a power of two.

    Members
    -------
    i, o: streams of bytes, from and to the host; any transport that keeps their order
    commands, replies: streams of words, to and from the engine
    reset: a one-cycle pulse that restarts the engine; replies in the next two cycles are dropped
    """

    def __init__(self, *, link: int, depth: int = 512) -> None:
        self.link, self.depth = link, depth
        word = stream.Signature(word_layout(link))
        super().__init__(
            {
                "i": In(stream.Signature(BYTE, always_ready=True)),
                "o": Out(stream.Signature(BYTE)),
                "commands": Out(word),
                "replies": In(word),
                "reset": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.receiver = receiver = SessionReceiver(link=self.link)
        m.submodules.sender = sender = FrameSender(link=self.link)
        m.submodules.scheduler = scheduler = FrameScheduler()
        m.submodules.inward = inward = CommitQueue(link=self.link, depth=self.depth)
        m.submodules.outward = outward = ReplayQueue(link=self.link, depth=self.depth)
        wiring.connect(m, wiring.flipped(self.i), receiver.i)
        wiring.connect(m, inward.o, wiring.flipped(self.commands))
        wiring.connect(m, wiring.flipped(self.replies), outward.i)
        wiring.connect(m, sender.o, wiring.flipped(self.o))
        clearing = Signal(2)
        m.d.sync += clearing.eq(Cat(self.reset, clearing))
        m.d.comb += [queue.clear.eq(self.reset | clearing.any()) for queue in (inward, outward)]

        # The host's limit, and whether it has room for the word at `outward.o`. That comes a cycle
        # late, but words are further apart.
        header, session, limit, room = receiver.header, Signal(16), Signal(POSITION_BITS), Signal()
        m.d.sync += [self.reset.eq(0), room.eq(outward.position != limit)]
        with m.If(receiver.resets):
            m.d.sync += [
                self.reset.eq(header.session != session),
                session.eq(header.session),
                limit.eq(header.limit),
            ]
        with m.If(receiver.accepted):
            m.d.sync += [outward.acknowledged.eq(header.acknowledged), limit.eq(header.limit)]
        start = sender.start
        m.d.comb += [
            receiver.session.eq(session),
            receiver.expected.eq(inward.written),
            inward.i.payload.eq(receiver.o.payload),
            inward.i.valid.eq(receiver.o.valid),
            inward.commit.eq(receiver.accepted),
            inward.discard.eq(receiver.damaged),
            outward.update.eq(scheduler.update.valid),
            outward.rewind.eq(scheduler.update.rewind),
            sender.i.payload.eq(outward.o.payload),
            sender.i.valid.eq(outward.o.valid & room),
            outward.o.ready.eq(sender.i.ready),
            start.valid.eq(scheduler.o.valid),
            scheduler.o.ready.eq(start.ready),
            start.payload.kind.eq(scheduler.o.payload),
            start.payload.link.eq(frames.link_code(self.link)),
            start.payload.version.eq(frames.VERSION),
            start.payload.session.eq(session),
            start.payload.position.eq(outward.position),
            start.payload.acknowledged.eq(inward.committed),
            start.payload.limit.eq(inward.limit),
        ]
        freed = self._add_news_of_room(m, inward.limit, start.valid)
        lost = receiver.damaged | (receiver.accepted & receiver.misses_words)
        needs_answer = receiver.has_words | receiver.misses_words | receiver.asks
        m.d.comb += [
            scheduler.due.answer.eq(
                (freed & ~start.valid) | receiver.damaged | (receiver.accepted & needs_answer)
            ),
            scheduler.due.again.eq(lost),
            scheduler.due.hello.eq(receiver.resets),
            scheduler.news.eq(receiver.accepted),
            scheduler.rewind.eq(receiver.accepted & receiver.asks),
            scheduler.forget.eq(receiver.resets),
            scheduler.words.eq(sender.i.valid),
            scheduler.paused.eq(self.reset),
        ]
        return m

    def _add_news_of_room(self, m: Module, limit: ValueLike, starts: ValueLike) -> Signal:
        """Return a bit that requests a flow-control frame, which lets the host send more words.

        `limit` is the position up to which the receive queue has room. Every outgoing frame reports
        it to the host, and `starts` is high when such a frame starts. The returned bit is high once
        `limit` has advanced by a quarter of the queue's size since the last report.
        """
        told = Signal(POSITION_BITS)
        gap = Signal(POSITION_BITS)
        started = Signal()
        freed = Signal()
        with m.If(starts):
            m.d.sync += told.eq(limit)
        m.d.sync += [
            gap.eq(limit - told),
            started.eq(starts),
            freed.eq((gap >= self.depth // 4) & ~started & ~starts),
        ]
        return freed
