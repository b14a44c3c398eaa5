"""The two circuits that fold a datapath: one copy of its arithmetic then serves several rows.

Both take `turns`, a one-hot value that names the row which is due. With one bit, all rows are due
at once, and neither adds any logic.
"""

from collections.abc import Iterable
from typing import Any

from amaranth import Cat, Module, Signal, Value

from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.pipeline import hold


def pick(turns: Value, rows: Iterable[Any]) -> list[Value]:
    """Return those of the `rows` that are due."""
    values = [Value.cast(row) for row in rows]
    if len(turns) == 1:
        return values
    chosen = onehot_mux(turns, [value.as_unsigned() for value in values])
    return [chosen.as_signed() if values[0].shape().signed else chosen]


def gather(m: Module, turns: Value, due: Any) -> Any:
    """Collect the array `due`, which has the rows that are due, into an array of all rows.

    The rows must come in consecutive cycles. The result holds from the cycle after the last one.
    """
    if len(turns) == 1:
        return due
    rows = Signal(NamedArray(due.shape().elem_shape, len(turns)), name="rows")
    earlier = Signal.like(rows.as_value()[due.shape().size :], name="earlier", reset_less=True)
    m.d.comb += rows.eq(Cat(earlier, due))
    m.d.sync += earlier.eq(rows[1:])
    return hold(m, rows, turns[-1])


def split_turns(turns: Value, count: int) -> tuple[Value, Value]:
    """Return the turns of the rows and columns of a matrix, given those of its `count`² entries."""
    rows = Cat(turns.word_select(row, count).any() for row in range(count))
    return rows, Cat(turns[column::count].any() for column in range(count))
