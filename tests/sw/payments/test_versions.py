"""The upgrade to version 2, and its rules "Weak keys", "Named generations" and "Following"."""

import dataclasses

import pytest

from tests.sw.consensus.sections.harness import STAND_IN
from tests.sw.consensus.wire import edwards
from tmesh import merge
from tmesh.consensus.wire import curve
from tmesh.fusion import encode_evidence
from tmesh.fusion.blocks.header import Tip
from tmesh.fusion.blocks.report import BlockEvidence
from tmesh.fusion.transactions.stages import COMMIT
from tmesh.payments import Cause, Output, Receipt, SignedTransfer, Transfer
from tmesh.payments.roster import name_slot
from tmesh.payments.transfers import Proofs
from tmesh.support.errors import InvalidCertificate

from . import formats
from .bench import (
    ALICE,
    BOB,
    GENESIS,
    ISSUER,
    KEYS,
    SECOND_GENESIS,
    TEAM_GENESIS,
    TEAMS,
    Bench,
    certify,
    credit,
    make_block,
    make_genesis,
)

UPGRADED = GENESIS, make_genesis(previous=GENESIS.id, ledger=2)
UPGRADED_TEAMS = TEAM_GENESIS, make_genesis(KEYS[:13], TEAMS, previous=TEAM_GENESIS.id, ledger=2)


def list_small_points():
    """Return all eight points whose order divides 8, by multiplying others with the prime order."""
    points = filter(None, (edwards.decode_point(y.to_bytes(32, "little")) for y in range(2, 99)))
    small = (edwards.multiply_point(edwards.ORDER, point) for point in points)
    return {
        (x * pow(z, -1, curve.P) % curve.P, y * pow(z, -1, curve.P) % curve.P)
        for x, y, z, _ in small
    }


def make_weak_issue(key):
    """Return an issue that anybody can sign, if `key` is an encoding of the neutral point."""
    proofs = Proofs({key: (1).to_bytes(32, "little") + bytes(32)})
    return SignedTransfer(Transfer([], [Output(key, "x", 1)]).encode(), proofs.encode())


def upgrade(bench, geneses):
    """Return a member of the later generation, with the blocks of `bench`."""
    upgraded = Bench(*geneses, me=bench.keeper.key)
    for number in range(bench.state.slot.number):
        upgraded.keeper.add_certificate(bench.state.load_certificate(number))
    upgraded.advance()
    return upgraded


# Weak keys


def test_each_encoding_of_each_point_of_small_order_is_weak_and_no_members_key():
    points = list_small_points()
    assert len(points) == 8
    ys = {y for _, y in points} | set(range(curve.P, 2**255))
    encodings = [(y | sign << 255).to_bytes(32, "little") for y in ys for sign in (0, 1)]
    assert all(map(curve.is_weak, encodings))
    assert not any(map(curve.is_weak, KEYS))


@pytest.mark.parametrize("y", [1, curve.P + 1], ids=["small order", "second encoding"])
def test_a_weak_key_signs_only_in_version_1(y):
    entry = make_weak_issue(y.to_bytes(32, "little"))
    causes = [Bench(genesis).judge(entry)[0].cause for genesis in (GENESIS, SECOND_GENESIS)]
    assert causes == [None, Cause.FALSE_SIGNATURE]


# The upgrade


def test_a_member_admits_only_reports_of_its_generations_version():
    reports = [encode_evidence(BlockEvidence(Tip(), [], [], version=n), 0) for n in (1, 2)]
    for geneses, admitted in ([GENESIS], [True, False]), (UPGRADED, [False, True]):
        keeper = Bench(*geneses).keeper
        assert [keeper.admits_report(name_slot("", 0), report) for report in reports] == admitted


@pytest.mark.parametrize("is_inherited", [True, False])
def test_a_block_judges_by_its_own_version_whichever_block_listed_the_entry(is_inherited):
    old = Bench()
    old.decide([make_weak_issue((1).to_bytes(32, "little"))])
    new = upgrade(old, UPGRADED)
    assert not new.replica.list_valid()
    (result,) = new.apply(make_block(new.state.tip, [COMMIT])) if is_inherited else new.decide()
    assert result.cause == (None if is_inherited else Cause.FALSE_SIGNATURE)


def test_a_block_of_version_1_after_one_of_version_2_halts_the_ledger():
    bench = Bench(*UPGRADED)
    for version in (1, 2):
        bench.apply(make_block(bench.state.tip, [], version=version))
    bench.restart()
    bench.apply(make_block(bench.state.tip, [], version=1))
    assert (bench.state.tip.height, "older version" in bench.replica.halted) == (2, True)


def test_a_block_of_version_2_halts_members_of_version_1():
    bench = Bench()
    bench.apply(make_block(Tip(), [], version=2))
    assert "later version" in bench.replica.halted
    upgraded = Bench(*UPGRADED)
    upgraded.keeper.add_certificate(bench.state.load_certificate(0))
    upgraded.advance()
    assert "later version" in upgraded.replica.halted
    assert list(merge([bench.state.load_certificate(0)], upgraded.roster).captured) == [""]


def test_the_merge_names_a_team_that_spends_a_receipt_of_a_later_generation():
    geneses = TEAM_GENESIS, make_genesis(KEYS[:13], TEAMS, previous=TEAM_GENESIS.id)
    receipt = Bench(*geneses).issue(credit(1, team="b"))
    payee = Bench(TEAM_GENESIS, me=KEYS[4])
    payee.decide([payee.sign(receipt.transfer.list_coins(), [], [ALICE, ISSUER], [receipt])])
    payee.apply(make_block(payee.state.tip, [COMMIT]))
    assert "false-receipt" in payee.replica.halted
    blocks = [payee.state.load_certificate(number) for number in range(2)]
    assert list(merge(blocks, Bench(*geneses).roster).captured) == ["b"]


# Named generations


def test_a_receipts_form_follows_its_generation_whatever_its_blocks_version():
    old = Bench()
    before = old.issue(credit(1))
    old.decide([old.sign([], [credit(2)], [ISSUER])])
    new = upgrade(old, UPGRADED)
    (inherited,) = new.apply(make_block(new.state.tip, [COMMIT]))
    after = new.issue(credit(3))
    forms = []
    for receipt, generation in (before, 0), (inherited.receipt, 1), (after, 1):
        assert new.keeper.find_receipt(receipt.id) == Receipt.decode(receipt.encoded) == receipt
        receipt.verify(new.roster)
        members = formats.parse_genesis(UPGRADED[generation].encoded)
        assert formats.verify_receipt(members, receipt.encoded, generation).id == receipt.id
        forms.append(formats.split_receipt(receipt.encoded)[-2:])
    assert forms == [[None, 1], [1, 1], [1, 2]]


def test_a_receipt_in_another_form_or_with_another_generation_is_false():
    old = Bench()
    before = old.issue(credit(1))
    new = upgrade(old, UPGRADED)
    after = new.issue(credit(2))
    for receipt, generation in (before, 0), (before, 1), (after, None), (after, 0), (after, 2):
        with pytest.raises(InvalidCertificate):
            dataclasses.replace(receipt, generation=generation).verify(new.roster)


@pytest.mark.parametrize("generation", [None, 4])
def test_a_false_receipt_costs_at_most_one_check_of_its_votes(generation):
    geneses = []
    for _ in range(6):
        previous = geneses[-1].id if geneses else b""
        geneses.append(make_genesis(previous=previous, scheme=STAND_IN, ledger=2))
    bench = Bench(*geneses)
    false = dataclasses.replace(bench.issue(credit(1)), number=9, generation=generation)
    before = sum(genesis.keys.votes.checks for genesis in geneses)
    with pytest.raises(InvalidCertificate):
        false.verify(bench.roster)
    checks = sum(genesis.keys.votes.checks for genesis in geneses) - before
    assert checks == (generation is not None)


def test_coins_that_cross_teams_on_either_side_of_the_upgrade_can_be_spent():
    payer = Bench(TEAM_GENESIS)
    receipts = [payer.issue(credit(1, team="b"))]
    receipts.append(upgrade(payer, UPGRADED_TEAMS).issue(credit(2, team="b")))
    payee = Bench(*UPGRADED_TEAMS, me=KEYS[4])
    coins = [receipt.transfer.list_coins()[0] for receipt in receipts]
    assert payee.commit(payee.sign(coins, [credit(3, BOB, "b")], [ALICE], receipts))


def test_a_block_of_version_1_finds_a_named_receipt_false_as_release_0_12_does():
    named = Bench(*UPGRADED_TEAMS).issue(credit(2, team="b"))
    receipt = Bench(TEAM_GENESIS).issue(credit(1, team="b"))
    payee = Bench(TEAM_GENESIS, me=KEYS[4])
    entry = payee.sign(receipt.transfer.list_coins(), [], [ALICE, ISSUER], [named, receipt])
    assert payee.judge(entry)[0].cause == Cause.FALSE_RECEIPT


# Following


@pytest.mark.parametrize(
    ("ledger", "teams", "follows_all"), [(2, 8, True), (2, 9, False), (True, 9, True)]
)
def test_by_default_a_node_of_version_2_follows_at_most_eight_teams(ledger, teams, follows_all):
    genesis = make_genesis(KEYS[:teams], {str(n): [n] for n in range(teams)}, ledger=ledger)
    other, member = (Bench(genesis, me=KEYS[agent], follows_all=None) for agent in (1, 0))
    block = make_block(Tip(), [], version=genesis.ledger_version)
    other.keeper.add_certificate(certify(genesis, other.state.slot, block))
    assert bool(member.hear(other.keeper.logs.build_heartbeat(), 1)) == follows_all
