"""A member's report on a block, and its bytes."""

import itertools
import struct
from collections.abc import Sequence
from typing import NamedTuple

from tmesh.fusion.blocks.agenda import SignedTransfer, encode_entries, read_entries
from tmesh.fusion.blocks.header import Tip, read_count
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.encoding import DIGEST_BYTES, Reader
from tmesh.fusion.transactions.kind import CERTAIN
from tmesh.support.errors import InvalidInput

#: For each entry of an agenda: the numbers that it shares with its rivals, or none if it is
#: invalid. In version 1, a valid entry has one number, which is that of its group.
Claims = Sequence[tuple[int, ...]]

#: The group of all invalid entries in version 1.
INVALID = 0

_NUMBER_BYTES = 2
_BELIEF_BYTES = 3


class BlockEvidence(NamedTuple):
    """A member's view of the agenda of `tip`, and the `entries` that it wants in the next one."""

    tip: Tip
    claims: Claims
    #: For each entry of the agenda: the probability that it should commit.
    beliefs: Sequence[float]
    entries: tuple[SignedTransfer, ...] = ()
    #: The leaves of the new entries that the member wants this very block to commit.
    vouched: tuple[bytes, ...] = ()
    version: int = 1

    def encode(self) -> bytes:
        """Encode the report, without the byte that names its kind."""
        beliefs = (round(belief * CERTAIN).to_bytes(_BELIEF_BYTES) for belief in self.beliefs)
        parts = [self.encode_question(), *beliefs]
        parts += len(self.entries).to_bytes(_NUMBER_BYTES), encode_entries(self.entries)
        if VERSIONS[self.version].max_vouched:
            parts += bytes([len(self.vouched)]), *self.vouched
        return b"".join(parts)

    def encode_question(self) -> bytes:
        """Encode the part that all honest members state alike."""
        if VERSIONS[self.version].numbers_claims:
            counts = bytes(map(len, self.claims))
            numbers = list(itertools.chain.from_iterable(self.claims))
        else:
            counts = b""
            numbers = [own[0] if own else INVALID for own in self.claims]
        return self.tip.encode() + counts + struct.pack(f">{len(numbers)}H", *numbers)

    @classmethod
    def read(cls, reader: Reader, version: int) -> "BlockEvidence":
        """Read the output of `encode`. Raises `InvalidInput` for any other bytes."""
        tip = Tip.read(reader)
        claims = _read_claims(reader, tip.size, version)
        beliefs = _read_beliefs(reader, tip.size)
        entries = read_entries(reader, read_count(reader))
        vouched = tuple[bytes, ...]()
        if most := VERSIONS[version].max_vouched:
            count = reader.read_unsigned("the number of vouched entries", 1, 0, most)
            vouched = tuple(reader.read_bytes("a leaf", DIGEST_BYTES) for _ in range(count))
        return cls(tip, claims, beliefs, entries, vouched, version)


def measure_question(tip: Tip, claims: Claims, version: int) -> int:
    """Return the most bytes of a report on the agenda of `tip`, without its new entries."""
    vouched = (bytes(DIGEST_BYTES),) * VERSIONS[version].max_vouched
    report = BlockEvidence(tip, claims, (), (), vouched, version)
    return 1 + len(report.encode()) + _BELIEF_BYTES * tip.size


def _read_claims(reader: Reader, entries: int, version: int) -> Claims:
    if not VERSIONS[version].numbers_claims:
        return [() if group == INVALID else (group,) for group in _read_numbers(reader, entries)]
    counts = reader.read_bytes("the numbers of claims", entries)
    numbers = _read_numbers(reader, sum(counts))
    bounds = itertools.pairwise(itertools.accumulate(counts, initial=0))
    return [numbers[start:end] for start, end in bounds]


def _read_numbers(reader: Reader, count: int) -> tuple[int, ...]:
    return struct.unpack(f">{count}H", reader.read_bytes("the claims", _NUMBER_BYTES * count))


def _read_beliefs(reader: Reader, count: int) -> list[float]:
    digits = struct.iter_unpack(">BH", reader.read_bytes("the beliefs", _BELIEF_BYTES * count))
    beliefs = [(high << 16 | low) / CERTAIN for high, low in digits]
    if max(beliefs, default=0) > 1:
        raise InvalidInput("a belief is above 1")
    return beliefs
