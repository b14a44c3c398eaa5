"""A block's header: the part of its value that votes sign, and that a receipt carries."""

import struct
from typing import NamedTuple, Self

from tmesh.fusion.blocks.agenda import MAX_ENTRIES, NO_HASH
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.fusion.encoding import DIGEST_BYTES, Reader
from tmesh.fusion.transactions.stages import COMMIT, VERDICTS
from tmesh.support.errors import InvalidInput

_TIP = struct.Struct(">Q32s32sH")
_COUNT_BYTES = 2

_VERDICT_BITS = 2
_VERDICT_MASK = (1 << _VERDICT_BITS) - 1


class Tip(NamedTuple):
    """The last backed block of a ledger. The default stands for a ledger without blocks."""

    height: int = 0  #: the number of backed blocks, this one included
    digest: bytes = NO_HASH  #: of its value
    root: bytes = NO_HASH  #: of the agenda that it lists
    size: int = 0  #: the entries of that agenda

    def encode(self) -> bytes:
        """Encode the four fields in fixed widths."""
        return _TIP.pack(*self)

    @classmethod
    def read(cls, reader: Reader) -> Self:
        """Read the output of `encode`."""
        tip = cls(*_TIP.unpack(reader.read_bytes("the tip", _TIP.size)))
        if tip.size > MAX_ENTRIES:
            raise InvalidInput(f"an agenda has at most {MAX_ENTRIES} entries, not {tip.size}")
        return tip


class BlockHeader(NamedTuple):
    """The verdicts on the agenda of the block `parent`, and the root of the next agenda.

    A block's *places* count through the agenda that it judges, and then through the next one.
    """

    parent: Tip = Tip()
    verdicts: tuple[int, ...] = ()  #: indices into `VERDICTS`
    root: bytes = NO_HASH
    size: int = 0
    marks: int = 0  #: the bitmask of the next agenda's entries that this block commits at once
    version: int = 1  #: of the rules by which the block judges

    def list_commits(self) -> list[int]:
        """Return the places of the entries that the block commits."""
        places = [place for place, verdict in enumerate(self.verdicts) if verdict == COMMIT]
        marked = (place for place in range(self.marks.bit_length()) if self.marks >> place & 1)
        return places + [self.parent.size + place for place in marked]

    def encode(self) -> bytes:
        """Encode the header, with four verdicts in a byte, the first in its lowest bits."""
        shifted = (verdict << _VERDICT_BITS * place for place, verdict in enumerate(self.verdicts))
        verdicts = sum(shifted).to_bytes(_measure_verdicts(self.parent.size), "little")
        size = self.size.to_bytes(_COUNT_BYTES)
        marks = self.marks.to_bytes(_measure_marks(self.size, self.version), "little")
        return self.parent.encode() + verdicts + self.root + size + marks

    @classmethod
    def read(cls, reader: Reader, version: int = 1) -> Self:
        """Read the output of `encode`, which does not hold the `version`."""
        parent = Tip.read(reader)
        field = reader.read_bytes("the verdicts", _measure_verdicts(parent.size))
        packed = int.from_bytes(field, "little")
        shifts = range(0, _VERDICT_BITS * parent.size, _VERDICT_BITS)
        verdicts = tuple(packed >> shift & _VERDICT_MASK for shift in shifts)
        if len(VERDICTS) in verdicts or packed >> shifts.stop:
            raise InvalidInput("the verdicts are malformed")
        root = reader.read_bytes("the root", DIGEST_BYTES)
        size = read_count(reader)
        field = reader.read_bytes("the marks", _measure_marks(size, version))
        marks = int.from_bytes(field, "little")
        if marks >> size:
            raise InvalidInput("a mark lies beyond the agenda")
        return cls(parent, verdicts, root, size, marks, version)


def read_count(reader: Reader) -> int:
    """Read the number of the entries that follow."""
    return reader.read_unsigned("the number of entries", _COUNT_BYTES, 0, MAX_ENTRIES)


def measure_header(encoded: bytes, version: int = 1) -> int:
    """Return the length of the header with which `encoded` starts, without checking any field."""
    judged = int.from_bytes(encoded[_TIP.size - _COUNT_BYTES : _TIP.size])
    end = _TIP.size + _measure_verdicts(judged) + DIGEST_BYTES + _COUNT_BYTES
    return end + _measure_marks(int.from_bytes(encoded[end - _COUNT_BYTES : end]), version)


def _measure_marks(count: int, version: int) -> int:
    return (count + 7) // 8 if VERSIONS[version].max_vouched else 0


def _measure_verdicts(count: int) -> int:
    return (_VERDICT_BITS * count + 7) // 8
