"""Downloading seals from other nodes in chunks.

This module builds and handles the messages. Its caller sends them, and decides when to retry.
"""

import dataclasses
import random
from collections.abc import Iterator

import cbor2

from tmesh.consensus.wire.bitmasks import bits, packed, unpacked
from tmesh.consensus.wire.encoding import array, loaded, number, octets
from tmesh.node.handover.heritage import Heritage
from tmesh.node.handover.seal import MAX_SEAL_BYTES, Estate, Seal, read_estate
from tmesh.node.members import Swarm
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named

#: The bytes of each part of a seal but the last, which is shorter.
PART_BYTES = 1 << 15

#: A download may have this many bytes for locks, and this many for each certificate in the archive.
#: That bounds a liar's seal. An honest one resumes as the node catches up.
LOCKS_BYTES, KEY_BYTES = 1 << 23, 34


@dataclasses.dataclass
class _Download:
    author: int
    data: bytearray = dataclasses.field(default_factory=bytearray)
    #: The whole seal, while the archive lacks some of its certificates.
    seal: Seal | None = None


class SealTransfer:
    """Downloads the seals that this node lacks from its neighbours, and serves those that it has.

    The download from each neighbour is independent, so a Byzantine neighbour can stall only the
    download from itself.
    """

    def __init__(self, swarm: Swarm, heritage: Heritage, archive: Archive) -> None:
        self._swarm, self._heritage, self._archive = swarm, heritage, archive
        self._downloads: dict[tuple[int, Estate], _Download] = {}

    def store_complete(self) -> None:
        """Store each downloaded seal, if this node already holds every certificate listed in it.

        Also cancel the downloads for estates that already have enough seals.
        """
        wanted = self._heritage.wanted
        for key, download in list(self._downloads.items()):
            if key[1] not in wanted or (download.seal and self._heritage.store_seal(download.seal)):
                del self._downloads[key]

    def awaits_certificates(self, station: int) -> bool:
        """Return whether a seal downloaded from the neighbour `station` still waits to be stored.

        A seal waits until this node has fetched all certificates that the seal lists.
        """
        return any(key[0] == station and download.seal for key, download in self._downloads.items())

    def build_requests(self, station: int) -> Iterator[bytes]:
        """Yield a request to a neighbour for each estate that still lacks seals."""
        for estate in self._heritage.wanted:
            yield from self._build_request(station, estate)

    def serve_request(self, request: bytes) -> Iterator[bytes]:
        """Yield the chunk of a seal that a neighbour requests, if this node has such a seal.

        Raises `InvalidInput` for a malformed request.
        """
        generation, prefix, authors, offset = array("request", loaded(request, PART_BYTES, 5), 4)
        estate = read_estate(generation, prefix, self._swarm)
        if held := list(bits(unpacked("authors", authors) & self._heritage.authors[estate])):
            author = random.choice(held)  # so that several neighbours send different seals
            path = self._heritage.find_seal(estate, author)
            with named(path), path.open("rb") as file:
                file.seek(number("offset", offset))
                data = file.read(PART_BYTES)
            yield cbor2.dumps([*estate, author, offset, data])

    def take_part(self, station: int, part: bytes) -> list[bytes]:
        """Append a chunk from a neighbour to the seal being downloaded from it.

        Returns a list with the next request to send, if any. Raises `InvalidInput` for a malformed
        chunk or an invalid seal.
        """
        generation, prefix, author, offset, data = array("part", loaded(part, 2 * PART_BYTES, 6), 5)
        estate = read_estate(generation, prefix, self._swarm)
        number("author", author, below=len(self._swarm.geneses[generation].keys))
        number("offset", offset, below=MAX_SEAL_BYTES)
        room = LOCKS_BYTES + KEY_BYTES * len(self._archive)
        if offset > room or estate not in self._heritage.wanted:
            return []
        download = self._downloads.setdefault((station, estate), _Download(author))
        if download.seal or (author, offset) != (download.author, len(download.data)):
            return []
        download.data += octets("part", data, most=PART_BYTES)
        if len(data) < PART_BYTES:
            try:
                download.seal = Seal.decode(bytes(download.data), self._swarm)
            except InvalidInput:
                del self._downloads[station, estate]
                raise
            self.store_complete()
        return list(self._build_request(station, estate))

    def _build_request(self, station: int, estate: Estate) -> Iterator[bytes]:
        download = self._downloads.get((station, estate))
        if download is None:
            deciders = self._swarm.geneses[estate[0]].deciders[estate[1]]
            yield cbor2.dumps(
                [*estate, packed(deciders.members & ~self._heritage.authors[estate]), 0]
            )
        elif download.seal is None:
            yield cbor2.dumps([*estate, packed(1 << download.author), len(download.data)])
