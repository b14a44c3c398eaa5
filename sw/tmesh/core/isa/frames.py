"""The format of frames on the serial link to a board, shared by gateware, host and docs.

The link carries two streams of words: commands to the engine, and its replies. The transport must
keep bytes in order, but may lose, change or add some. Words are therefore numbered from the last
reset, modulo 2¹⁶. Each frame gives the number of its first word, so a receiver recognises repeated
and missing words.

A frame consists of a header, the words, and a CRC-32 of both (ISO-HDLC, as in zlib). Each word is
followed by a byte that is 1 if the word ends its packet. Fields are little-endian. On the wire, the
frame is encoded with COBS byte stuffing, and a zero byte ends it.
"""

import numpy as np

from tmesh.core.isa.described import Described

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
    """The type of a frame on the link to a board: data, a request to resend, or a reset."""

    DATA = 0, "words; without words it only acknowledges"
    AGAIN = 1, "the same, and asks for a frame from the acknowledged position on"
    RESET = 2, "a new session: forget all words, reset the engine; the board answers with a RESET"


def link_code(link: int) -> int:
    """Encode a word size of `link` bits for the header: 32 is 0, 64 is 1, and 128 is 2."""
    return (link // 32).bit_length() - 1


def first_byte(kind: Kind, link: int, version: int = VERSION) -> int:
    """Return the first byte of a frame's header: its kind, word size and format version.

    `link` is the word size in bits.
    """
    return kind | link_code(link) << KIND["kind"] | version << KIND["kind"] + KIND["link"]


def words_per_frame(link: int) -> int:
    """Return how many words of `link` bits a sender puts into one frame at most.

    The limit keeps frames short, because long ones are damaged more often. Receivers do not enforce
    it.
    """
    return 1024 // link
