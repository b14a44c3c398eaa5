"""Layouts that several parts of an engine share: words, replies, addresses and bundles."""

from amaranth import signed
from amaranth.hdl import ShapeLike
from amaranth.lib import data, stream

from tmesh.core.isa import packets

#: Bits of a tag.
TAG = 8 * packets.HEADER["tag"].itemsize


def struct(**members: ShapeLike) -> data.StructLayout:
    """Return a layout with the given members, lowest first."""
    return data.StructLayout(members)


def pulses(shape: ShapeLike) -> stream.Signature:
    """Return the signature of a stream without back pressure: its receiver is always ready."""
    return stream.Signature(shape, always_ready=True)


def word_layout(link: int) -> data.StructLayout:
    """Return the layout of a word of `link` bits, with a flag `last` that ends its packet."""
    return data.StructLayout({"data": link, "last": 1})


def reply_layout() -> data.StructLayout:
    """Return the layout of `tmesh.core.isa.packets.REPLY`, with the body as four integers."""
    fields = {name: 8 * packets.REPLY[name].itemsize for name in packets.REPLY.names or ()}
    return data.StructLayout({**fields, "body": data.ArrayLayout(signed(packets.INTEGER), 4)})


def place_layout(rows: int) -> data.StructLayout:
    """Return the layout of a state's address: a row and a bank. Each bank has `rows` rows."""
    return data.StructLayout({"row": max(1, (rows - 1).bit_length()), "bank": 2})


def slot_layout(row: int) -> data.StructLayout:
    """Return the bit layout of one lane's operation in a GOSSIP bundle.

    The operation updates a stored state by combining it with a partner state. `row` is the width of
    a row address in bits. The fields are:

    - own: the row of the state to update, in the lane's memory bank.
    - other, bank: the row and the bank of the partner.
    - second: treat the state as the operator's second qubit, instead of its first.
    - double: also update the partner, as the second qubit, from the same old values. The partner
      must then be in the lane's bank.
    - valid: the operation is enabled.
    """
    return data.StructLayout({**packets.SLOT, "own": row, "other": row})


def issued_layout(row: int) -> data.StructLayout:
    """Return the layout of a gossip operation as it enters a lane's pipeline.

    It has the fields of `slot_layout`, and a flag `repeat`. An operation that updates both of its
    agents enters twice. `repeat` marks the second pass, which reuses the states that the first one
    read.
    """
    members = dict(slot_layout(row))
    return data.StructLayout({**{n: f.shape for n, f in members.items()}, "repeat": 1})
