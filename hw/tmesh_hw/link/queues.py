"""The receive and send queues of the link to the host.

Each queue keeps its words in a block RAM. A word's position is its sequence number, counted from
the last reset. A word reaches the output two cycles after it is written to the send queue, or
committed in the receive queue. Each queue outputs at most one word every other cycle.
"""

import operator
from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.frames import POSITION_BITS
from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import word_layout
from tmesh_hw.vendor import vendor_of

#: The largest queue depth for which wrapping positions can still be ordered.
DEEPEST = 1 << (POSITION_BITS - 2)


def _check_depth(depth: int) -> int:
    if not 2 <= operator.index(depth) <= DEEPEST or depth & (depth - 1):
        raise InvalidInput(f"depth must be a power of two from 2 to {DEEPEST}, not {depth!r}")
    return depth


class CommitQueue(wiring.Component):
    """A receive queue that holds new words back until the caller commits or discards them.

    A link's receiver can thus queue words as they arrive, and drop them if their checksum fails.
    A word's position is its sequence number, counted from the last `clear`.

    Parameters
    ----------
    link: bits of a word.
    depth: the queue's size in words, a power of two.
    position_bits: bits of a position.

    Members
    -------
    i: stream of words; accepts one every other cycle, unless the queue is full
    o: stream of the committed words
    commit: releases the uncommitted words to `o`; no word may be written in the same cycle
    discard: drops the uncommitted words, including one written in the same cycle
    clear: empties the queue
    written: position of the next word to be written
    committed: position of the first uncommitted word
    limit: position of the first word for which the queue has no room
    """

    def __init__(self, *, link: int, depth: int, position_bits: int = POSITION_BITS) -> None:
        self.link, self.depth, self.position_bits = link, _check_depth(depth), position_bits
        word = stream.Signature(word_layout(link))
        super().__init__(
            {
                "i": In(word),
                "o": Out(word),
                "commit": In(1),
                "discard": In(1),
                "clear": In(1),
                "written": Out(self.position_bits),
                "committed": Out(self.position_bits),
                "limit": Out(self.position_bits),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        word = word_layout(self.link)
        write, read = vendor_of(platform).add_memory(m, "memory", word, self.depth)
        taken = Signal(self.position_bits)
        following = Signal(self.position_bits)
        enters = Signal()
        takes = self.o.valid & self.o.ready
        room = Signal(init=1)
        m.d.comb += [
            self.limit.eq(taken + self.depth),
            self.i.ready.eq(room & ~write.en),
            enters.eq(self.i.valid & self.i.ready),
            following.eq(taken + takes),
            read.addr.eq(following),
            self.o.payload.eq(read.data),
        ]
        m.d.sync += [
            # Full means a difference of exactly `depth`, a power of two. This lags a write by a
            # cycle.
            room.eq((self.written ^ taken)[: self.depth.bit_length()] != self.depth),
            # Written a cycle later, which is before it can be committed.
            write.en.eq(enters),
            write.addr.eq(self.written),
            write.data.eq(self.i.payload),
            self.written.eq(self.written + enters),
            taken.eq(following),
            self.o.valid.eq((taken != self.committed) & ~takes),
        ]
        with m.If(self.commit):
            m.d.sync += self.committed.eq(self.written)
        with m.If(self.discard):
            m.d.sync += self.written.eq(self.committed)
        with m.If(self.clear):
            m.d.sync += [self.written.eq(0), self.committed.eq(0), taken.eq(0), self.o.valid.eq(0)]
        return m


class ReplayQueue(wiring.Component):
    """A send queue that keeps words until they are acknowledged, and can send them again.

    A word's position is its sequence number, counted from the last `clear`.

    Parameters
    ----------
    link: bits of a word.
    depth: the queue's size in words, a power of two.
    position_bits: bits of a position.

    Members
    -------
    i, o: streams of words
    acknowledged: position of the first word that the receiver has not confirmed
    update: drops the words before `acknowledged`, unless that position is beyond the stored words.
       No word may be taken from `o` in the same cycle. The output then pauses for four cycles.
    rewind: makes an `update` also resend the remaining words, after a pause of five cycles
    clear: empties the queue
    position: position of the word at `o`, or of the next word to appear there
    """

    def __init__(self, *, link: int, depth: int, position_bits: int = POSITION_BITS) -> None:
        self.link, self.depth, self.position_bits = link, _check_depth(depth), position_bits
        word = stream.Signature(word_layout(link))
        super().__init__(
            {
                "i": In(word),
                "o": Out(word),
                "update": In(1),
                "acknowledged": In(self.position_bits),
                "rewind": In(1),
                "clear": In(1),
                "position": Out(self.position_bits),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        word = word_layout(self.link)
        write, read = vendor_of(platform).add_memory(m, "memory", word, self.depth)
        written = Signal(self.position_bits)
        kept = Signal(self.position_bits)
        following, settle, back, apply = Signal(self.position_bits), Signal(3), Signal(), Signal()
        takes = self.o.valid & self.o.ready

        # An update takes three cycles of `settle`: check and store the acknowledged position, count
        # again, and decide whether to go back. `ahead` counts from the oldest kept word to the
        # acknowledged position, then to the next word to send. `whole` counts all kept words.
        ahead = Signal(self.position_bits)
        whole = Signal(self.position_bits)
        beyond = Signal()
        m.d.comb += [
            self.i.ready.eq((written ^ kept)[: self.depth.bit_length()] != self.depth),
            write.en.eq(self.i.valid & self.i.ready),
            write.addr.eq(written),
            write.data.eq(self.i.payload),
            following.eq(Mux(apply, kept, self.position + takes)),
            read.addr.eq(following),
            self.o.payload.eq(read.data),
            beyond.eq(ahead > whole),
        ]
        m.d.sync += [
            written.eq(written + write.en),
            self.position.eq(following),
            self.o.valid.eq(
                (self.position != written) & ~(takes | self.update | settle.any() | apply)
            ),
            ahead.eq(Mux(self.update, self.acknowledged, self.position) - kept),
            whole.eq(written - kept),
            settle.eq(Cat(self.update, settle)),
            # An acknowledged word need not be sent, even if it has not been sent since a rewind.
            apply.eq(settle[2] & (back | beyond)),
        ]
        with m.If(self.update):
            m.d.sync += back.eq(self.rewind)
        with m.If(settle[0] & ~beyond):
            m.d.sync += kept.eq(kept + ahead)
        with m.If(self.clear):
            m.d.sync += [
                written.eq(0),
                kept.eq(0),
                self.position.eq(0),
                self.o.valid.eq(0),
                settle.eq(0),
                apply.eq(0),
            ]
        return m
