"""The data formats of the tensor engine's commands.

All operands and results are *quads*: four numbers of Q(2,16) in nine bytes, the first number in the
lowest bits. A body has its quads without gaps, and zeros pad its last word. So do the results that
follow a reply.

==================  =====  ===================================================================
object              quads  numbers
==================  =====  ===================================================================
qubit               1      ρ₀₀, ρ₁₁, Re ρ₀₁, Im ρ₀₁
Hermitian 4×4       4      the diagonal; X₀₁, X₂₃; X₀₂, X₁₃; X₀₃, X₁₂
operator            8      by rows, each real part before its imaginary part
row of a 2×2        1      likewise
rotation            1      the unit quaternion w, x, y, z
link                1      unsigned: both states, the quad of its operator or rotation, its weight
run of tiles        2      unsigned: kind, operator, axis, mask; first, last, line, qubit
couplings           4      cos η and sin η for each of the eight weights
threshold           1      unsigned: its low and its high 18 bits; the other numbers are ignored
residual            1      likewise; then whether a step or a difference saturated, and one vanished
eigenvectors        7      row 0, which is real; then the real and the imaginary parts of each row
notes               1      the weight Tr Y, the entropy, the steps that saturated, and that vanished
==================  =====  ===================================================================
"""

import dataclasses
import enum
from typing import Any, NamedTuple

from tmesh.core.config import MAX_RECORDS, CoreConfig
from tmesh.core.isa.packets import AXES

#: Fraction bits and all bits of a number, and the bytes of a quad.
FRACTION, WIDTH, QUAD_BYTES = 16, 18, 9

#: Fields of a header's argument, lowest first. A packet has ``last + 1`` records.
ARGUMENT = {"last": 8, "options": 8, "address": 16}

#: The quads of an operator. A rotation takes one quad of the same memory.
OPERATOR_QUADS = 8

#: The weights that a link may have. Each sweep states a coupling for each of them.
WEIGHTS = 8

#: Row, column and part (1 is imaginary) of each number of a packed Hermitian matrix, by its size.
#: The partial traces of a 4×4 matrix need only its first three quads.
PACKED = {
    n: (
        *((i, i, 0) for i in range(n)),
        *((i, i ^ k, part) for k in range(8) for i in range(n) if i < i ^ k < n for part in (0, 1)),
    )
    for n in range(2, 9)
}

#: The row and column of the tile's number that takes each place of a packed 4×4 matrix.
TILE_ORDER = (
    ((0, 0), (0, 1), (1, 0), (1, 1)),
    ((0, 2), (0, 3), (1, 2), (1, 3)),
    ((2, 0), (3, 0), (2, 1), (3, 1)),
    ((2, 2), (2, 3), (3, 3), (3, 2)),
)


class Pass(enum.IntEnum):
    """The operations of TILES. Each replaces a tile's rows, unless it says otherwise."""

    PAIR = 0  #: U (a ⊗ b) U† of the packed qubits at `line` and `qubit`
    JOIN = 1  #: the same, where a is the line in the tile's first row
    MIX = 2  #: U X U† of the tile
    TRANSPOSE = 3  #: exchange its rows and columns
    SPLIT = 4  #: with U = I, put the lines Tr₂ X and Tr₁ X into the first two rows
    NORMALISE = 5  #: with U = I, divide the first row by its trace, and store it at `qubit`


#: The low bits of `TileRun.kind` are a `Pass`. With `TRANSPOSED`, the first three write their
#: tiles transposed. `ALTERNATE` does nothing, but lets two equal passes in a row differ.
PASS_BITS = 3
TRANSPOSED = 1 << PASS_BITS
ALTERNATE = 2 << PASS_BITS


class TileRun(NamedTuple):
    """A record of TILES: one operation on a run of tiles in the state memory.

    Consecutive runs with an equal first quad form a *pass*, whose tiles overlap in the pipeline.
    No tile may read a quad that an earlier tile of its pass writes; it would get either value.
    A tile whose rows coincide has no defined result.
    """

    kind: int
    operator: int
    axis: int  #: the row r of the tile at the address t lies at t | r << 2·axis
    mask: int  #: the bits of the address that count the tiles; the others stay
    first: int = 0  #: the address of the first tile
    last: int = 0  #: the number of tiles, minus one
    line: int = 0
    qubit: int = 0


class Option(enum.IntFlag):
    """The bits of a header's field `options`."""

    EACH = 1  #: each record takes the next operator
    SMALL = 2  #: the matrices are 2×2
    VALUES = 4  #: send the eigenvalues
    VECTORS = 8  #: send the eigenvectors
    BASE = 16  #: add each link's stored weight to its new level
    WEIGHED = 32  #: take each link's level from WEIGH, instead of its stored weight


# Operations on flags take microseconds, and each packet needs several.
_EACH = Option.EACH.value
_SMALL = Option.SMALL.value
_VALUES = Option.VALUES.value
_VECTORS = Option.VECTORS.value


class Notes(enum.IntEnum):
    """The numbers of the quad that ends each computed result. Counts are modulo 2¹⁸."""

    WEIGHT = 0
    ENTROPY = 1
    SATURATED = 2
    VANISHED = 3


@dataclasses.dataclass(frozen=True)
class QuadSpec:
    """The records of one of the tensor engine's commands.

    operands, results: the quads of a record in the body, and behind the reply, without options.
    memory: what the header's address counts: a key of `list_capacities`.
    advances: whether each record has the next address, even without the option EACH.
    options: the options that the command takes.
    """

    operands: int = 0
    results: int = 0
    memory: str = ""
    advances: bool = False
    options: Option = Option(0)  # noqa: RUF009 (flags are immutable)

    def count_addresses(self, options: int) -> int:
        """Count the addresses from one record to the next, which are 1 or 0."""
        return int(self.advances or options & _EACH)

    def count_operands(self, options: int) -> int:
        """Count the quads of a record in the body."""
        return 1 if options & _SMALL else self.operands

    def count_results(self, options: int) -> int:
        """Count the quads that answer a record. The eigenvectors of a 2×2 matrix take three."""
        size = 2 if options & _SMALL or self.memory == "states" else 4
        vectors = 2 * size - 1 if options & _VECTORS else 0
        return self.results + bool(options & _VALUES) + vectors

    def accepts(self, argument: Any, config: CoreConfig) -> Any:
        """Tell whether a header's `argument`, an integer or an Amaranth value, is valid."""
        (_, options, address), last = split_argument(argument), argument & 0xFF
        end = address + (last if self.advances else last * (options & _EACH))
        has_options = options & (0xFF ^ self.options.value) == 0
        is_valid = has_options & (end < list_capacities(config)[self.memory])
        if config.tensor_records < MAX_RECORDS:
            is_valid &= last < config.tensor_records
        return is_valid


def list_capacities(config: CoreConfig) -> dict[str, int]:
    """Return the number of addresses for each `QuadSpec.memory`."""
    return {
        "": 1,
        "states": config.tensor_states,
        "agents": config.tensor_states // AXES,
        "thresholds": WEIGHTS,
        "operators": config.tensor_operators,
        "quads": config.tensor_operators * OPERATOR_QUADS,
        "links": config.tensor_links,
    }


def list_link_limits(config: CoreConfig) -> tuple[int, ...]:
    """Return the exclusive limit of each number of a link."""
    capacities = list_capacities(config)
    return capacities["states"], capacities["states"], capacities["quads"], WEIGHTS


def list_run_limits(config: CoreConfig) -> dict[str, int]:
    """Return the exclusive limit of each field of a `TileRun`."""
    limits = dict.fromkeys(TileRun._fields, config.tensor_states)
    axes = (config.tensor_states.bit_length() - 1) // 2  # each takes two bits of an address
    return limits | {"kind": 2 * ALTERNATE, "operator": config.tensor_operators, "axis": axes}


def build_argument(records: int, options: int = 0, address: int = 0) -> int:
    """Return the argument of a packet with that many `records`."""
    return records - 1 | options << 8 | address << 16


def split_argument(argument: Any) -> tuple[Any, Any, Any]:
    """Return the number of records, the options and the address that `argument` holds."""
    return (argument & 0xFF) + 1, argument >> 8 & 0xFF, argument >> 16


def count_words(quads: int, link: int) -> int:
    """Count the words of `link` bits that hold that many `quads`."""
    return -(-8 * QUAD_BYTES * quads // link)
