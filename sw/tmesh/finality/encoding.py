"""Sets of agents as bitmaps: bit a of a number stands for agent a."""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from tmesh.wire.encoding import octets

#: Numbers of agents in a bitmap are below this; and the most bytes of a message of votes.
AGENTS, BYTES = 1 << 20, 1 << 24


def packed(bitmap: int) -> bytes:
    """A bitmap as bytes, little-endian, no more than it takes."""
    return bitmap.to_bytes((bitmap.bit_length() + 7) // 8, "little")


def unpacked(name: str, value: Any) -> int:
    """A bitmap from its bytes. Raises ``InvalidInput`` for anything else."""
    if type(value) is not bytes or len(value) > AGENTS // 8:  # spares nearly all the full check
        value = octets(name, value, most=AGENTS // 8)
    return int.from_bytes(value, "little")


def bits(bitmap: int) -> Iterator[int]:
    """The places of the ones, ascending."""
    if 0 <= bitmap < len(_ONES):
        return iter(_ONES[bitmap])
    return iter((bitmap.bit_length() - 1,)) if bitmap.bit_count() == 1 else _scan_bits(bitmap)


def _scan_bits(bitmap: int) -> Iterator[int]:
    for found in _SOME.finditer(packed(bitmap)):
        first = 8 * found.start()
        for place in _ONES[found[0][0]]:
            yield first + place


def bitmap(places: Iterable[int]) -> int:
    """A bitmap with ones at these places."""
    places = list(places)
    data = bytearray(max(places, default=0) // 8 + 1)
    for place in places:
        data[place // 8] |= 1 << place % 8
    return int.from_bytes(data, "little")


_SOME = re.compile(rb"[^\0]")

#: The places of the ones in each byte.
_ONES = [tuple(place for place in range(8) if byte >> place & 1) for byte in range(256)]
