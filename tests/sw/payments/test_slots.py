"""The rules "Reports" and "Void slots": the slots of a ledger, and when a member reports."""

import contextlib

import pytest

from tmesh.consensus.finality.slot import Slot
from tmesh.fusion import MAX_REPORT_BYTES, Value, encode_evidence
from tmesh.fusion.blocks.agenda import MAX_ENTRIES, MAX_ENTRY_BYTES
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.payments import Cause, Output, Refused, SignedTransfer
from tmesh.payments.notices import BeliefsWanted, TeamCaptured
from tmesh.payments.replica import believe_by_default
from tmesh.payments.roster import name_slot

from .bench import (
    ALICE,
    BOB,
    GENESIS,
    ISSUER,
    TEAM_GENESIS,
    VOID,
    Bench,
    certify,
    credit,
    make_block,
)
from .harness import DELTA, LedgerSwarm

JUNK = SignedTransfer(b"junk", b"")
EMPTY_REPORT = BlockEvidence(Tip(), [], [])


@pytest.fixture
def swarm():
    with contextlib.closing(LedgerSwarm()) as swarm:
        for number in range(3):
            swarm.add_host(number)
        yield swarm


def make_junk(number, size):
    return SignedTransfer(number.to_bytes(size - 4), b"")


def test_a_member_admits_only_its_next_two_slots():
    bench = Bench(TEAM_GENESIS)
    bench.decide()
    bench.apply(VOID)
    admitted = [bench.keeper.admits_slot(name_slot("a", number)) for number in range(5)]
    assert admitted == [False, False, True, True, False]
    assert not any(bench.keeper.admits_slot(name_slot(team, 0)) for team in ("b", "", "az"))
    assert bench.keeper.admits_slot(Slot("a pad", 7))


def test_only_the_slots_of_a_ledger_admit_the_reports_of_blocks():
    keeper = Bench().keeper
    block, choice = encode_evidence(EMPTY_REPORT, 0), encode_evidence("east", 0)
    assert keeper.admits_report(name_slot("", 0), block)
    assert not keeper.admits_report(name_slot("", 0), choice)
    assert not keeper.admits_report(Slot("pad"), block)


def test_a_member_reports_in_a_slot_only_after_it_has_applied_the_one_before(swarm):
    slot = name_slot("", 1)
    swarm.inject_gossip(3, 0, swarm.sign_opening(3, EMPTY_REPORT, slot), slot=slot)
    swarm.island = {0}
    swarm.run_until(20 * DELTA)
    assert swarm.hosts[0].agent.find_report(slot) is None
    swarm.island = set()
    swarm.run_until(60 * DELTA)
    assert [wanted.slot.number for wanted in swarm.list_effects(0, BeliefsWanted)] == [0, 1]
    assert swarm.hosts[0].keeper.replicas[""].state.tip.height == 2


def test_an_idle_ledger_makes_no_block(swarm):
    swarm.submit(0, JUNK)
    swarm.run_until(100 * DELTA)
    assert [host.keeper.replicas[""].state.slot.number for host in swarm.hosts.values()] == 3 * [2]


def test_the_default_belief_is_zero_only_for_an_input_without_an_owner():
    bench = Bench()
    coins = bench.issue_coins(credit(1), Output(ISSUER, "pad", 1))
    bench.decide(bench.sign(spent, [c.output for c in spent]) for spent in (coins[:1], coins))
    assert list(map(believe_by_default, bench.replica.list_valid())) == [1, 0]


@pytest.mark.parametrize("value", [VOID, Value.decode(b"\0"), Value.decode(b"\1\1\2ok")])
def test_a_void_value_spends_its_slot_and_the_agenda_waits(value):
    bench = Bench()
    bench.decide([bench.sign([], [credit(1)], [ISSUER])])
    assert bench.apply(value) == []
    bench.restart()
    assert (bench.state.slot.number, bench.state.tip.height) == (2, 1)
    (result,) = bench.decide()
    assert (result.verdict, result.height, result.receipt.number) == ("commit", 2, 2)
    assert bench.keeper.find_receipt(result.entry.id) == result.receipt


def test_the_window_doubles_with_each_void_slot_in_a_row():
    bench = Bench()
    windows = []
    for is_void in (True, True, False, True, True, True, False):
        if is_void:
            bench.apply(VOID)
        else:
            bench.decide()
        windows.append(bench.keeper.find_own_window(bench.state.slot) / GENESIS.sections.delta)
        bench.restart()
        assert bench.replica.window == windows[-1] * GENESIS.sections.delta
    assert windows == [2, 4, 1, 2, 4, 8, 1]
    assert bench.keeper.find_own_window(Slot("pad")) is None


@pytest.mark.parametrize("breach", ["theft", "rivals", "parent"])
def test_a_certified_block_that_breaks_a_rule_halts_the_ledger_and_changes_nothing(breach):
    bench = Bench()
    first, second = bench.issue_coins(credit(1), credit(1))
    keys = [BOB] if breach == "theft" else [ALICE]
    last = bench.sign([first if breach == "rivals" else second], [credit(1, BOB)], keys)
    bench.decide([bench.sign([first], [credit(1, BOB)]), last])
    tip, slot = bench.state.tip, bench.state.slot
    parent = tip._replace(digest=bytes(32)) if breach == "parent" else tip
    assert bench.apply(make_block(parent, [COMMIT, COMMIT])) == []
    for _ in range(2):
        assert isinstance(bench.notices.pop(), TeamCaptured)
        assert (bench.state.tip, bench.state.slot) == (tip, slot)
        assert bench.store.list_coins(ALICE) == [first, second]
        assert bench.store.list_coins(BOB) == []
        assert not bench.keeper.admits_slot(name_slot("", slot.number + 1))
        with pytest.raises(Refused, match=Cause.HALTED):
            bench.keeper.submit(JUNK, "")
        bench.restart()


def test_a_certificate_waits_for_those_before_it():
    bench = Bench()
    assert not bench.keeper.add_certificate(certify(GENESIS, name_slot("", 1), VOID))
    assert bench.advance() == []
    assert bench.state.slot.number == 0


def test_a_fork_is_told_and_rolls_nothing_back():
    bench = Bench()
    bench.decide([JUNK])
    tip = bench.state.tip
    assert bench.keeper.add_certificate(certify(GENESIS, name_slot("", 0), make_block(Tip(), [])))
    bench.advance()
    assert isinstance(bench.notices[-1], TeamCaptured)
    bench.restart()
    assert (bench.keeper.count_forks(""), bench.state.tip) == (1, tip)


@pytest.mark.parametrize("size", [8, 58, MAX_ENTRY_BYTES])
def test_a_report_beside_a_full_agenda_lists_the_oldest_entries_that_fit(size):
    bench = Bench()
    bench.decide(make_junk(number, 7) for number in range(MAX_ENTRIES))
    entries = [make_junk(number, size) for number in range(min(2000, 2**20 // size))]
    for entry in entries:
        bench.keeper.submit(entry, "")
    evidence = bench.replica.build_evidence([])
    assert 0 < len(evidence.entries) < len(entries)
    assert list(evidence.entries) == entries[: len(evidence.entries)]
    assert len(encode_evidence(evidence, 0)) <= MAX_REPORT_BYTES


def test_a_member_refuses_an_entry_that_it_cannot_list():
    keeper = Bench().keeper
    with pytest.raises(Refused, match=Cause.TOO_LONG):
        keeper.submit(make_junk(0, MAX_ENTRY_BYTES + 1), "")
    with pytest.raises(Refused, match=Cause.UNKNOWN_TEAM):
        keeper.submit(JUNK, "z")
    for number in range(128):
        keeper.submit(make_junk(number, MAX_ENTRY_BYTES), "")
    with pytest.raises(Refused, match=Cause.QUEUE_FULL):
        keeper.submit(JUNK, "")
    keeper.withdraw(make_junk(0, MAX_ENTRY_BYTES), "")
    keeper.submit(JUNK, "")
