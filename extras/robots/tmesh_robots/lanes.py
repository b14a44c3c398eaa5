"""Short vectors of numbers for compiled code, which the processor keeps in its SIMD registers.

LLVM vectorises a loop only if it can prove that safe, and takes long to try. With `Lanes`, a kernel
states its vectors itself. LLVM still chooses the instructions, so the code runs on any processor.

In plain Python, `Lanes` is a row of a NumPy array. The second half of this module teaches Numba the
same operations. A number beside a vector is converted to the vector's type.

A processor may fuse a product of floats with a sum. A kernel must therefore keep every product
exact, or its bits would depend on the processor.
"""

import operator
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
import numpy.typing as npt
from llvmlite import ir
from numba import extending, types
from numba.core import cgutils

from tmesh.core.compiler.emitting import emit_broadcast

Lanes = npt.NDArray[Any]

#: The lanes in a vector of float64. A record's field states its own.
FLOATS = 4


def load(rows: npt.NDArray[Any], row: int) -> Lanes:
    """Read a row of a C-contiguous array: (n, `FLOATS`) float64.

    A field of a record may have any number of lanes, since its shape is part of its type.
    """
    return rows[row].copy()


def store(rows: npt.NDArray[Any], row: int, lanes: Lanes) -> None:
    """Write a row of an array that `load` can read."""
    rows[row] = lanes


def read(field: npt.NDArray[Any]) -> Lanes:
    """Read a record's field that is one vector."""
    return field.copy()


def write(field: npt.NDArray[Any], lanes: Lanes) -> None:
    """Write a record's field that is one vector."""
    field[:] = lanes


def rint(lanes: Lanes) -> Lanes:
    """Round floats to whole numbers, ties to even."""
    return np.rint(lanes)


def floor(lanes: Lanes) -> Lanes:
    """Round floats down to whole numbers."""
    return np.floor(lanes)


def minimum(a: Lanes, b: Lanes | float) -> Lanes:
    """Return the lesser number of each lane."""
    return np.minimum(a, b)


def maximum(a: Lanes, b: Lanes | float) -> Lanes:
    """Return the greater number of each lane."""
    return np.maximum(a, b)


def exceeds(lanes: Lanes, limit: float) -> bool:
    """Tell whether any of the floats is greater than `limit`."""
    return bool(np.any(lanes > limit))


_ELEMENTS = (types.int16, types.int32, types.float64)


class Vector(types.Type):
    """The type that Numba gives to `Lanes`."""

    def __init__(self, dtype: Any, width: int) -> None:
        super().__init__(f"Lanes({dtype}, {width})")
        self.dtype, self.width = dtype, width

    @property
    def llvm(self) -> Any:
        if self.dtype == types.float64:
            return ir.VectorType(ir.DoubleType(), self.width)
        return ir.VectorType(ir.IntType(self.dtype.bitwidth), self.width)


def _type_row(rows: Any) -> Vector:
    """Return the type of the vectors in an array of the type `rows`."""
    if rows.dtype in _ELEMENTS:
        if isinstance(rows, types.NestedArray):
            return Vector(rows.dtype, rows.shape[-1])
        if (rows.ndim, rows.layout, rows.dtype) == (2, "C", types.float64):
            return Vector(rows.dtype, FLOATS)
    raise TypeError(f"rows of lanes must be a record's field or a table of floats, not {rows}")


extending.register_model(Vector)(
    lambda manager, vector: extending.models.PrimitiveModel(manager, vector, vector.llvm)
)
extending.type_callable(load)(lambda _: lambda rows, row: _type_row(rows))
extending.type_callable(read)(lambda _: _type_row)
extending.type_callable(write)(lambda _: lambda field, lanes: types.none)
extending.type_callable(store)(lambda _: lambda rows, row, lanes: types.none)
extending.type_callable(exceeds)(lambda _: lambda lanes, limit: types.boolean)


@extending.lower_builtin(read, types.NestedArray)
@extending.lower_builtin(load, types.Array, types.Integer)
def _emit_load(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    return builder.load(_emit_address(context, builder, signature, arguments), align=4)


@extending.lower_builtin(write, types.NestedArray, Vector)
@extending.lower_builtin(store, types.Array, types.Integer, Vector)
def _emit_store(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    builder.store(arguments[-1], _emit_address(context, builder, signature, arguments), align=4)
    return context.get_dummy_value()


@extending.lower_builtin(exceeds, Vector, types.Number)
def _emit_exceeds(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    above = builder.fcmp_ordered(">", *_emit_vectors(context, builder, signature, arguments))
    bits = builder.bitcast(above, ir.IntType(FLOATS))
    return builder.icmp_unsigned("!=", bits, bits.type(0))


def _emit_address(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    """Emit the address of a field, or of the row that `load` or `store` names."""
    rows = signature.args[0]
    data = context.make_array(rows)(context, builder, arguments[0]).data
    first = builder.bitcast(data, _type_row(rows).llvm.as_pointer())
    if rows.ndim == 1:
        return first
    return builder.gep(first, [context.cast(builder, arguments[1], signature.args[1], types.intp)])


def _emit_vectors(context: Any, builder: Any, signature: Any, arguments: Any) -> list[Any]:
    """Return both arguments as vectors. A number is copied into all lanes."""
    vector, operands = _find_vector(*signature.args), []
    for value, kind in zip(arguments, signature.args, strict=True):
        if kind != vector:
            number = context.cast(builder, value, kind, vector.dtype)
            value = emit_broadcast(builder, number, vector.width)
        operands.append(value)
    return operands


def _find_vector(a: Any, b: Any) -> Any:
    """Return the type of the vectors among two operands, or None unless there is exactly one."""
    vectors = {operand for operand in (a, b) if isinstance(operand, Vector)}
    return vectors.pop() if len(vectors) == 1 else None


def _emit_rounding(name: str, context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    kind = ir.FunctionType(arguments[0].type, [arguments[0].type])
    function = cgutils.get_or_insert_function(builder.module, kind, f"llvm.{name}.v{FLOATS}f64")
    return builder.call(function, arguments)


def _emit_choice(order: str, context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    a, b = _emit_vectors(context, builder, signature, arguments)
    is_integer = isinstance(signature.return_type.dtype, types.Integer)
    compare = builder.icmp_signed if is_integer else builder.fcmp_ordered
    return builder.select(compare(order, a, b), a, b)


def _emit_integer(function: Any, context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    """Emit the negation or the absolute value of a vector of integers."""
    (lanes,) = arguments
    zeros = lanes.type(None)
    negated = builder.sub(zeros, lanes)
    if function is operator.neg:
        return negated
    return builder.select(builder.icmp_signed("<", lanes, zeros), negated, lanes)


def _emit_operator(name: str, context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
    """Emit the instruction `name` of LLVM. For floats, its name starts with an f."""
    operands = _emit_vectors(context, builder, signature, arguments)
    if isinstance(signature.return_type.dtype, types.Integer):
        return getattr(builder, name)(*operands)
    return getattr(builder, f"f{name}")(*operands, flags=["contract"])


_BINARY: dict[Callable[..., Any], Callable[..., Any]] = {
    operator.add: partial(_emit_operator, "add"),
    operator.sub: partial(_emit_operator, "sub"),
    operator.mul: partial(_emit_operator, "mul"),
    operator.truediv: partial(_emit_operator, "div"),
    operator.and_: partial(_emit_operator, "and_"),
    operator.or_: partial(_emit_operator, "or_"),
    operator.xor: partial(_emit_operator, "xor"),
    operator.lshift: partial(_emit_operator, "shl"),
    operator.rshift: partial(_emit_operator, "ashr"),
    minimum: partial(_emit_choice, "<"),
    maximum: partial(_emit_choice, ">"),
}

for _function, _emit in _BINARY.items():
    extending.type_callable(_function)(lambda _: _find_vector)
    for _operands in ((Vector, Vector), (Vector, types.Number), (types.Number, Vector)):
        extending.lower_builtin(_function, *_operands)(_emit)

for _function in (rint, floor):
    extending.type_callable(_function)(lambda _: lambda lanes: lanes)
    extending.lower_builtin(_function, Vector)(partial(_emit_rounding, _function.__name__))

for _function in (operator.neg, abs):
    extending.type_callable(_function)(lambda _: lambda lanes: _find_vector(lanes, None))
    extending.lower_builtin(_function, Vector)(partial(_emit_integer, _function))
