"""A block's header: the part of its value that votes sign, and that a receipt carries."""

import struct
from typing import NamedTuple, Self

from tmesh.fusion.blocks.agenda import MAX_ENTRIES, NO_HASH
from tmesh.fusion.encoding import DIGEST_BYTES, Reader
from tmesh.fusion.transactions.stages import VERDICTS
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
    """The verdicts on the agenda of the block `parent`, and the root of the next agenda."""

    parent: Tip = Tip()
    verdicts: tuple[int, ...] = ()  #: indices into `VERDICTS`
    root: bytes = NO_HASH
    size: int = 0

    def encode(self) -> bytes:
        """Encode the header, with four verdicts in a byte, the first in its lowest bits."""
        shifted = (verdict << _VERDICT_BITS * place for place, verdict in enumerate(self.verdicts))
        verdicts = sum(shifted).to_bytes(_measure_verdicts(self.parent.size), "little")
        return self.parent.encode() + verdicts + self.root + self.size.to_bytes(_COUNT_BYTES)

    @classmethod
    def read(cls, reader: Reader) -> Self:
        """Read the output of `encode`."""
        parent = Tip.read(reader)
        field = reader.read_bytes("the verdicts", _measure_verdicts(parent.size))
        packed = int.from_bytes(field, "little")
        shifts = range(0, _VERDICT_BITS * parent.size, _VERDICT_BITS)
        verdicts = tuple(packed >> shift & _VERDICT_MASK for shift in shifts)
        if len(VERDICTS) in verdicts or packed >> shifts.stop:
            raise InvalidInput("the verdicts are malformed")
        root = reader.read_bytes("the root", DIGEST_BYTES)
        return cls(parent, verdicts, root, read_count(reader))


def read_count(reader: Reader) -> int:
    """Read the number of the entries that follow."""
    return reader.read_unsigned("the number of entries", _COUNT_BYTES, 0, MAX_ENTRIES)


def measure_header(encoded: bytes) -> int:
    """Return the length of the header with which `encoded` starts, without checking any field."""
    judged = int.from_bytes(encoded[_TIP.size - _COUNT_BYTES : _TIP.size])
    return _TIP.size + _measure_verdicts(judged) + DIGEST_BYTES + _COUNT_BYTES


def _measure_verdicts(count: int) -> int:
    return (_VERDICT_BITS * count + 7) // 8
