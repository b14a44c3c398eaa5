"""A receipt proves one commit, to anybody with the swarm file."""

import dataclasses
import unicodedata

import cbor2
import pytest

from tests.sw.consensus.sections.harness import STAND_IN
from tmesh.consensus.sections.items import Form
from tmesh.consensus.wire.vote_keys import load_bls
from tmesh.fusion.blocks.agenda import MAX_AGENDA_BYTES, Agenda
from tmesh.payments import Output, Receipt, SignedTransfer
from tmesh.payments.receipts import is_receipt
from tmesh.payments.roster import SwarmRoster, name_slot
from tmesh.support.errors import InvalidCertificate, InvalidInput, NotSupported

from . import formats
from .bench import (
    BOB,
    GENESIS,
    ISSUER,
    KEYS,
    TEAM_GENESIS,
    Bench,
    certify,
    credit,
    make_genesis,
)


def replace_votes(receipt, certificate):
    return dataclasses.replace(
        receipt, signers=certificate.signers, signatures=certificate.signatures
    )


def issue_among_junk(bench):
    junk = [SignedTransfer(bytes([number]), b"") for number in range(4)]
    return bench.judge(*junk[:2], bench.sign([], [credit(1)], [ISSUER]), *junk[2:])[2].receipt


@pytest.mark.parametrize("scheme", [None, STAND_IN], ids=["single", "aggregate"])
def test_a_receipt_fails_with_any_changed_byte(scheme):
    bench = Bench(make_genesis(scheme=scheme))
    encoded = issue_among_junk(bench).encoded
    assert is_receipt(encoded)
    Receipt.decode(encoded).verify(bench.roster)
    for position in range(len(encoded)):
        for mask in (1 << position % 8, 0xFF):
            changed = bytearray(encoded)
            changed[position] ^= mask
            with pytest.raises(InvalidInput):
                Receipt.decode(bytes(changed)).verify(bench.roster)
    for changed in (encoded[:-1], encoded + b"\0"):
        with pytest.raises(InvalidCertificate):
            Receipt.decode(changed)


def test_each_receipt_of_a_full_block_of_payments_has_under_one_kibibyte():
    bench = Bench()
    issues = [bench.sign([], 16 * [credit(100)], [ISSUER]) for _ in range(12)]
    coins = [coin for result in bench.judge(*issues) for coin in result.transfer.list_coins()]
    payments = [bench.sign([coin], [credit(30, BOB), credit(70)]) for coin in coins]
    results = bench.judge(*payments[: MAX_AGENDA_BYTES // payments[0].size])
    assert 128 < len(results) < len(payments)
    block = bench.state.load_certificate(3)
    unanimous = certify(GENESIS, block.slot, block.verdict, range(4))
    members = formats.parse_genesis(GENESIS.encoded)
    for result in results:
        receipt = replace_votes(result.receipt, unanimous)
        assert len(receipt.encoded) < 1024
        receipt.verify(bench.roster)
        assert formats.verify_receipt(members, receipt.encoded).id == result.entry.id


@pytest.mark.slow
def test_a_receipt_with_aggregate_votes_has_one_signature():
    bench = Bench(make_genesis(KEYS[:7], scheme=load_bls()))
    receipt = Receipt.decode(bench.issue(credit(1)).encoded)
    assert len(receipt.signatures) == 96
    receipt.verify(bench.roster)
    with pytest.raises(InvalidCertificate):
        dataclasses.replace(receipt, signers=receipt.signers << 1).verify(bench.roster)


@pytest.mark.parametrize("belief", [0, 0.5])
def test_no_receipt_proves_another_verdict(belief):
    bench = Bench()
    entry = bench.sign([], [credit(1)], [ISSUER])
    bench.judge(entry, beliefs=[belief])
    receipt = Receipt.build(bench.state.load_certificate(1), Agenda((entry,)), 0)
    with pytest.raises(InvalidCertificate, match="no commit"):
        receipt.verify(bench.roster)
    assert bench.keeper.find_receipt(entry.id) is None


@pytest.mark.parametrize(
    ("team", "voters", "form"),
    [
        ("a", [0, 1], Form.COMMIT),
        ("a", [0, 1, 4], Form.COMMIT),
        ("a", [0, 1, 2], Form.ATTEST),
        ("b", [3, 4, 5], Form.COMMIT),
    ],
    ids=["too few", "an outsider", "a lock", "another team"],
)
def test_a_receipt_needs_the_commits_of_a_quorum_of_its_team(team, voters, form):
    bench = Bench(TEAM_GENESIS)
    receipt = bench.issue(credit(1, team="b"))
    value = bench.state.load_certificate(1).verdict
    votes = certify(TEAM_GENESIS, name_slot(team, 1), value, voters, form)
    with pytest.raises(InvalidCertificate, match="no quorum"):
        replace_votes(receipt, votes).verify(bench.roster)


def test_a_receipt_verifies_by_the_genesis_of_its_time():
    receipt = Bench().issue(credit(1))
    successor = make_genesis(KEYS[4:8], previous=GENESIS.id)
    receipt.verify(SwarmRoster([GENESIS, successor]))
    with pytest.raises(InvalidCertificate):
        receipt.verify(SwarmRoster([successor]))


def test_a_genesis_without_the_rule_certifies_no_block():
    first = make_genesis(ledger=False)
    bench = Bench(first, make_genesis(previous=first.id))
    receipt = bench.issue(credit(1))
    receipt.verify(bench.roster)
    block = bench.state.load_certificate(1)
    with pytest.raises(InvalidCertificate):
        replace_votes(receipt, certify(first, block.slot, block.verdict)).verify(bench.roster)
    with pytest.raises(NotSupported):
        SwarmRoster([first])


def test_a_long_array_is_refused_by_the_count_of_its_fields():
    with pytest.raises(InvalidCertificate, match=r"more than \d+ fields"):
        Receipt.decode(cbor2.dumps(["tmesh receipt 1", *[[]] * 1000]))


@pytest.mark.parametrize(
    ("change", "misfits"),
    [
        ({}, []),
        ({"asset": unicodedata.normalize("NFD", "café")}, []),
        ({"amount": 3}, ["amount"]),
        ({"to": KEYS[3]}, ["to"]),
        ({"asset": "tea", "issuer": BOB}, ["asset", "issuer"]),
        ({"memo": "rent"}, ["memo"]),
    ],
)
def test_a_receipt_meets_a_demand_for_the_sum_of_a_payees_outputs(change, misfits):
    receipt = Bench().issue(*(Output(ISSUER, "café", amount, BOB, "") for amount in (3, 4)))
    demand = {"to": BOB, "asset": "café", "issuer": ISSUER, "amount": 7, "memo": ""} | change
    assert receipt.list_misfits(demand) == misfits
    assert receipt.pays(**demand) == (not misfits)


@pytest.mark.parametrize(
    ("change", "message"),
    [({}, "memo: a demand needs"), ({"to": b"", "memo": ""}, "memo: .* needs its holder's key")],
    ids=["no memo", "a lease with an empty memo"],
)
def test_a_demand_needs_its_memo(change, message):
    receipt = Bench().issue(credit(7, BOB))
    demand = {"to": BOB, "asset": "credit", "issuer": ISSUER, "amount": 7} | change
    with pytest.raises(InvalidInput, match=message):
        receipt.pays(**demand)
