"""The *sight*: a summary of earlier rounds, which each statement carries at level `sampled`.

At level `closure` an agent has the whole past, and tests the frontier on it. At `sampled` it has
only the last steps, so each statement carries a summary of J rounds, recomputed at each step.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from tmesh.errors import InvalidInput
from tmesh.finality.encoding import AGENTS, packed, unpacked
from tmesh.wire.encoding import array, number

#: The most rounds that a sight covers.
HORIZON = 32


class Level(NamedTuple):
    """A summary of the statements at one depth of citation.

    `low` and `high` are the extreme opinions of each branching, in units of 2⁻ᶠ. `authors` is a
    bitmask.
    """

    low: tuple[int, ...]
    high: tuple[int, ...]
    authors: int


#: Entry n is the level n + 1 citations back.
Sight = tuple[Level, ...]


class Frontier(NamedTuple):
    """The result of the frontier test.

    `present` is a bitmask of the present authors. `signs` has, for each branching, the sign that
    all their opinions share, or 0.
    """

    present: int
    signs: tuple[int, ...]


def joined(levels: Iterable[Level]) -> Level:
    """Merge the levels of several statements: their extreme opinions, and all their authors."""
    low, high, authors = zip(*levels, strict=True)
    together = 0
    for mask in authors:
        together |= mask
    return Level(
        tuple(map(min, zip(*low, strict=True))), tuple(map(max, zip(*high, strict=True))), together
    )


def frontier(sight: Sight, horizon: int, branchings: int) -> Frontier:
    """Run the frontier test on a new statement's sight, its summary of earlier rounds.

    Its round R is `horizon` citations back. If the authors within `horizon` − 1 citations are those
    within `horizon`, they heard no other author since R. No author is certain to be present before.
    """
    last = sight[-1]
    none = (0,) * branchings
    if len(sight) < horizon or sight[-2].authors != last.authors:
        return Frontier(last.authors, none)
    signs = tuple(
        1 if low > 0 else -1 if high < 0 else 0
        for low, high in zip(last.low, last.high, strict=True)
    )
    return Frontier(last.authors, signs)


def fields(sight: Sight) -> list[object]:
    """Convert a sight to lists that CBOR can encode."""
    return [[list(level.low), list(level.high), packed(level.authors)] for level in sight]


def read(value: object, z: Sequence[int], limit: int) -> Sight:
    """Validate and build a sight from decoded CBOR or from a caller's levels.

    Each level needs `len(z)` opinions within ±`limit`. Raises `InvalidInput` otherwise.
    """
    rows = array("sight", value)
    if len(rows) > HORIZON:
        raise InvalidInput(f"sight: {len(rows)} rounds are more than {HORIZON}")
    levels = []
    for row in rows:
        low, high, authors = array("sight", row, 3)
        if isinstance(authors, bytes):
            authors = unpacked("authors", authors)
        levels.append(
            Level(
                tuple(_z(bound, limit) for bound in array("low", low, len(z))),
                tuple(_z(bound, limit) for bound in array("high", high, len(z))),
                number("authors", authors, below=1 << AGENTS),
            )
        )
    return tuple(levels)


def _z(value: object, limit: int) -> int:
    return number("z", value, least=-limit, below=limit + 1)
