"""Conversion between stream payloads and flat rows of integers.

A row has one column for each scalar field of a layout, in the layout's order. A field too wide for
int64 has a column for every 32 bits.
"""

import dataclasses
from typing import Any

import numpy as np
from amaranth.hdl import Shape
from amaranth.lib import data

from tmesh.core.numeric import IntArray

#: Bits of the widest leaf that is one column, and of the columns of wider ones.
WIDEST, PART = 62, 32


@dataclasses.dataclass(frozen=True)
class PayloadField:
    """The width and signedness of one scalar field of a payload."""

    width: int
    signed: bool


def fields(layout: Any) -> list[PayloadField]:
    """Flatten an Amaranth layout into its scalar fields, lowest bits first; skip empty members."""
    if isinstance(layout, data.StructLayout):
        return [leaf for _, member in layout for leaf in fields(member.shape)]
    if isinstance(layout, data.ArrayLayout):
        return [leaf for _ in range(layout.length) for leaf in fields(layout.elem_shape)]
    shape = Shape.cast(layout)
    if 0 < shape.width <= WIDEST:
        return [PayloadField(shape.width, shape.signed)]
    whole, rest = divmod(shape.width, PART)
    top = [PayloadField(rest, shape.signed)] if rest else []
    return [PayloadField(PART, False)] * whole + top


def ports(component: Any) -> tuple[Any, Any]:
    """Return the payload layouts of a component's streams `i` and `o`."""
    return component.i.payload.shape(), component.o.payload.shape()


def pack(row: IntArray, layout: list[PayloadField]) -> int:
    """Pack a row of field values into the bits of a payload."""
    bits, at = 0, 0
    for value, field in zip(row.tolist(), layout, strict=True):
        bits |= (value & ((1 << field.width) - 1)) << at
        at += field.width
    return bits


def unpack(bits: int, layout: list[PayloadField]) -> IntArray:
    """Split the bits of a payload into a row of field values."""
    row = []
    for field in layout:
        value = bits & ((1 << field.width) - 1)
        if field.signed and value >> (field.width - 1):
            value -= 1 << field.width
        row.append(value)
        bits >>= field.width
    return np.array(row, dtype=np.int64)


def rows(*members: Any) -> IntArray:
    """Build n payloads for a hardware stream, as an integer array with one payload in each row.

    A payload is a struct. Each argument gives one member of that struct for all n payloads, as an
    array (n, ...). The arguments are flattened to n rows each, and joined side by side.
    """
    arrays = [np.asarray(member, dtype=np.int64) for member in members]
    return np.concatenate([array.reshape(len(array), -1) for array in arrays], axis=1)
