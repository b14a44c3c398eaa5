"""A sample of the ledger's part of `make sections`, and the planted bugs that it must catch."""

import functools
from unittest import mock

import pytest

from tmesh.consensus.sections import SectionAgent
from tmesh.consensus.sections.scope import SlotScope
from tmesh.consensus.sections.section import Section
from tmesh.fusion.blocks import kind
from tmesh.fusion.transactions.stages import ABORT
from tmesh.node.storage.ledger_file import _TeamTables
from tmesh.payments import validity
from tmesh.payments.keeper import Keeper
from tmesh.payments.receipts import Receipt
from tmesh.payments.replica import Replica
from tmesh.payments.transfers import Proofs
from tmesh.payments.validity import ValidTransfer

from .generations import Heritage
from .rule_faults import FAULTS
from .schedules import run_schedules
from .violation import Violation

pytestmark = pytest.mark.slow

CHECK_SIGNERS = validity.check_signers
RESOLVE_RIVALS = kind.resolve_rivals
WRITE_SLOT = _TeamTables.write_slot
OWN_ID_ONLY = property(lambda valid: [valid.id])


def replace(owner, name, replacement):
    return functools.partial(mock.patch.object, owner, name, replacement)


def fix_result(owner, name, result):
    return replace(owner, name, lambda *_: result)


def check_only_owners(transfer_id, transfer, spent, proofs, *rest):
    CHECK_SIGNERS(transfer_id, transfer._replace(outputs=spent), spent, proofs, *rest)


def ignore_others(replica, open_slots):
    return bool(replica.queue or replica.state.waiting)


def ignore_claims(claims, outcomes):
    return RESOLVE_RIVALS([(place,) for place in range(len(claims))], outcomes)


def let_refusals_take_claims(claims, outcomes):
    outcomes = dict(outcomes)
    for place in outcomes:
        if set(claims[place]).intersection(claim for own in claims[:place] for claim in own):
            outcomes[place] = ABORT
    return RESOLVE_RIVALS(claims, outcomes)


def forget_imports(tables, number, changes):
    if changes is not None:
        changes = changes._replace(spent=[*changes.spent, *changes.imported], imported=[])
    WRITE_SLOT(tables, number, changes)


#: Each bug, by the rule that it breaks: a function that plants it, and the oracle's complaint.
BUGS = {
    "Waiting: an early window": (replace(Section, "awaits_own_opening", False), "abstains"),
    "Reports: none on request": (
        replace(Replica, "needs_block", ignore_others),
        "starved|does not commit",
    ),
    "Validity: any signature counts": (fix_result(Proofs, "has_signed", True), "theft|mint"),
    "Validity: no balance": (
        replace(validity, "check_signers", check_only_owners),
        "mint|weak key",
    ),
    "Validity: any receipt counts": (fix_result(Receipt, "verify", None), "mint|false coin"),
    "Validity: imports are forgotten": (
        replace(_TeamTables, "write_slot", forget_imports),
        "double spend",
    ),
    "Claims: rivals share none": (replace(ValidTransfer, "claims", OWN_ID_ONLY), "claims|rivals"),
    "Claims: all rivals commit": (replace(kind, "resolve_rivals", ignore_claims), "earlier commit"),
    "Claims: a refusal takes them": (
        replace(kind, "resolve_rivals", let_refusals_take_claims),
        "without a rival is refused",
    ),
    "Claims: transitive groups": (FAULTS["transitive groups"], "false claims"),
    "Vouching: against the agenda": (FAULTS["vouching against the agenda"], "against the agenda"),
    "Vouching: too few vouchers": (FAULTS["threshold n − f − 1"], "a mark lacks"),
    "Vouching: nobody vouches": (fix_result(Replica, "choose_candidates", None), "takes 2 slots"),
    "Silent members: all are awaited": (fix_result(Keeper, "skips_silent", False), "waits for one"),
    "Silent members: silence never ends": (
        fix_result(SlotScope, "ends_silence", False),
        "is not awaited|no entry listed|starved",
    ),
    "Pushed certificates: none is sent": (
        fix_result(SectionAgent, "_push_certificate", None),
        "left out gets none",
    ),
    "Two routes: no receipt is served": (
        fix_result(Keeper, "_add_receipt", False),
        "arrived|starved",
    ),
    "Upgrading: no lock is inherited": (fix_result(Heritage, "find_inherited", None), "two values"),
}


def test_adversarial_schedules_keep_every_promise():
    counts, *_ = run_schedules(14)
    features = {"restart", "partition", "void slot", "verdict: rival", "coin of another team spent"}
    features |= {"rules: version 1", "rules: version 2", "rules: upgrade", "marked entry"}
    features |= {"inherited block of version 1", "pushed certificate", "trial: a silent member"}
    assert features <= counts.keys()


BUGS_IN_CI = "Validity: no balance", "Claims: all rivals commit", "Vouching: too few vouchers"


@pytest.mark.long_cases(bug=[bug for bug in BUGS if bug not in BUGS_IN_CI])
@pytest.mark.parametrize("bug", BUGS)
def test_the_oracle_catches_a_planted_bug(bug):
    plant_bug, complaint = BUGS[bug]
    with plant_bug(), pytest.raises(Violation, match=complaint):
        run_schedules(40)
