"""The format of the UDP datagrams between host and board, for gateware, host and docs alike.

The protocol is that of the serial link, `tmesh.core.isa.frames`, with one frame per datagram and no
byte stuffing. Unlike a serial line, a network may repeat and reorder datagrams. That needs two
changes:

- A word's position (sequence number) has 32 bits. At 1 Gb/s, 16 bits would wrap every 4 ms, so a
  late duplicate could pass as new.
- A RESET frame names the session that it ends, so a late duplicate cannot end a newer session.

A datagram is a header, data words, and the CRC-32 of both. Fields are little-endian.
"""

import math

import numpy as np

#: The UDP port of a board.
PORT = 29805

#: Bits of a position, and of a session.
POSITION_BITS = 32

#: Bits of a word that the gateware carries at the rate of the wire.
LINKS = (64, 128)

#: Header of a datagram. All parts of a datagram are multiples of four bytes.
HEADER = np.dtype(
    [
        ("kind", "u1"),
        ("unused", "u1"),
        ("count", "<u2"),
        ("session", "<u4"),
        ("position", "<u4"),
        ("acknowledged", "<u4"),
        ("limit", "<u4"),
        ("marks", "u1", (24,)),
    ]
)

#: The most bytes of words in a datagram, which then fits an Ethernet frame of 1,500 bytes.
PAYLOAD = 1408

#: Bytes of words that may be in flight in each direction.
WINDOW = 32 * 1024

#: Bytes per second of Gigabit Ethernet, and bytes on the wire around a datagram: preamble,
#: Ethernet, IP and UDP headers, frame check and gap.
WIRE_RATE, WIRE_OVERHEAD = 125e6, 8 + 14 + 20 + 8 + 4 + 12

#: The highest clock rate of the link, in Hz. LiteEth reaches little more on an ECP5.
FASTEST_LINK = 60e6


def count_engine_cycles(hertz: float) -> int:
    """Return how many cycles an engine that runs at `hertz` has in each cycle of its link."""
    return math.ceil(hertz / FASTEST_LINK)


def words_per_datagram(link: int) -> int:
    """Count the words of `link` bits that fit a datagram."""
    return 8 * PAYLOAD // link
