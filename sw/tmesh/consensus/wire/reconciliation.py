"""Set reconciliation: two agents find the ids that only one of them has, with little traffic.

Range-based set reconciliation (Meyer, SRDS 2023) splits the sorted ids into ranges, and compares
their hashes. A range whose hashes differ is split again, or listed in full once it is small. The
traffic thus grows with the difference between the sets. Each message can be answered alone, so an
agent keeps no state of an exchange.
"""

import bisect
import hashlib
import itertools
import operator
from collections.abc import Iterable
from typing import Any, NamedTuple

import cbor2

from tmesh.consensus.wire.encoding import array, loaded, octets
from tmesh.support.errors import InvalidInput, InvalidMessage

ID_BYTES = 32

#: A differing range is split into `CUTS` parts, or sent as a list if it has at most `LISTED` ids.
CUTS, LISTED = 16, 4

#: The most ranges, ids and bytes of a message; the next exchange finds the rest. `BYTES` is enough
#: for a message with `RANGES` ranges and `IDS` ids.
RANGES, IDS, BYTES = 1 << 12, 1 << 14, 1 << 20

_LAST = b"\xff" * (ID_BYTES + 1)  # above all ids
_FINGERPRINT_BYTES = 16
_FIELDS = 1 + 6 * RANGES + IDS


class _Range(NamedTuple):
    """A part of a reconciliation message, about the sender's ids with `low` ≤ id < `high`.

    It either lists them in `ids`, or holds only their hash in `fingerprint`. `final` marks a list
    that answers the peer's list, and so needs no further answer.
    """

    low: bytes
    high: bytes
    fingerprint: bytes
    ids: list[bytes] | None
    final: bool


class Reconciler:
    """One party of a set reconciliation, which compares its 32-byte `ids` with a peer's.

    The parties compare fingerprints of ranges of their ids. A fingerprint is the SHA-256 of the
    number of ids and their sum modulo 2²⁵⁶, cut to 16 bytes.

    Fingerprints can be made to collide. An attacker that creates tens of thousands of ids can find
    two sets with equal sums (Wagner 2002). If it gives one set to each party, they miss that
    difference as long as all their other ids agree. If the ids name the events of a `Ledger`,
    `Ledger.missing` still reports a missed event once another event cites it.
    """

    def __init__(self, ids: Iterable[bytes]) -> None:
        self._ids = sorted(set(_check_ids("id", list(ids))))
        self._sums = [0]
        for member in self._ids:
            self._sums.append((self._sums[-1] + int.from_bytes(member)) % (1 << 256))

    def open(self) -> bytes:
        """Start comparing ids with a peer: return the first message, a hash of all local ids."""
        return _encode_ranges([self._describe_range(b"", _LAST)])

    def answer(self, message: bytes) -> tuple[bytes | None, set[bytes], set[bytes]]:
        """Process a message. Return the reply, the ids the peer lacks, and those missing here.

        The reply is None when the exchange is over. The two sets hold only the differences that
        this message reveals. Raises `InvalidMessage` for malformed bytes.
        """
        reply, listed = list[_Range](), 0
        they_lack, we_lack = set[bytes](), set[bytes]()
        for low, high, fingerprint, ids, final in _decode_ranges(message):
            first, last = (bisect.bisect_left(self._ids, bound) for bound in (low, high))
            if ids is not None:
                mine = set(self._ids[first:last])
                they_lack |= mine - set(ids)
                we_lack |= set(ids) - mine
                # A list that is too long is left out: the other side gets these events, and then
                # finds the remaining difference in shorter ranges.
                if not final and mine != set(ids) and listed + len(mine) <= IDS:
                    reply.append(_Range(low, high, b"", sorted(mine), True))
                    listed += len(mine)
            elif fingerprint != self._fingerprint(first, last):
                reply += self._cut(low, high, first, last)
                listed += len(reply[-1].ids or ())
            if len(reply) > RANGES - CUTS or listed > IDS - LISTED:
                break
        return (_encode_ranges(reply) if reply else None), they_lack, we_lack

    def _cut(self, low: bytes, high: bytes, first: int, last: int) -> list[_Range]:
        if last - first <= LISTED:
            return [_Range(low, high, b"", self._ids[first:last], False)]
        step = -(-(last - first) // CUTS)
        inside = (
            _find_separator(*self._ids[at - 1 : at + 1]) for at in range(first + step, last, step)
        )
        bounds = [low, *inside, high]
        return [self._describe_range(a, b) for a, b in itertools.pairwise(bounds)]

    def _describe_range(self, low: bytes, high: bytes) -> _Range:
        first, last = (bisect.bisect_left(self._ids, bound) for bound in (low, high))
        return _Range(low, high, self._fingerprint(first, last), None, False)

    def _fingerprint(self, first: int, last: int) -> bytes:
        total = (self._sums[last] - self._sums[first]) % (1 << 256)
        data = (last - first).to_bytes(8) + total.to_bytes(32)
        return hashlib.sha256(data).digest()[:_FINGERPRINT_BYTES]


def _find_separator(a: bytes, b: bytes) -> bytes:
    """Return the shortest prefix of `b` that sorts after `a`, for ids a < b."""
    size = next(n for n in range(1, ID_BYTES + 1) if a[:n] != b[:n])
    return b[:size]


def _encode_ranges(ranges: list[_Range]) -> bytes:
    return _dump_ranges([_check_range(id_range) for id_range in ranges])


def _dump_ranges(ranges: list[_Range]) -> bytes:
    return cbor2.dumps([list(id_range) for id_range in ranges], canonical=True)


def _decode_ranges(message: bytes) -> list[_Range]:
    try:
        entries = array("message", loaded(message, BYTES, _FIELDS))
        if not 0 < len(entries) <= RANGES:
            raise InvalidInput(f"message: {len(entries)} ranges, not 1 to {RANGES}")
        ranges = list(map(_check_range, entries))
        if any(a.high > b.low for a, b in itertools.pairwise(ranges)):
            raise InvalidInput("message: ranges are not in order, or overlap")
        if sum(len(id_range.ids or ()) for id_range in ranges) > IDS:
            raise InvalidInput(f"message: more than {IDS} ids")
        if _dump_ranges(ranges) != message:
            raise InvalidInput("message: the encoding is not canonical")
    except InvalidInput as error:
        raise InvalidMessage(str(error)) from None
    return ranges


def _check_range(value: Any) -> _Range:
    """Build a `_Range` from untrusted fields. Raises `InvalidInput` for invalid ones."""
    low, high, fingerprint, ids, final = array("range", value, 5)
    octets("range: low", low, most=len(_LAST))
    octets("range: high", high, most=len(_LAST))
    octets("range: fingerprint", fingerprint, _FINGERPRINT_BYTES if ids is None else 0)
    if low >= high or not isinstance(final, bool) or (final and ids is None):
        raise InvalidInput("range: it is empty, or `final` is not a flag of a list")
    if ids is not None:
        ids = _check_ids("range: id", array("range: ids", ids))
        if any(map(operator.ge, ids, ids[1:])):
            raise InvalidInput("range: ids are not in order, or twice")
        if ids and not low <= ids[0] <= ids[-1] < high:
            raise InvalidInput("range: ids are not in their range")
    return _Range(low, high, fingerprint, ids, final)


def _check_ids(name: str, values: list[Any]) -> list[bytes]:
    """Return `values` if they are all 32-byte ids, and raise `InvalidInput` otherwise."""
    # Check in bulk for speed, and singly only to name a bad id in the error.
    if not (set(map(type, values)) <= {bytes} and set(map(len, values)) <= {ID_BYTES}):
        values = [octets(name, value, ID_BYTES) for value in values]
    return values
