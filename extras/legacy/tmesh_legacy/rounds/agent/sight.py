"""The *sight*: a summary of earlier rounds that statements carry at audit level `sampled`.

The frontier test needs the earlier opinions of distant agents, whose statements an agent does not
receive at that audit level. So each statement summarises the statements that it cites, directly or
indirectly, up to `horizon` rounds back. An audit recomputes the summary along with the update.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from tmesh.consensus.wire.bitmasks import AGENTS, packed, unpacked
from tmesh.consensus.wire.encoding import array, number
from tmesh.support.errors import InvalidInput

#: The most rounds that a sight covers.
HORIZON = 32


class Level(NamedTuple):
    """A summary of one earlier round: the statements in it that a later statement depends on.

    `low` and `high` have the minimum and maximum of each opinion over these statements, in fixed
    point. `authors` is a bitmask of their authors.
    """

    low: tuple[int, ...]
    high: tuple[int, ...]
    authors: int


#: Entry n is the level n + 1 citations back.
Sight = tuple[Level, ...]


class Frontier(NamedTuple):
    """The result of the frontier test.

    `present` is a bitmask of the authors whose opinions the test compared. `signs` has an entry for
    each of an agent's opinions: the sign that all these authors share, or 0.
    """

    present: int
    signs: tuple[int, ...]


def joined(levels: Iterable[Level]) -> Level:
    """Merge several summaries of a round's statements into one summary that covers them all.

    It has each opinion's overall minimum and maximum, and the union of the authors.
    """
    low, high, authors = zip(*levels, strict=True)
    together = 0
    for mask in authors:
        together |= mask
    return Level(
        tuple(map(min, zip(*low, strict=True))), tuple(map(max, zip(*high, strict=True))), together
    )


def frontier(sight: Sight, horizon: int, branchings: int) -> Frontier:
    """Run the frontier test, which tells an agent which of its opinions it may amplify.

    `sight` summarises up to `horizon` earlier rounds: for each, the authors that the agent's
    statement depends on, and the range of their opinions. Returns the authors of the oldest round
    and, for each of the `branchings` opinions, the sign that they all shared, or 0.

    All signs are 0 if `sight` has fewer than `horizon` rounds. They are also 0 if its two oldest
    rounds have different authors, because further authors might then still influence the agent.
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
    """Convert a statement's summary of earlier rounds (its *sight*) to lists for CBOR."""
    return [[list(level.low), list(level.high), packed(level.authors)] for level in sight]


def read(value: object, z: Sequence[int], limit: int) -> Sight:
    """Validate and build a statement's *sight*, its summary of earlier rounds.

    `value` has one row for each earlier round, as decoded CBOR or as a `Level`. A row holds each
    opinion's minimum, each opinion's maximum, and a bitmask of authors. `z` holds the statement's
    own opinions; only ``len(z)`` is used, to check the size of the rows.

    Raises `InvalidInput` for more than 32 rows (`HORIZON`), a malformed row, or a fixed-point value
    beyond ±`limit`.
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
