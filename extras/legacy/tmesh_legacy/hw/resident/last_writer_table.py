"""Finds how many bundles ago a bundle's input states were last written, to detect hazards."""

import itertools
import math
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.layouts import issued_layout
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of

#: Bits of a bundle's sequence number, which counts the cycles in which bundles move. A row that was
#: written a multiple of 2^STAMP bundles ago looks new, and so does an unwritten row at first. A
#: wrapped stamp can only cause an unnecessary stall, never a missed hazard.
STAMP = 16


class LastWriterTable(wiring.Component):
    """Finds how many bundles ago a bundle's input states were last written, to detect hazards.

    Bundles are numbered in sequence. For each state, a memory holds the number of the last bundle
    that wrote it. The write of the immediately preceding bundle is not yet in that memory, so
    comparators detect it separately.

    Parameters
    ----------
    lanes: operations per bundle; each lane has a separate memory bank.
    row: bits of an address within a bank.
    span: the largest count to report, less than 2^stamp.
    stamp: bits of a sequence number.

    Members
    -------
    i: a bundle: for each lane, a `valid` bit and the addresses of the two states to combine. All
       `valid` bits may be low.
    holding: an input that stalls the pipeline in the next cycle
    o: the input bundle, delayed by as many unstalled cycles as the property `latency` gives
    between: the number of bundles between `o` and the latest bundle that wrote any of its inputs.
       It is 0 for adjacent bundles, and `span` if the writer is further back or does not exist.
    busy: a bundle in the pipeline has a valid operation
    """

    def __init__(self, *, lanes: int, row: int, span: int, stamp: int = STAMP) -> None:
        if not 1 <= span < 1 << stamp:
            raise InvalidInput(f"span must be from 1 to 2^{stamp} - 1, not {span!r}")
        self.lanes, self.row, self.span, self.stamp = lanes, row, span, stamp
        bundle = data.ArrayLayout(issued_layout(row), lanes)
        between = Out(range(span + 1), init=span)
        super().__init__(
            {
                "i": In(bundle),
                "holding": In(1),
                "o": Out(bundle),
                "between": between,
                "busy": Out(1),
            }
        )

    @property
    def latency(self) -> int:
        """The cycles that a bundle takes through this hazard detector, without stalls.

        It takes six cycles to find how long ago each input state of the bundle was written. A tree
        of comparators then picks the most recent of these writes. The tree has two inputs per lane,
        and takes one cycle for each of its stages.
        """
        # Address the memory, read it (two cycles), select a bank, subtract, clamp.
        return 6 + math.ceil(math.log2(2 * self.lanes))

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        # Copies of the stall signal, to limit fan-out.
        still, counting, *stills = vendor_of(platform).duplicate_register(
            m, self.holding, 2 + 4 * self.lanes, name="still"
        )
        by_lane = [stills[n :: self.lanes] for n in range(self.lanes)]
        asking, asked, answered = (
            Signal.like(self.i, name=name) for name in ("asking", "asked", "answered")
        )
        for before, after in itertools.pairwise([self.i, asking, asked, answered]):
            for lane, (stays, *_) in enumerate(by_lane):
                with m.If(~stays):
                    m.d.sync += after[lane].eq(before[lane])
        # From here a bundle is only delayed, along with its flags: valid slots, and slots that
        # read.
        further = self.latency - 3
        with m.If(~still):
            _, *there = add_delays(m, Cat(slot.valid for slot in answered), further)
            reads = Cat(slot.valid & ~slot.repeat for slot in answered)
            reading = add_delays(m, reads, 2)[-1]
        for lane, (*_, stays) in enumerate(by_lane):
            slot = vendor_of(platform).delay_line(m, answered[lane], further, moves=~stays)
            m.d.comb += [self.o[lane].eq(slot), self.o[lane].valid.eq(there[-1][lane])]
        # The sequence number of the bundle in `asked`, and that number minus 3.
        number, earlier = Signal(self.stamp), Signal(self.stamp, init=(1 << self.stamp) - 3)
        numbers = []
        for lane, (slot, (_, stays, waits, _)) in enumerate(zip(asking, by_lane, strict=True)):
            own = self._add_writer_memory(m, f"own{lane}", asked[lane], number, slot.own, ~waits)
            others = [
                self._add_writer_memory(m, f"other{lane}_{bank}", wrote, number, slot.other, ~waits)
                for bank, wrote in enumerate(asked)
            ]
            other = Array(others)[answered[lane].bank]
            own_hits = [asked[lane].valid & (slot.own == asked[lane].own)]
            other_hits = [
                wrote.valid & (slot.bank == bank) & (slot.other == wrote.own)
                for bank, wrote in enumerate(asked)
            ]
            with m.If(~stays):
                for last, hits in ((own, own_hits), (other, other_hits)):
                    numbers.append(self._add_distance(m, last, hits, earlier, reading[lane]))
        with m.If(~counting):
            m.d.sync += [number.eq(number + 1), earlier.eq(earlier + 1)]
            while len(numbers) > 1:
                pairs = [numbers[n : n + 2] for n in range(0, len(numbers), 2)]
                numbers = [self._add_minimum(m, pair[0], pair[-1]) for pair in pairs]
        m.d.comb += [
            self.between.eq(numbers[0]),
            self.busy.eq(
                Cat(slot.valid for stage in (asking, asked, answered) for slot in stage).any()
                | Cat(there).any()
            ),
        ]
        return m

    def _add_distance(
        self, m: Module, last: ValueLike, hits: list[Value], earlier: ValueLike, reads: ValueLike
    ) -> Signal:
        """Return the number of bundles between a read of a state and the last write to that state.

        The result is capped at `span`. Call this inside the ``m.If`` that enables the pipeline.

        last: the sequence number of the bundle that last wrote the state.
        hits: if any of these bits is set, the bundle just before the reader writes the state, and
           the result is 0.
        earlier: the sequence number of the bundle just before the reader.
        reads: low if no read happens; the result is then `span`.
        """
        hit = Signal(len(hits), reset_less=True)
        just = Signal(3, reset_less=True)
        chosen, away = Signal(self.stamp, reset_less=True), Signal(self.stamp, reset_less=True)
        bounded = Signal(self.between.shape(), init=self.span)
        m.d.sync += [
            hit.eq(Cat(hits)),
            just.eq(Cat(hit.any(), just)),
            chosen.eq(last),
            away.eq(earlier - chosen),
            bounded.eq(Mux(reads & (away < self.span), away, self.span)),
        ]
        with m.If(reads & just[-1]):
            m.d.sync += bounded.eq(0)
        return bounded

    def _add_minimum(self, m: Module, a: ValueLike, b: ValueLike) -> Signal:
        """Return the smaller of `a` and `b`, a cycle later."""
        least = Signal.like(self.between)
        m.d.sync += least.eq(Mux(a < b, a, b))
        return least

    def _add_writer_memory(
        self,
        m: Module,
        name: str,
        wrote: data.View,
        number: ValueLike,
        row: ValueLike,
        moves: ValueLike,
    ) -> Value:
        """Add a memory that maps a state's address to the last bundle that wrote that state.

        Returns the memory's output: the sequence number stored at the address `row`. The read takes
        two cycles in which the clock enable `moves` is high.

        wrote: the operation whose write is recorded; its field `own` is the address written.
        number: the sequence number of that operation's bundle.
        """
        # A read misses the write of the preceding bundle; `_add_distance` covers that case.
        m.submodules[name] = memory = BlockMemory(width=self.stamp, depth=1 << self.row)
        m.d.comb += [
            memory.write.address.eq(wrote.own),
            memory.write.value.eq(number),
            memory.write.valid.eq(wrote.valid),
            memory.address.eq(row),
            memory.enable.eq(moves),
        ]
        return memory.value
