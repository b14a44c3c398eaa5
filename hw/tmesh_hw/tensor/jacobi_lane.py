"""One lane of the engine's eigensolver, with its queue of quads and its memory of results."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks import BlockMemory, Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, hold
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.lane_datapath import LaneDatapath, is_saturated
from tmesh_hw.tensor.microcode import PLACES, compile_microcode
from tmesh_hw.tensor.timetable import copy_bit

FORMAT = CordicFormat(FRACTION)

#: The pairs i < j of eigenvalues. A summary tells for each whether value j is less than value i.
PAIRS = tuple(itertools.combinations(range(4), 2))
SUMMARY = struct(is_less=len(PAIRS), saturated=1)

#: The results that a lane has room for.
SLOTS = 32

#: A lane asks for quads until it has this many. Its queue holds twice as many.
_WANTED_QUADS = 7


class JacobiLane(LaneDatapath):
    """The lane of the engine's solver. It takes quads, and compares the four eigenvalues.

    Members
    -------
    control: the output of the `JacobiSequencer`
    i: pulses of the quads of packed matrices. is_hungry: the lane has few of them.
    o: stream with the `SUMMARY` of each result. Result n lies in slot n modulo `SLOTS`.
    address: a place in a slot. number: the number there, `READ_LATENCY` cycles later.
    """

    READ_LATENCY = BlockMemory.latency + 2

    def __init__(self) -> None:
        super().__init__(
            compile_microcode(),
            {
                "i": In(pulses(QUAD)),
                "is_hungry": Out(1),
                "o": Out(stream.Signature(SUMMARY)),
                "address": In(range(SLOTS * PLACES)),
                "number": Out(FORMAT.width),
            },
        )

    def _load_matrices(self, m: Module, control: Any) -> tuple[Value, Value]:
        """Return the next number for the bank `input`, and whether a matrix enters in this pass."""
        m.submodules.waiting = waiting = Queue(QUAD, in_luts=True)
        has_matrix = Signal()
        entering = Signal()
        takes = Signal()
        quad = Signal(QUAD, reset_less=True, attrs={"keep": 1})
        m.d.sync += [
            waiting.i.valid.eq(self.i.valid),
            quad.eq(self.i.payload),
            self.is_hungry.eq(waiting.level < _WANTED_QUADS),
            has_matrix.eq(Mux(control.task.small, waiting.o.valid, waiting.level >= 4)),
            takes.eq(control.row.take & entering),
        ]
        with m.If(control.row.admit | ~control.runs):
            m.d.sync += entering.eq(has_matrix & control.runs)
        numbers = Signal(QUAD.size, reset_less=True)
        m.d.sync += numbers.eq(
            Mux(copy_bit(m, control.row.take), waiting.o.payload, numbers >> WIDTH)
        )
        m.d.comb += [waiting.i.payload.eq(quad), waiting.o.ready.eq(takes)]
        return numbers[:WIDTH], entering

    def _store_results(self, m: Module, control: Any, word: Value, entering: Value) -> None:
        """Write the results that pass the port `word` into their slots, and sum each one up."""
        row = control.row
        leaving, ends = self._follow_results(m, control, entering)
        m.submodules.results = results = BlockMemory(width=FORMAT.width, depth=SLOTS * PLACES)
        slot = Signal(range(SLOTS))
        write = Signal.like(results.write, reset_less=True)
        m.d.sync += [
            slot.eq(slot + ends[1]),
            write.eq(Cat(row.place, slot, word[:-1], row.store & leaving)),
        ]
        m.d.comb += [
            results.write.eq(write),
            results.address.eq(add_delays(m, self.address, 1, reset_less=True, keep=1)[-1]),
            self.number.eq(add_delays(m, results.value, 1, reset_less=True)[-1]),
        ]

        m.submodules.summaries = summaries = Queue(SUMMARY, depth=SLOTS, in_luts=True)
        wiring.connect(m, summaries.o, wiring.flipped(self.o))
        summary = Signal(SUMMARY)
        value = write.value.as_signed()
        arrives = add_delays(m, row.value & leaving.replicate(4), 2)
        # The sign of a difference is one carry chain; a comparison would become two.
        earlier = (hold(m, value, arrives[1][i]) for i in range(3))
        is_less = add_delays(m, Cat((value - each) < 0 for each in earlier), 1, reset_less=True)[-1]
        with m.If(
            arrives[2].any() & add_delays(m, is_saturated(word, FORMAT), 2, reset_less=True)[-1]
        ):
            m.d.sync += summary.saturated.eq(1)
        for bit, (i, j) in zip(summary.is_less, PAIRS, strict=True):
            with m.If(arrives[2][j]):
                m.d.sync += bit.eq(is_less[i])
        with m.If(ends[2]):
            m.d.sync += summary.eq(0)
        m.d.comb += [summaries.i.payload.eq(summary), summaries.i.valid.eq(ends[2])]
