"""The records in which the operands and results of RELAX travel.

A record starts at a word boundary, and holds its fields without gaps, from the lowest bit up. Each
bit pattern of a field has a meaning, so the engine checks only addresses.

The unit relaxes the hypotheses in *passes*, one hypothesis in each lane. A *slot* holds one body in
one lane, and has the number body · lanes + lane.
"""

import dataclasses
import math
from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

from tmesh.core.config import CoreConfig
from tmesh.core.isa.packets import INTEGER
from tmesh.core.numeric import IntArray

HYPOTHESES = 32

#: A body has a place of three coordinates, a heading and a bias.
COORDINATES = 5

#: The bits of a place or bias.
PLACE_BITS = 22

#: The bits of a heading, which is unsigned and wraps after a whole turn.
HEADING_BITS = 20

#: The bits of the seed of the random errors.
SEED_BITS = 16

#: A link takes at least these cycles, in which the parts that four lanes share serve each of them.
MIN_LINK_CYCLES = 4

#: The cycles in which a link's forces reach the memory of momenta. A link takes at least these if
#: it *clashes* with the one before: they share an end, or a radio changes sides.
PUSH_CYCLES = 8


@dataclasses.dataclass(frozen=True)
class Bits:
    """A field of `count` integers, each of `width` bits."""

    width: int
    signed: bool = False
    count: int = 1


Record = Mapping[str, Bits]

_ADDRESS, _PAIR, _FLAG, _WIDTH = Bits(16), Bits(16, count=2), Bits(1), Bits(9)
_LOGARITHM, _POINT = Bits(12, True), Bits(16, True, 2)

#: A field has the meaning of its namesake in the robots' `relax/commands.py`.
BODY: Record = {
    "body": _ADDRESS,
    "mobility": Bits(12, True, COORDINATES),
    "spring": _LOGARITHM,
    "lever_shift": Bits(4),
}
LINK: Record = {
    "link": _ADDRESS,
    "ends": _PAIR,
    "radios": _PAIR,
    "last_row": Bits(7),  # the number of rows minus one
    "planar": _FLAG,
    "deviation": _WIDTH,
    "gain": _LOGARITHM,
    "renew": _FLAG,
    "exempt": _FLAG,  # whether the link's rows get no random errors
    # A result of `golden.relax.mix_seed`. Sweeps use that of the link that was written last, since
    # their own record has no room for it in words of 32 bits.
    "mixed_seed": Bits(SEED_BITS),
}
ROW: Record = {
    "row": _ADDRESS,
    "a": _POINT,  # x and y
    "b": _POINT,
    "rise": Bits(17, True),  # z of b − a
    "measured": Bits(24),  # the range in the 15 lowest bits, or the three bytes of the normal
    "deviation": _WIDTH,
}
SLOT: Record = {"slot": _ADDRESS}
POSE: Record = {
    "place": Bits(PLACE_BITS, True, 3),
    "heading": Bits(HEADING_BITS),
    "bias": Bits(PLACE_BITS, True),
}
START: Record = {**SLOT, **POSE, "silenced": _FLAG}
SWEEP: Record = {
    "last_link": _ADDRESS,
    "last_body": _ADDRESS,
    "hypothesis": Bits(5),  # any hypothesis of the pass
    "noisy": _FLAG,
    "row_width": _WIDTH,
    "link_width": _WIDTH,
    "step": _LOGARITHM,
    "minus_damping": Bits(11),
    "minus_flattening": Bits(11),
}
SATURATED: Record = {"saturated": Bits(HYPOTHESES)}  # a bit for each lane
LOSS: Record = {"loss": Bits(18)}


def list_limits(config: CoreConfig) -> dict[str, int]:
    """Return the exclusive limit of each field that holds addresses."""
    return {
        **dict.fromkeys(("body", "last_body", "ends", "radios"), config.relax_bodies),
        **dict.fromkeys(("link", "last_link"), config.relax_links),
        "slot": config.relax_slots,
        "row": config.relax_rows,
    }


def count_bits(record: Record) -> int:
    """Count the bits of a record, without padding."""
    return sum(field.width * field.count for field in record.values())


def count_integers(record: Record, link: int) -> int:
    """Count the 32-bit integers of a record that is padded to words of `link` bits."""
    return math.ceil(count_bits(record) / link) * link // INTEGER


def pack(record: Record, values: Mapping[str, npt.ArrayLike], link: int) -> npt.NDArray[np.uint32]:
    """Pack m records into rows of 32-bit integers. Each of `values` broadcasts to (m, count)."""
    columns = {
        name: np.asarray(values[name], np.int64).reshape(-1, field.count)
        for name, field in record.items()
    }
    (count,) = np.broadcast_shapes(*(column.shape[:1] for column in columns.values()))
    integers, start = np.zeros((count_integers(record, link) + 1, count), np.int64), 0
    for name, field in record.items():
        for column in columns[name].T:
            bits = (column & (1 << field.width) - 1) << start % INTEGER
            integers[start // INTEGER] |= bits
            integers[start // INTEGER + 1] |= bits >> INTEGER
            start += field.width
    return np.ascontiguousarray(integers[:-1].T, np.uint32)


def unpack(record: Record, packed: npt.NDArray[np.uint32]) -> dict[str, IntArray]:
    """Split rows of `packed` records into their fields, each (m,) or (m, count)."""
    integers, start, values = np.pad(packed, ((0, 0), (0, 1))).astype(np.int64), 0, {}
    for name, field in record.items():
        index, shift = np.divmod(start + field.width * np.arange(field.count), INTEGER)
        bits = (integers[:, index] | integers[:, index + 1] << INTEGER) >> shift
        sign = field.signed << field.width - 1
        column = (bits & (1 << field.width) - 1 ^ sign) - sign
        values[name] = column if field.count > 1 else column[:, 0]
        start += field.width * field.count
    return values
