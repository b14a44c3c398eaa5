"""The layouts of the numbers that pass between the blocks of the tensor engine."""

from typing import Any

from amaranth import Value, signed
from amaranth.lib import data

from tmesh.core.tensor import commands as tensor
from tmesh.core.tensor.commands import WIDTH
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import Complex, matrix

#: The cycles between two steps for which the blocks can be built.
INTERVALS = (2, 4, 16)

#: A number of Q(2,16) or of Q(1,17), and four of them. `tmesh.core.tensor.commands` lists their
#: orders.
NUMBER = signed(WIDTH)
QUAD = data.ArrayLayout(NUMBER, 4)

#: A row of an operator.
ROW = data.ArrayLayout(Complex(WIDTH), 4)

#: A row on its way to being stored. The `last` one of an operator has the flag for all four.
OPERATOR_ROW = struct(row=ROW, last=1, saturated=1)

#: The bits of an unrounded entry of Y = U X U†, a sum of eight products; and of a sum of two.
JOINT_WIDTH, TRACE_WIDTH = 2 * WIDTH + 3, 2 * WIDTH + 4


def quads(count: int, width: int = WIDTH) -> data.ArrayLayout:
    """Return the layout of `count` quads of signed numbers with `width` bits."""
    return data.ArrayLayout(data.ArrayLayout(signed(width), 4), count)


#: A Kronecker product: all of a Hermitian one, or a row of any other.
PRODUCT = struct(k=matrix(4, WIDTH), row=ROW, saturated=1)

#: The first three quads of a packed Y, and its two partial traces.
JOINT = struct(y=quads(3, JOINT_WIDTH), saturated=1)
TRACES = struct(traces=quads(2, TRACE_WIDTH), saturated=1)

#: The result of a step.
STEPPED = struct(states=quads(2), weight=NUMBER, saturated=1, vanished=1)

#: A quad that enters the pipeline; `is_last` marks the fourth of a matrix. And one that leaves it.
OPERAND_QUAD = struct(quad=QUAD, saturated=1, is_last=1)
RESULT_QUAD = struct(quad=QUAD, saturated=1, vanished=1)

#: The commands that take their result from each of the four blocks, one-hot.
STREAMED = struct(KRON=1, CONJUGATE=1, PARTIAL_TRACE=1, STEP=1)


def list_numbers(packed: Any) -> list[Value]:
    """List the numbers of an array of quads."""
    return [number for quad in packed for number in quad]


def count_rows(interval: int) -> int:
    """Count the rows of an operator that a MAC of this `interval` takes at once."""
    return max(1, 4 // interval)


def fetch_layout(operators: int) -> data.StructLayout:
    """Return the layout that names a step's U, in a memory for that many `operators`.

    ``operand`` is the quad at which a stored operator starts, or that holds a rotation. ``builds``
    marks the first of the three steps that share a rotation. ``exchanges`` swaps the last two rows
    of a stored operator.
    """
    operand = range(operators * tensor.OPERATOR_QUADS)
    return struct(operand=operand, weight=range(tensor.WEIGHTS), builds=1, exchanges=1)


def step_layout(states: int, operators: int) -> data.StructLayout:
    """Return the layout of a step: the addresses of its two states, and its `fetch_layout`."""
    return struct(states=data.ArrayLayout(range(states), 2), fetch=fetch_layout(operators))


#: A quad for the `TensorUnit`, with its command's place in `TENSOR`, its options and its address.
#: A record without operands is one order whose quad means nothing.
ORDER = struct(quad=QUAD, address=tensor.ARGUMENT["address"], command=4, options=len(tensor.Option))
