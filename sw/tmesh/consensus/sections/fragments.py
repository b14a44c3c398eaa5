"""Fragmentation and reassembly of frames that are too long for the radio.

Each fragment carries a hash of its whole frame, which identifies the frame and verifies its
reassembly. Fragments are not acknowledged. A receiver that misses one requests the data again, from
any neighbour, and combines the fragments from all attempts.
"""

import hashlib
import struct

from tmesh.consensus.sections.message import MAX_MESSAGE_BYTES
from tmesh.support.errors import InvalidInput

FRAGMENT_TAG = b"\xb2"

#: The tag, the start of the content's SHA-256, the number of fragments, and this one's index.
_HEAD = struct.Struct(">c8sHH")

#: The most fragments of one frame, and the unfinished frames that are kept of one neighbour.
MAX_FRAGMENTS, MAX_UNFINISHED = (1 << 16) - 1, 16

_Name = tuple[bytes, int]


def split_frame(frame: bytes, frame_bytes: int) -> list[bytes]:
    """Split a radio frame into fragments of at most `frame_bytes`, unless it already fits.

    Returns an empty list if that would take more than `MAX_FRAGMENTS` fragments.
    """
    if len(frame) <= frame_bytes:
        return [frame]
    room, digest = frame_bytes - _HEAD.size, _hash_frame(frame)
    starts = range(0, len(frame), room)
    if len(starts) > MAX_FRAGMENTS:
        return []
    return [
        _HEAD.pack(FRAGMENT_TAG, digest, len(starts), index) + frame[start : start + room]
        for index, start in enumerate(starts)
    ]


class Reassembly:
    """Reassembles long radio frames from their fragments.

    Fragments are stored separately for each sender, so that a Byzantine neighbour cannot corrupt or
    evict the fragments of others.
    """

    def __init__(self) -> None:
        self._pieces: dict[_Name, dict[int, dict[int, bytes]]] = {}
        #: The bytes of each neighbour's unfinished frames, from the one heard longest ago.
        self._sizes: dict[int, dict[_Name, int]] = {}
        #: Frames with a false fragment. Only one neighbour's whole set is hashed again.
        self._spoiled: set[_Name] = set()

    def add(self, fragment: bytes, source: int) -> bytes | None:
        """Store a fragment of a long radio frame, received from the neighbour `source`.

        Returns the frame if it is now complete, else None. Raises `InvalidInput` for a malformed
        fragment.
        """
        if len(fragment) <= _HEAD.size:
            raise InvalidInput("fragment: it is cut short")
        _, digest, count, index = _HEAD.unpack_from(fragment)
        if index >= count:
            raise InvalidInput(f"fragment: it has the index {index}, of {count} fragments")
        name, sizes = (digest, count), self._sizes.setdefault(source, {})
        by_source = self._pieces.setdefault(name, {})
        own = by_source.setdefault(source, {})
        sizes[name] = sizes.pop(name, 0) + len(fragment) - len(own.get(index, b""))
        own[index] = fragment
        frame = self._join(name, own)
        if frame is not None or len(own) == count:
            for neighbour in [source] if frame is None else list(by_source):
                self._discard(name, neighbour)
        while len(sizes) > MAX_UNFINISHED or sum(sizes.values()) > MAX_MESSAGE_BYTES:
            self._discard(next(iter(sizes)), source)
        return frame

    def _join(self, name: _Name, own: dict[int, bytes]) -> bytes | None:
        """Try to reassemble a long radio frame from its stored fragments; return it, or None.

        `name` identifies the frame by its hash and its number of fragments. `own` maps positions to
        the fragments received from the latest sender. Other senders' fragments fill any gaps. Once
        a reassembly of this frame has failed its hash check, senders are no longer mixed, since one
        of them may be lying.
        """
        digest, count = name
        sources = [own] if name in self._spoiled else list(self._pieces[name].values())
        if sum(map(len, sources)) < count:
            return None
        merged = {index: piece for pieces in (*sources, own) for index, piece in pieces.items()}
        if len(merged) < count:
            return None
        frame = b"".join(merged[index][_HEAD.size :] for index in range(count))
        if _hash_frame(frame) == digest:
            return frame
        self._spoiled.add(name)
        return None

    def _discard(self, name: _Name, source: int) -> None:
        del self._sizes[source][name], self._pieces[name][source]
        if not self._pieces[name]:
            del self._pieces[name]
            self._spoiled.discard(name)


def _hash_frame(frame: bytes) -> bytes:
    return hashlib.sha256(frame).digest()[:8]
