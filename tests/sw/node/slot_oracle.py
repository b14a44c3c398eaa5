"""Judges a perturbed run by the signatures that reached a journal, and the evidence given.

It imports nothing of the nodes. It reads the signed bytes as docs/formats.md specifies
them, and fuses evidence by counting and sorting.
"""

import hashlib
import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

import cbor2

ITEM, COMMIT, OPENING = b"tmesh item 1", 2, 3


class Council(NamedTuple):
    """The deciders of a resource in one genesis, by public key."""

    genesis_id: bytes
    keys: frozenset[bytes]
    faults: int


def hash_bytes(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def fuse_evidence(stated: list[Any], faults: int) -> Any:
    """Return the result of tuples of coordinates, or of weights by label that sum to one."""
    if not stated:
        return None
    if isinstance(stated[0], tuple):
        return tuple(sorted(axis)[(len(axis) - 1) // 2] for axis in zip(*stated, strict=True))
    ((favourite, votes),) = Counter(max(own, key=own.get) for own in stated).most_common(1)
    if 2 * votes > len(stated) and len(stated) - votes <= faults:
        return favourite
    return max(stated[0], key=lambda label: sum(own[label] for own in stated))


class SlotOracle:
    """Collects signatures, evidence and results. `faulty` has the keys that count against f."""

    def __init__(self) -> None:
        self.faulty = set[bytes]()
        self._unwritten: dict[bytes, tuple[bytes, bytes, bytes]] = {}
        # All three by the ids of genesis and slot.
        self._evidence = defaultdict(lambda: defaultdict(list))
        self._witnesses = defaultdict(set)
        self._commits = defaultdict(lambda: defaultdict(set))
        self._stored: dict[str, str] = {}
        self._results = defaultdict(set)
        self._value_hashes = defaultdict(set)

    def note_signature(self, key: bytes, genesis_id: bytes, body: bytes, signature: bytes) -> None:
        """Remember a signature. It counts once written, as a kill may erase it before."""
        if key not in self.faulty and body.startswith(ITEM):
            self._unwritten[signature] = key, genesis_id, body

    def note_record(self, record: bytes) -> None:
        """Count the openings and commits in a record of a journal."""
        for signature in [signature for signature in self._unwritten if signature in record]:
            key, genesis_id, body = self._unwritten.pop(signature)
            slot_id, form, epoch, subject = body[12:44], body[44], body[45:49], body[49:]
            if form == COMMIT:
                self._commits[genesis_id, slot_id][epoch, subject].add(key)
            elif form == OPENING and subject != hash_bytes(b""):
                self._witnesses[genesis_id, slot_id].add(key)

    def note_stored_result(self, resource: str, label: str) -> None:
        """Note a result that *rounds* may have certified, whatever the later evidence is."""
        self._stored[resource] = label
        self._results[resource].add(label)

    def note_evidence(self, key: bytes, genesis_id: bytes, resource: str, evidence: Any) -> None:
        given = self._evidence[genesis_id, _hash_slot(resource)][key]
        if evidence not in given:
            given.append(evidence)

    def note_result(self, resource: str, result: Any, encoded: bytes | None) -> None:
        """Note a caller's result, and the bytes of its value unless *rounds* certified it."""
        self._results[resource].add(result)
        if encoded is not None:
            self._value_hashes[resource].add(hash_bytes(hash_bytes(b"tmesh value\0" + encoded)))

    def list_committed(self, resource: str, council: Council) -> list[bytes]:
        """Return the hashes that f members could complete to a certificate in secret."""
        quorum = (len(council.keys) + council.faults) // 2 + 1
        commits = self._commits[council.genesis_id, _hash_slot(resource)].items()
        return [subject for (_, subject), keys in commits if len(keys) + council.faults >= quorum]

    def find_breaches(self, resource: str, councils: list[Council]) -> Iterator[str]:
        """Yield each broken promise of a resource, given its deciders in all geneses."""
        results, hashes = set(self._results[resource]), set(self._value_hashes[resource])
        for council in councils:
            hashes.update(self.list_committed(resource, council))
        if len(results) > 1 or len(hashes) > 1:
            yield f"two values: {resource}"
        for result in results - {self._stored.get(resource, ())}:
            if not any(result in self._list_outcomes(resource, council) for council in councils):
                yield f"against the evidence: {resource} is {result}"

    def _list_outcomes(self, resource: str, council: Council) -> Iterator[Any]:
        """Yield the result of each section that leaves out at most f honest witnesses."""
        place = council.genesis_id, _hash_slot(resource)
        given, witnesses = self._evidence[place], self._witnesses[place]
        authors = [*witnesses, *self.faulty & given.keys()]
        for section in itertools.product(*([*given[key], None] for key in authors)):
            if authors and section[: len(witnesses)].count(None) <= council.faults:
                yield fuse_evidence(list(filter(None, section)), council.faults)


def _hash_slot(resource: str) -> bytes:
    return hash_bytes(cbor2.dumps(["tmesh slot 1", resource.encode(), 0]))
