"""The oracle's reading of a ledger: its valid entries, their claims, and the effect of a block.

It follows docs/ledger-rules.md, and imports nothing of T-MESH. An entry is a pair of a
transfer's bytes and its proofs. `generations` lists the members so far, and the last ones judge.
"""

import contextlib
import dataclasses
from collections import Counter

from . import formats
from .formats import COMMIT, Tip
from .violation import require

PRIME = 2**255 - 19

#: The y of a point of order 8 on Ed25519. The other points of small order have −y, 0, 1 or −1.
EIGHTH_Y = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7


class Invalid(Exception):
    """The reason for which a block must not commit an entry."""


def demand(holds, reason):
    if not holds:
        raise Invalid(reason)


def is_weak(key):
    y = int.from_bytes(key, "little") % 2**255
    return y >= PRIME or y in (0, 1, PRIME - 1, EIGHTH_Y, PRIME - EIGHTH_Y)


def list_claims(transfer):
    return transfer.inputs or [transfer.id]


@dataclasses.dataclass
class Spend:
    """A valid transfer, and the outputs that it would spend."""

    transfer: formats.Transfer
    spent: list


@dataclasses.dataclass(frozen=True)
class Ledger:
    """One team's ledger before a slot."""

    team: str
    tip: Tip = dataclasses.field(default_factory=Tip)
    #: The version of the last block, its agenda, and the places in it that it has marked.
    version: int = 1
    agenda: tuple = ()
    marks: tuple = ()
    #: The committed transfers by id, and the ids of their inputs.
    commits: dict = dataclasses.field(default_factory=dict)
    spent: frozenset = frozenset()

    def check_entry(self, entry, generations):
        """Return an entry's `Spend` if the next block may commit it, and else an `Invalid`."""
        try:
            return self._check_transfer(*entry, generations)
        except Invalid as reason:
            return reason
        except ValueError as error:
            return Invalid(f"malformed: {error}")

    def check_agenda(self, generations):
        return [self.check_entry(entry, generations) for entry in self.agenda]

    def apply_block(self, header, entries, generations):
        """Return the ledger after a block that the last of the `generations` has fused."""
        require(header.parent == self.tip, "fork: a block does not continue the last one")
        require(header.version >= self.version, "a block lowers the version")
        judged = zip(self.agenda, header.verdicts, strict=True)
        chosen = [entry for entry, verdict in judged if verdict == COMMIT]
        chosen += [entries[place] for place in header.marks]
        commits = dict(self.commits)
        spent = set(self.spent)
        for entry in chosen:
            spend = self.check_entry(entry, generations)
            require(isinstance(spend, Spend), f"a block commits an invalid entry: {spend}")
            transfer = spend.transfer
            is_first = transfer.id not in commits and spent.isdisjoint(transfer.inputs)
            require(is_first, "double spend: a block commits two rivals")
            commits[transfer.id] = transfer
            spent.update(transfer.inputs)
        tip = Tip(self.tip.height + 1, header.digest, header.root, header.size)
        listing = tuple(entries), tuple(header.marks)
        return Ledger(self.team, tip, header.version, *listing, commits, frozenset(spent))

    def _check_transfer(self, body, proofs, generations):
        members = generations[-1]
        transfer = formats.parse_transfer(body)
        signatures, receipts = formats.parse_proofs(proofs)
        demand(transfer.team == self.team, "double spend: the transfer is for another team")
        demand(transfer.id not in self.commits, "double spend: the transfer commits again")
        demand(len(set(transfer.inputs)) == len(transfer.inputs), "mint: an input counts twice")
        demand(transfer.expiry >= self.tip.height + 1, "the transfer has expired")
        demand(all(output.team in members.teams for output in transfer.outputs), "no such team")
        demand(self.spent.isdisjoint(transfer.inputs), "double spend: an input is spent")
        spent = [self._find_output(name, receipts, generations) for name in transfer.inputs]
        message = generations[0].id + b"tmesh transfer 1" + transfer.id

        def demand_signature(key, reason):
            demand(key in signatures and formats.is_signed(key, message, signatures[key]), reason)
            demand(members.version == 1 or not is_weak(key), "a weak key has signed")

        surpluses = Counter()
        for output in spent:
            surpluses[output.issuer, output.asset] += output.amount
            if output.owner:
                demand_signature(output.owner, "theft: the owner has not signed")
        for output in transfer.outputs:
            surpluses[output.issuer, output.asset] -= output.amount
        for (issuer, _), surplus in surpluses.items():
            if surplus:
                demand_signature(issuer, "mint: the issuer has not signed")
        return Spend(transfer, spent)

    def _find_output(self, name, receipts, generations):
        maker_id = name[:32]
        place = name[32]
        maker = self.commits.get(maker_id)
        if maker is None:
            proved = (prove_commit(receipt, generations) for receipt in receipts)
            maker = next((each for each in proved if each and each.id == maker_id), None)
        demand(maker and place < len(maker.outputs), "mint: nothing proves an input")
        demand(maker.outputs[place].team == self.team, "double spend: another team keeps an input")
        return maker.outputs[place]


def prove_commit(receipt, generations):
    """Return the transfer whose commit a receipt proves, or None."""
    for number, members in enumerate(generations):
        with contextlib.suppress(ValueError):
            return formats.verify_receipt(members, receipt, number)
    return None


def state_claims(checked, version):
    """Return the claims of each checked entry, as a question of `version` states them."""
    claims = [list_claims(each.transfer) if isinstance(each, Spend) else [] for each in checked]
    if version == 1:
        return [[1 + min(find_group(own, claims))] if own else [] for own in claims]
    order = list(dict.fromkeys(claim for own in claims for claim in own))
    return [[order.index(claim) for claim in own] for own in claims]


def find_group(own, claims):
    """Return the places of all entries that a chain of shared claims joins to the claims `own`."""
    reached = set(own)
    while True:
        places = [place for place, other in enumerate(claims) if reached.intersection(other)]
        grown = reached.union(*(claims[place] for place in places))
        if grown == reached:
            return places
        reached = grown
