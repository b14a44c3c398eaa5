"""`Lanes` of int16, of which a register holds twice as many as of int32.

`narrow` makes these lanes from int32, and `pair` turns them back. In between, they are in the order
in which the processor converts fastest, so no code outside a kernel may read or write them.

LLVM does not find the instructions of x86 for these products by itself, so this module names them.
Any other processor gets plain arithmetic with the same bits.
"""

from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba import extending, types
from numba.core import cgutils

from tmesh.core.tuned.lanes import INTEGERS, Lanes, Vector, emit_vectors


def narrow(lanes: Lanes) -> Lanes:
    """Clip int32 to int16."""
    return lanes.clip(-32768, 32767).astype(np.int16)


def pair(low: Lanes, high: Lanes | int) -> Lanes:
    """Return int32 whose halves are the int16 `low` and `high`."""
    return low.astype(np.int32) & 0xFFFF | np.int32(high) << 16


def dot(a: Lanes, b: Lanes | int) -> Lanes:
    """Multiply the low halves of two int32 and their high halves, and add both products."""
    return (a << 16 >> 16) * (np.int32(b) << 16 >> 16) + (a >> 16) * (np.int32(b) >> 16)


def multiply_high(a: Lanes, b: Lanes | int) -> Lanes:
    """Return a b / 2¹⁵ of two int16, with halves rounded up."""
    return np.asarray(a.astype(np.int32) * b + (1 << 14) >> 15).astype(np.int16)


def exp(logarithm: Lanes) -> Lanes:
    """Return `tmesh.core.golden.logarithms.exp` of int16 below 512, as unsigned int16."""
    mantissa = (logarithm << 10 | -0x8000).view(np.uint16)
    return (mantissa >> 15 - (logarithm >> 5)).astype(np.int16)


def shift_up(lanes: Lanes, bits: Lanes) -> Lanes:
    """Shift each int16 left by its own number of `bits`, from 0 to 15."""
    return lanes << bits


def to_float_bits(lanes: Lanes) -> Lanes:
    """Return the bits of the float32 of int32 that are not negative. The upper 16 are truncated."""
    # A cleared bit behind the leading eight keeps the conversion from rounding them up.
    return (lanes & ~(lanes >> 8)).astype(np.float32).view(np.int32)


def gather(table: npt.NDArray[np.int32], index: Lanes) -> Lanes:
    """Read the int32 at each `index` of a contiguous `table`."""
    return table[index]


_SHORT, _WIDE = Vector(types.int16), Vector(types.int32)
_INDEX = ir.IntType(32)


def _find_register(context: Any) -> int:
    """Return how many int16 a register of this x86 processor holds, or 0 for any other."""
    features = context.codegen().magic_tuple()[2].split(",")
    return 32 if "+avx512bw" in features else 16 if "+avx2" in features else 0


def _shuffle(builder: Any, a: Any, b: Any, order: Any) -> Any:
    return builder.shuffle_vector(a, b, ir.VectorType(_INDEX, len(order))([*order]))


def _call(builder: Any, name: str, result: Any, *arguments: Any) -> Any:
    kind = ir.FunctionType(result, [argument.type for argument in arguments])
    return builder.call(cgutils.get_or_insert_function(builder.module, kind, name), arguments)


def _cut(builder: Any, lanes: Any, size: int) -> list[Any]:
    starts = range(0, lanes.type.count, size)
    return [_shuffle(builder, lanes, lanes, range(start, start + size)) for start in starts]


def _call_x86(builder: Any, name: str, register: int, bits: int, a: Any, b: Any) -> Any:
    """Apply an instruction to the lists of registers `a` and `b`; join its results of `bits`."""
    name = f"llvm.x86.avx512.{name}.512" if register == 32 else f"llvm.x86.avx2.{name}"
    result = ir.VectorType(ir.IntType(bits), register * 16 // bits)
    return _join(builder, [_call(builder, name, result, *both) for both in zip(a, b, strict=True)])


def _join(builder: Any, parts: list[Any]) -> Any:
    while len(parts) > 1:
        order = range(2 * parts[0].type.count)
        parts = [_shuffle(builder, parts[k], parts[k + 1], order) for k in range(0, len(parts), 2)]
    return parts[0]


def _emit_narrow(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    (lanes,) = arguments
    if register := _find_register(context):
        parts = _cut(builder, lanes, register // 2)
        return _call_x86(builder, "packssdw", register, 16, parts[::2], parts[1::2])
    for name, bound in ("smin", 32767), ("smax", -32768):
        bounds = lanes.type([bound] * INTEGERS)
        lanes = _call(builder, f"llvm.{name}.v{INTEGERS}i32", lanes.type, lanes, bounds)
    return builder.trunc(lanes, _SHORT.llvm)


def _emit_pair(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    order = np.arange(INTEGERS)
    if register := _find_register(context):  # it takes four lanes from each register in turn
        order = order.reshape(-1, register // 8, 2, 4).swapaxes(1, 2).ravel()
    low, high = emit_vectors(context, builder, signature, arguments)
    both = np.stack([order, order + INTEGERS], axis=1).ravel().tolist()
    return builder.bitcast(_shuffle(builder, low, high, both), _WIDE.llvm)


def _emit_dot(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    operands = emit_vectors(context, builder, signature, arguments)
    if register := _find_register(context):
        halves = ir.VectorType(ir.IntType(16), 2 * INTEGERS)
        a, b = (_cut(builder, builder.bitcast(lanes, halves), register) for lanes in operands)
        return _call_x86(builder, "pmaddw.d" if register == 32 else "pmadd.wd", register, 32, a, b)
    half = _WIDE.llvm([16] * INTEGERS)
    lows = (builder.ashr(builder.shl(lanes, half), half) for lanes in operands)
    highs = (builder.ashr(lanes, half) for lanes in operands)
    return builder.add(builder.mul(*lows), builder.mul(*highs))


def _emit_multiply_high(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    operands = emit_vectors(context, builder, signature, arguments)
    if register := _find_register(context):
        a, b = (_cut(builder, lanes, register) for lanes in operands)
        return _call_x86(builder, "pmul.hr.sw", register, 16, a, b)
    product = builder.mul(*(builder.sext(lanes, _WIDE.llvm) for lanes in operands))
    product = builder.add(product, _WIDE.llvm([1 << 14] * INTEGERS))
    return builder.trunc(builder.ashr(product, _WIDE.llvm([15] * INTEGERS)), _SHORT.llvm)


def _fill(number: int) -> Any:
    return _SHORT.llvm([number] * INTEGERS)


def _look_up_powers(builder: Any, octave: Any) -> Any:
    """Emit 2^octave, or 0 for −1, byte by byte. AVX2 cannot shift each int16 by its own count."""
    index = builder.xor(builder.mul(octave, _fill(0x0101)), _fill(0x0800))
    octets = ir.VectorType(ir.IntType(8), 2 * INTEGERS)
    table = octets([1 << n % 16 & 0xFF for n in range(octets.count)])
    a, b = (_cut(builder, x, 32) for x in (table, builder.bitcast(index, octets)))
    return builder.bitcast(_call_x86(builder, "pshuf.b", 16, 8, a, b), _SHORT.llvm)


def _emit_exp(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    (lanes,) = arguments
    octave = builder.ashr(lanes, _fill(5))
    if _find_register(context) != 16:
        mantissa = builder.or_(builder.shl(lanes, _fill(10)), _fill(-0x8000))
        bits = builder.sub(_fill(15), octave)
        is_short = builder.icmp_unsigned("<", bits, _fill(16))
        return builder.select(is_short, builder.lshr(mantissa, bits), _fill(0))
    octave = _call(builder, f"llvm.smax.v{INTEGERS}i16", _SHORT.llvm, octave, _fill(-1))
    power = _look_up_powers(builder, octave)
    a, b = (_cut(builder, x, 16) for x in (power, builder.shl(lanes, _fill(11))))
    return builder.add(power, _call_x86(builder, "pmulhu.w", 16, 16, a, b))


def _emit_shift_up(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    lanes, bits = arguments
    if _find_register(context) != 16:
        return builder.shl(lanes, bits)
    return builder.mul(lanes, _look_up_powers(builder, bits))


def _emit_float_bits(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    (lanes,) = arguments
    if _find_register(context) == 32:  # this processor can round towards zero
        name, kind = "llvm.x86.avx512.sitofp.round.v16f32.v16i32", ir.VectorType(ir.FloatType(), 16)
        parts = [_call(builder, name, kind, part, _INDEX(11)) for part in _cut(builder, lanes, 16)]
        return builder.bitcast(_join(builder, parts), lanes.type)
    lanes = builder.and_(lanes, builder.not_(builder.ashr(lanes, lanes.type([8] * INTEGERS))))
    floats = builder.sitofp(lanes, ir.VectorType(ir.FloatType(), INTEGERS))
    return builder.bitcast(floats, lanes.type)


def _emit_gather(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    table = context.make_array(signature.args[0])(context, builder, arguments[0]).data
    if register := _find_register(context):
        index = _cut(builder, arguments[1], register // 2)
        kind, start = index[0].type, builder.bitcast(table, ir.IntType(8).as_pointer())
        name, mask, size = "avx2.gather.d.d.256", kind([-1] * kind.count), ir.IntType(8)(4)
        if register == 32:
            name, size = "avx512.mask.gather.dpi.512", _INDEX(4)
            mask = ir.VectorType(ir.IntType(1), 16)([1] * 16)
        name, zeros = f"llvm.x86.{name}", kind(None)
        parts = [_call(builder, name, kind, zeros, start, part, mask, size) for part in index]
        return _join(builder, parts)
    lanes = _WIDE.llvm(None)
    for lane in map(_INDEX, range(INTEGERS)):
        address = builder.gep(table, [builder.extract_element(arguments[1], lane)])
        lanes = builder.insert_element(lanes, builder.load(address), lane)
    return lanes


def _teach(function: Callable[..., Any], emit: Callable[..., Any], result: Any, first: Any) -> None:
    """Teach Numba a `function` of two operands, whose `first` has the given type."""
    extending.type_callable(function)(lambda _: lambda a, b: result if a == first else None)
    extending.lower_builtin(function, types.Any, types.Any)(emit)


extending.type_callable(narrow)(lambda _: lambda lanes: _SHORT if lanes == _WIDE else None)
extending.lower_builtin(narrow, Vector)(_emit_narrow)
extending.type_callable(to_float_bits)(lambda _: lambda lanes: _WIDE if lanes == _WIDE else None)
extending.lower_builtin(to_float_bits, Vector)(_emit_float_bits)
extending.type_callable(exp)(lambda _: lambda lanes: _SHORT if lanes == _SHORT else None)
extending.lower_builtin(exp, Vector)(_emit_exp)
_teach(pair, _emit_pair, _WIDE, _SHORT)
_teach(dot, _emit_dot, _WIDE, _WIDE)
_teach(multiply_high, _emit_multiply_high, _SHORT, _SHORT)
_teach(shift_up, _emit_shift_up, _SHORT, _SHORT)
_teach(gather, _emit_gather, _WIDE, types.Array(types.int32, 1, "C"))
