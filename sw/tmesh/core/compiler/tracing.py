"""Turns a formula for one row of a batch into loops that compute a vector of rows at a time.

A formula is plain Python on numbers, with NumPy's ufuncs and no branch on their values. It runs
once, while its kernel is compiled. Its numbers are then `TracedLanes`, whose operators emit
vector instructions. So its loops and lists cost nothing, and LLVM drops each unused result.

A processor may fuse a product with a sum, so every product that reaches a result must be exact.
"""

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import (
    FLOAT,
    INT32,
    INT64,
    EmittedKernel,
    Routine,
    Symbol,
    emit_broadcast,
    make_constant,
)
from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.numeric import IntArray
from tmesh.support.threads import spread_rows

#: A float or a truth value for each row: `TracedLanes`, or one number for all rows.
Real = Any

#: The rows that pass a stage before the next stage begins. Their numbers fit the first cache.
BLOCK = 32

#: The rows of a group, whose numbers lie side by side. Each width of a vector divides it.
GROUP = 8

#: The rows that a thread takes at a time. A call with fewer keeps the GIL.
ROWS_PER_JOB = 1 << 14

#: The numbers in a line of the processor's cache.
_LINE = 8

#: Adding a small integer to this float adds it to its bits. AVX2 has no instruction to convert.
_BIAS = 1.5 * 2.0**52

_ARITHMETIC = {np.add: "fadd", np.subtract: "fsub", np.multiply: "fmul", np.divide: "fdiv"}
_LOGIC = {np.bitwise_and: "and_", np.bitwise_or: "or_", np.invert: "not_"}
_FUNCTIONS = {np.absolute: "fabs"} | {f: f.__name__ for f in (np.rint, np.floor, np.sqrt, np.log)}
_ORDERS = {np.less: "<", np.less_equal: "<=", np.greater: ">", np.greater_equal: ">="}
_CHOICES = {np.minimum: "<", np.maximum: ">"}


def for_each_row(formula: Callable[..., Real], *, halts: bool = False) -> "RowKernel":
    """Return a kernel that runs `formula` on all rows of tables, and counts its true results.

    The formula gets `TracedLanes` for a float, a `Symbol` for an int, and a `BatchRow` for an
    array. If it returns a tuple, each further count lies `COUNT_BITS` higher in the result.

    By default the kernel visits the rows of its last argument once. With `spans` (levels, 2), it
    visits these ranges of rows in turn, for each of `repeats`. Threads may share a span.
    """
    return RowKernel(formula, halts=halts)


class RowKernel:
    """The kernel that `for_each_row` describes. If it `is_light`, a thread takes more rows."""

    def __init__(
        self, formula: Callable[..., Real], *, halts: bool = False, is_light: bool = False
    ) -> None:
        self._is_light = is_light

        @functools.wraps(formula)
        def emit(code: Routine, *symbols: Symbol) -> Symbol:
            return emit_rows(code, formula, symbols, halts=halts)

        self._kernel = EmittedKernel(emit)

    def bind(
        self, rows: int, numbers: Sequence[float], examples: Sequence[Any]
    ) -> Callable[..., int]:
        """Return a quick call that visits so many `rows` once, and passes `numbers` first.

        It takes the other arguments, and reads each array as if it had the type of its example.
        """
        spans = np.array([[0, rows]])
        return self._bind_loops(rows, spans, range(1), numbers, examples)

    def __call__(
        self, *arguments: Any, spans: IntArray | None = None, repeats: range = range(1)
    ) -> int:
        rows = len(arguments[-1])
        spans = np.array([[0, rows]]) if spans is None else spans
        return self._bind_loops(rows, spans, repeats, (), arguments)(*arguments)

    def _bind_loops(
        self,
        rows: int,
        spans: IntArray,
        repeats: range,
        numbers: Sequence[float],
        examples: Sequence[Any],
    ) -> Callable[..., int]:
        fixed = repeats.start, repeats.stop, len(spans), spans, *numbers
        size = ROWS_PER_JOB * (8 if self._is_light else 1)
        is_long = rows * len(repeats) >= size
        kernel = self._kernel.find_function((*fixed, *examples), is_long=is_long)
        if rows < size * len(spans):
            return functools.partial(kernel, *fixed)

        def run_in_threads(*arguments: Any) -> int:
            def run_piece(repeat: int, *span: int) -> int:
                return kernel(repeat, repeat + 1, 1, np.array([span]), *numbers, *arguments)

            return sum(
                spread_rows(functools.partial(run_piece, repeat), start, stop, size)
                for repeat in repeats
                for start, stop in spans.tolist()
            )

        return run_in_threads


def emit_rows(
    code: Routine, formula: Callable[..., Real], symbols: Sequence[Symbol], *, halts: bool
) -> Symbol:
    """Emit the loops of `for_each_row` within a kernel, and return their count of true results.

    `symbols` are the first and the end of the repeats, the number of spans, the spans, and then the
    formula's arguments. If it `halts`, the kernel returns at a true result.
    """
    total = code.allocate(INT64)
    total[0] = 0
    with _Loops(code, *symbols[:4]) as loops:
        results = formula(*map(loops.trace, symbols[4:]))
        if flags := results if isinstance(results, tuple) else [results]:
            is_flagged = loops.find_any(functools.reduce(np.bitwise_or, flags))
            with code.builder.if_then(is_flagged.value, likely=False):
                for n, flag in enumerate(flags):
                    total[0] += loops.count_true(flag) << COUNT_BITS * n
                if halts:
                    code.return_if(total[0])
    return total[0]


def emit_pass(
    code: Routine, formula: Callable[..., Real], rows: Symbol | int, *arguments: Symbol
) -> Symbol:
    """Emit `formula` for so many `rows`, once. Return its count of true results."""
    span = code.allocate(INT64, 2)
    span[0] = 0
    span[1] = rows
    zero, one = (Symbol(code, INT64(n)) for n in (0, 1))
    return emit_rows(code, formula, [zero, one, one, span, *arguments], halts=False)


def until_true(formula: Callable[..., Real]) -> Callable[..., int]:
    """Return a kernel like that of `for_each_row`, which may stop at its first true result."""
    return for_each_row(formula, halts=True)


def end_stage(result: Real) -> None:
    """End the loop that has computed `result`, and go on in a new one. This changes no bit.

    A processor overlaps the turns of a short loop. In a long one, it would wait for each division.
    """
    if isinstance(result, TracedLanes):
        result.loops.begin_stage()


def branch_if_any(condition: Real, rare: Callable[[], Real], usual: Callable[[], None]) -> Real:
    """Run `rare` on each vector in which any lane meets the `condition`, and `usual` on the others.

    Both store their own results, and end no stage. Returns the flags of `rare`, or false.
    """

    def run_usual() -> list[Real]:
        usual()
        return [condition.loops.wrap(condition.vector.type(None))]

    return choose_if_any(condition, lambda: [rare()], run_usual)[0]


def choose_if_any(
    condition: Real, rare: Callable[[], list[Real]], usual: Callable[[], list[Real]]
) -> list[Real]:
    """Return the results of `rare` where `branch_if_any` would run it, or those of `usual`."""
    loops = condition.loops
    builder, outcomes = loops.builder, []
    with builder.if_else(loops.find_any(condition).value, likely=False) as branches:
        for branch, compute in zip(branches, (rare, usual), strict=True):
            with branch:
                outcomes.append(([loops.fetch(x) for x in compute()], builder.block))
            loops.forget_fetched()
    merged = [builder.phi(vector.type) for vector in outcomes[0][0]]
    for vectors, block in outcomes:
        for phi, vector in zip(merged, vectors, strict=True):
            phi.add_incoming(vector, block)
    # A later stage stores a vector directly behind its instruction, which must not be a phi.
    return [loops.wrap(builder.select(ir.IntType(1)(1), phi, phi)) for phi in merged]


def map_block(emit: Callable[[list[Symbol]], list[Symbol]], numbers: Sequence[Real]) -> list[Real]:
    """Let `emit` turn whole `numbers` into others, as vectors of int32 that hold a whole block.

    This ends the stage.
    """
    loops = numbers[0].loops
    code, block = loops.code, ir.VectorType(INT32, BLOCK)
    narrow = ir.VectorType(INT32, loops.lanes)

    def locate(memory: Symbol) -> Symbol:
        return memory.view(INT32).skip(loops.stage).view(narrow)

    operands = [code.allocate(block) for _ in numbers]
    for memory, number in zip(operands, numbers, strict=True):
        integers = loops.emit_integers(loops.fetch(number))
        locate(memory)[0] = Symbol(code, code.builder.trunc(integers, narrow))
    loops.end_stage()
    results = []
    for word in emit([memory[0] for memory in operands]):
        results.append(code.allocate(block))
        results[-1][0] = word
    loops.begin_stage()
    return [loops.wrap(code.builder.sitofp(locate(x)[0].value, loops.floats)) for x in results]


def round_small(x: Real) -> Real:
    """Round numbers below 2⁵¹ as ``np.rint`` does. On x86, two sums are faster than that."""
    return np.rint(x) if x.loops.code.processor.is_arm else x + _BIAS - _BIAS


class TracedLanes(np.lib.mixins.NDArrayOperatorsMixin):
    """A vector of floats or truth values. It has no `stage` if it is the same for all rows."""

    def __init__(self, loops: "_Loops", vector: Any, stage: Any = None) -> None:
        self.loops, self.vector, self.stage = loops, vector, stage
        self.saved: Any = None  #: the memory from which later stages load it

    def __array_ufunc__(self, ufunc: Any, method: str, *operands: Real, **_: Any) -> "TracedLanes":
        loops = self.loops
        if ufunc is np.negative and self.stage:  # the product that uses it can negate for free
            return _CheapLanes(loops, lambda: loops.builder.fneg(loops.fetch(self)))
        vectors = list(map(loops.fetch, operands))
        if any(getattr(operand, "stage", None) for operand in operands):
            return loops.wrap(loops.emit_ufunc(ufunc, vectors))
        with loops.builder.goto_block(loops.prologue):
            return TracedLanes(loops, loops.emit_ufunc(ufunc, vectors))


class _CheapLanes(TracedLanes):
    """A vector that each stage obtains from `emit`, so that none needs to save it."""

    def __init__(self, loops: "_Loops", emit: Callable[[], Any]) -> None:
        super().__init__(loops, None, stage=True)
        self.emit = emit


class _Loops(contextlib.ExitStack):
    """Emits loops over repeats, spans and blocks, with a loop over vectors for each stage."""

    def __init__(self, code: Routine, *bounds: Symbol) -> None:
        super().__init__()
        first_repeat, end_repeat, levels, spans = bounds
        self.code, self.builder, self.prologue = code, code.builder, code.builder.block
        self.lanes = 8 if code.processor.has("avx512f") else 4
        self.floats, self.words = (ir.VectorType(kind, self.lanes) for kind in (FLOAT, INT64))
        self.repeat = self.enter_context(code.loop(first_repeat, end_repeat))
        span = spans.skip(self.enter_context(code.loop(0, levels)) * 2)
        self.stop = span[1]
        self._first = self.enter_context(code.loop(span[0], self.stop, BLOCK))
        self._rows = code.minimum(self.stop - self._first, BLOCK)
        self._outer, self._inner = (self.enter_context(contextlib.ExitStack()) for _ in range(2))
        self.begin_stage()

    def end_stage(self) -> None:
        self._inner.close()

    def begin_stage(self) -> None:
        self.end_stage()
        self.stage = self._inner.enter_context(self.code.loop(0, self._rows, self.lanes))
        self.row = self._first + self.stage
        self.forget_fetched()

    def forget_fetched(self) -> None:
        """Forget the vectors of `fetch`, since the next instructions may not follow theirs."""
        self._fetched: dict[int, tuple[TracedLanes, Any]] = {}

    def repeat_rest(self, count: Symbol) -> Symbol:
        """Run the rest of the formula `count` times for each block, and return the counter."""
        self.end_stage()
        counter = self._outer.enter_context(self.code.loop(0, count))
        self.begin_stage()
        return counter

    def trace(self, argument: Symbol) -> Any:
        """Convert a kernel's `argument` to that of its formula."""
        if argument.value.type != FLOAT:
            return BatchRow(self, argument) if argument.ndim else argument
        with self.builder.goto_block(self.prologue):
            return TracedLanes(self, self.code.convert(argument, self.floats))

    def find_any(self, x: Real) -> Symbol:
        """Return the condition that `x` is true in any lane, also beyond the span."""
        bits = self.builder.bitcast(self.fetch(x), ir.IntType(self.lanes))
        return Symbol(self.code, self.builder.icmp_unsigned("!=", bits, bits.type(0)))

    def count_true(self, x: Real) -> Symbol:
        """Count the lanes within the span in which `x` is true."""
        builder, left = self.builder, self.code.convert(self.stop - self.row, self.words)
        is_inside = builder.icmp_signed("<", self.words([*range(self.lanes)]), left)
        bits = builder.bitcast(builder.and_(self.fetch(x), is_inside), ir.IntType(self.lanes))
        return Symbol(self.code, builder.ctpop(builder.zext(bits, INT64)))

    def wrap(self, vector: Any) -> TracedLanes:
        return TracedLanes(self, vector, self.stage)

    def fetch(self, x: Real) -> Any:
        """Return the vector of `x` for use in the present stage."""
        if not isinstance(x, TracedLanes):
            return make_constant(self.floats, float(x) + 0.0)
        if x.stage is None or x.stage is self.stage:
            return x.vector
        if id(x) not in self._fetched:
            self._fetched[id(x)] = x, x.emit() if isinstance(x, _CheapLanes) else self._restore(x)
        return self._fetched[id(x)][1]

    def _restore(self, x: TracedLanes) -> Any:
        """Load `x`, and let the stage that computes it store it."""
        builder, is_float = self.builder, x.vector.type == self.floats
        kind = self.floats if is_float else self.words
        if not x.saved:
            x.saved = self.code.allocate(kind, BLOCK // self.lanes)
            with builder.goto_block(x.vector.parent):
                builder.position_after(x.vector)
                vector = x.vector if is_float else builder.sext(x.vector, kind)
                x.saved.view(FLOAT).skip(x.stage).view(kind)[0] = Symbol(self.code, vector)
        vector = x.saved.view(FLOAT).skip(self.stage).view(kind)[0].value
        return vector if is_float else builder.icmp_signed("<", vector, self.words(0))

    def emit_ufunc(self, ufunc: Any, vectors: Sequence[Any]) -> Any:
        builder = self.builder
        if ufunc in _LOGIC:
            return getattr(builder, _LOGIC[ufunc])(*vectors)
        floats = list(map(self.emit_floats, vectors))
        if ufunc in _ARITHMETIC:
            return getattr(builder, _ARITHMETIC[ufunc])(*floats, flags=["contract"])
        if ufunc in _ORDERS:
            return builder.fcmp_ordered(_ORDERS[ufunc], *floats)
        if ufunc in _CHOICES and self.code.processor.is_arm:  # NEON's fmin and fmax
            return self.code.call(f"{ufunc.__name__}.v{self.lanes}f64", *floats)
        if ufunc in _CHOICES:
            return builder.select(builder.fcmp_ordered(_CHOICES[ufunc], *floats), *floats)
        if ufunc is np.negative:
            return builder.fneg(*floats)
        if ufunc is np.spacing:  # of a positive number
            exponent = builder.and_(builder.bitcast(*floats, self.words), self.words(0x7FF << 52))
            return builder.fmul(builder.bitcast(exponent, self.floats), self.floats(2.0**-52))
        return self.code.call(f"{_FUNCTIONS[ufunc]}.v{self.lanes}f64", *floats)

    def emit_floats(self, vector: Any) -> Any:
        """Convert small integers or truth values to floats. Floats stay as they are."""
        if vector.type == self.floats:
            return vector
        builder, bias = self.builder, self.fetch(_BIAS)
        if vector.type == self.words:
            biased = builder.add(vector, builder.bitcast(bias, self.words))
            return builder.fsub(builder.bitcast(biased, self.floats), bias)
        return builder.select(vector, self.floats(1.0), self.floats(0.0))

    def emit_integers(self, floats: Any) -> Any:
        """Convert small whole numbers to int64."""
        builder, bias = self.builder, self.fetch(_BIAS)
        biased = builder.bitcast(builder.fadd(floats, bias), self.words)
        return builder.sub(biased, builder.bitcast(bias, self.words))


@dataclasses.dataclass(frozen=True)
class BatchRow:
    """A formula's row of an array of float64 or int64, which has one of three shapes.

    - A table (m, k). Lanes beyond the span repeat its last row. Numbers move in pairs, since no
      shuffle then crosses the 128-bit parts of a register.
    - A row (k,) that all share. It is only read, and work on it is done once.
    - Groups (m / `GROUP`, k, `GROUP`) of float64, which are only read, and need no transposition.

    With groups or `select`, a span must start a group, and fill its last group with its last row.
    """

    loops: _Loops
    data: Symbol
    indices: Symbol | None = None
    offset: Symbol | int = 0

    def select(self, indices: "BatchRow", offset: Symbol | int = 0) -> "BatchRow":
        """Return the table's row at `indices` (m,) plus `offset`. A span may write each once."""
        return BatchRow(self.loops, self.data, indices.data, offset)

    def read(self, count: int) -> list[Real]:
        """Return all numbers of the row as floats. Their `count` must be even."""
        loops, builder, vectors = self.loops, self.loops.builder, []
        if self.data.ndim == 3:
            loads = (functools.partial(self._load_group, count, n) for n in range(count))
            return [_CheapLanes(loops, load) for load in loads]
        if self.data.ndim == 1:
            with builder.goto_block(loops.prologue):
                numbers = [builder.load(self.data.skip(n).value) for n in range(count)]
                vectors = [emit_broadcast(builder, number, loops.lanes) for number in numbers]
                return [TracedLanes(loops, loops.emit_floats(vector)) for vector in vectors]
        rows = self._locate(count, 2)
        for n in range(count // 2):
            pairs = [row[n].value for row in rows]
            vectors += self._transpose(loops.code.join(pairs[::2]), loops.code.join(pairs[1::2]))
        return [loops.wrap(loops.emit_floats(vector)) for vector in vectors]

    def write(self, numbers: Sequence[Real]) -> None:
        """Set all numbers of the row."""
        loops, size = self.loops, 1 if len(numbers) % 2 else 2
        vectors = [loops.emit_floats(loops.fetch(number)) for number in numbers]
        if self.data.value.type.pointee == INT64:
            vectors = list(map(loops.emit_integers, vectors))
        if len(vectors) == 1 and self.indices is None:
            self._write_column(vectors[0])
        else:
            self._write_lanes(vectors, size)

    def _write_column(self, vector: Any) -> None:
        loops = self.loops
        is_whole = loops.stop - loops.row > loops.lanes - 1
        with loops.builder.if_else(is_whole.value, likely=True) as (whole, last):
            with whole:
                target = self.data.skip(loops.row + self.offset).view(vector.type)
                target[0] = Symbol(loops.code, vector)
            with last:
                self._write_lanes([vector], 1)

    def _write_lanes(self, vectors: Sequence[Any], size: int) -> None:
        code = self.loops.code
        columns = list(map(self._transpose, vectors[::size], vectors[size - 1 :: size]))
        for lane, row in enumerate(self._locate(len(vectors), size)):
            for n, pairs in enumerate(columns):  # neighbouring stores are the fastest
                source, start = pairs[lane % 2], lane - lane % 2
                row[n] = Symbol(code, code.shuffle(source, source, range(start, start + size)))

    def prefetch(self, count: int) -> None:
        """Ask the memory for the next block of a table with `count` numbers in a row."""
        loops = self.loops
        if self.data.ndim == 2:
            ahead = self.data.skip((loops.row + BLOCK) * count)
            for offset in range(0, loops.lanes * count, _LINE):
                loops.code.prefetch(ahead.skip(offset))

    def load(self, index: Symbol) -> Real:
        """Return the floats from the flat `index` on, one in each lane."""
        return self.loops.wrap(self.data.skip(index).view(self.loops.floats)[0].value)

    def store(self, index: Symbol, numbers: Real) -> None:
        """Set the floats that `load` returns."""
        loops = self.loops
        self.data.skip(index).view(loops.floats)[0] = Symbol(loops.code, loops.fetch(numbers))

    def _load_group(self, width: int, column: int) -> Any:
        row = self.loops.row
        start = row * width
        if self.loops.lanes < GROUP:
            start -= (row & GROUP - 1) * (width - 1)
        return self.data.skip(start).skip(column * GROUP).view(self.loops.floats)[0].value

    def _locate(self, width: int, size: int) -> list[Symbol]:
        """Return each lane's row of `width` numbers, as an array of pieces of `size`."""
        loops, kind = self.loops, ir.VectorType(self.data.value.type.pointee, size)
        if self.indices is None:
            rows = [loops.code.minimum(loops.row + n, loops.stop - 1) for n in range(loops.lanes)]
        else:
            indices = self.indices.skip(loops.row)
            rows = [indices[n] for n in range(loops.lanes)]
        table = self.data.skip(self.offset * width)
        return [table.skip(row * width).view(kind) for row in rows]

    def _transpose(self, a: Any, b: Any) -> list[Any]:
        """Transpose each 2×2 block of the matrix with the rows `a` and `b`."""
        lanes = self.loops.lanes
        firsts = [n + side for n in range(0, lanes, 2) for side in (0, lanes)]
        return [self.loops.code.shuffle(a, b, [n + k for n in firsts]) for k in (0, 1)]
