"""The hazard interlock, which stalls a bundle until the states that it reads are written."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value, signed
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.support.errors import InvalidInput
from tmesh_hw.layouts import issued_layout, slot_layout
from tmesh_hw.vendor import vendor_of
from tmesh_legacy.hw.resident.double_splitter import DoubleSplitter
from tmesh_legacy.hw.resident.last_writer_table import LastWriterTable


class Interlock(wiring.Component):
    """Issues one bundle per cycle, but stalls a bundle whose inputs are still being computed.

    A bundle is one cycle's operations on stored states. It reads all its inputs before it writes
    any result. Bundles take effect in order, and their results can be read `distance` cycles after
    their issue. ::

        i ─► DoubleSplitter ─► LastWriterTable ─► two register stages ─► o
                                     │                     ▲ stall
                                     └───► hazard check ───┘

    `DoubleSplitter` splits operations that write two states. `LastWriterTable` then finds how many
    bundles ago a bundle's inputs were last written. The hazard check stalls the bundle until that
    earlier write is complete.

    Parameters
    ----------
    lanes: operations per bundle; each lane has a separate memory bank.
    row: bits of an address within a bank.
    distance: cycles from issuing a bundle until its results can be read, at least 4.

    Members
    -------
    i: stream of bundles, ``lanes × slot_layout(row)``
    o: stream of ``lanes × issued_layout(row)``, always ready; a bundle may have no valid operation
    idle: nothing was waiting or in flight in the cycle before
    held: a bundle is stalled
    """

    def __init__(self, *, lanes: int, row: int, distance: int) -> None:
        if distance < 4:
            raise InvalidInput(f"distance must be at least 4, not {distance!r}")
        self.lanes, self.row, self.distance = lanes, row, distance
        super().__init__(
            {
                "i": In(stream.Signature(data.ArrayLayout(slot_layout(row), lanes))),
                "o": Out(
                    stream.Signature(data.ArrayLayout(issued_layout(row), lanes), always_ready=True)
                ),
                "idle": Out(1, init=1),
                "held": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.splitter = splitter = DoubleSplitter(lanes=self.lanes, row=self.row)
        m.submodules.table = table = LastWriterTable(
            lanes=self.lanes, row=self.row, span=self.distance - 1
        )
        wiring.connect(m, wiring.flipped(self.i), splitter.i)
        holding = self._add_decision(m, table.between, table.span)
        m.d.comb += [
            table.i.eq(splitter.o),
            splitter.holding.eq(holding),
            table.holding.eq(holding),
        ]
        m.d.sync += self.held.eq(holding)

        # Two stages behind the table: in the first one the decision is prepared.
        measured, issuing = (Signal.like(table.o, name=name) for name in ("measured", "issuing"))
        stalled = vendor_of(platform).duplicate_register(m, holding, 2 * self.lanes, name="stalled")
        for lane in range(self.lanes):
            with m.If(~stalled[lane]):
                m.d.sync += measured[lane].eq(table.o[lane])
            with m.If(~stalled[self.lanes + lane]):
                m.d.sync += issuing[lane].eq(measured[lane])
        m.d.comb += [self.o.valid.eq(~self.held), self.o.payload.eq(issuing)]

        remaining = Signal(range(self.distance + 1))  # cycles until all is written
        leaving = Cat(slot.valid for stage in (measured, issuing) for slot in stage).any()
        busy = splitter.busy | table.busy | leaving
        with m.If(busy):
            m.d.sync += remaining.eq(self.distance)
        with m.Elif(remaining != 0):
            m.d.sync += remaining.eq(remaining - 1)
        m.d.sync += self.idle.eq(~busy & (remaining == 0) & ~self.i.valid)
        return m

    def _add_decision(self, m: Module, between: Value, span: int) -> Value:
        """Add the read-after-write hazard check; return a bit that is high to stall the next cycle.

        A bundle (one cycle's operations) is in flight for `span` cycles after its issue, and then
        writes its results. A new bundle, the reader, must wait for the bundle that last wrote its
        inputs, the writer. `between` is the number of bundles after the writer and before the
        reader. Bundles finish in order, so the reader stalls while more than `between` bundles are
        in flight.
        """
        advance = ~self.held
        issued, in_flight = Signal(span), Signal(range(span + 1))
        one_more = Signal(range(span + 2), init=1)  # in_flight + 1
        ahead, beyond = (
            Signal(signed(len(between) + 1), name=name, init=-span) for name in ("ahead", "beyond")
        )
        # Whether the result of the oldest bundle in flight arrives in this cycle, and in the next.
        arrives, will_arrive = issued[-1], Cat(advance, issued)[-2]
        # For speed, both cases are precomputed: a stalled bundle stays stalled, or the next stalls.
        stays_held, next_is_held = Signal(), Signal()
        m.d.sync += issued.eq(Cat(advance, issued))
        with m.If(advance & ~arrives):
            m.d.sync += [in_flight.eq(in_flight + 1), one_more.eq(one_more + 1)]
        with m.Elif(~advance & arrives):
            m.d.sync += [in_flight.eq(in_flight - 1), one_more.eq(in_flight)]

        more, at_least = in_flight > between, in_flight >= between
        with m.If(advance):
            m.d.sync += [
                ahead.eq(Mux(arrives, in_flight, one_more) - between),
                beyond.eq(Mux(arrives, ahead, ahead + 1)),
                next_is_held.eq(
                    Mux(
                        arrives,
                        Mux(will_arrive, more, at_least),
                        Mux(will_arrive, at_least, one_more >= between),
                    )
                ),
                stays_held.eq(_at_least(ahead, arrives + will_arrive)),
            ]
        with m.Else():
            m.d.sync += [
                next_is_held.eq(_at_least(ahead, arrives + will_arrive)),
                stays_held.eq(_at_least(beyond, 1 + arrives + will_arrive)),
            ]
            with m.If(arrives):
                m.d.sync += [ahead.eq(ahead - 1), beyond.eq(beyond - 1)]
        return Mux(self.held, stays_held, next_is_held)


def _at_least(number: Value, least: ValueLike) -> Value:
    """Return whether the signed `number` ≥ `least`, for `least` from 0 to 3, without an adder."""
    low, high = number[:2], number[2:-1]
    few = Array([1, low.any(), low[1], low.all()])[least]
    return ~number[-1] & (high.any() | few)
