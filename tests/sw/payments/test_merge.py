"""The merge of random histories with captured teams agrees with an oracle."""

import dataclasses
import random
from collections import Counter

import pytest

from tests.sw.payments.bench import (
    KEYS,
    SECOND_TEAM_GENESIS,
    TEAM_GENESIS,
    Bench,
    certify,
    credit,
    make_block,
)
from tests.sw.payments.merge_histories import CHAIN_TRICKS, FAIR, TRICKS, RandomHistory
from tests.sw.payments.merge_oracle import Findings, predict_findings
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.payments.history import merge_certificates
from tmesh.payments.state import BrokenBlock, TeamState

HISTORIES = 1000
BATCH = 40


def check_merge(history):
    """Merge a history in two orders, compare it with the oracle, and return it."""
    certificates = history.list_certificates()
    merged = merge_certificates(certificates, history.roster)
    classes = merged.sound, merged.pruned, merged.unfounded
    findings = Findings(*classes, set(merged.captured), merged.culprits, merged.unlisted)
    assert findings == predict_findings(history)
    assert merged.ignored == len(set(history.junk))
    assert merged.captured.keys() <= history.captured
    assert merged.culprits <= history.liars

    rng = random.Random(merged.digest)
    repeated = certificates + rng.choices(certificates, k=len(certificates))
    rng.shuffle(repeated)
    again = merge_certificates(repeated, history.roster)
    assert (again.digest, again.to_dict(), again) == (merged.digest, merged.to_dict(), merged)

    spent = [name for sound in merged.sound for name in merged.transfers[sound].transfer.inputs]
    assert len(spent) == len(set(spent))
    assert {name[:-1] for name in spent} <= merged.sound
    return merged


@pytest.mark.slow
@pytest.mark.long_cases(first=range(BATCH, HISTORIES, BATCH))
@pytest.mark.parametrize("first", range(0, HISTORIES, BATCH))
def test_the_oracle_agrees_and_no_honest_team_or_member_is_named(first):
    seen = Counter()
    for seed in range(first, first + BATCH):
        print("seed", seed)
        merged = check_merge(RandomHistory(seed))
        seen.update(name for name in Findings._fields if getattr(merged, name))
    assert seen.keys() >= {"sound", "pruned", "unfounded", "captured", "unlisted"}


@pytest.mark.parametrize("trick", [*TRICKS, *CHAIN_TRICKS])
def test_each_trick_alone_exposes_its_team(trick):
    options = {"steps": 70, "captured": ["a"], "tricks": [trick]}
    assert list(check_merge(RandomHistory(0, loss=0, **options)).captured) == ["a"]
    check_merge(RandomHistory(0, loss=0.2, **options))


def list_halting_teams(history):
    """Apply the first certificate of each slot as a real member does."""
    for team in history.teams:
        bench = Bench(*history.geneses, me=history.geneses[-1].keys[0])
        state = TeamState(history.roster, team, bench.store.open_team(team))
        try:
            for block in history.kept:
                if block.team == team and block.slot == state.slot.number:
                    state.apply(block.certificate)
        except BrokenBlock:
            yield team


@pytest.mark.slow
@pytest.mark.long_cases(first=range(BATCH, HISTORIES, BATCH))
@pytest.mark.parametrize("first", range(0, HISTORIES, BATCH))
def test_the_merge_names_each_team_that_halts_a_real_member(first):
    halts = 0
    for seed in range(first, first + BATCH):
        history = RandomHistory(seed)
        halting = set(list_halting_teams(history))
        named = merge_certificates(history.list_certificates(), history.roster).captured
        assert halting <= named.keys() <= history.captured, f"seed {seed}"
        halts += len(halting)
    assert halts


@pytest.mark.parametrize("seed", range(4))
def test_all_commits_of_honest_teams_are_sound(seed):
    history = RandomHistory(seed, captured=[], loss=0)
    commits = [commit.plan for block in history.blocks for commit in block.commits]
    assert {plan.kind for plan in commits} <= set(FAIR)
    assert check_merge(history).sound == {plan.entry.id for plan in commits}


def test_a_smear_prunes_nothing_even_if_the_victims_blocks_are_lost():
    history = RandomHistory(0, steps=70, captured=["a"], loss=0, tricks=["smear"])
    history.kept = [block for block in history.blocks if block.team == "a"]
    merged = check_merge(history)
    smeared = {c.plan.entry.id for b in history.kept for c in b.commits if c.plan.kind == "smear"}
    assert smeared
    assert (merged.pruned, smeared - merged.unfounded) == (set(), set())


def test_the_digest_tells_classes_and_captured_teams_apart():
    history = RandomHistory(0, captured=[], loss=0)
    merged = check_merge(history)
    changes = [
        {},
        {"sound": frozenset(), "pruned": merged.sound},
        {"sound": frozenset(), "unfounded": merged.sound},
        {"sound": frozenset(sorted(merged.sound)[1:])},
        {"captured": {"a": "a fork in slot 0"}},
    ]
    assert len({dataclasses.replace(merged, **change).digest for change in changes}) == len(changes)


def list_blocks(*benches):
    return [
        bench.state.store.read_certificate(number)
        for bench in benches
        for number in range(bench.state.slot.number)
    ]


@pytest.mark.parametrize("is_same_slot", [True, False])
@pytest.mark.parametrize("genesis", [TEAM_GENESIS, SECOND_TEAM_GENESIS], ids=["1", "2"])
def test_a_second_payment_that_only_a_receipt_shows_is_pruned_with_the_first(genesis, is_same_slot):
    public, hidden, b, d = (Bench(genesis, me=KEYS[member]) for member in (0, 1, 4, 10))
    for branch in public, hidden:
        (coin,) = branch.issue_coins(credit(100, team="a"))
    for _ in range(0 if is_same_slot else 5):
        hidden.decide()
    receipts = []
    for branch, payee in (public, b), (hidden, d):
        payment = branch.sign([coin], [credit(100, team=payee.team)])
        (result,) = branch.decide([payment], vouches=True) or branch.decide()
        (paid,) = result.transfer.list_coins()
        spend = payee.sign([paid], [paid.output], receipts=[result.receipt])
        receipts += result.receipt, payee.commit(spend)
    merged = merge_certificates(list_blocks(public, b, d), public.roster)
    assert list(merged.captured) == ["a"]
    assert merged.pruned == {receipts[place].id for place in (0, 1, 3)}


def make_hidden_branch():
    """Return a second chain of the team a, which is five slots ahead of a new one."""
    hidden = Bench(TEAM_GENESIS)
    for _ in range(5):
        hidden.decide()
    return hidden


def test_a_receipt_of_a_second_commit_exposes_its_team():
    public, payee = Bench(TEAM_GENESIS), Bench(TEAM_GENESIS, me=KEYS[4])
    entry = public.sign([], [credit(100, team="b")], [KEYS[0]])
    public.commit(entry)
    receipt = make_hidden_branch().commit(entry)
    (coin,) = receipt.transfer.list_coins()
    payee.commit(payee.sign([coin], [coin.output], receipts=[receipt]))
    merged = merge_certificates(list_blocks(public, payee), public.roster)
    assert merged.captured == {"a": "a repeated commit in slot 6"}


def test_a_teams_own_receipt_adds_no_coin_to_its_chain():
    public, receipt = Bench(TEAM_GENESIS), make_hidden_branch().issue(credit(100, team="a"))
    (coin,) = receipt.transfer.list_coins()
    entry = public.sign([coin], [coin.output], receipts=[receipt])
    public.decide([entry])
    commit = certify(TEAM_GENESIS, public.state.slot, make_block(public.state.tip, [COMMIT]))
    merged = merge_certificates([*list_blocks(public), commit.encoded], public.roster)
    assert merged.captured == {"a": "a false commit (unknown-input) in slot 1"}
    assert merged.pruned == {entry.id}
