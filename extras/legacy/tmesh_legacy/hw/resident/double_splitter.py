"""Splits each operation that updates two agents' states into two single writes."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import issued_layout, slot_layout
from tmesh_hw.vendor import vendor_of


class DoubleSplitter(wiring.Component):
    """Turns an update of two agents into two writes, since a lane writes one state per cycle.

    The update's second write is deferred to the next cycle in which its lane is idle. A later
    bundle may need that state while the write is still waiting. The splitter then stalls that
    bundle, and first issues all deferred writes as one extra bundle. To detect this in time, it
    passes bundles through a queue of four, and compares their addresses there.

    Parameters
    ----------
    lanes: operations per bundle; each lane has a separate memory bank.
    row: bits of an address within a bank.

    Members
    -------
    i: stream of bundles; each lane's operation updates one or two states (`slot_layout`)
    holding: an input that stalls `o` in the next cycle
    o: the next bundle; each lane is idle or updates one state, and the flag `repeat` marks a
       deferred write (`issued_layout`)
    busy: a bundle or a deferred write is waiting
    """

    #: The waiting bundles, from the newest to the next one to leave.
    _QUEUE = ("arrived", "compared", "following", "leaving")

    def __init__(self, *, lanes: int, row: int) -> None:
        self.lanes, self.row = lanes, row
        super().__init__(
            {
                "i": In(stream.Signature(data.ArrayLayout(slot_layout(row), lanes))),
                "holding": In(1),
                "o": Out(data.ArrayLayout(issued_layout(row), lanes)),
                "busy": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        vendor = vendor_of(platform)
        pending = [
            Signal(data.StructLayout({"row": self.row, "valid": 1}), name=f"pending{lane}")
            for lane in range(self.lanes)
        ]
        # A device has two copies of the queue, for routing: one drives all memories, and the other
        # stands beside its comparators.
        queues = [
            [
                Signal.like(
                    self.i.payload, name=f"{name}{copy}", reset_less=True, attrs={"keep": 1}
                )
                for name in self._QUEUE
            ]
            for copy in range(vendor.duplicates(2))
        ]
        occupied = Signal(len(self._QUEUE))
        conflicts, comparisons = [], []
        for lane, write in enumerate(pending):
            lane_conflicts, compared = self._compare(lane, write, queues[-1], occupied[2:])
            conflicts += lane_conflicts
            comparisons.append(compared)

        # One enable for each wide register, to limit fan-out.
        enables = 1 + self.lanes * (1 + len(queues) * len(self._QUEUE))
        held = vendor.duplicate_register(m, self.holding, enables, name="held")
        conflict, moves, blocks = Signal(len(conflicts)), Signal(), Signal()
        full, blocked = (
            vendor.duplicate_register(m, value, enables, name=name)
            for name, value in (("full", Mux(moves, *occupied[-2:])), ("blocked", blocks))
        )
        each_moves = [~f | ~(h | b) for f, h, b in zip(full, held, blocked, strict=True)]
        m.d.comb += [
            moves.eq(each_moves[0]),
            # All pending writes leave in one bundle.
            blocks.eq(Mux(moves, conflict.any(), blocked[0] & held[0])),
            self.i.ready.eq(moves),
            self.busy.eq(Cat(occupied, (write.valid for write in pending)).any()),
        ]
        with m.If(moves):
            m.d.sync += [occupied.eq(Cat(self.i.valid, occupied)), conflict.eq(Cat(conflicts))]
        moving = iter(each_moves[1:])
        for compared in comparisons:
            with m.If(next(moving)):
                m.d.sync += [register.eq(value) for register, value in compared]
        for queue in queues:
            for newer, older in itertools.pairwise((self.i.payload, *queue)):
                for slot, older_slot in zip(newer, older, strict=True):
                    with m.If(next(moving)):
                        m.d.sync += older_slot.eq(slot)
        self._leave(m, queues[0][-1], full[0] & ~blocked[0], pending, ~held[0])
        return m

    def _compare(
        self, lane: int, pending: data.View, queue: list[Any], occupied: ValueLike
    ) -> tuple[list[Value], list[tuple[Signal, Value]]]:
        """Detect whether an upcoming bundle must wait for a write that `lane` has deferred.

        A lane writes one state per cycle, so an operation that updates two agents defers its second
        write. A later bundle must wait if it uses that state, or would defer another write on the
        same lane.

        - pending: the lane's current deferred write.
        - queue: the four waiting bundles, newest first. The check is for ``queue[1]``.
        - occupied: the valid bits of the two older bundles, which may defer writes too.

        Returns a list of bits and a list of (register, next value) pairs. The bundle must wait if
        any bit is high. The caller must load the registers whenever the queue advances.
        """
        arrived, compared, *before = queue
        following, leaving = (bundle[lane] for bundle in before)
        free_none, doubles = [], []
        for exists, slot in zip(occupied, (following, leaving), strict=True):
            free_none.append(~exists | (slot.valid & ~slot.double))
            doubles.append(exists & slot.valid & slot.double)
        may_be_pending = (
            pending.valid & free_none[1] & free_none[0],
            doubles[1] & free_none[0],
            doubles[0],
        )
        # Addresses are compared while a bundle is still in `queue[0]`, and `registers` keep the
        # results until it is checked in `queue[1]`.
        # One move later, the pending row is that of `leaving` if that is a double.
        rows = [pending.row, leaving.other, following.other, compared[lane].other]
        renewed = Signal(name=f"renewed{lane}")
        registers: list[tuple[Signal, Value]] = [(renewed, doubles[1])]

        def conflicts(
            name: str, row: Value, uses: ValueLike, any_row: ValueLike = 0
        ) -> list[Value]:
            same = Signal(2 * len(rows), name=name)
            halves = (half for other in rows for half in _halves_same(row, other))
            registers.append((same, Cat(halves)))
            kept, new, *others = (same.word_select(n, 2).all() for n in range(len(rows)))
            each_same = (Mux(renewed, new, kept), *others)
            return [
                write & uses & (any_row | is_same)
                for write, is_same in zip(may_be_pending, each_same, strict=True)
            ]

        conflict_bits = []
        for number, (slot, new_slot) in enumerate(zip(compared, arrived, strict=True)):
            uses = slot.valid & (slot.bank == lane)
            conflict_bits += conflicts(f"same{lane}_{number}", new_slot.other, uses)
        # A lane has room for one pending write, so another double conflicts whatever its row.
        own = compared[lane]
        conflict_bits += conflicts(f"same{lane}", arrived[lane].own, own.valid, own.double)
        return conflict_bits, registers

    def _leave(
        self, m: Module, bundle: data.View, takes: ValueLike, pending: list[Any], moves: ValueLike
    ) -> None:
        """Drive each lane's output with its operation from `bundle`, or else with a deferred write.

        A lane writes one state per cycle, so an operation that updates two agents defers its second
        write. `pending` holds that write for each lane, until the lane is idle. `takes` is high if
        `bundle` is issued in this cycle, and `moves` is the clock enable of `pending`.
        """
        for slot, write, out in zip(bundle, pending, self.o, strict=True):
            uses = takes & slot.valid
            m.d.comb += [
                *(out[name].eq(slot[name]) for name, _ in slot.shape()),
                out.valid.eq(uses | write.valid),
                out.repeat.eq(~uses & write.valid),
            ]
            with m.If(out.repeat):
                m.d.comb += [out.own.eq(write.row), out.second.eq(1)]
            with m.If(moves):
                m.d.sync += write.valid.eq(uses & (slot.double | write.valid))
                with m.If(uses & slot.double):
                    m.d.sync += write.row.eq(slot.other)


def _halves_same(one: Value, other: Value) -> tuple[Value, Value]:
    """Compare two bit vectors; return (lower halves are equal, upper halves are equal)."""
    half = len(one) // 2
    return one[:half] == other[:half], one[half:] == other[half:]
