"""A sample of the ledger's part of `make sections`, and the planted bugs that it must catch."""

import pytest

from tmesh.consensus.sections.section import Section
from tmesh.fusion.blocks import kind
from tmesh.node.storage.ledger_file import _TeamTables
from tmesh.payments import validity
from tmesh.payments.keeper import Keeper
from tmesh.payments.receipts import Receipt
from tmesh.payments.replica import Replica
from tmesh.payments.transfers import Proofs
from tmesh.payments.validity import ValidTransfer

from .oracle import Violation
from .schedules import run_schedules

pytestmark = pytest.mark.slow


def return_always(result):
    return lambda *_: result


def check_only_owners(transfer_id, transfer, spent, proofs, *rest):
    CHECK_SIGNERS(transfer_id, transfer._replace(outputs=spent), spent, proofs, *rest)


def ignore_others(replica, open_slots):
    return bool(replica.queue or replica.state.agenda.entries)


def ignore_groups(claims, outcomes):
    return RESOLVE_RIVALS([(place,) for place in range(len(claims))], outcomes)


def forget_imports(tables, number, changes):
    if changes is not None:
        changes = changes._replace(spent=[*changes.spent, *changes.imported], imported=[])
    WRITE_SLOT(tables, number, changes)


CHECK_SIGNERS = validity.check_signers
RESOLVE_RIVALS = kind.resolve_rivals
WRITE_SLOT = _TeamTables.write_slot
OWN_ID_ONLY = property(lambda valid: [valid.id])

#: Each bug: the replaced attribute, its replacement, and the oracle's complaint.
BUGS = {
    "rule 2: an early window": (Section, "awaits_own_opening", False, "abstains"),
    "rule 2: no report on request": (Replica, "needs_block", ignore_others, "starved"),
    "rule 3: any signature counts": (Proofs, "has_signed", return_always(True), "theft|question"),
    "rule 3: no balance": (validity, "check_signers", check_only_owners, "mint"),
    "rule 5: rivals share no group": (ValidTransfer, "claims", OWN_ID_ONLY, "spent twice|question"),
    "rule 5: all rivals commit": (kind, "resolve_rivals", ignore_groups, "double spend"),
    "rule 8: imports are forgotten": (_TeamTables, "write_slot", forget_imports, "double spend"),
    "rule 8: any receipt counts": (Receipt, "verify", return_always(None), "mint"),
    "receipts are not served": (Keeper, "_add_receipt", return_always(False), "arrived|starved"),
}


def test_adversarial_schedules_keep_every_promise():
    counts, _ = run_schedules(14)
    features = "restart", "partition", "void slot", "verdict: rival", "coin of another team spent"
    assert all(counts[feature] for feature in features)


@pytest.mark.long_cases(bug=["receipts are not served"])
@pytest.mark.parametrize("bug", BUGS)
def test_the_oracle_catches_a_planted_bug(bug, monkeypatch):
    owner, name, replacement, complaint = BUGS[bug]
    monkeypatch.setattr(owner, name, replacement)
    with pytest.raises((Violation, AssertionError), match=complaint):
        run_schedules(40)
