"""The graph of a recording's certified ticks, in which each tracked map names its parent."""

import hashlib
from collections import defaultdict
from typing import NamedTuple

from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.support.errors import InvalidCertificate


class TrackSummary(NamedTuple):
    """The ticks that a recording has of one track."""

    name: str
    generation: int
    first: int
    last: int
    ticks: int
    is_acquired: bool  #: whether the recording has the tick that began the track
    missing: int  #: how many parents of these ticks it lacks, as after a node's absence


class _Tick(NamedTuple):
    number: int
    parent: str | None
    carried: str | None  # the digest of its own checkpoint


class Lineage:
    """Collects verified certificates in any order, and checks the links between them."""

    def __init__(self) -> None:
        #: By stream, generation and track.
        self._ticks = defaultdict[tuple[bytes, int, str], set[_Tick]](set)

    def add(self, certificate: TickCertificate) -> None:
        """Note a tick, if it has a track."""
        if track := (verdict := certificate.verdict).track:
            carried = hashlib.sha256(verdict.checkpoint).hexdigest() if verdict.checkpoint else None
            tick = _Tick(certificate.number, verdict.answer.parent, carried)
            self._ticks[certificate.stream.id, certificate.generation, track].add(tick)

    def list_tracks(self) -> list[TrackSummary]:
        """List the tracks in the order of their appearance.

        Raises `InvalidCertificate` if a tick's parent is of another track, or of no earlier tick.
        """
        carriers = defaultdict[tuple[bytes, int, str | None], list[tuple[str, int]]](list)
        for (stream, generation, track), ticks in self._ticks.items():
            for tick in ticks:
                carriers[stream, generation, tick.carried].append((track, tick.number))
        summaries = []
        for (stream, generation, track), ticks in self._ticks.items():
            missing = set()
            for number, parent, _ in (tick for tick in ticks if tick.parent):
                if not (parents := carriers.get((stream, generation, parent))):
                    missing.add(parent)
                elif not any(name == track and earlier < number for name, earlier in parents):
                    raise InvalidCertificate(
                        f"tick {number}: its parent is no earlier checkpoint of track {track}"
                    )
            numbers = [tick.number for tick in ticks]
            counts = len(ticks), not all(tick.parent for tick in ticks), len(missing)
            summaries.append(TrackSummary(track, generation, min(numbers), max(numbers), *counts))
        return summaries
