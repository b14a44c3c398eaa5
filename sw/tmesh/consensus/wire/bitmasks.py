"""Sets of agents as bitmasks: bit a of an integer stands for agent a."""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from tmesh.consensus.wire.encoding import octets

#: The most agents in a bitmask, and the largest message of votes in bytes.
AGENTS, BYTES = 1 << 20, 1 << 24


def packed(bitmap: int) -> bytes:
    """Encode a bitmask as little-endian bytes, without trailing zeros."""
    return bitmap.to_bytes((bitmap.bit_length() + 7) // 8, "little")


def unpacked(name: str, value: Any) -> int:
    """Decode a little-endian bitmask. Raises `InvalidInput` for non-bytes, or too many bytes."""
    if type(value) is not bytes or len(value) > AGENTS // 8:  # spares nearly all the full check
        value = octets(name, value, most=AGENTS // 8)
    return int.from_bytes(value, "little")


def bits(bitmap: int) -> Iterator[int]:
    """Iterate over the positions of a bitmask's set bits, in ascending order."""
    if 0 <= bitmap < len(_ONES):
        return iter(_ONES[bitmap])
    return iter((bitmap.bit_length() - 1,)) if bitmap.bit_count() == 1 else _scan_bits(bitmap)


def _scan_bits(bitmap: int) -> Iterator[int]:
    for match in _NONZERO_BYTE.finditer(packed(bitmap)):
        first = 8 * match.start()
        for place in _ONES[match[0][0]]:
            yield first + place


def bitmap(places: Iterable[int]) -> int:
    """Return the bitmask that has the bits at `places` set."""
    places = list(places)
    data = bytearray(max(places, default=0) // 8 + 1)
    for place in places:
        data[place // 8] |= 1 << place % 8
    return int.from_bytes(data, "little")


_NONZERO_BYTE = re.compile(rb"[^\0]")

#: The positions of the set bits in each byte value.
_ONES = [tuple(place for place in range(8) if byte >> place & 1) for byte in range(256)]
