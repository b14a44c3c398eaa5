"""Judges a run by the bytes that honest agents send and store. It imports nothing of T-MESH."""

import itertools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from tests.sw.fusion.transactions.oracle import check_promises

ATTEST, COMMIT, OPENING, PROOF, PROPOSAL, EXHIBIT = 1, 2, 3, 4, 5, 7


class Violation(Exception):
    """A broken promise."""


def require(holds: object, complaint: str) -> None:
    if not holds:
        raise Violation(complaint)


class Oracle:
    """Watches one slot. `evidence` has each honest agent's evidence, or None.

    Evidence is a number, a label, or a transaction's name and belief.
    """

    def __init__(self, size: int, evidence: Mapping[int, Any]) -> None:
        self.evidence, self.faults = evidence, (size - 1) // 3
        self.liars = size - len(evidence)
        # Byzantine agents may add their signatures to any vote in private.
        self.honest_quorum = (size + self.faults) // 2 + 1 - self.liars
        self.bodies = defaultdict[tuple[int, int], dict[int, bytes]](dict)

    def see_batch(self, sender: int, batch: Sequence[Any], records: Sequence[bytes]) -> None:
        """Check a batch of items that an honest agent sends or stores."""
        form, epoch, body, mask, signatures = batch
        authors = int.from_bytes(mask, "little")
        if form == PROOF:
            require(not any(authors >> a & 1 for a in self.evidence), "honest agent excluded")
        elif authors >> sender & 1 and self.bodies[form, epoch].get(sender) != body:
            require(sender not in self.bodies[form, epoch], f"signed twice: form {form}")
            self.bodies[form, epoch][sender] = body
            size = len(signatures) // authors.bit_count()
            start = size * (authors % (1 << sender)).bit_count()
            is_stored = any(signatures[start : start + size] in record for record in records)
            require(is_stored or form == PROPOSAL, "sent before stored")
            if form in (ATTEST, COMMIT):
                self._check_vote(sender, form, epoch, body)

    def see_note(self, note: Sequence[Any]) -> None:
        """Check that an honest agent's note names only honest votes that are on disk."""
        form, aggregates = (note[0], note[1:]) if len(note) == 2 else note[4:]
        for digest, signers, _ in aggregates:
            if isinstance(signers, bytes):
                mask = int.from_bytes(signers, "little")
                voters = {agent for agent in self.evidence if mask >> agent & 1}
            else:
                voters = self.evidence.keys() & itertools.accumulate(signers)
            require(all(self.bodies[form, 1].get(a) == digest for a in voters), "vote invented")

    def list_quorums(self, form: int) -> set[tuple[int, bytes]]:
        """Return epoch and digest of each vote that has a quorum with the Byzantine agents."""
        return {
            (epoch, digest)
            for (other, epoch), votes in self.bodies.items()
            for digest in votes.values()
            if other == form and list(votes.values()).count(digest) >= self.honest_quorum
        }

    def _check_vote(self, author: int, form: int, epoch: int, digest: bytes) -> None:
        locks = self.list_quorums(ATTEST)
        if form == COMMIT:
            require((epoch, digest) in locks, "commit without a lock")
            require(len({final for _, final in self.list_quorums(COMMIT)}) < 2, "two values")
            return
        last_lock = max((e for e, locked in locks if locked == digest), default=0)
        for later in range(last_lock + 1, epoch):
            require(self.bodies[COMMIT, later].get(author, digest) == digest, "commit abandoned")

    def check_section(self, witnesses: set[int], is_timely: bool) -> None:
        """Check the witnesses of a section that an honest agent collapses for a vote."""
        missing = {a for a, entry in self.evidence.items() if entry is not None} - witnesses
        require(len(missing) <= (0 if is_timely else self.faults), "honest openings left out")

    def check_value(self, digest: bytes, result: Any, backed: bool) -> None:
        """Check the value of an honest agent's certificate."""
        require({final for _, final in self.list_quorums(COMMIT)} == {digest}, "two values")
        stated = [entry for entry in self.evidence.values() if entry is not None]
        has_majority = len(stated) - self.faults > self.liars
        if isinstance(stated[0], tuple):
            self._check_ruling(stated, result, backed)
        elif isinstance(stated[0], str):
            if backed or (has_majority and len(set(stated)) == 1):
                require(result in stated, "value unfit")
        elif backed or has_majority:
            require(min(stated) <= result[0] <= max(stated), "value unfit")

    def _check_ruling(self, stated: list[tuple[str, float]], result: Any, backed: bool) -> None:
        if not backed:  # liars may then have chosen another kind
            require(getattr(result, "verdict", "undecided") == "undecided", "value unfit")
            return
        beliefs = [belief for name, belief in stated if name == result.name]
        require(len(beliefs) > self.faults, "value unfit")
        check_promises(beliefs, result.verdict)
