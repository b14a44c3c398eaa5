"""One team's ledger: a function of its certificates, applied in the order of their slots."""

import contextlib
from collections.abc import Sequence
from typing import NamedTuple

from tmesh.consensus.sections import SlotCertificate
from tmesh.fusion.blocks.agenda import Agenda, SignedTransfer
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.kind import BlockKind, LedgerBlock
from tmesh.fusion.transactions.stages import COMMIT, UNDECIDED, Verdict
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster, name_slot
from tmesh.payments.store import BlockChanges, TeamStore
from tmesh.payments.transfers import Coin, Transfer, name_outputs
from tmesh.payments.validity import Validator, ValidTransfer, group_rivals
from tmesh.support.errors import InvalidInput


class BrokenBlock(InvalidInput):
    """A team has certified a block that breaks the rules. It has more liars than it tolerates."""


class TransferResult(NamedTuple):
    """A block's verdict on one entry. A commit has a `receipt`, and all others have a `cause`."""

    entry: SignedTransfer
    height: int
    cause: Cause | None
    receipt: Receipt | None

    @property
    def verdict(self) -> Verdict:
        """The word "commit", "abort" or "undecided"."""
        if self.cause is None:
            return "commit"
        return "undecided" if self.cause == Cause.UNDECIDED else "abort"

    @property
    def transfer(self) -> Transfer | None:
        """The entry's transfer, or None if it is malformed."""
        with contextlib.suppress(InvalidInput):
            return Transfer.decode(self.entry.body)
        return None


class TeamState:
    """The ledger of `team`, as far as `store` holds it.

    Attributes
    ----------
    slot
        The first slot without an applied certificate.
    tip, agenda
        The last backed block, and the entries that the next one must judge.
    voids
        The number of void slots since that block.
    """

    def __init__(self, roster: SwarmRoster, team: str, store: TeamStore) -> None:
        self.team = team
        self.store = store
        self._validator = Validator(roster, team, store)
        self.slot = name_slot(team, store.count_applied())
        self.tip = Tip()
        self.agenda = Agenda()
        self.voids = self.slot.number
        self._checked: list[ValidTransfer | Cause] | None = None
        if (number := store.find_backed(self.slot.number)) is not None:
            self._move_tip(self.load_certificate(number))
            self.voids = self.slot.number - number - 1

    def check_entry(self, entry: SignedTransfer) -> ValidTransfer | Cause:
        """Return an entry's transfer if the next block may commit it, and else the cause."""
        try:
            return self._validator.check_entry(entry, self.tip.height + 1)
        except Refused as refusal:
            return refusal.cause

    def check_agenda(self) -> list[ValidTransfer | Cause]:
        """Return the result of `check_entry` for each entry that waits for its verdict."""
        if self._checked is None:
            self._checked = [self.check_entry(entry) for entry in self.agenda.entries]
        return self._checked

    def apply(self, certificate: SlotCertificate) -> list[TransferResult]:
        """Apply the verified certificate of `slot`, and return its verdicts on the agenda.

        Any value but a backed block is *void*: it spends the slot, and the agenda waits. Raises
        `BrokenBlock` if the block breaks a rule, and then changes nothing.
        """
        assert certificate.slot == self.slot, "certificates must be applied in order"
        results = []
        if (block := read_block(certificate)) is None:
            self.store.write_slot(self.slot.number, None)
            self.voids += 1
        else:
            self.store.write_slot(self.slot.number, self._list_changes(block))
            results = self._list_results(certificate, block.header.verdicts)
            self._move_tip(certificate)
        self.slot = name_slot(self.team, self.slot.number + 1)
        return results

    def find_receipt(self, transfer_id: bytes) -> Receipt | None:
        """Return the receipt of a transfer, or None unless this team has committed it."""
        if (commit := self.store.find_commit(transfer_id)) is None:
            return None
        number, place = commit
        listing = self.store.find_backed(number)
        assert listing is not None, "the first block judges nothing"
        judged = self.load_certificate(listing).verdict.answer.agenda
        return Receipt.build(self.load_certificate(number), judged, place)

    def has_failed(self, transfer: Transfer) -> bool:
        """Tell whether a transfer can never commit, since it has expired or lost an input."""
        if self.store.find_commit(transfer.id) is not None:
            return False
        is_expired = self.tip.height >= transfer.expiry
        return is_expired or any(map(self._validator.is_spent, transfer.inputs))

    def load_certificate(self, number: int) -> SlotCertificate:
        """Read the certificate of a slot from the store."""
        return SlotCertificate.decode(self.store.read_certificate(number))

    def _list_changes(self, block: LedgerBlock) -> BlockChanges:
        """Check a block's commits once more, and list their effects. Raises `BrokenBlock`."""
        if block.header.parent != self.tip:
            raise BrokenBlock(f"slot {self.slot.number} does not continue the last block")
        commits: list[tuple[bytes, int]] = []
        spent: list[bytes] = []
        imported: list[bytes] = []
        made: list[Coin] = []
        claimed = set[bytes]()
        for place, valid in enumerate(self.check_agenda()):
            if block.header.verdicts[place] != COMMIT:
                continue
            if isinstance(valid, Cause):
                raise BrokenBlock(f"slot {self.slot.number} commits an invalid entry: {valid}")
            if not claimed.isdisjoint(valid.claims):
                raise BrokenBlock(f"slot {self.slot.number} commits two rivals")
            claimed.update(valid.claims)
            commits.append((valid.id, place))
            spent += [name for name in valid.transfer.inputs if name not in valid.imported]
            imported += valid.imported
            coins = name_outputs(valid.id, valid.transfer.outputs)
            made += [coin for coin in coins if coin.output.team == self.team]
        return BlockChanges(commits, spent, imported, made)

    def _list_results(
        self, certificate: SlotCertificate, verdicts: Sequence[int]
    ) -> list[TransferResult]:
        checked = self.check_agenda()
        groups = group_rivals(checked)
        taken = set[int]()
        results = []
        for place, entry in enumerate(self.agenda.entries):
            cause, receipt = None, None
            if isinstance(valid := checked[place], Cause):
                cause = valid
            elif verdicts[place] == COMMIT:
                receipt = Receipt.build(certificate, self.agenda, place)
                taken.add(groups[place])
            elif groups[place] in taken:
                cause = Cause.RIVAL
            else:
                cause = Cause.UNDECIDED if verdicts[place] == UNDECIDED else Cause.DISBELIEVED
            results.append(TransferResult(entry, self.tip.height + 1, cause, receipt))
        return results

    def _move_tip(self, certificate: SlotCertificate) -> None:
        header, self.agenda = certificate.verdict.answer
        self.tip = Tip(
            header.parent.height + 1, certificate.verdict.digest, header.root, header.size
        )
        self.voids = 0
        self._checked = None


def read_block(certificate: SlotCertificate) -> LedgerBlock | None:
    """Return the backed block that a certificate holds, or None if its slot is void."""
    value = certificate.verdict
    return value.answer if value.kind == BlockKind.name and value.backed else None
