"""Layouts that several parts of an engine share: words, replies, addresses and bundles."""

from amaranth import signed
from amaranth.lib import data
from tmesh.isa import packets

#: Bits of a tag.
TAG = 8 * packets.HEADER["tag"].itemsize


def word_layout(link: int) -> data.StructLayout:
    """Return the layout of a word of `link` bits, with a flag `last` that ends its packet."""
    return data.StructLayout({"data": link, "last": 1})


def reply_layout() -> data.StructLayout:
    """Return the layout of `tmesh.isa.packets.REPLY`, with the body as four integers."""
    fields = {name: 8 * packets.REPLY[name].itemsize for name in packets.REPLY.names or ()}
    return data.StructLayout({**fields, "body": data.ArrayLayout(signed(packets.INTEGER), 4)})


def place_layout(rows: int) -> data.StructLayout:
    """Return the layout of a state's address, row and bank, for banks of `rows` states."""
    return data.StructLayout({"row": max(1, (rows - 1).bit_length()), "bank": 2})


def slot_layout(row: int) -> data.StructLayout:
    """Return the layout of a slot: one lane's operation in a bundle. `row`: bits of a row address.

    own: the row of the state to update, in the lane's memory bank. other, bank: the address of the
    partner's state. second: use the operator's coefficients for the second agent. double: then also
    update the partner from the same old values, with the second agent's coefficients. The partner
    must be in the same bank.
    """
    return data.StructLayout({**packets.SLOT, "own": row, "other": row})


def issued_layout(row: int) -> data.StructLayout:
    """Return the layout of a lane's operation as it is issued: `slot_layout` and a flag `repeat`.

    An operation that updates both agents is issued twice. `repeat` marks the second issue, which
    reuses the states that the first one read.
    """
    members = dict(slot_layout(row))
    return data.StructLayout({**{n: f.shape for n, f in members.items()}, "repeat": 1})
