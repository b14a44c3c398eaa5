"""Encoding and decoding of the frames of `isa.frames`, with COBS stuffing and a CRC-32."""

import dataclasses
import functools
import struct
import zlib
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
from cobs import cobs

from tmesh.core.isa import frames
from tmesh.core.isa.frames import Kind
from tmesh.core.isa.packets import fields
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

Words = npt.NDArray[np.uint32]
Bools = npt.NDArray[np.bool_]

#: The most bytes of a stuffed frame. A receiver buffers no more while it waits for the closing
#: zero. The frames that we send are under a tenth of this.
LONGEST = 4 * 1024

#: The word size in bits for each code in a header. No board uses the last, but a RESET may name it.
_LINKS = tuple(32 << code for code in range(1 << frames.KIND["link"]))

#: `frames.HEADER`, which `struct` reads and writes faster than NumPy does.
_HEADER = struct.Struct("<" + "".join(frames.HEADER[n].char for n in frames.HEADER.names or ()))

#: The CRC of any content that is followed by its own CRC.
_RESIDUE = zlib.crc32(bytes(frames.CRC_BYTES))


@dataclasses.dataclass(frozen=True)
class Frame:
    """One frame of the link between host and board: a header and a run of data words.

    `session` identifies the period since the link's last reset. Words are numbered within a
    session, and `position` is the number of this frame's first word. The sender expects the word
    number `acknowledged` next, and has room for the numbers before `limit`.

    The field `link` is the word size in bits. `words` (n, link/32) holds n words, each split into
    32-bit integers. `last` (n,) marks the words that end a packet.

    Raises `InvalidInput` if a field has the wrong type, range or shape. It is also raised if a
    RESET frame has words, or if any other frame's protocol `version` differs from this release's.
    """

    kind: Kind
    session: int
    position: int
    acknowledged: int
    limit: int
    words: Words
    last: Bools
    link: int
    version: int = frames.VERSION

    def __post_init__(self) -> None:
        # Sent and received frames pass the same checks.
        if not isinstance(self.kind, Kind):
            raise InvalidInput(f"kind must be a Kind, not {self.kind!r}")
        limits = dict.fromkeys(("session", "position", "acknowledged", "limit"), 1 << 16)
        for name, limit in {**limits, "version": 1 << frames.KIND["version"]}.items():
            checks.integer(name, getattr(self, name), 0, limit - 1)
        checks.choice("link", self.link, _LINKS if self.kind == Kind.RESET else _LINKS[:-1])
        for name in ("words", "last"):
            if not isinstance(getattr(self, name), np.ndarray):
                type_name = type(getattr(self, name)).__name__
                raise InvalidInput(f"{name} must be an array, not {type_name}")
        shape = (self.words.shape[0] if self.words.ndim else 0, self.link // 32)
        if self.words.dtype != np.uint32 or self.words.shape != shape:
            raise InvalidInput(
                f"words must be uint32 {shape}, not {self.words.dtype} {self.words.shape}"
            )
        if self.last.dtype != np.bool_ or self.last.shape != shape[:1]:
            raise InvalidInput(
                f"last must be bool {shape[:1]}, not {self.last.dtype} {self.last.shape}"
            )
        if self.kind == Kind.RESET:
            if len(self.words):
                raise InvalidInput(f"words: a RESET has none, not {len(self.words)}")
        elif self.version != frames.VERSION:
            raise InvalidInput(f"version: only a RESET has another one, not {self.version}")


class Header(NamedTuple):
    """The header fields of a link frame, without validation; `isa.frames` describes them."""

    kind: Kind
    session: int
    position: int
    acknowledged: int
    limit: int
    link: int
    version: int = frames.VERSION


#: A received frame: its header, and the bytes of its words as they were on the wire.
Content = tuple[Header, bytes]


def encode(frame: Frame) -> bytes:
    """Return the bytes of a frame on the wire, including the closing zero.

    Raises `InvalidInput` if the frame is longer than a receiver's buffer.
    """
    header = Header(*(getattr(frame, name) for name in Header._fields))
    wire = encode_burst(header, frame.words, frame.last, max(1, len(frame.words)))
    if (size := len(wire) - 1) > LONGEST:
        raise InvalidInput(f"words: {len(frame.words)} make {size} bytes, over {LONGEST}")
    return wire


def encode_burst(header: Header, words: Words, last: Bools, per_frame: int) -> bytes:
    """Encode `words` as consecutive link frames of at most `per_frame` words each.

    `last` marks the words that end a packet. The first frame has `header`, and the others are DATA
    frames that continue from its position. If `words` is empty, the result is one frame without
    payload.
    """
    kind, session, position, acknowledged, limit, link, version = header
    size = link // 8 + 1
    # Lay out all words in one pass: NumPy calls for each frame would dominate the time.
    groups = np.empty((len(words), size), dtype=np.uint8)
    groups[:, :-1] = np.ascontiguousarray(words, dtype="<u4").view(np.uint8)
    groups[:, -1] = last
    body, stuffed = groups.tobytes(), []
    first, following = (frames.first_byte(each, link, version) for each in (kind, Kind.DATA))
    for start in range(0, max(1, len(words)), per_frame):
        numbers = session, (position + start) % (1 << frames.POSITION_BITS), acknowledged, limit
        content = _HEADER.pack(following if start else first, *numbers)
        content += body[start * size : (start + per_frame) * size]
        stuffed.append(cobs.encode(append_crc(content)))
    return b"\0".join([*stuffed, b""])


def append_crc(content: bytes) -> bytes:
    """Complete a frame with its CRC."""
    return content + zlib.crc32(content).to_bytes(frames.CRC_BYTES, "little")


def has_good_crc(frame: bytes) -> bool:
    """Tell whether a frame ends with the CRC of its content."""
    return zlib.crc32(frame) == _RESIDUE


@functools.cache
def read_first_byte(first: int, link: int) -> tuple[Kind, int, int] | None:
    """Decode a link frame's first byte into the frame's kind, word size and protocol version.

    Returns None if the frame must be dropped: its kind is unknown, its version differs, or its
    words do not have `link` bits. A RESET frame may have any version and word size.
    """
    kind, code, version = fields(frames.KIND, first).values()
    if kind not in list(Kind):
        return None
    if kind != Kind.RESET and first != frames.first_byte(Kind(kind), link):
        return None
    return Kind(kind), 32 << code, version


def read_content(stuffed: bytes, link: int) -> Content | None:
    """Decode one COBS-encoded link frame and check its CRC; return its header and payload bytes.

    `stuffed` is the frame without its closing zero, and `link` the expected word size in bits.
    Returns None for a damaged frame, or one of another protocol version or word size. A RESET frame
    may have any version and word size.
    """
    if len(stuffed) > LONGEST:
        return None
    try:
        content = bytes(cobs.decode(stuffed))
    except cobs.DecodeError:
        return None
    if len(content) < _HEADER.size + frames.CRC_BYTES or not has_good_crc(content):
        return None
    first, session, position, acknowledged, limit = _HEADER.unpack_from(content)
    if (known := read_first_byte(first, link)) is None:
        return None
    (kind, bits, version), body = known, content[_HEADER.size : -frames.CRC_BYTES]
    if len(body) % (link // 8 + 1) or (kind == Kind.RESET and body):
        return None
    return Header(kind, session, position, acknowledged, limit, bits, version), body


def split_words(body: bytes, link: int) -> tuple[Words, Bools]:
    """Parse the payload bytes of one or more link frames into data words of `link` bits.

    Returns the n words as 32-bit integers (n, link/32), and flags (n,) that mark the last word of
    each packet.
    """
    groups = np.frombuffer(body, dtype=np.uint8).reshape(-1, link // 8 + 1)
    words = np.array(groups[:, :-1]).view("<u4").reshape(-1, link // 32)
    return words, groups[:, -1] & 1 == 1


def decode(stuffed: bytes, link: int) -> Frame | None:
    """Decode one COBS-encoded link frame, given without its closing zero.

    Returns None if the frame is damaged, or if it has another protocol version or a word size other
    than `link` bits. A RESET frame may have any version and word size.
    """
    if (content := read_content(stuffed, link)) is None:
        return None
    header, body = content
    words, last = split_words(body, header.link)
    return Frame(**header._asdict(), words=words, last=last)


class Decoder:
    """An incremental decoder that finds frames in a stream of bytes, fed in pieces of any size."""

    def __init__(self, link: int) -> None:
        self.link, self._rest = link, b""

    def feed(self, data: bytes) -> Iterator[Frame | None]:
        """Append `data` to the receive buffer, and yield each complete frame, decoded.

        A damaged frame yields None. An incomplete frame stays in the buffer for the next call.
        """
        for piece in self.split(data):
            yield decode(piece, self.link)

    def split(self, data: bytes) -> list[bytes]:
        """Append `data` to the receive buffer; remove and return all complete link frames.

        The frames are still COBS-encoded, and lack their closing zero.
        """
        *pieces, self._rest = (self._rest + data).split(b"\0")
        self._rest = self._rest[-LONGEST - 1 :]  # one more, so that it is known to be too long
        return [piece for piece in pieces if piece]
