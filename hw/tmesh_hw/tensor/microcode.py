"""The microcode of the eigensolver, and the sequencer that plays it to all lanes."""

import functools
import itertools
from typing import Any

from amaranth import Array, Module, Mux, Signal
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, PACKED
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.blocks.cordic import count_stages
from tmesh_hw.eigen.operations import OperationList
from tmesh_hw.eigen.program import Program, Row, size_banks
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays

#: What the solver computes. As a number, it selects the program.
TASK = struct(small=1, vectors=1)

#: The numbers of a result: four for the eigenvalues, and four for each quad of the eigenvectors.
PLACES = 32

#: The fields of `Program.assemble_rows` that only steer the registers of the robots' solver.
_UNUSED = ("store_value", "store_entry", "column", "part", "loaded")


class Microcode:
    """The `programs` of a solver as rows of control bits, for a CORDIC in the format `fmt`.

    Attributes
    ----------
    programs: the schedule of each `TASK`. depths: the words of each bank.
    rows: the rows of all programs, one after the other. layout: the layout of a row.
    """

    def __init__(self, programs: list[Program], fmt: CordicFormat) -> None:
        self.programs, self.format = programs, fmt
        self.depths = size_banks(self.programs)
        self.rows = [row for program in self.programs for row in self._assemble_rows(program)]
        widths: dict[str, int] = {}
        for field, value in sorted(itertools.chain(*(row.items() for row in self.rows))):
            if value:
                widths[field] = value.bit_length()
        offsets = [field for field in widths if field.endswith("offset")]
        bits = (max(self.depths.values()) - 1).bit_length()
        self.layout = data.StructLayout(widths | dict.fromkeys(offsets, bits))

    def _assemble_rows(self, program: Program) -> list[Row]:
        """Return the rows of `program`, with the fields that start a pass and move its data."""
        rows = [
            {field: value for field, value in row.items() if field not in _UNUSED}
            for row in program.assemble_rows(self.depths)
        ]
        rows[-2]["admit"] = rows[-1]["wrap"] = 1
        return self._add_transfers(program, rows)

    def _add_transfers(self, program: Program, rows: list[Row]) -> list[Row]:
        """Add the fields that load quads and store results, as a `JacobiLane` needs them."""
        for tick in range(-1, sum(source == "input" for source, _ in program.written) - 1, 4):
            rows[tick]["take"] = 1
        values = itertools.count()
        for tick, operation in program.issues:
            row = rows[tick % program.interval]
            if operation.unit == "value":
                row |= {"store": 1, "place": (column := next(values)), "value": 1 << column}
            elif operation.unit == "entry":
                column, part = program.parts[operation.operands["a"]]
                assert part != 1, "the first row of the eigenvectors is real"
                row |= {"store": 1, "place": 4 * max(part, 1) + column}
        return rows


@functools.cache
def compile_microcode() -> Microcode:
    """Return the microcode of the engine's four tasks, which takes a second to schedule."""
    fmt = CordicFormat(FRACTION)
    programs = [
        Program(OperationList(n, vectors, PACKED[n]), count_stages(fmt), registered=True)
        for vectors, n in itertools.product((False, True), (4, 2))
    ]
    return Microcode(programs, fmt)


class JacobiSequencer(wiring.Component):
    """Plays the program of `task` in a loop, while `runs` is high.

    A new matrix can enter each lane in every pass. All addresses advance by one with each pass, so
    that the matrices in flight do not overwrite each other. The `microcode` is the engine's by
    default.

    Members
    -------
    task: it may change only while `runs` is low, and `latency` cycles before that rises
    o: ``{row, task, runs}``: the control bits of this cycle. Each field ``…_offset`` of `row` has
       become an address, and comes a cycle later than `Program.assemble_rows` has it.
    """

    latency = BlockMemory.latency + 2

    def __init__(self, microcode: Microcode | None = None) -> None:
        self._microcode = microcode or compile_microcode()
        control = struct(row=self._microcode.layout, task=TASK, runs=1)
        super().__init__({"task": In(TASK), "runs": In(1), "o": Out(control)})

    def elaborate(self, platform: Any) -> Module:
        m, microcode, layout = Module(), self._microcode, self._microcode.layout
        table = [
            layout.const({field: value for field, value in row.items() if value}).as_bits()
            for row in microcode.rows
        ]
        m.submodules.rom = rom = BlockMemory(
            width=layout.size, depth=len(table), table=table, dense=True
        )
        starts = [0, *itertools.accumulate(program.interval for program in microcode.programs)]
        first = Signal.like(rom.address, reset_less=True)
        penultimate = Signal.like(rom.address, reset_less=True)
        address = Signal.like(rom.address, reset_less=True)
        task = self.task.as_value()
        is_last = Signal()
        m.d.sync += [
            first.eq(Array(starts[:-1])[task]),
            penultimate.eq(Array(start - 2 for start in starts[1:])[task]),
            is_last.eq(address == penultimate),
            address.eq(Mux(is_last | ~self.runs, first, address + 1)),
        ]
        m.d.comb += rom.address.eq(address)

        row = add_delays(m, data.View(layout, rom.value), 1, reset_less=True)[-1]
        control = Signal.like(self.o, reset_less=True)
        passes = Signal(range(max(microcode.depths.values())))
        m.d.sync += [
            passes.eq(passes + (row.wrap & control.runs)),
            control.row.eq(row),
            control.task.eq(self.task),
            control.runs.eq(add_delays(m, self.runs, self.latency - 1)[-1]),
        ]
        for field in (field for field in layout.members if field.endswith("offset")):
            absolute = Signal.like(passes, name=field, reset_less=True)
            m.d.sync += [absolute.eq(row[field] + passes), control.row[field].eq(absolute)]
        m.d.comb += self.o.eq(control)
        return m
