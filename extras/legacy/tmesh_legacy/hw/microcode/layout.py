"""The memory map of the microcoded engine, and its table of constants."""

import dataclasses
import enum
import itertools

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.identity import identity
from tmesh.core.isa.packets import Counter
from tmesh.core.tensor.golden import entropy
from tmesh_legacy.hw.microcode.instruction import PAGE

#: Words of a state (x, y, z and one unused), of a row of an operator, of an operator.
STATE, ROW = 4, packets.ROW_LENGTH
OPERATOR = packets.OPERATOR_ROWS * ROW

#: Words of 16 bits of a reply, of its header, and of an integer or a counter.
REPLY, BODY, INTEGER, COUNTER = 12, 4, 2, 4

#: Bits of a part of a constant that is wider than a word.
PART = 14


class Page(enum.IntEnum):
    """The addresses of the microcode's variables, relative to the start of the variable area.

    That area is the last `PAGE` words of the engine's memory. An instruction can address it
    directly, without the address register.
    """

    LIST = 0  #: a packet's body, or the addresses of a round's states
    STATUS = 256  #: the first word of the reply
    TAG = 257
    VALUE = 258
    BODY = 260
    FLAGS = 268
    RESULT = 270  #: three words each
    OWN = 273
    SECOND = 276
    LIMIT = 280  #: the limit for shortening the result
    UPPER = 281  #: parts of a mantissa
    LOWER = 282
    SUM = 284  #: two words each: a number of up to 32 bits
    LENGTH = 286
    TOTAL = 288
    RADICAND = 290
    COUNTERS = 300


@dataclasses.dataclass(frozen=True)
class Layout:
    """The microcoded engine's memory map: agents' states, then operators, and variables last."""

    config: CoreConfig

    @property
    def operators(self) -> int:
        """The memory address of the first stored gossip operator, just after the agents' states."""
        return STATE * self.config.rows

    @property
    def used(self) -> int:
        """The number of memory words that the agents' states and the gossip operators occupy."""
        return self.operators + OPERATOR * self.config.operators

    @property
    def depth(self) -> int:
        """The size of the memory in words, a power of two."""
        return 1 << (self.used + PAGE - 1).bit_length()

    def page(self, at: int) -> int:
        """Return the absolute memory address of a microcode variable.

        `at` is its offset in the variable area at the end of memory, as listed in `Page`.
        """
        return self.depth - PAGE + at


#: Start addresses in the table. It has three words per segment of the logarithm (rise, start), two
#: per multiple of ln 2, and two per integer that IDENTIFY returns.
LOGARITHMS = 0
DOUBLINGS = LOGARITHMS + 3 * (1 << entropy.SEGMENT_BITS)


def identities(f: int) -> int:
    """Return the index in the microcode's constant table at which the engine's description starts.

    The engine sends that description in reply to the command IDENTIFY.
    """
    return DOUBLINGS + 2 * len(entropy.doublings(f))


def table(config: CoreConfig, digest: int) -> list[int]:
    """Return the table of signed 16-bit constants that the microcode can read.

    The table starts with logarithms and multiples of ln 2, which serve to compute entropies. It
    ends with the engine's description of itself, which the command IDENTIFY returns.
    """
    words = []
    for start, rise in zip(*entropy.logarithms(), strict=True):
        words += [rise, *_parts(start)]
    for multiple in entropy.doublings(config.f):
        words += _parts(multiple)
    for value in itertools.chain(*identity(config, digest)):
        words += [value & 0xFFFF, value >> 16]
    return [word - ((word & 0x8000) << 1) for word in words]


def _parts(value: int) -> tuple[int, int]:
    """Split a non-negative constant that is too wide for one word of the microcode's table.

    Returns its low `PART` bits, and its remaining high bits.
    """
    return value & ((1 << PART) - 1), value >> PART


#: Words of all counters.
COUNTERS = COUNTER * len(Counter)
