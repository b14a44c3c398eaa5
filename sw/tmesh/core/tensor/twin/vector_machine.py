"""The kernel that interprets the programs of `core.tensor.twin.programs`, on many rows at a time.

Interpreting costs little at that width, and one short kernel serves all solvers and formats.
Only the short programs of 2×2 matrices gain by `emit_program`, which compiles them.
"""

import operator
from collections.abc import Iterator
from typing import Any

from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT32, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import Int32Array
from tmesh.core.tensor.golden.cordic import GUARD, HALF, CordicFormat, WideCordicFormat
from tmesh.support.machine_code import find_processor

# The operations. STEER finds the directions of an angle's iterations, for all following ROTATEs.
ADD, SUBTRACT, MULTIPLY, AND, OR, XOR, LEFT, RIGHT, ROTATE, VECTOR, STEER = range(11)
# PEAK is the unsigned maximum of a word, and another plus a constant. ROUND is `round_even`.
# SWAP exchanges two words where a third is a true mask.
PEAK, ROUND, SWAP, CONSTANT, LOOK_UP, READ, WRITE = range(11, 18)

_OPERATORS = "add", "sub", "mul", "and_", "or_", "xor", "lshift", "rshift"

#: An instruction has its operation, two targets, two sources, and a constant or third source.
#: A WRITE has its column, the width of its table, and that of all tables before.
FIELDS = 8

# The first registers hold the masks that steer the CORDIC. A vector that would turn over 90° is
# first replaced by its OPPOSITE. Every iteration then turns up: to turn down, y is complemented
# before and after it. Rounding half up commutes with that, so the bits are those of `cordic`.
# The first iteration turns DOWN or not, and register i marks a change of direction at iteration i.
DOWN, OPPOSITE, LAST_DOWN, FIRST_FREE = 0, 20, 21, 22

#: A core's narrowest and widest format. All have the same `compensation`.
_NARROW, _WIDE = CordicFormat(8), CordicFormat(16)

#: The widest format with the guard bit of `sized_jacobi`. Its `compensation` has further terms.
_GUARDED = WideCordicFormat(_WIDE.f + 1)

#: From this iteration on, vectoring leaves x alone: x < 2²⁶, so |y| < 2¹⁴, which rounds to 0.
_SETTLED = 15

#: The rows of a register of `interpret_few`.
FEW_LANES = 8


def count_lanes() -> int:
    """Return the rows that a register holds. They fill at least four of the processor's."""
    return 64 if find_processor().has("avx512f") else 32


@EmittedKernel
def interpret(code: Routine, *symbols: Symbol) -> None:
    """Run a program on the rows from `start` to `stop`; see `VectorProgram.run`."""
    _emit_interpreter(code, symbols, count_lanes())


@EmittedKernel
def interpret_few(code: Routine, *symbols: Symbol) -> None:
    """Do the work of `interpret` in narrow registers, which finish a few rows sooner."""
    _emit_interpreter(code, symbols, FEW_LANES)


def _emit_interpreter(code: Routine, symbols: tuple[Symbol, ...], lanes: int) -> None:
    start, stop, memory, length, program, tables, f, columns, operands, rows, results, lsb = symbols
    words = memory.view(ir.VectorType(INT32, lanes))
    cordic = _Cordic(code, words, tables, f)
    last_width, last_table = program[length - 2], results.skip(program[length - 1] * rows)
    with code.loop(start, stop, lanes) as row, code.loop(0, length, FIELDS) as place:
        fields = program.skip(place)
        # The memory would idle during the CORDIC. So each instruction fetches some of the next
        # operands, and some of the table that the program's last instruction writes.
        code.prefetch(operands.skip((row + lanes) * columns + (place >> 1)))
        code.prefetch(last_table.skip(row * last_width + (place >> 1)))
        for operation in code.switch(fields[0], WRITE + 1):
            target, other_target, source, other, number, width, before = (
                fields[k] for k in range(1, FIELDS)
            )
            if operation < LOOK_UP:
                _emit_arithmetic(
                    cordic, words, operation, target, other_target, source, other, number
                )
            elif operation == WRITE:
                table = results.skip(before * rows + row * width + number)
                _write_pairs(
                    code,
                    [memory.skip(n * lanes) for n in (source, other)],
                    table,
                    width,
                    lsb,
                    lanes,
                )
            else:
                written, indices = memory.skip(target * lanes), memory.skip(source * lanes)
                with code.loop(0, code.minimum(stop - row, lanes)) as lane:
                    if operation == READ:
                        written[lane] = operands[(row + lane) * columns + number]
                    else:
                        written[lane] = tables[indices[lane] + number]


def emit_program(
    program: Int32Array, tables: Int32Array, f: int, operands: list[Symbol]
) -> list[Symbol]:
    """Emit a short `program` itself, and return the columns of its results, table by table."""
    code, word = operands[0].code, operands[0].value.type
    instructions, results = program.tolist(), {}
    words = code.allocate(ir.ArrayType(word, int(program[:, 1:3].max()) + 1)).view(word)
    constants = code.define_table(tables.tolist())
    cordic = _Cordic(code, words, constants, Symbol(code, INT64(f)))
    for operation, target, other_target, source, other, number, _, before in instructions:
        if operation < LOOK_UP:
            _emit_arithmetic(cordic, words, operation, target, other_target, source, other, number)
        elif operation == READ:
            words[target] = operands[number]
        elif operation == WRITE:
            results[before + number], results[before + number + 1] = words[source], words[other]
        else:
            lanes = code.allocate(word)
            lanes[0] = words[source]
            with code.loop(0, word.count) as lane:
                # A lane beyond the batch holds any number.
                index = code.minimum(lanes.view(INT32)[lane] + number & 0xFFFF, len(tables) - 1)
                lanes.view(INT32)[lane] = constants[index]
            words[target] = lanes[0]
    return [results[column] for column in sorted(results)]


def _emit_arithmetic(
    cordic: "_Cordic", words: Symbol, operation: int, *fields: Symbol | int
) -> None:
    """Emit an instruction that touches only registers."""
    target, other_target, source, other, number = fields
    code, x, y = words.code, words[source], words[other]
    if operation < ROTATE:
        words[target] = getattr(operator, _OPERATORS[operation])(x, y)
    elif operation in (ROTATE, VECTOR):
        turn = cordic.rotate if operation == ROTATE else cordic.vector
        words[target], words[other_target] = turn(x, y)
    elif operation == STEER:
        cordic.steer(x)
    elif operation == PEAK:
        peak = code.call(f"umax.v{x.value.type.count}i32", x.value, (y + number).value)
        words[target] = Symbol(code, peak)
    elif operation == ROUND:
        words[target] = (x + y + (x >> number & 1)) >> number
    elif operation == SWAP:
        change = (x ^ y) & words[number]
        words[target], words[other_target] = x ^ change, y ^ change
    else:
        words[target] = number


def _write_pairs(
    code: Routine, sources: list[Symbol], table: Symbol, width: Symbol, lsb: Symbol, lanes: int
) -> None:
    """Write two registers as columns of `table`: as floats times `lsb`, or as int64 if it is 0."""
    builder, floats, integers = code.builder, ir.VectorType(FLOAT, 8), ir.VectorType(INT64, 8)
    is_float = Symbol(code, builder.zext(builder.fcmp_ordered(">", lsb.value, FLOAT(0)), INT64))
    for wants_floats in code.switch(is_float, 2):
        with code.loop(0, lanes, 4) as lane:
            x, y = (source.skip(lane).view(ir.VectorType(INT32, 4))[0].value for source in sources)
            pairs = code.shuffle(x, y, (0, 4, 1, 5, 2, 6, 3, 7))
            if wants_floats:
                pairs = builder.fmul(builder.sitofp(pairs, floats), code.convert(lsb, floats))
            else:
                pairs = builder.sext(pairs, integers)
            for k in range(4):
                pair = code.shuffle(pairs, pairs, (2 * k, 2 * k + 1))
                builder.store(pair, table.skip((lane + k) * width).view(pair.type).value, align=8)


class _Cordic:
    """Emits the operations of `core.tensor.golden.cordic`, unrolled so that shifts are constant.

    The `angles` and each z are doubled. The lowest bit of z then tells whether it is complemented.
    """

    def __init__(self, code: Routine, words: Symbol, angles: Symbol, f: Symbol) -> None:
        self._code, self._words, self._angles = code, words, angles
        self._iterations = f + (_WIDE.iterations - _WIDE.f)
        self._spare_bits = f * -1 + (31 - _WIDE.angle + _WIDE.f)  # above an angle's sign
        self._x, self._y, self._z = (code.allocate(words.value.type.pointee) for _ in range(3))

    def steer(self, angle: Symbol) -> None:
        words, z, whole = self._words, self._z, angle << self._spare_bits
        words[OPPOSITE] = (whole + (1 << 30)) >> 31
        z[0] = whole << 1 >> self._spare_bits
        for i in self._iterate(0):
            words[i] = change = z[0] >> 31
            z[0] = (z[0] ^ change) - self._angles[i]
        words[LAST_DOWN] = z[0] << 31 >> 31

    def rotate(self, a: Symbol, b: Symbol) -> tuple[Symbol, Symbol]:
        words, x, y = self._words, self._x, self._y
        self._start(a, b, words[OPPOSITE], words[DOWN])
        for i in self._iterate(1):
            a, b = x[0], y[0] ^ words[i]
            x[0], y[0] = a - self._round_y(b, i, -1), b + self._round_x(a, i)
        y[0] ^= words[LAST_DOWN]
        self._undo_gain(x, y)
        return x[0], y[0]

    def vector(self, a: Symbol, b: Symbol) -> tuple[Symbol, Symbol]:
        x, y, z = self._x, self._y, self._z
        opposite, down = a >> 31, (a ^ b ^ -1) >> 31
        self._start(a, b, opposite, down)
        y[0], z[0] = y[0] ^ -1, down - self._angles[0]  # the sign of ~y is then the change
        for i in self._iterate(1):
            change = y[0] >> 31
            size, z[0] = y[0] ^ change, (z[0] ^ change) - self._angles[i]
            y[0] = size - self._round_x(x[0], i)
            if i < _SETTLED:
                x[0] += self._round_y(size, i, 1)
        self._undo_gain(x)
        return x[0] ^ opposite, (z[0] >> 1) ^ (z[0] << 31 >> 31)

    def _undo_gain(self, *coordinates: Symbol) -> None:
        is_guarded = self._iterations > _WIDE.iterations
        with self._code.builder.if_else(is_guarded.value) as branches:
            for branch, fmt in zip(branches, (_GUARDED, _WIDE), strict=True):
                with branch:
                    for x in coordinates:
                        x[0] = _compensate(x[0], fmt)

    def _start(self, x: Symbol, y: Symbol, opposite: Symbol, down: Symbol) -> None:
        """Run iteration 0. It does not round, so it needs −y, and not ~y."""
        x, y = x ^ opposite, y ^ opposite ^ down
        self._x[0], self._y[0] = x - y + down + self._find_bias(1), y + x

    def _iterate(self, first: int) -> Iterator[int]:
        yield from range(first, _NARROW.iterations)
        for i in range(_NARROW.iterations, _GUARDED.iterations):
            with self._code.when(self._iterations > i):
                yield i

    def _find_bias(self, i: int) -> int:
        """Return the half of 2ⁱ that x already holds at iteration i, which saves x86 a sum."""
        return 1 << i - 1 if i < _NARROW.iterations and not self._code.processor.is_arm else 0

    def _round_x(self, x: Symbol, i: int) -> Symbol:
        return self._round(x, i, -self._find_bias(i))

    def _round_y(self, y: Symbol, i: int, sign: int) -> Symbol:
        """Return the number that x gains with that `sign`. It includes the change of the bias."""
        return self._round(y, i, sign * (self._find_bias(i + 1) - self._find_bias(i)) << i)

    def _round(self, x: Symbol, bits: int, offset: int) -> Symbol:
        """Divide x + `offset` by 2^bits, with halves rounded up. NEON has an instruction for it."""
        code = self._code
        if offset or not code.processor.is_arm:
            return (x + (offset + (1 << bits - 1))) >> bits

        def shift(lane: int) -> Any:
            part = code.shuffle(x.value, x.value, range(lane, lane + 4))
            return code.call("aarch64.neon.srshl.v4i32", part, part.type(-bits))

        return Symbol(code, code.join([shift(lane) for lane in range(0, x.value.type.count, 4)]))


def _compensate(x: Symbol, fmt: CordicFormat) -> Symbol:
    total = Symbol(x.code, x.value.type(HALF))
    for sign, shift in fmt.compensation:
        term = x >> shift - GUARD if shift > GUARD else x << GUARD - shift
        total = total + term if sign > 0 else total - term
    return total >> GUARD
