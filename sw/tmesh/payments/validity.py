"""Whether a transfer may commit.

Validity depends only on the team's certified history and on the swarm file, so all honest members
find the same. Whatever a member knows alone enters through its belief instead.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.blocks.kind import INVALID
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.store import TeamStore
from tmesh.payments.transfers import Output, Proofs, Transfer, split_output_id
from tmesh.support.errors import InvalidInput


class ValidTransfer(NamedTuple):
    """A transfer that may commit, with the outputs that it would spend."""

    id: bytes
    transfer: Transfer
    spent: Sequence[Output]
    imported: Sequence[bytes]  #: those of its inputs that other teams made

    @property
    def claims(self) -> Sequence[bytes]:
        """The names that at most one commit may ever use: the inputs, or without any the id."""
        return self.transfer.inputs or (self.id,)


class Validator:
    """Checks entries against the history that `store` holds of the ledger of `team`."""

    def __init__(self, roster: SwarmRoster, team: str, store: TeamStore) -> None:
        self._roster = roster
        self._team = team
        self._store = store

    def check_entry(self, entry: SignedTransfer, height: int) -> ValidTransfer:
        """Raise `Refused` unless the block at `height` may commit `entry`."""
        transfer, proofs = decode_entry(entry)
        transfer_id = entry.id
        check_transfer(transfer, self._team, self._roster)
        unspent = [self._store.find_output(output_id) for output_id in transfer.inputs]
        # An unspent input shows that the transfer is new, which spares most of them this query.
        if not any(unspent) and self._store.find_commit(transfer_id) is not None:
            raise Refused(Cause.ALREADY_COMMITTED)
        if height > transfer.expiry:
            raise Refused(Cause.EXPIRED)
        spent, imported = [], []
        for output_id, output in zip(transfer.inputs, unspent, strict=True):
            spent.append(output or self._import_output(output_id, proofs.receipts))
            if output is None:
                imported.append(output_id)
        check_signers(transfer_id, transfer, spent, proofs, self._roster.swarm_id)
        return ValidTransfer(transfer_id, transfer, spent, imported)

    def is_spent(self, output_id: bytes) -> bool:
        """Tell whether this team can never again accept an output as an input."""
        if self._store.has_imported(output_id):
            return True
        maker, _ = split_output_id(output_id)
        is_made_here = self._store.find_commit(maker) is not None
        return is_made_here and self._store.find_output(output_id) is None

    def _import_output(self, output_id: bytes, receipts: Sequence[bytes]) -> Output:
        """Return an output of another team's transfer, whose commit one of `receipts` proves."""
        if self.is_spent(output_id):
            raise Refused(Cause.SPENT_INPUT)
        maker, place = split_output_id(output_id)
        try:
            receipt = next((r for r in map(Receipt.decode, receipts) if r.id == maker), None)
            # This team's own commits are in its history. No receipt may add to them.
            if receipt is None or receipt.transfer.team == self._team:
                raise Refused(Cause.UNKNOWN_INPUT)
            receipt.verify(self._roster)
        except InvalidInput:
            raise Refused(Cause.FALSE_RECEIPT) from None
        if place >= len(receipt.transfer.outputs):
            raise Refused(Cause.UNKNOWN_INPUT)
        if receipt.transfer.outputs[place].team != self._team:
            raise Refused(Cause.WRONG_TEAM)
        return receipt.transfer.outputs[place]


def decode_entry(entry: SignedTransfer) -> tuple[Transfer, Proofs]:
    """Return an entry's two parts. Raises `Refused` if either is malformed."""
    try:
        return Transfer.decode(entry.body), Proofs.decode(entry.proofs)
    except InvalidInput:
        raise Refused(Cause.MALFORMED) from None


def check_transfer(transfer: Transfer, team: str, roster: SwarmRoster) -> None:
    """Raise `Refused` if no history could let `team` commit the transfer."""
    if transfer.team != team:
        raise Refused(Cause.WRONG_TEAM)
    if any(output.team not in roster.teams for output in transfer.outputs):
        raise Refused(Cause.UNKNOWN_TEAM)
    if len(set(transfer.inputs)) < len(transfer.inputs):
        raise Refused(Cause.REPEATED_INPUT)


def check_signers(
    transfer_id: bytes, transfer: Transfer, spent: Sequence[Output], proofs: Proofs, swarm_id: bytes
) -> None:
    """Raise `Refused` unless all owners have signed, and each issuer whose asset's sum changes."""
    surplus: dict[tuple[bytes, str], int] = defaultdict(int)
    for output in spent:
        surplus[output.issuer, output.asset] += output.amount
    for output in transfer.outputs:
        surplus[output.issuer, output.asset] -= output.amount
    owners = {output.owner for output in spent if output.owner}
    issuers = {issuer for (issuer, _), amount in surplus.items() if amount}
    if not owners <= proofs.signatures.keys():
        raise Refused(Cause.UNSIGNED)
    if not issuers <= proofs.signatures.keys():
        raise Refused(Cause.UNBALANCED)
    if not all(proofs.has_signed(key, swarm_id, transfer_id) for key in owners | issuers):
        raise Refused(Cause.FALSE_SIGNATURE)


def group_rivals(checked: Sequence[ValidTransfer | Cause]) -> list[int]:
    """Return each entry's group: 1 + the place of the first entry that shared claims join it to.

    An entry that has a cause instead of a transfer gets `INVALID`.
    """
    parents = list(range(len(checked)))

    def find_first(place: int) -> int:
        while parents[place] != place:
            parents[place] = parents[parents[place]]
            place = parents[place]
        return place

    claimants: dict[bytes, int] = {}
    for place, valid in enumerate(checked):
        for claim in valid.claims if isinstance(valid, ValidTransfer) else ():
            if (rival := claimants.setdefault(claim, place)) != place:
                first, second = sorted((find_first(rival), find_first(place)))
                parents[second] = first
    return [
        1 + find_first(place) if isinstance(valid, ValidTransfer) else INVALID
        for place, valid in enumerate(checked)
    ]
