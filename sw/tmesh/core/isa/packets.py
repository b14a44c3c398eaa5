"""Packets of the engine: the layout of commands and replies, and the numbers in them.

A packet is little-endian and crosses a link of 32, 64 or 128 bits, with its last word marked. A
header shorter than a word is padded with zeros. Every command gets one reply, in order, which
repeats the command's tag.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.isa.described import Described

#: The version of the packets; increase it when a layout or a meaning changes. The engine refuses
#: other versions.
VERSION = 2

#: Header of a command.
HEADER = np.dtype([("command", "u1"), ("version", "u1"), ("tag", "<u2"), ("argument", "<u4")])

#: The layout that all replies share.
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

#: The number of integers that follow the reply to a MATRIX, starting at a new word. They are four
#: eigenvalues, then the matrix Y by rows, with the real and imaginary part of each entry.
RESULTS = 36

#: The distance in bits between the slots of a bundle; three slots fit into 128 bits.
SLOT_STRIDE = 42

#: The low bits of an address hold the row, and the bits above them the bank.
ROW_BITS = SLOT["own"]

#: Rows of an operator (x, y, z of both forms, the weight of both) and coefficients of a row.
OPERATOR_ROWS, ROW_LENGTH = 8, 16

#: The argument of WRITE_OPERATOR is ``operator << OPERATOR_SHIFT | row``.
OPERATOR_SHIFT = 3

#: Qubits of an agent in a sweep: one for each axis of the common frame.
AXES = 3

#: The number of couplings (cos η, sin η) that the sweep unit stores, one for each sweep.
COUPLINGS = 256

#: The most pairs of points in one set of ALIGN, which must fit a packet.
MAX_PAIRS = 1024

#: A weight below 2^-WEIGHT_BITS is too small to divide by: the reply is VANISHED.
WEIGHT_BITS = 8

#: The bit in a reply's `flags` that says that a result of the command saturated.
SATURATED = 1


class Status(Described):
    """The status code in the engine's reply to a command.

    A command that fails changes nothing. The exception is GOSSIP, whose packet holds a series of
    bundles: those before the first invalid bundle are still executed.
    """

    OK = 0, "done"
    UNKNOWN_COMMAND = 1, "no such command"
    BAD_VERSION = 2, "the packet is of another version"
    BAD_LENGTH = 3, "more or fewer words than the command has"
    BAD_ADDRESS = (
        4,
        "no such agent, operator, row, counter, operation, qubit, link, sweep or matrix",
    )
    BAD_VALUE = 5, "a number beyond the format, a round of the wrong size, or weights not of sum 1"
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
    """Return the size in bits of a bundle, which holds one gossip operation for each of `lanes`."""
    return 64 if lanes == 1 else 128


def packed(layout: dict[str, int], values: Mapping[str, npt.ArrayLike]) -> npt.NDArray[np.uint64]:
    """Pack named bit fields into integers (m,); a field that `values` lacks is 0.

    `layout` gives the width of each field, lowest first.
    """
    result, shift = np.zeros(1, dtype=np.uint64), 0
    for name, width in layout.items():
        value = np.asarray(values.get(name, 0)).astype(np.uint64)
        result = result | (value << np.uint64(shift))
        shift += width
    return result


def fields(layout: dict[str, int], bits: int) -> dict[str, int]:
    """Split an integer into named bit fields; `layout` gives their widths, lowest first."""
    values = {}
    for name, width in layout.items():
        values[name] = bits & ((1 << width) - 1)
        bits >>= width
    return values


def place(address: Any) -> tuple[Any, Any]:
    """Split the address of an agent's state in the engine's memory into its row and its bank.

    `address` may be an integer, a NumPy array or an Amaranth signal.
    """
    return address & ((1 << ROW_BITS) - 1), address >> ROW_BITS
