"""Turns a formula for one row of a batch into loops that compute a vector of rows at a time.

A formula is plain Python on numbers, with NumPy's ufuncs and no branch on their values. It runs
once, while Numba compiles its caller. Its numbers are then `TracedLanes`, whose operators emit
vector instructions. So its loops and lists cost nothing, and LLVM drops each unused result.

As in `tmesh.core.tuned.lanes`, every product that reaches a result must be exact in float64.
"""

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba import extending, types
from numba.core import cgutils

from tmesh.core.tuned.lanes import FLOATS, emit_broadcast

#: A float or a truth value for each row: `TracedLanes`, an array, or one number for all rows.
Real = Any

#: The rows that pass a stage before the next stage begins. Their numbers fit the first cache.
BLOCK = 32

#: The rows of a group, whose numbers lie side by side. Each width of a vector divides it.
GROUP = 8

#: The bits of each count, where a formula has several results.
COUNT_BITS = 32

_INDEX, _WORD, _FLOAT = ir.IntType(32), ir.IntType(64), ir.DoubleType()

#: Adding a small integer to this float adds it to its bits. AVX2 has no instruction to convert.
_BIAS = 1.5 * 2.0**52

_ARITHMETIC = {np.add: "fadd", np.subtract: "fsub", np.multiply: "fmul", np.divide: "fdiv"}
_LOGIC = {np.bitwise_and: "and_", np.bitwise_or: "or_", np.invert: "not_"}
_FUNCTIONS = {np.rint: "rint", np.floor: "floor", np.absolute: "fabs", np.sqrt: "sqrt"}
_ORDERS = {np.less: "<", np.less_equal: "<=", np.greater: ">", np.greater_equal: ">="}
_CHOICES = {np.minimum: "<", np.maximum: ">"}


@dataclasses.dataclass(frozen=True)
class BatchRow:
    """A formula's row of a table. This class serves plain Python, and takes all rows at once."""

    table: npt.NDArray[Any]
    rows: Any = dataclasses.field(default_factory=lambda: slice(None))

    def read(self, count: int) -> list[Real]:
        """Return all numbers of the row as floats. Their `count` must be even."""
        return list(self.table.reshape(-1, count)[self.rows].T.astype(np.float64))

    def write(self, numbers: Sequence[Real]) -> None:
        """Set all numbers of the row."""
        for column, number in enumerate(numbers):
            self.table[self.rows, column] = number


def for_each_row(formula: Callable[..., Real]) -> Callable[..., int]:
    """Let `compiled` functions run `formula` on all rows of tables, and count its true results.

    The arguments are floats, and C-contiguous arrays of float64 or int64. The formula gets a
    `BatchRow` for each of these:

    - A table (m, k).
    - A tuple of a table and the indices (m,) of its rows. No row may occur twice.
    - A row (k,) that all share. It is only read, and work on it is done once.
    - Groups (m / `GROUP`, k, `GROUP`), which are only read. They need no transposition. Behind row
      m − 1, the last group must repeat that row.

    The last argument must be of the first two kinds. If the formula returns a tuple, each further
    count lies `COUNT_BITS` higher in the result.
    """

    @functools.wraps(formula)
    def run(*arguments: Any) -> int:
        rows = len(arguments[-1][1] if isinstance(arguments[-1], tuple) else arguments[-1])
        with np.errstate(all="ignore"):
            results = _list_results(formula(*(_wrap_plain(x, rows) for x in arguments)))
        return sum(int(np.count_nonzero(x)) << COUNT_BITS * n for n, x in enumerate(results))

    @functools.wraps(formula)
    def infer(*kinds: Any) -> Any:
        is_plain = all(kind.layout == "C" for kind in kinds if isinstance(kind, types.Array))
        return types.int64 if is_plain else None

    extending.type_callable(run)(lambda _: infer)
    emit = functools.partial(_emit_loops, formula)
    extending.lower_builtin(run, types.VarArg(types.Any))(emit)
    return run


def _wrap_plain(x: Any, rows: int) -> Any:
    if isinstance(x, tuple):
        return BatchRow(*x)
    if np.ndim(x) == 3:
        return BatchRow(x[: -(-rows // GROUP)].swapaxes(1, 2), slice(rows))
    return BatchRow(x) if isinstance(x, np.ndarray) else x


def _list_results(results: Any) -> Sequence[Real]:
    return results if isinstance(results, tuple) else [results]


def end_stage(result: Real) -> None:
    """End the loop that has computed `result`, and go on in a new one. This changes no bit.

    A processor overlaps the turns of a short loop. In a long one, it would wait for each division.
    """
    if isinstance(result, TracedLanes):
        result.loops.begin_stage()


def list_features(context: Any) -> list[str]:
    """List the features of the processor that Numba compiles for, such as ``+avx``."""
    return str(context.codegen().magic_tuple()[2]).split(",")


class TracedLanes(np.lib.mixins.NDArrayOperatorsMixin):
    """A vector of floats or truth values. It has no `stage` if it is the same for all rows."""

    def __init__(self, loops: "_Loops", vector: Any, stage: Any = None) -> None:
        self.loops, self.vector, self.stage = loops, vector, stage
        self.saved: Any = None  #: the memory from which later stages load it

    def __array_ufunc__(self, ufunc: Any, method: str, *operands: Real, **_: Any) -> "TracedLanes":
        loops = self.loops
        vectors = list(map(loops.fetch, operands))
        if any(getattr(operand, "stage", None) for operand in operands):
            return loops.wrap(loops.emit_ufunc(ufunc, vectors))
        with loops.builder.goto_block(loops.prologue):
            return TracedLanes(loops, loops.emit_ufunc(ufunc, vectors))


class _StoredLanes(TracedLanes):
    """A vector of a group. Each stage loads it from there, so none needs to save it."""

    def __init__(self, loops: "_Loops", data: Any, column: int, width: int) -> None:
        super().__init__(loops, None, stage=True)
        self._data, self._column, self._width = data, column, width

    def load(self) -> Any:
        loops, builder = self.loops, self.loops.builder
        lane = builder.and_(loops.row, _WORD(GROUP - 1))
        start = builder.add(builder.mul(builder.sub(loops.row, lane), _WORD(self._width)), lane)
        address = builder.gep(builder.gep(self._data, [start]), [_WORD(self._column * GROUP)])
        return builder.load(builder.bitcast(address, loops.floats.as_pointer()), align=8)


class _Loops(contextlib.ExitStack):
    """Emits a loop over blocks of `rows`, with an inner loop over vectors for each stage."""

    def __init__(self, builder: Any, rows: Any, features: Sequence[str]) -> None:
        super().__init__()
        self.builder, self.rows = builder, rows
        self.lanes = 2 * FLOATS if "+avx512f" in features else FLOATS
        self.floats, self.words = (ir.VectorType(kind, self.lanes) for kind in (_FLOAT, _WORD))
        # A vector on the stack makes LLVM align it, so that no spill straddles two cache lines.
        spare = cgutils.alloca_once(builder, self.floats)
        builder.asm(ir.FunctionType(ir.VoidType(), [spare.type]), "", "r", [spare], True)
        self.prologue, size = builder.block, _WORD(BLOCK)
        self._first, _ = self.enter_context(cgutils.for_range_slice(builder, _WORD(0), rows, size))
        left = _emit_minimum(builder, builder.sub(rows, self._first), size)
        self._vectors = builder.udiv(builder.add(left, _WORD(self.lanes - 1)), _WORD(self.lanes))
        self._inner = self.enter_context(contextlib.ExitStack())
        self.begin_stage()

    def begin_stage(self) -> None:
        builder = self.builder
        self._inner.close()
        self._stage = self._inner.enter_context(cgutils.for_range(builder, self._vectors))
        self.row = builder.add(self._first, builder.mul(self._stage.index, _WORD(self.lanes)))

    def wrap(self, vector: Any) -> TracedLanes:
        return TracedLanes(self, vector, self._stage)

    def fetch(self, x: Real) -> Any:
        """Return the vector of `x` for use in the present stage."""
        builder = self.builder
        if not isinstance(x, TracedLanes):
            return self.floats(float(x))
        if isinstance(x, _StoredLanes):
            return x.load()
        if x.stage is None or x.stage is self._stage:
            return x.vector
        x.saved = x.saved or self._save(x)
        vector = builder.load(builder.gep(x.saved, [self._stage.index]))
        is_float = vector.type == self.floats
        return vector if is_float else builder.icmp_signed("<", vector, self.words(0))

    def _save(self, x: TracedLanes) -> Any:
        """Let the stage that computes `x` store it, and return the address."""
        builder, is_float = self.builder, x.vector.type == self.floats
        kind = self.floats if is_float else self.words
        saved = cgutils.alloca_once(builder, kind, BLOCK // self.lanes)
        with builder.goto_block(x.vector.parent):
            builder.position_after(x.vector)
            vector = x.vector if is_float else builder.sext(x.vector, kind)
            builder.store(vector, builder.gep(saved, [x.stage.index]))
        return saved

    def emit_ufunc(self, ufunc: Any, vectors: Sequence[Any]) -> Any:
        builder = self.builder
        if ufunc in _LOGIC:
            return getattr(builder, _LOGIC[ufunc])(*vectors)
        floats = list(map(self.emit_floats, vectors))
        if ufunc in _ARITHMETIC:
            return getattr(builder, _ARITHMETIC[ufunc])(*floats, flags=["contract"])
        if ufunc in _ORDERS:
            return builder.fcmp_ordered(_ORDERS[ufunc], *floats)
        if ufunc in _CHOICES:
            return builder.select(builder.fcmp_ordered(_CHOICES[ufunc], *floats), *floats)
        if ufunc is np.negative:
            return builder.fneg(*floats)
        if ufunc is np.spacing:  # of a positive number
            exponent = builder.and_(builder.bitcast(*floats, self.words), self.words(0x7FF << 52))
            return builder.fmul(builder.bitcast(exponent, self.floats), self.floats(2.0**-52))
        name = f"llvm.{_FUNCTIONS[ufunc]}.v{self.lanes}f64"
        kind = ir.FunctionType(self.floats, [self.floats])
        return builder.call(cgutils.get_or_insert_function(builder.module, kind, name), floats)

    def emit_floats(self, vector: Any) -> Any:
        """Convert small integers or truth values to floats. Floats stay as they are."""
        builder, bias = self.builder, self.floats(_BIAS)
        if vector.type == self.floats:
            return vector
        if vector.type == self.words:
            biased = builder.add(vector, builder.bitcast(bias, self.words))
            return builder.fsub(builder.bitcast(biased, self.floats), bias)
        return builder.select(vector, self.floats(1.0), self.floats(0.0))

    def emit_integers(self, floats: Any) -> Any:
        """Convert small whole numbers to int64."""
        builder, bias = self.builder, self.floats(_BIAS)
        biased = builder.bitcast(builder.fadd(floats, bias), self.words)
        return builder.sub(biased, builder.bitcast(bias, self.words))


@dataclasses.dataclass(frozen=True)
class _SharedRow:
    """The `BatchRow` of compiled code for an array (k,) at the address `data`."""

    loops: _Loops
    data: Any

    def read(self, count: int) -> list[Real]:
        loops, builder = self.loops, self.loops.builder
        with builder.goto_block(loops.prologue):
            numbers = [builder.load(builder.gep(self.data, [_WORD(n)])) for n in range(count)]
            vectors = [emit_broadcast(builder, number, loops.lanes) for number in numbers]
            return [TracedLanes(loops, loops.emit_floats(vector)) for vector in vectors]


@dataclasses.dataclass(frozen=True)
class _GroupRow:
    """The `BatchRow` of compiled code for groups of float64 at the address `data`."""

    loops: _Loops
    data: Any

    def read(self, count: int) -> list[Real]:
        return [_StoredLanes(self.loops, self.data, column, count) for column in range(count)]


@dataclasses.dataclass(frozen=True)
class _TableRow:
    """The `BatchRow` of compiled code for a table at `data`. Lanes beyond it repeat its last row.

    Numbers move in pairs, since no shuffle then crosses the 128-bit parts of a register.
    """

    loops: _Loops
    data: Any
    indices: Any = None  #: the address of the rows' indices, if they do not simply count up

    def read(self, count: int) -> list[Real]:
        vectors = []
        for addresses in self._locate(count, 2):
            pairs = [self.loops.builder.load(address, align=8) for address in addresses]
            vectors += self._transpose(self._join(pairs[::2]), self._join(pairs[1::2]))
        return [self.loops.wrap(self.loops.emit_floats(vector)) for vector in vectors]

    def write(self, numbers: Sequence[Real]) -> None:
        loops, size = self.loops, 1 if len(numbers) % 2 else 2
        vectors = [loops.emit_floats(loops.fetch(number)) for number in numbers]
        if self.data.type.pointee == _WORD:
            vectors = list(map(loops.emit_integers, vectors))
        for n, addresses in enumerate(self._locate(len(vectors), size)):
            pairs = self._transpose(vectors[size * n], vectors[size * n + size - 1])
            for lane, address in enumerate(addresses):
                source, start = pairs[lane % 2], lane - lane % 2
                piece = self._shuffle(source, source, range(start, start + size))
                loops.builder.store(piece, address, align=8)

    def _locate(self, width: int, size: int) -> list[list[Any]]:
        """Cut rows of `width` numbers into pieces of `size`; emit their addresses for each lane."""
        loops, builder = self.loops, self.loops.builder
        kind, last = ir.VectorType(self.data.type.pointee, size), builder.sub(loops.rows, _WORD(1))
        wanted = [builder.add(loops.row, _WORD(lane)) for lane in range(loops.lanes)]
        indices = [_emit_minimum(builder, n, last) for n in wanted]
        if self.indices is not None:
            indices = [builder.load(builder.gep(self.indices, [n])) for n in indices]
        rows = [builder.gep(self.data, [builder.mul(n, _WORD(width))]) for n in indices]
        return [
            [builder.bitcast(builder.gep(row, [_WORD(column)]), kind.as_pointer()) for row in rows]
            for column in range(0, width, size)
        ]

    def _join(self, pairs: Sequence[Any]) -> Any:
        half = len(pairs) // 2
        if not half:
            return pairs[0]
        return self._shuffle(self._join(pairs[:half]), self._join(pairs[half:]), range(4 * half))

    def _transpose(self, a: Any, b: Any) -> list[Any]:
        """Transpose each 2×2 block of the matrix with the rows `a` and `b`."""
        lanes = self.loops.lanes
        firsts = [n + side for n in range(0, lanes, 2) for side in (0, lanes)]
        return [self._shuffle(a, b, [n + k for n in firsts]) for k in (0, 1)]

    def _shuffle(self, a: Any, b: Any, lanes: Sequence[int]) -> Any:
        return self.loops.builder.shuffle_vector(a, b, ir.VectorType(_INDEX, len(lanes))([*lanes]))


def _emit_loops(formula: Any, context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    def unpack(kind: Any, value: Any) -> Any:
        """Return a number as it is, and the arrays of any other argument as a list."""
        if isinstance(kind, types.Tuple):
            parts = zip(kind.types, cgutils.unpack_tuple(builder, value), strict=True)
            return [unpack(*part)[0] for part in parts]
        is_array = isinstance(kind, types.Array)
        return [context.make_array(kind)(context, builder, value)] if is_array else value

    def trace(kind: Any, operand: Any) -> Any:
        with builder.goto_block(loops.prologue):
            if isinstance(kind, types.Number):
                return TracedLanes(loops, emit_broadcast(builder, operand, loops.lanes))
            row = {1: _SharedRow, 2: _TableRow, 3: _GroupRow}[getattr(kind, "ndim", 2)]
            return row(loops, *(array.data for array in operand))

    operands = list(map(unpack, signature.args, arguments))
    rows = builder.extract_value(operands[-1][-1].shape, 0)
    total = cgutils.alloca_once_value(builder, _WORD(0))
    with _Loops(builder, rows, list_features(context)) as loops:
        results = _list_results(formula(*map(trace, signature.args, operands)))
        left = emit_broadcast(builder, builder.sub(rows, loops.row), loops.lanes)
        is_inside = builder.icmp_signed("<", loops.words([*range(loops.lanes)]), left)
        for n, result in enumerate(map(loops.fetch, results)):
            bits = builder.bitcast(builder.and_(result, is_inside), ir.IntType(loops.lanes))
            count = builder.shl(builder.ctpop(builder.zext(bits, _WORD)), _WORD(COUNT_BITS * n))
            builder.store(builder.add(builder.load(total), count), total)
    return builder.load(total)


def _emit_minimum(builder: Any, a: Any, b: Any) -> Any:
    return builder.select(builder.icmp_signed("<", a, b), a, b)
