"""Agendas: the entries that one block lists and the next one judges, and their Merkle tree."""

import dataclasses
import functools
import hashlib
import struct
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from tmesh.fusion.encoding import DIGEST_BYTES, Reader
from tmesh.support.errors import InvalidInput

MAX_ENTRIES = 1024
MAX_AGENDA_BYTES = 60_000
MAX_ENTRY_BYTES = 8192

#: The root of an empty agenda, and the sibling of a node that has none.
NO_HASH = bytes(DIGEST_BYTES)

_LENGTHS = struct.Struct(">HH")

#: The bytes of an entry beside its body and its proofs.
ENTRY_OVERHEAD = _LENGTHS.size


class SignedTransfer(NamedTuple):
    """An entry of an agenda: a transfer's encoded `body`, and the `proofs` that travel with it."""

    body: bytes
    proofs: bytes

    @property
    def id(self) -> bytes:
        """The transfer's id. It does not depend on the proofs."""
        return hash_bytes(self.body)

    @property
    def leaf(self) -> bytes:
        """The hash that names the entry with its proofs."""
        return hash_leaf(hash_bytes(self.body), hash_bytes(self.proofs))

    @property
    def size(self) -> int:
        """The bytes that the entry takes in an agenda."""
        return ENTRY_OVERHEAD + len(self.body) + len(self.proofs)


@dataclasses.dataclass(frozen=True)
class Agenda:
    """The entries of one block, in order."""

    entries: tuple[SignedTransfer, ...] = ()

    @functools.cached_property
    def leaves(self) -> list[bytes]:
        """The leaf of each entry."""
        return [entry.leaf for entry in self.entries]

    @property
    def root(self) -> bytes:
        """The Merkle root, which stands for the entries in a signed header."""
        return self._levels[-1][0]

    def build_path(self, place: int) -> bytes:
        """Return the siblings on the way from the entry at `place` to the root, lowest first."""
        siblings = (level[place >> depth ^ 1] for depth, level in enumerate(self._levels[:-1]))
        return b"".join(siblings)

    @functools.cached_property
    def _levels(self) -> list[list[bytes]]:
        levels = [[*self.leaves] or [NO_HASH]]
        while len(level := levels[-1]) > 1:
            if len(level) % 2:
                level.append(NO_HASH)
            levels.append(list(map(_hash_children, level[::2], level[1::2])))
        return levels


def hash_bytes(data: bytes) -> bytes:
    """Return the SHA-256 of `data`."""
    return hashlib.sha256(data).digest()


def hash_leaf(transfer_id: bytes, proofs_hash: bytes) -> bytes:
    """Return an entry's leaf. Its first byte differs from that of an inner node (RFC 6962, 2.1)."""
    return hash_bytes(b"\0" + transfer_id + proofs_hash)


def follow_path(leaf: bytes, place: int, count: int, path: bytes) -> bytes:
    """Return the root to which `path` leads from the `leaf` at `place` of `count` entries."""
    depth = (count - 1).bit_length()
    if not 0 <= place < count or len(path) != depth * DIGEST_BYTES:
        raise InvalidInput(f"the path does not fit place {place} of {count} entries")
    node = leaf
    for level in range(depth):
        sibling = path[level * DIGEST_BYTES : (level + 1) * DIGEST_BYTES]
        is_right = place >> level & 1
        node = _hash_children(sibling, node) if is_right else _hash_children(node, sibling)
    return node


def encode_entries(entries: Iterable[SignedTransfer]) -> bytes:
    """Encode each entry as the lengths of its body and proofs, and then both."""
    return b"".join(
        _LENGTHS.pack(len(body), len(proofs)) + body + proofs for body, proofs in entries
    )


def read_entries(reader: Reader, count: int) -> tuple[SignedTransfer, ...]:
    """Read `count` entries that `encode_entries` wrote. They must fit one agenda."""
    entries = []
    room = MAX_AGENDA_BYTES
    for _ in range(count):
        body_size, proofs_size = _LENGTHS.unpack(reader.read_bytes("an entry", ENTRY_OVERHEAD))
        size = ENTRY_OVERHEAD + body_size + proofs_size
        if size > min(MAX_ENTRY_BYTES, room):
            raise InvalidInput(f"an entry of {size} bytes is too long for its agenda")
        room -= size
        content = reader.read_bytes("an entry", body_size + proofs_size)
        entries.append(SignedTransfer(content[:body_size], content[body_size:]))
    return tuple(entries)


def fill_agenda(lists: Sequence[Sequence[SignedTransfer]]) -> Agenda:
    """Take one entry from each author's list in turn. Skip repeats, and those that do not fit."""
    chosen: dict[SignedTransfer, None] = {}
    room = MAX_AGENDA_BYTES
    for turn in range(max(map(len, lists), default=0)):
        for entry in (entries[turn] for entries in lists if turn < len(entries)):
            if entry.size <= room and len(chosen) < MAX_ENTRIES and entry not in chosen:
                chosen[entry] = None
                room -= entry.size
    return Agenda(tuple(chosen))


def _hash_children(left: bytes, right: bytes) -> bytes:
    return hash_bytes(b"\1" + left + right)
