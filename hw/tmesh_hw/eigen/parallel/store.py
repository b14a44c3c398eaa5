"""The memory for the results of the parallel eigensolver."""

from typing import Any

from amaranth import C, Cat, Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory
from tmesh_hw.eigen.parallel.schedule import StepSchedule
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.sorted_reader import ResultStore


class BlockStore(wiring.Component):
    """Takes a result block by block, and lets a `SortedReader` read it number by number.

    The reader may start on `solved`. It sorts for longer than the eigenvectors take to arrive.

    Members
    -------
    leaves, block: the outputs of a `ParallelLane`. flags: its `saturated` and `unconverged`.
    solved: a pulse after the eigenvalues have arrived
    address, word: the read port, as `layout` describes it
    """

    #: One result is read while the next is computed.
    SLOTS = 2

    #: The cycles of a read: the address, the memory, the row, the number, and its bias.
    READ_LATENCY = 1 + BlockMemory.latency + 3

    def __init__(self, schedule: StepSchedule) -> None:
        self._schedule = schedule
        self._entry = struct(block=schedule.shapes.block, flags=2)
        self.layout = ResultStore(schedule.form, self.SLOTS, self.READ_LATENCY, start_real=False)
        # The diagonal's blocks lie below those of the eigenvectors.
        self._place = struct(column=range(schedule.pairs), row=range(schedule.pairs + 1))
        super().__init__(
            {
                "leaves": In(1),
                "block": In(schedule.shapes.block),
                "flags": In(2),
                "solved": Out(1),
                "address": In(self.layout.address),
                "word": Out(self.layout.word),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        depth = self.SLOTS << self._place.size
        memory = BlockMemory(width=self._entry.size, depth=depth, dense=True)
        m.submodules.blocks = memory
        self._write_blocks(m, memory)
        self._read_numbers(m, memory)
        return m

    def _write_blocks(self, m: Module, memory: BlockMemory) -> None:
        schedule = self._schedule
        places = {turn: block for block, turn in schedule.vector_turns.items()}
        places |= {schedule.matrix_turns[k, k]: (schedule.pairs, k) for k in range(schedule.pairs)}
        since = delay_pulse(m, self.leaves, schedule.period)
        selects = [since[turn + 1] for turn in places]
        addresses = (self._place.const({"row": p, "column": q}) for p, q in places.values())
        slot = Signal(range(self.SLOTS), init=self.SLOTS - 1)
        write = Signal.like(memory.write, reset_less=True)
        m.d.sync += [
            slot.eq(slot + self.leaves),
            write.address.eq(Cat(onehot_mux(selects, addresses), slot)),
            write.value.eq(Cat(self.block, self.flags)),
            write.valid.eq(Cat(selects).any()),
        ]
        m.d.comb += [memory.write.eq(write), self.solved.eq(since[len(schedule.matrix_turns)])]

    def _read_numbers(self, m: Module, memory: BlockMemory) -> None:
        schedule = self._schedule
        line = Cat(self.address.place.line, C(0, 2))
        is_value = ~line.any()
        column = self.address.place.column + schedule.padding
        row = line[1:] + (schedule.padding - 1)
        read = Signal(struct(place=self._place, slot=range(self.SLOTS)), reset_less=True)
        inner = Signal(struct(row=1, column=1, part=1), reset_less=True)
        m.d.sync += [
            read.place.column.eq(column[1:]),
            read.place.row.eq(Mux(is_value, schedule.pairs, row[1:])),
            read.slot.eq(self.address.slot),
            inner.eq(Cat(Mux(is_value, column[0], row[0]), column[0], line[0])),
        ]
        *_, early, late = add_delays(m, inner, BlockMemory.latency + 1, reset_less=True)
        entry = self._entry(memory.value)
        half = Signal.like(entry.block[0], reset_less=True)
        number = Signal.like(half[0][0], reset_less=True)
        word = Signal.like(self.word, reset_less=True)
        parts = (Mux(late.part, im, re) for re, im in (half[1], half[0]))
        flags = add_delays(m, entry.flags, 2, reset_less=True)[-1]
        m.d.sync += [
            half.eq(Mux(early.row, entry.block[1], entry.block[0])),
            number.eq(Mux(late.column, *parts)),
            word.number.eq(number - schedule.shapes.bias),
            Cat(word.saturated, word.unconverged).eq(flags),
        ]
        m.d.comb += [memory.address.eq(read), self.word.eq(word)]
