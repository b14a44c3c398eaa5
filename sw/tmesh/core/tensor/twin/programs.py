"""Branch-free programs, which `tmesh.core.tensor.twin.vector_machine` runs on each row of a batch.

The eigensolver is such a program: some hundred CORDIC operations whose order never depends on the
data. A `ProgramRecorder` writes the operations down once.

All words are int32 and wrap around. A *mask* is a word that is −1 for true and 0 for false.
"""

import dataclasses
import functools
import itertools
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import Int32Array, allocate_aligned
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.core.tensor.twin import vector_machine as machine
from tmesh.support.threads import spread_rows

#: The rows that a thread takes at a time. A call with fewer keeps the GIL.
ROWS_PER_JOB = 1 << 12


#: Up to so many rows, narrow registers end a program sooner than wide ones.
FEW_ROWS = 16


@dataclasses.dataclass(frozen=True, eq=False)
class ProgramWord:
    """A value of a program that is being recorded. Its operators record further instructions."""

    recorder: "ProgramRecorder"

    def __add__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.ADD, self, other)

    def __sub__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.SUBTRACT, self, other)

    def __mul__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.MULTIPLY, self, other)

    def __and__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.AND, self, other)

    def __or__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.OR, self, other)

    def __xor__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.XOR, self, other)

    def __lshift__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.LEFT, self, other)

    def __rshift__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(machine.RIGHT, self, other)

    def __invert__(self) -> "ProgramWord":
        return self ^ -1

    def is_below(self, other: "ProgramWord | int") -> "ProgramWord":
        """Return the mask of ``self < other``. Their difference must fit a word."""
        return (self - other) >> 31

    def choose(self, if_true: "ProgramWord | int", if_false: "ProgramWord") -> "ProgramWord":
        """Select one of two words by this mask."""
        return if_false ^ ((if_false ^ if_true) & self)


class _Instruction(NamedTuple):
    operation: int
    targets: tuple[ProgramWord, ...]
    sources: tuple[ProgramWord, ...]  #: a ROTATE has its angle as the third
    numbers: tuple[int, ...] = ()

    @property
    def kind(self) -> object:
        """The operation, or the angle of a ROTATE. Rotations by one angle share a STEER."""
        return self.sources[2] if self.operation == machine.ROTATE else self.operation


class ProgramRecorder:
    """Collects the instructions of a program whose CORDIC has the format `fmt`."""

    def __init__(self, fmt: CordicFormat) -> None:
        self.format = fmt
        self._instructions: dict[object, _Instruction] = {}  # so that nothing is computed twice
        self._tables = [2 * angle for angle in fmt.angles]

    def constant(self, value: int) -> ProgramWord:
        """Return a word that has the same `value` for every row."""
        return self._record(machine.CONSTANT, 1, (), value)[0]

    def read(self, column: int) -> ProgramWord:
        """Return the number in a column of the operands."""
        return self._record(machine.READ, 1, (), column)[0]

    def apply(self, operation: int, a: ProgramWord, b: ProgramWord | int) -> ProgramWord:
        """Return the result of an operation on two words, such as `ADD`."""
        return self._record(operation, 1, (a, self.constant(b) if isinstance(b, int) else b))[0]

    def swap(self, a: ProgramWord, b: ProgramWord, mask: ProgramWord) -> tuple[ProgramWord, ...]:
        """Return (b, a) where `mask` is true, and (a, b) elsewhere."""
        return self._record(machine.SWAP, 2, (a, b, mask))

    def raise_peak(self, peak: ProgramWord, word: ProgramWord, offset: int) -> ProgramWord:
        """Return the greater of `peak` and `word` + `offset`, as unsigned numbers."""
        return self._record(machine.PEAK, 1, (peak, word), offset)[0]

    def round_even(self, word: ProgramWord, bits: int) -> ProgramWord:
        """Round ``word / 2**bits`` as `numeric.round_shift` does."""
        return self._record(machine.ROUND, 1, (word, self.constant((1 << bits - 1) - 1)), bits)[0]

    def look_up(self, table: Sequence[int], index: ProgramWord) -> ProgramWord:
        """Return ``table[index]``. The index must lie within the table."""
        self._tables += table
        return self._record(machine.LOOK_UP, 1, (index,), len(self._tables) - len(table))[0]

    def vector(self, x: ProgramWord, y: ProgramWord) -> tuple[ProgramWord, ProgramWord]:
        """Return the signed length and the angle of (x, y), as `cordic.vector` does."""
        length, angle = self._record(machine.VECTOR, 2, (x, y))
        return length, angle

    def rotate(
        self, x: ProgramWord, y: ProgramWord, angle: ProgramWord
    ) -> tuple[ProgramWord, ProgramWord]:
        """Rotate (x, y) as `cordic.rotate` does."""
        x, y = self._record(machine.ROTATE, 2, (x, y, angle))
        return x, y

    def finish(self, *results: Sequence[ProgramWord]) -> "VectorProgram":
        """Return the program with a table for each of `results`, which list pairs of columns."""
        widths = tuple(map(len, results))
        for n, words in enumerate(results):
            for k in range(0, len(words), 2):
                pair = words[k], words[k + 1]
                self._record(machine.WRITE, 0, pair, k, widths[n], sum(widths[:n]))
        # Words share registers, so that all stay in the processor's first cache. Going backwards,
        # a word takes a register at its last use, and frees it at the instruction that computes it.
        registers: dict[ProgramWord, int] = {}
        fresh, free, rows = itertools.count(machine.FIRST_FREE), list[int](), []

        def assign(words: Sequence[ProgramWord]) -> list[int]:
            for word in words:
                if word not in registers:
                    registers[word] = free.pop() if free else next(fresh)
            return [registers[word] for word in words] + [0] * (2 - len(words))

        for operation, targets, sources, numbers in reversed([*self._group_instructions()]):
            written = assign(targets)
            free += [registers.pop(word) for word in targets]
            row = [operation, *written, *assign(sources), *numbers]
            rows.append(row + [0] * (machine.FIELDS - len(row)))
        code, tables = np.array(rows[::-1], np.int32), np.array(self._tables, np.int32)
        return VectorProgram(code, tables, self.format.f, next(fresh), widths)

    def _group_instructions(self) -> Iterator[_Instruction]:
        """Yield the instructions in runs of one `kind`, whose branches the processor predicts."""
        waiting, known = defaultdict(list), set[ProgramWord]()
        for each in self._instructions.values():
            waiting[each.kind].append(each)
        for first in self._instructions.values():
            if waiting[first.kind][:1] != [first]:
                continue
            if first.operation == machine.ROTATE:
                yield _Instruction(machine.STEER, (), first.sources[2:])
            for each in waiting.pop(first.kind):
                if known.issuperset(each.sources):
                    known.update(each.targets)
                    yield each
                else:
                    waiting[each.kind].append(each)

    def _record(
        self, operation: int, count: int, sources: tuple[ProgramWord, ...], *numbers: int
    ) -> tuple[ProgramWord, ...]:
        targets = tuple(ProgramWord(self) for _ in range(count))
        new = _Instruction(operation, targets, sources, numbers)
        return self._instructions.setdefault((operation, sources, numbers), new).targets


@dataclasses.dataclass(frozen=True)
class VectorProgram:
    """A recorded program, with all that the kernel needs to run it."""

    code: Int32Array  #: (n, `FIELDS`)
    tables: Int32Array  #: the CORDIC's doubled angles, and then the tables of each LOOK_UP
    f: int
    registers: int
    widths: tuple[int, ...]  #: the columns of each table of results

    def run(self, operands: IntArray, lsb: float = 0.0) -> list[npt.NDArray[Any]]:
        """Run the program on each row of `operands` (m, k), and return the tables of results.

        These hold int64, or with an `lsb` their products with it.
        """
        solve, tables = self.bind(np.ascontiguousarray(operands, np.int64), lsb, few=0)
        solve()
        return tables

    def bind(
        self, operands: IntArray, lsb: float, few: int = FEW_ROWS
    ) -> tuple[Callable[[], int], list[npt.NDArray[Any]]]:
        """Return a call that does the work of `run`, and the tables that it overwrites."""
        count = len(operands)
        lanes = machine.FEW_LANES if 0 < count <= few else machine.count_lanes()
        work, tables = self._allocate_results(operands, lanes, lsb)
        if 0 < count <= few:
            memory = allocate_aligned((self.registers, lanes), np.int32)
            return machine.interpret_few.bind(0, count, memory, *work), tables

        def run_piece(start: int, stop: int) -> int:
            memory = allocate_aligned((self.registers, lanes), np.int32)
            return machine.interpret(start, stop, memory, *work, is_long=count >= ROWS_PER_JOB)

        return functools.partial(spread_rows, run_piece, 0, count, ROWS_PER_JOB), tables

    def _allocate_results(
        self, operands: IntArray, lanes: int, lsb: float
    ) -> tuple[tuple[Any, ...], list[npt.NDArray[Any]]]:
        """Return the kernel's last arguments, and the tables of results among them."""
        count, columns = operands.shape
        rows = count + -count % lanes
        results = np.empty(rows * sum(self.widths), np.int64)
        work = self.code.size, self.code, self.tables, self.f, columns, operands, rows, results, lsb
        starts = itertools.accumulate(self.widths, initial=0)
        kind = np.float64 if lsb else np.int64
        return work, [
            np.ndarray((count, width), kind, results, results.itemsize * rows * start)
            for start, width in zip(starts, self.widths, strict=False)
        ]
