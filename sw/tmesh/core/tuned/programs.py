"""A small vector machine that runs one branch-free program on each row of a batch.

The eigensolver is such a program: some hundred CORDIC operations whose order never depends on the
data. A `ProgramRecorder` writes the operations down once, and `VectorProgram.run` interprets them
on 32 rows at a time. Interpreting costs little at that width, and one short kernel serves all
solvers.

All words are int32 and wrap around. A *mask* is a word that is −1 for true and 0 for false.
"""

import dataclasses
import itertools
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.cordic import GUARD, HALF, CordicFormat
from tmesh.core.numeric import IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.core.tuned.lanes import INTEGERS, Lanes, copy_aligned, load, store
from tmesh.support.compiled import compiled, inlined

Int32Array = npt.NDArray[np.int32]

# The operations. STEER finds the directions of an angle's iterations, for all following ROTATEs.
ROTATE, VECTOR, STEER, ADD, SUBTRACT, MULTIPLY, AND, OR, XOR, LEFT, RIGHT = range(11)
LOOK_UP, READ, WRITE = range(11, 14)

# The first registers hold the masks that steer the CORDIC. A vector that would turn over 90° is
# first replaced by its OPPOSITE. Every iteration then turns up: to turn down, y is complemented
# before and after it. Rounding half up commutes with that, so the bits are those of `cordic`.
# The first iteration turns DOWN or not, and register i marks a change of direction at iteration i.
OPPOSITE, DOWN, LAST_DOWN, FIRST_FREE = 0, 19, 20, 21

#: Half of 2ⁱ. Loading it into all lanes is cheaper than computing it.
_HALVES = (1 << np.arange(DOWN, dtype=np.int32)) >> 1


@dataclasses.dataclass(frozen=True, eq=False)
class ProgramWord:
    """A value of a program that is being recorded. Its operators record further instructions."""

    recorder: "ProgramRecorder"

    def __add__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(ADD, self, other)

    def __sub__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(SUBTRACT, self, other)

    def __mul__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(MULTIPLY, self, other)

    def __and__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(AND, self, other)

    def __or__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(OR, self, other)

    def __xor__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(XOR, self, other)

    def __lshift__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(LEFT, self, other)

    def __rshift__(self, other: "ProgramWord | int") -> "ProgramWord":
        return self.recorder.apply(RIGHT, self, other)

    def __invert__(self) -> "ProgramWord":
        return self ^ -1

    def is_below(self, other: "ProgramWord | int") -> "ProgramWord":
        """Return the mask of ``self < other``. Their difference must fit a word."""
        return (self - other) >> 31

    def choose(self, if_true: "ProgramWord | int", if_false: "ProgramWord") -> "ProgramWord":
        """Select one of two words by this mask."""
        return if_false ^ ((if_false ^ if_true) & self)


class ProgramRecorder:
    """Collects the instructions of a program whose CORDIC has the format `fmt`."""

    def __init__(self, fmt: CordicFormat) -> None:
        self.format = fmt
        self._instructions: list[tuple[int, Sequence[ProgramWord], Sequence[ProgramWord], int]] = []
        self._constants: dict[int, ProgramWord] = {}
        self._known: dict[
            tuple[object, ...], list[ProgramWord]
        ] = {}  # so that nothing is computed twice
        self._tables: list[int] = []
        self._angle: ProgramWord | None = None

    def constant(self, value: int) -> ProgramWord:
        """Return a word that has the same `value` for every row."""
        return self._constants.setdefault(value, ProgramWord(self))

    def read(self, column: int) -> ProgramWord:
        """Return the number in a column of the operands."""
        return self._record(READ, 1, number=column)[0]

    def apply(self, operation: int, a: ProgramWord, b: ProgramWord | int) -> ProgramWord:
        """Return the result of an operation on two words, such as `ADD`."""
        key = (operation, a, self.constant(b) if isinstance(b, int) else b)
        if key not in self._known:
            self._known[key] = self._record(operation, 1, *key[1:])
        return self._known[key][0]

    def look_up(self, table: Sequence[int], index: ProgramWord) -> ProgramWord:
        """Return ``table[index]``. The index must lie within the table."""
        self._tables += table
        return self._record(LOOK_UP, 1, index, number=len(self._tables) - len(table))[0]

    def vector(self, x: ProgramWord, y: ProgramWord) -> tuple[ProgramWord, ProgramWord]:
        """Return the signed length and the angle of (x, y), as `cordic.vector` does."""
        length, angle = self._record(VECTOR, 2, x, y)
        self._angle = None
        return length, angle

    def rotate(
        self, x: ProgramWord, y: ProgramWord, angle: ProgramWord
    ) -> tuple[ProgramWord, ProgramWord]:
        """Rotate (x, y) as `cordic.rotate` does. Repeating the last `angle` saves a third."""
        if (x, y, angle) not in self._known:
            if angle is not self._angle:
                self._record(STEER, 0, angle)
            self._angle, self._known[x, y, angle] = angle, self._record(ROTATE, 2, x, y)
        x, y = self._known[x, y, angle]
        return x, y

    def finish(self, results: Sequence[ProgramWord]) -> "VectorProgram":
        """Return the program whose columns of output are `results`."""
        for column, word in enumerate(results):
            self._record(WRITE, 0, word, number=column)
        # Words share registers, so that all stay in the processor's first cache. Going backwards,
        # a word takes a register at its last use, and frees it at the instruction that computes it.
        registers = {word: n for n, word in enumerate(self._constants.values(), FIRST_FREE)}
        fresh, free, rows = itertools.count(FIRST_FREE + len(registers)), list[int](), []

        def assign(words: Sequence[ProgramWord]) -> list[int]:
            for word in words:
                if word not in registers:
                    registers[word] = free.pop() if free else next(fresh)
            return [*(registers[word] for word in words), 0, 0][:2]

        for operation, targets, sources, number in reversed(self._instructions):
            written = assign(targets)
            free += [registers.pop(word) for word in targets]
            rows.append([operation, *written, *assign(sources), number])
        words = np.zeros((next(fresh), INTEGERS), dtype=np.int32)
        for value, word in self._constants.items():
            words[registers[word]] = value
        tables = np.array(self._tables, dtype=np.int32)
        angles = np.array(self.format.angles, dtype=np.int32)
        code = np.array(rows[::-1], dtype=np.uint16)
        return VectorProgram(code, words, tables, angles, 1 << self.format.angle, len(results))

    def _record(
        self, operation: int, count: int, *sources: ProgramWord, number: int = 0
    ) -> list[ProgramWord]:
        targets = [ProgramWord(self) for _ in range(count)]
        self._instructions.append((operation, targets, sources, number))
        return targets


@dataclasses.dataclass(frozen=True)
class VectorProgram:
    """A recorded program, with all that the kernel needs to run it."""

    code: npt.NDArray[np.uint16]  #: (n, 6): operation, two targets, two sources and a number
    words: Int32Array  #: the registers at the start, which hold the constants
    tables: Int32Array
    angles: Int32Array
    half_turn: int
    results: int

    def run(self, operands: IntArray) -> IntArray:
        """Run the program on each row of `operands` (m, k), and return the results (m, results)."""
        results = np.empty((len(operands), self.results), dtype=np.int64)
        operands, words = to_plain(operands), copy_aligned(self.words)
        _run(self.code, operands, results, words, self.tables, self.angles, self.half_turn)
        return results


@compiled
def _run(
    code: npt.NDArray[np.uint16],
    operands: IntArray,
    results: IntArray,
    words: Int32Array,
    tables: Int32Array,
    angles: Int32Array,
    half_turn: int,
) -> None:
    """Run `code` on all rows of `operands`. Each lane of the registers `words` serves one row."""
    iterations = len(angles)
    for start in range(0, len(operands), INTEGERS):
        # `min` would take long to compile.
        stop = start + INTEGERS if start + INTEGERS < len(operands) else len(operands)
        for step in range(len(code)):
            operation, target, source = code[step, 0], code[step, 1], code[step, 3]
            x, y = load(words, source), load(words, code[step, 4])
            if operation == ROTATE:
                opposite, down = load(words, OPPOSITE), load(words, DOWN)
                x, y = x ^ opposite, y ^ opposite ^ down
                x, y = x - y + down, y + x  # iteration 0 does not round, so it needs −y, not ~y
                for i in range(1, iterations):
                    y, half = y ^ load(words, i), _HALVES[i]
                    x, y = x - ((y + half) >> i), y + ((x + half) >> i)
                store(words, code[step, 2], _undo_gain(y ^ load(words, LAST_DOWN)))
                x = _undo_gain(x)
            elif operation == VECTOR:
                opposite, down = x >> 31, ((x ^ y) >> 31) ^ -1
                x, y = x ^ opposite, y ^ opposite ^ down
                x, y = x - y + down, y + x
                for i in range(1, iterations):
                    change, half = (y >> 31) ^ -1, _HALVES[i]
                    store(words, i, change)
                    y = y ^ change
                    x, y = x - ((y + half) >> i), y + ((x + half) >> i)
                # The angle has its own loop, as one loop would need too many SIMD registers.
                x, y = _undo_gain(x) ^ opposite, down - angles[0]
                for i in range(1, iterations):
                    change = load(words, i)
                    y, down = (y ^ change) - angles[i], down ^ change
                store(words, code[step, 2], y ^ down)
            elif operation == STEER:
                x = x + (half_turn >> 1)
                store(words, OPPOSITE, (0 - (x & half_turn)) >> 31)
                x = (x & (half_turn - 1)) - (half_turn >> 1)
                down = x >> 31
                store(words, DOWN, down)
                x = x ^ down
                for i in range(1, iterations):
                    x = x - angles[i - 1]
                    store(words, i, x >> 31)
                    x, down = x ^ (x >> 31), down ^ (x >> 31)
                target, x = LAST_DOWN, down
            elif operation == ADD:
                x = x + y
            elif operation == SUBTRACT:
                x = x - y
            elif operation == MULTIPLY:
                x = x * y
            elif operation == AND:
                x = x & y
            elif operation == OR:
                x = x | y
            elif operation == XOR:
                x = x ^ y
            elif operation == LEFT:
                x = x << y
            elif operation == RIGHT:
                x = x >> y
            else:
                number = code[step, 5]
                for lane in range(stop - start):
                    if operation == LOOK_UP:
                        words[target, lane] = tables[number + words[source, lane]]
                    elif operation == READ:
                        words[target, lane] = operands[start + lane, number]
                    else:
                        results[start + lane, number] = words[source, lane]
                continue
            store(words, target, x)


@inlined
def _undo_gain(x: Lanes) -> Lanes:
    """Multiply by `CordicFormat.compensation`, which is the same for all formats of a core."""
    x = x << GUARD
    added = (x >> 1) + (x >> 3) + (x >> 16)
    subtracted = (x >> 6) + (x >> 9) + (x >> 13) + (x >> 14) + (x >> 20)
    return (added - subtracted + HALF) >> GUARD
