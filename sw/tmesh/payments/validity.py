"""Whether a transfer may commit.

Validity depends only on the team's certified history and on the swarm file, so all honest members
find the same. Whatever a member knows alone enters through its belief instead.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from tmesh.consensus.wire.curve import is_weak
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.fusion.blocks.report import Claims
from tmesh.fusion.blocks.versions import VERSIONS
from tmesh.payments.receipts import Receipt
from tmesh.payments.refusals import Cause, Refused
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.store import TeamStore
from tmesh.payments.transfers import Output, Proofs, Transfer, split_output_id
from tmesh.support.errors import InvalidInput

#: A validator remembers at most this many entries that its own member has signed.
_MAX_OWN_ENTRIES = 4096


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

    @property
    def signers(self) -> set[bytes]:
        """The keys whose signatures it needs."""
        return set().union(*_list_signers(self.transfer, self.spent))


class Validator:
    """Checks entries against the history that `store` holds of the ledger of `team`."""

    def __init__(self, roster: SwarmRoster, team: str, store: TeamStore) -> None:
        self._roster = roster
        self._team = team
        self._store = store
        self._own_entries = set[SignedTransfer]()

    def note_own(self, entry: SignedTransfer) -> None:
        """Skip the next check of the signature of an entry that the member has just signed."""
        if len(self._own_entries) >= _MAX_OWN_ENTRIES:
            self._own_entries.clear()
        self._own_entries.add(entry)

    def check_entry(self, entry: SignedTransfer, height: int, version: int) -> ValidTransfer:
        """Raise `Refused` unless a block of this `height` and `version` may commit `entry`."""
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
            if output is None:
                output = self._import_output(output_id, proofs, version)
                imported.append(output_id)
            spent.append(output)
        if entry in self._own_entries:
            self._own_entries.remove(entry)
            _require_signers(transfer, spent, proofs)
        else:
            check_signers(transfer_id, transfer, spent, proofs, self._roster.swarm_id, version)
        return ValidTransfer(transfer_id, transfer, spent, imported)

    def is_spent(self, output_id: bytes) -> bool:
        """Tell whether this team can never again accept an output as an input."""
        if self._store.has_imported(output_id):
            return True
        maker, _ = split_output_id(output_id)
        is_made_here = self._store.find_commit(maker) is not None
        return is_made_here and self._store.find_output(output_id) is None

    def _import_output(self, output_id: bytes, proofs: Proofs, version: int) -> Output:
        """Return an output of another team's transfer, whose commit a receipt proves."""
        if self.is_spent(output_id):
            raise Refused(Cause.SPENT_INPUT)
        maker_id, place = split_output_id(output_id)
        maker = find_maker(maker_id, proofs, self._team, self._roster, version)
        return select_output(maker, place, self._team)


def find_maker(
    maker_id: bytes, proofs: Proofs, team: str, roster: SwarmRoster, version: int
) -> Transfer:
    """Return a transfer that a receipt among the `proofs` shows another team to have committed.

    Raises `Refused` if none does.
    """
    try:
        receipts = (_decode_receipt(encoded, version) for encoded in proofs.receipts)
        receipt = next((receipt for receipt in receipts if receipt.id == maker_id), None)
        # This team's own commits are in its history. No receipt may add to them.
        if receipt is None or receipt.transfer.team == team:
            raise Refused(Cause.UNKNOWN_INPUT)
        receipt.verify(roster)
    except InvalidInput:
        raise Refused(Cause.FALSE_RECEIPT) from None
    return receipt.transfer


def select_output(maker: Transfer, place: int, team: str) -> Output:
    """Return an output of the transfer `maker`. Raises `Refused` unless `team` keeps it."""
    if place >= len(maker.outputs):
        raise Refused(Cause.UNKNOWN_INPUT)
    if maker.outputs[place].team != team:
        raise Refused(Cause.WRONG_TEAM)
    return maker.outputs[place]


def _decode_receipt(encoded: bytes, version: int) -> Receipt:
    receipt = Receipt.decode(encoded)
    # A member on release 0.12.0 cannot read the named form, and all members must judge alike.
    if receipt.generation is not None and not VERSIONS[version].names_generations:
        raise InvalidInput("receipt: it is of a later version than the block")
    return receipt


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
    for output in transfer.outputs:
        if output.team not in roster.teams:
            raise Refused(Cause.UNKNOWN_TEAM)
    if len(set(transfer.inputs)) < len(transfer.inputs):
        raise Refused(Cause.REPEATED_INPUT)


def check_signers(
    transfer_id: bytes,
    transfer: Transfer,
    spent: Sequence[Output],
    proofs: Proofs,
    swarm_id: bytes,
    version: int,
) -> None:
    """Raise `Refused` unless all owners have signed, and each issuer whose asset's sum changes."""
    for key in _require_signers(transfer, spent, proofs):
        is_barred = VERSIONS[version].refuses_weak_keys and is_weak(key)
        if is_barred or not proofs.has_signed(key, swarm_id, transfer_id):
            raise Refused(Cause.FALSE_SIGNATURE)


def _require_signers(transfer: Transfer, spent: Sequence[Output], proofs: Proofs) -> set[bytes]:
    """Return the keys that must sign. Raises `Refused` if the proofs lack one."""
    owners, issuers = _list_signers(transfer, spent)
    if not owners <= proofs.signatures.keys():
        raise Refused(Cause.UNSIGNED)
    if not issuers <= proofs.signatures.keys():
        raise Refused(Cause.UNBALANCED)
    return owners | issuers


def _list_signers(transfer: Transfer, spent: Sequence[Output]) -> tuple[set[bytes], set[bytes]]:
    """Return the owners of a transfer's inputs, and the issuers whose assets' sums it changes."""
    surplus: dict[tuple[bytes, str], int] = defaultdict(int)
    for output in spent:
        surplus[output.issuer, output.asset] += output.amount
    for output in transfer.outputs:
        surplus[output.issuer, output.asset] -= output.amount
    owners = {output.owner for output in spent if output.owner}
    return owners, {issuer for (issuer, _), amount in surplus.items() if amount}


def number_claims(checked: Sequence[ValidTransfer | Cause], version: int) -> Claims:
    """Return the numbers that each entry shares with its rivals. A `Cause` gets none."""
    numbers: dict[bytes, int] = {}
    claims = [
        tuple([numbers.setdefault(claim, len(numbers)) for claim in valid.claims])
        if isinstance(valid, ValidTransfer)
        else ()
        for valid in checked
    ]
    return claims if VERSIONS[version].numbers_claims else _group_rivals(claims)


def _group_rivals(claims: Claims) -> Claims:
    """Give each valid entry one number: 1 + the place of the first that claims join it to."""
    parents = list(range(len(claims)))

    def find_first(place: int) -> int:
        while parents[place] != place:
            parents[place] = parents[parents[place]]
            place = parents[place]
        return place

    claimants: dict[int, int] = {}
    for place, own in enumerate(claims):
        for claim in own:
            if (rival := claimants.setdefault(claim, place)) != place:
                first, second = sorted((find_first(rival), find_first(place)))
                parents[second] = first
    return [(1 + find_first(place),) if own else () for place, own in enumerate(claims)]
