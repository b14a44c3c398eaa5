"""The microcode and the lane of the eigensolver for any size and format."""

import functools
import itertools
from typing import Any

from amaranth import C, Cat, Module, Signal, Value
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.sized_jacobi import CONVERGED_BITS, JacobiForm
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.blocks.cordic import count_stages
from tmesh_hw.eigen.operations import OperationList
from tmesh_hw.eigen.program import Program, Row
from tmesh_hw.eigen.urgency import order_by_urgency
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, hold
from tmesh_hw.tensor.lane_datapath import LaneDatapath, is_saturated
from tmesh_hw.tensor.microcode import Microcode
from tmesh_hw.tensor.sorted_reader import ResultStore

#: One of this many ticks stays free, so that an urgent operation seldom waits for its unit.
_SPARE = 24

#: The weights of `order_by_urgency` to try. A schedule's length depends chaotically on its order.
_WEIGHTS = 0, 0.5


def list_upper_triangle(n: int) -> list[tuple[int, int, int]]:
    """List the row, column and part (1 is imaginary) of a matrix's n² numbers, row by row."""
    return [(i, j, part) for i in range(n) for j in range(i, n) for part in range(1 + (i < j))]


@functools.cache
def schedule_form(form: JacobiForm) -> Program:
    """Return the schedule of a lane that solves matrices of this `form`."""
    entries = list_upper_triangle(form.n)
    recording = OperationList(form.n, form.vectors, entries, form.steps, with_norm=True)
    stages = count_stages(form.format)
    orders = (order_by_urgency(recording.operations, stages, weight) for weight in _WEIGHTS)
    programs = (
        Program(recording, stages, registered=True, order=order, spare=_SPARE) for order in orders
    )
    return min(programs, key=lambda program: (program.interval, program.done))


class SizedMicrocode(Microcode):
    """The one program of a `SizedLane`, and the layout of that lane's memories.

    Attributes
    ----------
    slots: the matrices that a lane has room for, from their first number to their result's last.
    store: the layout of those results
    """

    #: The loop starts this many rows before a pass, so a lone matrix need not wait for a whole one.
    LEAD = 3

    def __init__(self, form: JacobiForm) -> None:
        self.form, program = form, schedule_form(form)
        # Besides the matrices in flight, one is being written, one waits, and one is being read.
        self.slots = 1 << (program.done // program.interval + 3).bit_length()
        self.store = ResultStore(form, self.slots, SizedLane.READ_LATENCY, start_real=True)
        super().__init__([program], form.format)

    def _add_transfers(self, program: Program, rows: list[Row]) -> list[Row]:
        values = itertools.count()
        for tick, operation in program.issues:
            if operation.unit == "norm":
                rows[tick % program.interval]["norm"] = 1
            if operation.unit == "value":
                place = {"column": next(values)}
            elif operation.unit == "entry":
                column, part = program.parts[operation.operands["a"]]
                place = {"column": column, "line": max(part, 1)}
            else:
                continue
            rows[tick % program.interval] |= {
                "store": 1,
                "place": self.store.place.const(place).as_bits(),
            }
        return rows[-self.LEAD :] + rows[: -self.LEAD]


class SizedLane(LaneDatapath):
    """A lane that keeps its k-th matrix, and then that result, in slot k modulo `microcode.slots`.

    Members
    -------
    i: pulses of ``{index, slot, number}``: a number in the order of `list_upper_triangle`
    filled: a pulse after each matrix's last number. solved: a pulse for each finished result.
    address: a place of a result, and its slot
    word: the number there and its flags, `READ_LATENCY` cycles later
    """

    READ_LATENCY = BlockMemory.latency + 2

    def __init__(self, microcode: SizedMicrocode) -> None:
        self._slots, form = microcode.slots, microcode.form
        self._place = microcode.store.place
        self._form = form
        entry = struct(index=range(form.n**2), slot=range(self._slots), number=form.f + 2)
        ports = {
            "i": In(pulses(entry)),
            "filled": In(1),
            "solved": Out(1),
            "address": In(microcode.store.address),
            "word": Out(microcode.store.word),
        }
        super().__init__(microcode, ports)

    def _load_matrices(self, m: Module, control: Any) -> tuple[Value, Value]:
        entry = self.i.payload
        m.submodules.matrices = matrices = BlockMemory(
            width=len(entry.number), depth=self._slots << len(entry.index), dense=True
        )
        write = Signal.like(matrices.write, reset_less=True, attrs={"keep": 1})
        waiting = Signal(range(self._slots + 1))
        has_matrix = Signal()
        entering = Signal()
        index = Signal.like(entry.index, reset_less=True)
        slot = Signal.like(entry.slot, init=self._slots - 1)
        enters = control.row.admit & has_matrix
        m.d.sync += [
            write.eq(Cat(entry, self.i.valid)),
            waiting.eq(waiting + self.filled - enters),
            has_matrix.eq(waiting != 0),
            slot.eq(slot + enters),
            index.eq(index + 1),
        ]
        with m.If(control.row.admit | ~control.runs):
            m.d.sync += [entering.eq(enters), index.eq(0)]
        m.d.comb += [matrices.write.eq(write), matrices.address.eq(Cat(index, slot))]
        return matrices.value, entering

    def _store_results(self, m: Module, control: Any, word: Value, entering: Value) -> None:
        leaving, ends = self._follow_results(m, control, entering)
        m.submodules.results = results = BlockMemory(
            width=self.word.shape().size, depth=self._slots << self._place.size, dense=True
        )
        slot = Signal(range(self._slots))
        write = Signal.like(results.write, reset_less=True)
        # The microcode's own field is only as wide as its largest place.
        place = Signal(self._place)
        flagged = Cat(
            word[self._form.cut_bits : -1],
            is_saturated(word, self._microcode.format),
            self._judge_norm(m, control.row, word),
        )
        m.d.sync += [
            slot.eq(slot + ends[1]),
            write.eq(Cat(place, slot, flagged, control.row.store & leaving)),
        ]
        m.d.comb += [
            place.eq(control.row.place),
            results.write.eq(write),
            results.address.eq(add_delays(m, self.address, 1, reset_less=True, keep=1)[-1]),
            self.word.eq(add_delays(m, results.value, 1, reset_less=True)[-1]),
            self.solved.eq(ends[2]),
        ]

    def _judge_norm(self, m: Module, row: Any, word: Value) -> Value:
        """Return the flag `unconverged`, from the off-diagonal norm that precedes each result."""
        if "norm" not in row.shape().members:  # one rotation solves a 2×2 matrix
            return C(0)
        excess = word[CONVERGED_BITS + self._form.guard_bits : -1]
        return hold(m, word[-1] | (excess.any() & ~excess.all()), row.norm)
