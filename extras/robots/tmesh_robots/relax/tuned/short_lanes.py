"""`Lanes` of int16, of which a register holds twice as many as of int32.

`narrow` makes these lanes from int32, and `widen` turns them back. In between, they are in the
order in which the processor converts fastest, so no code outside a kernel may read or write them.

The functions define the operations. LLVM does not find the best instructions for them by itself,
so an emitter names those of NEON, AVX2 or AVX-512. Other processors get plain arithmetic.
"""

import functools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba import extending, types
from numba.core import cgutils
from numba.core.registry import cpu_target

from tmesh.core.compiler.emitting import emit_broadcast
from tmesh_robots.lanes import Lanes, Vector
from tmesh_robots.relax.golden import logarithms

#: The least argument of `exp`. NEON and AVX2 read its octave as a byte.
MIN_LOGARITHM = -3584


def narrow(lanes: Lanes) -> Lanes:
    """Clip int32 to int16."""
    return lanes.clip(-32768, 32767).astype(np.int16)


def widen(lanes: Lanes) -> Lanes:
    """Convert int16 to int32."""
    return lanes.astype(np.int32)


def widen_unsigned(lanes: Lanes) -> Lanes:
    """Convert unsigned int16 to int32."""
    return lanes.view(np.uint16).astype(np.int32)


def add_products(a: Lanes, b: Lanes | int, c: Lanes | int, d: Lanes | int) -> Lanes:
    """Return a b + c d of four int16, as int32."""
    return np.asarray(widen(a) * b + np.int32(c) * d)


def multiply_high(a: Lanes, b: Lanes | int) -> Lanes:
    """Return a b / 2¹⁵ of two int16, with halves rounded up. They must not both be −2¹⁵."""
    return round_off(widen(a) * b, 15).astype(np.int16)


def round_off(lanes: Lanes, bits: int) -> Lanes:
    """Divide all int32 by the same 2^bits, with halves rounded up."""
    return (lanes + (1 << bits >> 1)) >> bits


def normalise(lanes: Lanes, octave: Lanes) -> Lanes:
    """Return int16 times 2^(7 − octave), with halves rounded up. None may exceed its `octave`."""
    return round_off((widen(lanes) << 8) >> octave, 1).astype(np.int16)


def exp(logarithm: Lanes) -> Lanes:
    """Return `logarithms.exp` of int16 from `MIN_LOGARITHM` to 511, as unsigned int16."""
    return logarithms.exp(logarithm.astype(np.int64)).astype(np.int16)


def log(lanes: Lanes) -> Lanes:
    """Return `logarithms.log` of int32 that are not negative, as int16."""
    return logarithms.log(lanes.astype(np.int64)).astype(np.int16)


def log_small(lanes: Lanes) -> Lanes:
    """Return `log` faster, for numbers below 2²⁴. A float32 holds these exactly."""
    return log(lanes)


def gather(index: Lanes, table: npt.NDArray[np.int32]) -> Lanes:
    """Read the int32 at each `index` of a contiguous `table`."""
    return table[index]


_I8, _I16, _I32 = map(ir.IntType, (8, 16, 32))

#: The bits of a logarithm below its octave.
_FRACTION = 5

#: A float32's exponent and first bits are a logarithm: their position, and their value for 1.
_FLOAT_SHIFT, _FLOAT_ONE = 23 - _FRACTION, 127 << _FRACTION


class PlainEmitter:
    """Emits the functions of this module as LLVM's own operations, on vectors of `width` lanes."""

    #: The width that is fastest on one thread, and the width that threads share best.
    widths = 16, 16

    def __init__(self, builder: Any, width: int) -> None:
        self.builder, self.width = builder, width
        self.short, self.wide = ir.VectorType(_I16, width), ir.VectorType(_I32, width)

    def narrow(self, lanes: Any) -> Any:
        for name, bound in ("smin", 32767), ("smax", -32768):
            lanes = self.call(f"{name}.v{self.width}i32", self.wide, lanes, self.wide(bound))
        return self.builder.trunc(lanes, self.short)

    def widen(self, lanes: Any) -> Any:
        return self.builder.sext(lanes, self.wide)

    def widen_unsigned(self, lanes: Any) -> Any:
        return self.builder.zext(lanes, self.wide)

    def add_products(self, a: Any, b: Any, c: Any, d: Any) -> Any:
        return self.builder.add(self._multiply(a, b), self._multiply(c, d))

    def multiply_high(self, a: Any, b: Any) -> Any:
        return self.builder.trunc(self.round_off(self._multiply(a, b), _I32(15)), self.short)

    def round_off(self, lanes: Any, bits: Any) -> Any:
        half = self.builder.lshr(self.builder.shl(_I32(1), bits), _I32(1))
        return self.builder.ashr(self.builder.add(lanes, self._fill(half)), self._fill(bits))

    def normalise(self, lanes: Any, octave: Any) -> Any:
        # A shift fills the int16, and a product rounds it to 9 bits. The highest octave has no
        # headroom for the shift, so its factor is halved instead.
        headroom = self.call(f"usub.sat.v{self.width}i16", self.short, self.short(14), octave)
        is_highest = self.builder.icmp_signed(">", octave, self.short(14))
        factor = self.builder.select(is_highest, self.short(128), self.short(256))
        return self.multiply_high(self._shift_up(lanes, headroom), factor)

    def exp(self, logarithm: Any) -> Any:
        fraction = self.builder.shl(logarithm, self.short(15 - _FRACTION))
        mantissa = self.builder.or_(fraction, self.short(-1 << 15))
        octave = self.builder.ashr(logarithm, self.short(_FRACTION))
        return self._shift_down(mantissa, self.builder.sub(self.short(15), octave))

    def log(self, lanes: Any) -> Any:
        # A cleared bit behind the leading eight keeps the conversion from rounding them up.
        kept = self.builder.not_(self.builder.lshr(lanes, self.wide(8)))
        return self.log_small(self.builder.and_(lanes, kept))

    def log_small(self, lanes: Any) -> Any:
        floats = self.builder.sitofp(lanes, ir.VectorType(ir.FloatType(), self.width))
        return self._log_floats(floats)

    def gather(self, index: Any, table: Any) -> Any:
        lanes = self.wide(None)
        for lane in map(_I32, range(self.width)):
            address = self.builder.gep(table, [self.builder.extract_element(index, lane)])
            lanes = self.builder.insert_element(lanes, self.builder.load(address), lane)
        return lanes

    def call(self, name: str, result: Any, *arguments: Any) -> Any:
        """Call the intrinsic `name` of LLVM."""
        kind = ir.FunctionType(result, [argument.type for argument in arguments])
        function = cgutils.get_or_insert_function(self.builder.module, kind, f"llvm.{name}")
        return self.builder.call(function, arguments)

    def _multiply(self, a: Any, b: Any) -> Any:
        return self.builder.mul(self.widen(self._fill(a)), self.widen(self._fill(b)))

    def _shift_up(self, lanes: Any, bits: Any) -> Any:
        return self.builder.shl(lanes, bits)

    def _shift_down(self, lanes: Any, bits: Any) -> Any:
        is_short = self.builder.icmp_unsigned("<", bits, self.short(16))
        return self.builder.select(is_short, self.builder.lshr(lanes, bits), self.short(0))

    def _log_floats(self, floats: Any) -> Any:
        biased = self._take_exponents(self.builder.bitcast(floats, self.wide))
        return self.call(f"usub.sat.v{self.width}i16", self.short, biased, self.short(_FLOAT_ONE))

    def _take_exponents(self, bits: Any) -> Any:
        return self.narrow(self.builder.lshr(bits, self.wide(_FLOAT_SHIFT)))

    def _fill(self, operand: Any) -> Any:
        """Return a vector as it is, and a number in all lanes."""
        is_vector = isinstance(operand.type, ir.VectorType)
        return operand if is_vector else emit_broadcast(self.builder, operand, self.width)

    def _shuffle(self, a: Any, b: Any, order: Sequence[int]) -> Any:
        return self.builder.shuffle_vector(a, b, ir.VectorType(_I32, len(order))([*order]))

    def _cut(self, lanes: Any, parts: int) -> list[Any]:
        order = np.arange(lanes.type.count).reshape(parts, -1).tolist()
        return [self._shuffle(lanes, lanes, part) for part in order]

    def _join(self, parts: list[Any]) -> Any:
        while len(parts) > 1:
            pairs, order = zip(parts[::2], parts[1::2], strict=True), range(2 * parts[0].type.count)
            parts = [self._shuffle(low, high, order) for low, high in pairs]
        return parts[0]


class NeonEmitter(PlainEmitter):
    """Emits the instructions of a 64-bit ARM processor."""

    widths = 16, 8

    def narrow(self, lanes: Any) -> Any:
        return self._apply("sqxtn", 4, _I16, lanes)

    def multiply_high(self, a: Any, b: Any) -> Any:
        return self._apply("sqrdmulh", 8, _I16, a, b)

    def round_off(self, lanes: Any, bits: Any) -> Any:
        return self._apply("srshl", 4, _I32, lanes, self.builder.neg(bits))

    def normalise(self, lanes: Any, octave: Any) -> Any:
        return self._apply("srshl", 8, _I16, lanes, self.builder.sub(self.short(7), octave))

    def _multiply(self, a: Any, b: Any) -> Any:
        return self._apply("smull", 4, _I32, a, b)  # LLVM fuses it with a sum into smlal

    def _shift_down(self, lanes: Any, bits: Any) -> Any:
        return self._apply("ushl", 8, _I16, lanes, self.builder.sub(self.short(0), bits))

    def _take_exponents(self, bits: Any) -> Any:
        halves = self.builder.bitcast(bits, ir.VectorType(_I16, 2 * self.width))
        upper = self._shuffle(halves, halves, range(1, 2 * self.width, 2))
        return self.builder.lshr(upper, self.short(_FLOAT_SHIFT - 16))

    def _apply(self, name: str, lanes: int, element: Any, *operands: Any) -> Any:
        """Apply an instruction that gives so many `lanes` of `element` to whole vectors."""
        name, result = f"aarch64.neon.{name}.v{lanes}{element}", ir.VectorType(element, lanes)
        parts = (self._cut(self._fill(operand), self.width // lanes) for operand in operands)
        return self._join([self.call(name, result, *part) for part in zip(*parts, strict=True)])


class X86Emitter(PlainEmitter):
    """Emits the instructions that AVX2 and AVX-512 share. A vector of int16 is one register."""

    def narrow(self, lanes: Any) -> Any:
        return self._apply("packssdw", self.short, *self._cut(lanes, 2))

    def widen(self, lanes: Any) -> Any:
        return self.builder.ashr(self._pair(lanes, lanes), self.wide(16))

    def widen_unsigned(self, lanes: Any) -> Any:
        return self._pair(lanes, _I16(0))

    def add_products(self, a: Any, b: Any, c: Any, d: Any) -> Any:
        name = "pmaddw.d" if self.width == 32 else "pmadd.wd"
        halves, result = ir.VectorType(_I16, 2 * self.width), ir.VectorType(_I32, self.width // 2)
        pairs = self._pair(a, c), self._pair(b, d)
        parts = (self._cut(self.builder.bitcast(lanes, halves), 2) for lanes in pairs)
        return self._join([self._apply(name, result, *part) for part in zip(*parts, strict=True)])

    def multiply_high(self, a: Any, b: Any) -> Any:
        return self._apply("pmul.hr.sw", self.short, a, self._fill(b))

    def gather(self, index: Any, table: Any) -> Any:
        kind, start = ir.VectorType(_I32, 8), self.builder.bitcast(table, _I8.as_pointer())
        read = functools.partial(self.call, "x86.avx2.gather.d.d.256", kind, kind(0), start)
        parts = self._cut(index, self.width // 8)
        return self._join([read(part, kind(-1), _I8(4)) for part in parts])

    def _pair(self, low: Any, high: Any) -> Any:
        """Emit int32 whose halves are the int16 `low` and `high`."""
        if low.type == high.type == _I16:
            low, high = self.builder.zext(low, _I32), self.builder.zext(high, _I32)
            return self._fill(self.builder.or_(low, self.builder.shl(high, _I32(16))))
        # `narrow` took four lanes from each of two registers in turn.
        order = np.arange(self.width).reshape(-1, 2, 4).swapaxes(0, 1).ravel()
        both = np.stack([order, order + self.width], axis=1).ravel().tolist()
        halves = self._shuffle(self._fill(low), self._fill(high), both)
        return self.builder.bitcast(halves, self.wide)

    def _apply(self, name: str, result: Any, *registers: Any) -> Any:
        name = f"x86.avx512.{name}.512" if self.width == 32 else f"x86.avx2.{name}"
        return self.call(name, result, *registers)


class Avx2Emitter(X86Emitter):
    """Multiplies by powers of two, since AVX2 cannot shift each int16 by its own count."""

    def _shift_up(self, lanes: Any, bits: Any) -> Any:
        return self.builder.mul(lanes, self._look_up_powers(bits))

    def exp(self, logarithm: Any) -> Any:
        power = self._look_up_powers(self.builder.ashr(logarithm, self.short(_FRACTION)))
        fraction = self.builder.shl(logarithm, self.short(16 - _FRACTION))
        return self.builder.add(power, self._apply("pmulhu.w", self.short, power, fraction))

    def _look_up_powers(self, octave: Any) -> Any:
        """Emit 2^octave byte by byte, or 0 for a negative octave."""
        octets = ir.VectorType(_I8, 32)
        lower = self.builder.bitcast(octave, octets)
        in_both_bytes = self._shuffle(lower, lower, [n & ~1 for n in range(32)])
        index = self.builder.xor(in_both_bytes, octets(16 * [0, 8]))  # the upper byte starts at 2⁸
        table = octets(2 * [1, 2, 4, 8, 16, 32, 64, 128, *bytes(8)])
        return self.builder.bitcast(self._apply("pshuf.b", octets, table, index), self.short)


class Avx512Emitter(X86Emitter):
    """Takes logarithms faster, since AVX-512 can round whole registers towards zero."""

    widths = 32, 16

    def log(self, lanes: Any) -> Any:
        if self.width < 32:
            return super().log(lanes)
        name, kind = "x86.avx512.sitofp.round.v16f32.v16i32", ir.VectorType(ir.FloatType(), 16)
        towards_zero = _I32(11)
        parts = [self.call(name, kind, part, towards_zero) for part in self._cut(lanes, 2)]
        return self._log_floats(self._join(parts))


@functools.cache
def choose_emitter() -> type[PlainEmitter]:
    """Return the emitter for the processor that Numba compiles for."""
    triple, _, features = cpu_target.target_context.codegen().magic_tuple()
    if triple.startswith(("aarch64-", "arm64-")):
        return NeonEmitter
    if "+avx512bw" in features.split(","):
        return Avx512Emitter
    return Avx2Emitter if "+avx2" in features.split(",") else PlainEmitter


def _teach(function: Callable[..., Any], operand: Any, result: Any) -> None:
    """Teach Numba a `function` that takes lanes of the type `operand` to lanes of `result`."""

    @functools.wraps(function)
    def infer(first: Any, *_: Any) -> Vector | None:
        return Vector(result, first.width) if first.dtype == operand else None

    def emit(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        values = []
        for value, kind in zip(arguments, signature.args, strict=True):
            if isinstance(kind, types.Array):
                value = context.make_array(kind)(context, builder, value).data
            elif isinstance(kind, types.Number):
                value = context.cast(builder, value, kind, operand)
            values.append(value)
        emitter = choose_emitter()(builder, signature.return_type.width)
        return getattr(emitter, function.__name__)(*values)

    extending.type_callable(function)(lambda _: infer)
    extending.lower_builtin(function, types.VarArg(types.Any))(emit)


_teach(narrow, types.int32, types.int16)
_teach(widen, types.int16, types.int32)
_teach(widen_unsigned, types.int16, types.int32)
_teach(add_products, types.int16, types.int32)
_teach(multiply_high, types.int16, types.int16)
_teach(round_off, types.int32, types.int32)
_teach(normalise, types.int16, types.int16)
_teach(exp, types.int16, types.int16)
_teach(log, types.int32, types.int16)
_teach(log_small, types.int32, types.int16)
_teach(gather, types.int32, types.int32)
