"""The parser for the bundles of GOSSIP packets."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa import packets
from tmesh.core.isa.packets import Status
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import slot_layout, word_layout


class BundleReader(wiring.Component):
    """Parses the body of a GOSSIP packet into bundles, and checks the state addresses in them.

    A bundle holds one operation for each lane. After a bundle with an invalid address, the reader
    drops the rest of the packet.

    Parameters
    ----------
    link: bits of an input word.
    lanes: the number of lanes.
    rows: the number of states in each lane's memory bank.

    Members
    -------
    i: stream of the body's words
    o: stream of valid bundles
    start: a new packet begins; clears `status` and `count`
    status: OK, or the reason why bundles were dropped
    count: the number of this packet's bundles that were valid
    empty: the reader held no data in the previous cycle
    """

    #: Depth of the queue: the bundles in flight, plus a margin for the late count of free entries.
    DEPTH = 16

    def __init__(self, *, link: int, lanes: int, rows: int) -> None:
        self.link, self.lanes, self.rows = link, lanes, rows
        row = max(1, (rows - 1).bit_length())
        super().__init__(
            {
                "i": In(stream.Signature(word_layout(link))),
                "o": Out(stream.Signature(data.ArrayLayout(slot_layout(row), lanes))),
                "start": In(1),
                "status": Out(Status),
                "count": Out(32),
                "empty": Out(1, init=1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        words = max(1, packets.bundle_bits(self.lanes) // self.link)
        have, short, left = Signal(range(words)), Signal(), Signal()
        shape = self.o.payload.shape()
        # The pipeline never stalls, because this queue has room for all bundles in flight.
        m.submodules.queue = queue = Queue(shape, depth=self.DEPTH)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        # A bundle is complete; its errors are found, then added up.
        packed = data.StructLayout(packets.SLOT)
        whole = Signal(data.ArrayLayout(packed, self.lanes), reset_less=True)
        found, summed = (Signal(shape, name=n, reset_less=True) for n in ("found", "summed"))
        fits, all_fit = Signal(4 * self.lanes, reset_less=True), Signal(reset_less=True)
        stages, good = Signal(3), Signal(init=1)
        arrives, enters = self.i.valid & self.i.ready, Signal()
        passes = stages[-1] & all_fit & good
        m.d.comb += [
            enters.eq(arrives & (have == words - 1)),
            queue.i.payload.eq(summed),
            queue.i.valid.eq(passes),
            left.eq(stages.any() | queue.o.valid),
        ]
        # All words of a bundle but its last.
        before = Signal((words - 1) * self.link, reset_less=True)
        bundle = Cat(before, self.i.payload.data)
        for lane, (now, slot) in enumerate(zip(whole, found, strict=True)):
            start = packets.SLOT_STRIDE * lane
            m.d.sync += now.eq(bundle[start : start + packed.size])
            m.d.sync += [slot[name].eq(now[name]) for name in packets.SLOT]
        m.d.sync += [
            stages.eq(Cat(enters, stages)),
            fits.eq(Cat(self._fits(lane, slot) for lane, slot in enumerate(whole))),
            summed.eq(found),
            all_fit.eq(fits.all()),
            self.empty.eq(~left & ~short & (have == 0)),
        ]
        # Free entries of the queue. `ready` is a cycle late, so one more bundle may still enter.
        places, freed = Signal(range(self.DEPTH), init=self.DEPTH - 1), Signal(2)
        m.d.sync += [
            freed.eq((self.o.valid & self.o.ready) + (stages[-1] & ~passes)),
            places.eq(places + freed - enters),
            self.i.ready.eq(places > 2),
        ]
        with m.If(passes):
            m.d.sync += self.count.eq(self.count + 1)
        with m.If(stages[-1] & ~all_fit & good):
            m.d.sync += [self.status.eq(Status.BAD_ADDRESS), good.eq(0)]
        with m.If(arrives):
            m.d.sync += [before.eq(bundle[self.link :]), have.eq(have + 1)]
            with m.If(have == words - 1):
                m.d.sync += have.eq(0)
            with m.Elif(self.i.payload.last):
                m.d.sync += [have.eq(0), short.eq(1)]
        # A cut packet is reported when all bundles before it have left.
        with m.If(short & ~left):
            m.d.sync += short.eq(0)
            with m.If(good):
                m.d.sync += [self.status.eq(Status.BAD_LENGTH), good.eq(0)]
        with m.If(self.start):
            m.d.sync += [self.status.eq(Status.OK), good.eq(1), self.count.eq(0)]
        return m

    def _fits(self, lane: int, slot: data.View) -> Value:
        """Check the memory addresses in `slot`, the operation that a GOSSIP bundle gives to `lane`.

        The operation updates a state in the lane's memory bank, by combining it with a partner
        state. Returns four bits, which are all high if the operation is legal or disabled:

        - The row of the state to update exists.
        - The partner's row exists.
        - The partner's bank exists.
        - If the operation also updates the partner, the partner is in the lane's bank.
        """
        known = Cat(
            slot.own < self.rows,
            slot.other < self.rows,
            slot.bank < self.lanes,
            ~slot.double | (slot.bank == lane),
        )
        return known | ~slot.valid.replicate(len(known))
