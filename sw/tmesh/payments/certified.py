"""The evidence in a set of certificates: votes, headers and agendas. The merge reads it."""

import contextlib
import itertools
from collections import defaultdict
from typing import NamedTuple

from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.wire.bitmasks import bits
from tmesh.fusion.blocks.agenda import SignedTransfer, hash_bytes
from tmesh.fusion.blocks.header import BlockHeader, Tip
from tmesh.payments.receipts import Receipt
from tmesh.payments.roster import SwarmRoster, find_team
from tmesh.payments.state import build_tip, find_break, read_block
from tmesh.payments.transfers import Proofs
from tmesh.support.errors import InvalidCertificate, InvalidInput

#: A team's prefix, and the number of one of its slots.
_SlotName = tuple[str, int]


class BlockCommit(NamedTuple):
    """One commit of one entry, by a block of `version` whose voters are of `generation`."""

    team: str
    slot: int
    height: int
    entry: SignedTransfer
    version: int
    generation: int


class CertifiedBlocks:
    """Verified certificates, reduced to their votes, their headers and their agendas.

    The attribute `ignored` has the hashes of the certificates that no team has signed, and
    `receipts` the true receipts within entries.
    """

    def __init__(self, roster: SwarmRoster) -> None:
        self._roster = roster
        self._seen = set[bytes]()
        self.ignored = set[bytes]()
        self.receipts: list[Receipt] = []
        #: By slot, then by digest, then by generation and epoch: the voters' bitmask.
        self._votes = defaultdict[_SlotName, dict[bytes, dict[tuple[int, int], int]]](dict)
        #: The slots with a whole certificate, and not just with a receipt.
        self._whole = set[_SlotName]()
        self._headers: dict[tuple[str, int, bytes], BlockHeader] = {}
        self._agendas: dict[bytes, tuple[SignedTransfer, ...]] = {}

    def add(self, encoded: bytes) -> None:
        """Take an encoded certificate, or ignore it if it is false."""
        if (key := hash_bytes(encoded)) in self._seen:
            return
        self._seen.add(key)
        try:
            certificate = SlotCertificate.decode(encoded)
            slot = self._count_votes(certificate, self._roster.find_generation(certificate))
        except InvalidCertificate:
            self.ignored.add(key)
            return
        self._whole.add(slot)
        if (block := read_block(certificate)) is not None:
            self._headers[*slot, certificate.verdict.digest] = block.header
            self._agendas.setdefault(block.header.root, block.agenda.entries)

    def add_receipts(self) -> None:
        """Count the votes of the true receipts within all entries. Call it after the last `add`.

        A captured team may show a second value of a slot only by a receipt. The header of such a
        value then stands for its block.
        """
        headers: dict[tuple[str, int, bytes], BlockHeader] = {}
        for encoded in self._list_receipts():
            with contextlib.suppress(InvalidInput):
                receipt = Receipt.decode(encoded)
                certificate = receipt.certificate
                slot = self._count_votes(certificate, receipt.find_generation(self._roster))
                headers[*slot, certificate.verdict.digest] = receipt.header
                self.receipts.append(receipt)
        for (team, number, digest), header in headers.items():
            if len(self._votes[team, number]) > 1:
                self._headers[team, number, digest] = header

    def list_commits(self) -> tuple[dict[bytes, list[BlockCommit]], int]:
        """Return the commits by their transfer's id, and the number of those without an agenda."""
        commits = defaultdict[bytes, list[BlockCommit]](list)
        unlisted = 0
        for (team, number, digest), header in sorted(self._headers.items()):
            height, judged = header.parent.height + 1, header.parent.size
            block = header.version, self._find_generation(team, number, digest)
            for place in header.list_commits():
                root, index = header.parent.root, place
                if place >= judged:
                    root, index = header.root, place - judged
                if index < len(agenda := self._agendas.get(root, ())):
                    commit = BlockCommit(team, number, height, agenda[index], *block)
                    commits[commit.entry.id].append(commit)
                else:
                    unlisted += 1
        return dict(commits), unlisted

    def check_chains(self) -> tuple[dict[str, int], dict[_SlotName, str]]:
        """Follow each team's *chain*: its slots from the first, up to a gap or a fork.

        Returns the number of slots in each chain, and why each block that breaks it does so.
        """
        ends: dict[str, int] = {}
        breaks: dict[_SlotName, str] = {}
        for team in self._roster.prefixes:
            tip, version = Tip(), 1
            for number in itertools.count():
                if (team, number) not in self._whole or len(self._votes[team, number]) > 1:
                    ends[team] = number
                    break
                (digest,) = self._votes[team, number]
                if (header := self._headers.get((team, number, digest))) is not None:
                    genesis = self._roster.geneses[self._find_generation(team, number, digest)]
                    own_version = genesis.ledger_version
                    if offence := find_break(header, tip, version, own_version):
                        breaks[team, number] = f"it {offence}"
                    tip, version = build_tip(header, digest), max(version, header.version)
        return ends, breaks

    def find_forks(self) -> tuple[list[tuple[str, int, str]], set[bytes]]:
        """Return each slot with two values, and the keys that signed both in one epoch.

        Honest members may commit to different values in different epochs, once liars forge a lock.
        """
        forks = []
        culprits = set[bytes]()
        for (team, number), values in self._votes.items():
            if len(values) > 1:
                forks.append((team, number, "a fork"))
            voted: dict[tuple[int, int], int] = defaultdict(int)
            for ballot, signers in itertools.chain(*(votes.items() for votes in values.values())):
                keys = self._roster.geneses[ballot[0]].keys
                culprits.update(keys[agent] for agent in bits(voted[ballot] & signers))
                voted[ballot] |= signers
        return forks, culprits

    def _count_votes(self, certificate: SlotCertificate, generation: int) -> _SlotName:
        team, number = find_team(certificate.slot), certificate.slot.number
        assert team is not None, "the roster has verified the certificate"
        votes = self._votes[team, number].setdefault(certificate.verdict.digest, {})
        ballot = generation, certificate.epoch
        votes[ballot] = votes.get(ballot, 0) | certificate.signers
        return team, number

    def _find_generation(self, team: str, number: int, digest: bytes) -> int:
        """Return the oldest generation that is known to have certified a value."""
        return min(generation for generation, _ in self._votes[team, number][digest])

    def _list_receipts(self) -> set[bytes]:
        receipts = set[bytes]()
        for entry in itertools.chain.from_iterable(self._agendas.values()):
            with contextlib.suppress(InvalidInput):
                receipts.update(Proofs.decode(entry.proofs).receipts)
        return receipts
