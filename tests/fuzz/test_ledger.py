"""The ledger's parsers raise only `InvalidInput`, and no false bytes commit or reach a store."""

import contextlib

import pytest

from tests.sw.consensus.sections.harness import open_device
from tests.sw.payments import formats
from tests.sw.payments.bench import ALICE, BOB, ISSUER, KEYS, TEAM_GENESIS, VOID, Bench, credit
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.fusion.reports import decode_report
from tmesh.payments import Cause, Output, Receipt, SignedTransfer, Transfer
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.transfers import Proofs
from tmesh.support.errors import InvalidInput

from .driver import fuzz

PAYER = Bench(TEAM_GENESIS)
ISSUE = PAYER.sign([], [credit(5, team="b"), Output(ISSUER, "süd", 1, b"", "a")], [ISSUER])
JUNK = SignedTransfer(b"junk", b"")
RECEIPT = PAYER.judge(JUNK, ISSUE, ISSUE._replace(proofs=b""))[1].receipt
BLOCKS = [PAYER.state.load_certificate(number) for number in range(2)]

PAYEE = Bench(TEAM_GENESIS, me=KEYS[4])
IMPORT = PAYEE.sign(
    RECEIPT.transfer.list_coins()[:1], [credit(5, BOB, "c")], [ALICE, BOB], [RECEIPT], memo="pad"
)
PAYEE.decide([IMPORT, JUNK])
PAYEE.keeper.submit(ISSUE, "b")
REPORTS = [
    encode_evidence(bench.replica.build_evidence(beliefs), 0)
    for bench, beliefs in ((PAYER, []), (PAYEE, [0.7]))
]

MESSAGES = [
    PAYER.keeper.logs.build_heartbeat(),
    encode_message(LedgerMessage.WANTED, 0, 0, 1, bytes(8), 0),
    encode_message(LedgerMessage.ITEMS, 0, 0, 2, bytes(8), 0, [b.encoded for b in BLOCKS]),
    encode_message(LedgerMessage.ITEMS, 0, 1, 1, bytes(8), 0, [RECEIPT.encoded]),
    encode_message(LedgerMessage.ENTRY, 0, *IMPORT),
]


@contextlib.contextmanager
def forbid_refusal():
    """Fail if bytes that a parser has accepted are refused in a later step."""
    try:
        yield
    except InvalidInput as error:
        pytest.fail(f"accepted, and then refused: {error}")


def test_a_transfer_that_decodes_is_canonical():
    def decode(body):
        transfer = Transfer.decode(body)
        assert list(transfer.outputs) == formats.parse_transfer(body).outputs
        with forbid_refusal():
            assert transfer.encode() == body

    fuzz([ISSUE.body, IMPORT.body], decode, [InvalidInput])


def test_proofs_that_decode_keep_their_content_when_encoded_again():
    def decode(data):
        proofs = Proofs.decode(data)
        with forbid_refusal():
            assert Proofs.decode(proofs.encode()) == proofs == formats.parse_proofs(data)

    fuzz([ISSUE.proofs, IMPORT.proofs], decode, [InvalidInput])


def test_the_only_receipt_that_verifies_is_the_true_one():
    def verify(data):
        receipt = Receipt.decode(data)
        assert receipt.encoded == data
        receipt.verify(PAYER.roster)
        assert data == RECEIPT.encoded

    fuzz([RECEIPT.encoded], verify, [InvalidInput])


@pytest.mark.parametrize("field", SignedTransfer._fields)
def test_the_check_of_an_entry_raises_nothing_and_admits_only_the_true_transfer(field):
    def check(data):
        entry = IMPORT._replace(**{field: data})
        assert isinstance(PAYEE.state.check_entry(entry), Cause) or entry.body == IMPORT.body

    fuzz([getattr(IMPORT, field)], check, [])


def test_a_report_that_decodes_is_canonical_and_fuses():
    def fuse(report):
        kind, decoded = decode_report(report, 0, 4)
        if kind.name == "block":
            device = open_device("model", "ecpix5-tensor")
            with forbid_refusal():
                assert encode_evidence(decoded.reading, 0) == report
                assert collapse(dict.fromkeys(range(4), report), 4, 1, device).backed

    fuzz(REPORTS, fuse, [InvalidInput])


def test_a_value_that_decodes_is_canonical():
    def decode(encoded):
        value = Value.decode(encoded)
        assert value.encoded == encoded
        if value.kind == "block" and value.backed:
            assert value.digest == formats.parse_block(encoded)[0].digest
            assert value.result

    fuzz([VOID.encoded, *(block.verdict.encoded for block in BLOCKS)], decode, [InvalidInput])


def test_a_keeper_stores_only_true_items_whatever_it_hears():
    true_items = {RECEIPT.encoded, *(block.encoded for block in BLOCKS)}

    def hear(message):
        member = Bench(TEAM_GENESIS, me=KEYS[3])
        member.hear(MESSAGES[0], 1)
        member.keeper.add_certificate(BLOCKS[0])
        try:
            member.hear(message, 1)
        finally:
            member.keeper.start_period()
            for log, length in member.store.lengths.items():
                assert {member.store.read_item(log, n) for n in range(length)} <= true_items

    fuzz(MESSAGES, hear, [InvalidInput])
