"""Frames of the link: one definition for gateware, host and documentation.

A link carries two streams of the engine's words, commands one way and replies the other. The
transport must keep the order of bytes; it may lose, change or add some. Words are counted from the
last reset, modulo 2¹⁶, and a frame says which of them it carries. So a receiver recognises repeated
and missing words. Fields are little-endian.

A frame is a header, words, and the CRC-32 of all before it (ISO-HDLC, the one of zlib). Each word
is followed by a byte that is 1 if it ends its packet. On the wire it is stuffed (COBS), and a zero
byte ends it.
"""

import numpy as np

from tmesh.isa.described import Described

#: The version of the frames; increase it when a layout or a meaning changes. A RESET keeps its
#: layout in all versions.
VERSION = 1

#: Header of a frame.
HEADER = np.dtype(
    [
        ("kind", "u1"),
        ("session", "<u2"),
        ("position", "<u2"),
        ("acknowledged", "<u2"),
        ("limit", "<u2"),
    ]
)

#: The description of each header field, for the docs.
MEANING = {
    "kind": "see below",
    "session": "chosen by the host at a RESET; frames of another one are ignored",
    "position": "number of the first word in this frame, or of the next one to come",
    "acknowledged": "number of the next word that the sender expects",
    "limit": "number of the first word without room at the sender",
}

#: The bit fields of a header's first byte, lowest first. `link` is log₂(bits of a word / 32).
KIND = {"kind": 2, "link": 2, "version": 4}

#: Bits of a position.
POSITION_BITS = 16

#: Bytes of the CRC.
CRC_BYTES = 4

#: The default rate of a serial port, in bits per second.
BAUD = 3_000_000


class Kind(Described):
    """The purpose of a frame."""

    DATA = 0, "words; without words it only acknowledges"
    AGAIN = 1, "the same, and asks for a frame from the acknowledged position on"
    RESET = 2, "a new session: forget all words, reset the engine; answered by its like"


def link_code(link: int) -> int:
    """Encode a word size of `link` bits for the header: 32 is 0, 64 is 1, and 128 is 2."""
    return (link // 32).bit_length() - 1


def first_byte(kind: Kind, link: int, version: int = VERSION) -> int:
    """Pack the kind, the word size and the version into the first byte of a header."""
    return kind | link_code(link) << KIND["kind"] | version << KIND["kind"] + KIND["link"]


def words_per_frame(link: int) -> int:
    """Return the most words of `link` bits that a sender puts into one frame.

    Longer frames would be damaged more often. Receivers accept other numbers too.
    """
    return 1024 // link
