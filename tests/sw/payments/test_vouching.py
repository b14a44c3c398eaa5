"""The rules "Vouching" and "Claims": a plain payment commits in the slot that lists it."""

import contextlib

import pytest

from tests.sw.consensus.sections.harness import open_core
from tmesh.fusion import collapse, encode_evidence
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.fusion.transactions.stages import ABORT, COMMIT
from tmesh.payments import Cause, Output, SignedTransfer, Transfer
from tmesh.payments.notices import BeliefsWanted, SlotApplied, TeamCaptured
from tmesh.payments.roster import name_slot

from . import formats
from .bench import ALICE, BOB, ISSUER, SECOND_GENESIS, Bench, credit, make_block
from .harness import DELTA, HOP, LedgerSwarm

ENTRIES = {name: SignedTransfer(name.encode(), b"") for name in "abc"}


@pytest.fixture
def bench():
    return Bench(SECOND_GENESIS)


@pytest.fixture
def swarm():
    with contextlib.closing(LedgerSwarm(ledger=2)) as swarm:
        yield swarm


def list_vouched(bench, entries, beliefs=None):
    bench.replica.choose_candidates(entries)
    evidence = bench.replica.build_evidence(beliefs or [1] * len(bench.replica.list_valid()))
    return [entry for entry in entries if formats.compute_leaf(entry) in evidence.vouched]


def sign_issue(swarm, agent, nonce=0):
    key = swarm.genesis.keys[agent]
    transfer = Transfer([], [Output(key, "credit", 1, key)], nonce=nonce)
    return transfer.sign(swarm.roster.swarm_id, [swarm.signers[agent].secret])


# A member's report


def test_a_member_vouches_only_for_a_valid_entry_in_which_it_believes_with_exactly_1(bench):
    coins = bench.issue_coins(*3 * [credit(1)])
    sure, likely = (bench.sign([coin], [credit(1, BOB)]) for coin in coins[:2])
    theft = bench.sign(coins[2:], [credit(1, BOB)], [BOB])
    assert list_vouched(bench, [theft, likely, sure], [1 - 1e-9, 1]) == [sure]


def test_a_member_vouches_for_no_two_rivals_and_for_none_against_the_agenda(bench):
    first, second = bench.issue_coins(credit(1), credit(1))
    bench.decide([bench.sign([first], [credit(1, BOB)])])
    late, early, rival = (bench.sign([coin], [credit(1)]) for coin in (first, second, second))
    assert list_vouched(bench, [late, early, rival]) == [early]


@pytest.mark.parametrize(("count", "checked"), [(16, 16), (17, 0)])
def test_a_member_checks_at_most_16_new_entries(bench, count, checked):
    entries = [bench.sign([], [credit(1)], [ISSUER]) for _ in range(count)]
    assert len(list_vouched(bench, entries)) == checked


def test_a_member_of_version_1_vouches_for_nothing():
    bench = Bench()
    assert not list_vouched(bench, [bench.sign([], [credit(1)], [ISSUER])])


# The fusion


@pytest.mark.parametrize(
    ("agents", "vouches", "marked"),
    [
        (4, ["a", "a", "a", ""], "a"),
        (4, ["a", "a", "", ""], ""),
        (4, ["a", "a", "a"], "a"),
        (5, ["a", "a", "a", "", ""], ""),
        (5, ["a", "a", "a", "a"], "a"),
        (4, ["abc", "abc", "ac", "bc"], "ac"),
        (4, ["bc", "bc", "abc", "a"], "bc"),
    ],
)
def test_a_marked_entry_has_n_minus_f_vouchers_in_common_with_all_before_it(
    agents, vouches, marked
):
    reports = {}
    for author, names in enumerate(vouches):
        leaves = tuple(formats.compute_leaf(ENTRIES[name]) for name in names)
        evidence = BlockEvidence(Tip(), [], [], tuple(ENTRIES.values()), leaves, version=2)
        reports[author] = encode_evidence(evidence, author)
    fused = collapse(reports, agents, 1, open_core("model", "ecpix5-tensor"))
    header, entries = formats.parse_block(fused.verdict.encoded)
    assert b"".join(entries[index][0] for index in header.marks).decode() == marked
    assert any(fused.operations.values()) == bool(marked)


# The ledger


def test_a_marked_entry_commits_once_and_the_next_block_skips_it(bench):
    marked, junk = bench.sign([], [credit(5)], [ISSUER]), ENTRIES["a"]
    (result,) = bench.decide([junk, marked], vouches=True)
    assert (result.entry, result.height, result.cause) == (marked, 1, None)
    members = formats.parse_genesis(SECOND_GENESIS.encoded)
    assert formats.verify_receipt(members, result.receipt.encoded).id == marked.id
    bench.restart()
    assert [(result.entry, result.cause) for result in bench.decide()] == [(junk, Cause.MALFORMED)]
    assert [coin.output for coin in bench.store.list_coins(ALICE)] == [credit(5)]
    assert bench.keeper.find_receipt(marked.id) == result.receipt


def test_a_marked_entry_that_is_submitted_again_gets_a_verdict(bench):
    marked = bench.sign([], [credit(5)], [ISSUER])
    bench.decide([marked], vouches=True)
    bench.keeper.submit(marked, "")
    assert list(bench.replica.queue) == [marked]


@pytest.mark.parametrize("breach", ["theft", "marked rivals", "the agenda's rival", "own output"])
def test_a_false_mark_halts_the_ledger(bench, breach):
    first, second = bench.issue_coins(credit(1), credit(1))
    waiting = bench.sign([first], [credit(1)])
    bench.decide([waiting])
    marked = {
        "theft": [bench.sign([second], [credit(1, BOB)], [BOB])],
        "marked rivals": [bench.sign([second], [credit(1, BOB)]) for _ in range(2)],
        "the agenda's rival": [bench.sign([first], [credit(1, BOB)])],
        "own output": [bench.sign(Transfer.decode(waiting.body).list_coins(), [credit(1, BOB)])],
    }[breach]
    block = make_block(bench.state.tip, [COMMIT], marked, (1 << len(marked)) - 1, version=2)
    assert bench.apply(block) == []
    assert isinstance(bench.notices[-1], TeamCaptured)
    assert bench.store.list_coins(ALICE) == [first, second]


def test_a_block_that_commits_a_marked_entry_again_halts_the_ledger(bench):
    bench.decide([bench.sign([], [credit(5)], [ISSUER])], vouches=True)
    bench.apply(make_block(bench.state.tip, [COMMIT], version=2))
    assert "already-committed" in bench.replica.halted


def test_a_disbelieved_bridge_between_two_entries_aborts_neither(bench):
    coin, pad = bench.issue_coins(credit(1), Output(ISSUER, "pad", 1))
    spends = [[coin], [coin, pad], [pad]]
    entries = [bench.sign(coins, [coin.output for coin in coins]) for coins in spends]
    results = bench.judge(*entries, beliefs=[1, 0, 0.9])
    assert [result.cause for result in results] == [None, Cause.RIVAL, None]
    assert bench.state.load_certificate(3).verdict.answer.header.verdicts[1] == ABORT


# Whole agents


def test_a_lone_payment_takes_one_slot_and_four_hops(swarm):
    for number in range(4):
        swarm.add_host(number)
    swarm.submit(0, sign_issue(swarm, 0))
    swarm.run_until(100 * DELTA)
    ((time, applied),) = [each for each in swarm.hosts[0].log if isinstance(each[1], SlotApplied)]
    assert [result.verdict for result in applied.results] == ["commit"]
    assert time <= 4.01 * HOP


@pytest.mark.parametrize("is_entry_sent", [True, False])
def test_a_member_that_holds_only_vouches_waits_briefly_for_their_entry(swarm, is_entry_sent):
    swarm.add_host(0)
    entry, slot = sign_issue(swarm, 3), name_slot("", 0)
    listing = BlockEvidence(Tip(), [], [], (entry,), (entry.leaf,), version=2)
    swarm.inject_gossip(1, 0, swarm.sign_opening(1, listing._replace(entries=()), slot), slot=slot)
    swarm.run_until(HOP)
    assert not swarm.list_effects(0, BeliefsWanted)
    if is_entry_sent:
        swarm.inject_gossip(3, 0, swarm.sign_opening(3, listing, slot), slot=slot)
    swarm.run_until(1.01 * HOP if is_entry_sent else 0.99 * DELTA)
    report = formats.parse_report(swarm.hosts[0].agent.find_report(slot))
    assert report.vouched == [formats.compute_leaf(entry)] * is_entry_sent
