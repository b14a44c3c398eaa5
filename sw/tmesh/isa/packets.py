"""Packets of the engine: the layout of commands and replies, and the numbers in them.

A packet is little-endian and crosses a link of 32, 64 or 128 bits, with its last word marked. A
header shorter than a word is padded with zeros. Every packet is answered by one, in order, with its
tag.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.isa.described import Described

#: Raised when a layout or a meaning changes; the engine refuses packets of another.
VERSION = 2

#: Header of a command.
HEADER = np.dtype([("command", "u1"), ("version", "u1"), ("tag", "<u2"), ("argument", "<u4")])

#: Every reply.
REPLY = np.dtype(
    [("status", "u1"), ("flags", "u1"), ("tag", "<u2"), ("value", "<u4"), ("body", "<i4", (4,))]
)

#: Bits of a slot of a bundle, lowest first. See `tmesh_hw.layouts.slot_layout`.
SLOT = {"own": 18, "other": 18, "bank": 2, "second": 1, "double": 1, "valid": 1}

#: Fields of a round, lowest first: the number of addresses that follow, all with the same weight;
#: the number of squarings, κ = 2^squarings; whether the mean is of z alone. An EVOLVE also has its
#: operator, and whether it writes both agents.
ROUND = {"others": 8, "squarings": 2, "dephase": 1, "both": 1, "operator": 16}

#: Bits of an integer in a body.
INTEGER = 32

#: Integers after the reply to a MATRIX, from a word's start: four eigenvalues and the matrix Y, in
#: rows, real and imaginary part of each entry.
RESULTS = 36

#: Bits from slot to slot: three fit 128.
SLOT_STRIDE = 42

#: Bits of a row in an address; the bank is above.
ROW_BITS = SLOT["own"]

#: Rows of an operator (x, y, z of both forms, the weight of both) and coefficients of a row.
OPERATOR_ROWS, ROW_LENGTH = 8, 16

#: A row of an operator in an argument is below the number of the operator.
OPERATOR_SHIFT = 3

#: Qubits of an agent in a sweep: one for each axis of the common frame.
AXES = 3

#: Sweeps whose couplings the sweep unit keeps.
COUPLINGS = 256

#: A weight below 2^-WEIGHT_BITS is too small to divide by: the reply is VANISHED.
WEIGHT_BITS = 8

#: In `flags` of a reply: a result of this command saturated.
SATURATED = 1


class Status(Described):
    """Status of a command. Commands but GOSSIP change nothing unless OK; GOSSIP stops before the
    bad bundle."""

    OK = 0, "done"
    UNKNOWN_COMMAND = 1, "no such command"
    BAD_VERSION = 2, "the packet is of another version"
    BAD_LENGTH = 3, "more or fewer words than the command has"
    BAD_ADDRESS = (
        4,
        "no such agent, operator, row, counter, operation, qubit, link, sweep or matrix",
    )
    BAD_VALUE = 5, "a number beyond the format, or a round of the wrong size"
    VANISHED = 6, "the weight is below 2⁻⁸"


class Counter(Described):
    """Counters of the engine since the last RESET."""

    CYCLES = 0, "clocks"
    EVENTS = 1, "vectors that GOSSIP wrote"
    HELD = 2, "clocks in which a bundle waited for a result"
    STARVED = 3, "clocks without a bundle while others were in flight: the link, and the drain"
    SATURATIONS = 4, "vectors that saturated"
    ROUNDS = 5, "vectors that rounds computed"
    WAITED = 6, "clocks in which a round waited for a result"


def bundle_bits(lanes: int) -> int:
    """Bits of a bundle of `lanes` slots."""
    return 64 if lanes == 1 else 128


def packed(layout: dict[str, int], values: Mapping[str, npt.ArrayLike]) -> npt.NDArray[np.uint64]:
    """Fields as integers (m,), lowest first; a field that is not given is 0."""
    result, shift = np.zeros(1, dtype=np.uint64), 0
    for name, width in layout.items():
        value = np.asarray(values.get(name, 0)).astype(np.uint64)
        result = result | (value << np.uint64(shift))
        shift += width
    return result


def fields(layout: dict[str, int], bits: int) -> dict[str, int]:
    """The fields of an integer."""
    found = {}
    for name, width in layout.items():
        found[name] = bits & ((1 << width) - 1)
        bits >>= width
    return found


def place(address: Any) -> tuple[Any, Any]:
    """Row and bank of an address: an integer, an array of them, or a signal."""
    return address & ((1 << ROW_BITS) - 1), address >> ROW_BITS
