"""The ledger's parsers raise only `InvalidInput`, and no false bytes commit or reach a store."""

import contextlib

import cbor2
import pytest

from tests.sw.consensus.sections.harness import open_core
from tests.sw.payments import formats
from tests.sw.payments.bench import (
    ALICE,
    BOB,
    ISSUER,
    KEYS,
    SECOND_TEAM_GENESIS,
    TEAM_GENESIS,
    VOID,
    Bench,
    credit,
)
from tmesh.consensus.seam import Send
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.fusion.reports import decode_report
from tmesh.payments import Cause, Output, Receipt, SignedTransfer, Transfer
from tmesh.payments.logs import LedgerMessage, encode_message
from tmesh.payments.transfers import Proofs
from tmesh.support.errors import InvalidInput

from .driver import fuzz

JUNK = SignedTransfer(b"junk", b"")


class Samples:
    """True bytes of each kind in one version, in which team a pays team b."""

    def __init__(self, genesis):
        self.genesis = genesis
        payer = self.payer = Bench(genesis)
        outputs = [credit(5, team="b"), Output(ISSUER, "süd", 1, b"", "a")]
        issue = self.issue = payer.sign([], outputs, [ISSUER])
        listed = [JUNK, issue, issue._replace(proofs=b"")]
        results = payer.decide(listed, vouches=True) + payer.decide()
        (self.receipt,) = (result.receipt for result in results if result.receipt)
        self.blocks = [payer.state.load_certificate(number) for number in range(2)]

        payee = self.payee = Bench(genesis, me=KEYS[4])
        coins = self.receipt.transfer.list_coins()[:1]
        keys = [ALICE, BOB]
        self.spend = payee.sign(coins, [credit(5, BOB, "c")], keys, [self.receipt], memo="pad")
        payee.decide([self.spend, JUNK])
        payee.keeper.submit(payee.sign([], [credit(1, team="b")], [ISSUER]), "b")
        payee.replica.choose_candidates([])
        beliefs = [0.7, 1][: len(payee.replica.list_valid())]
        evidence = payer.replica.build_evidence([]), payee.replica.build_evidence(beliefs)
        self.reports = [encode_evidence(own, 0) for own in evidence]

        blocks = [block.encoded for block in self.blocks]
        self.messages = [
            payer.keeper.logs.build_heartbeat(),
            encode_message(LedgerMessage.WANTED, 0, 0, 1, bytes(8), 0),
            encode_message(LedgerMessage.ITEMS, 0, 0, 2, bytes(8), 0, blocks),
            encode_message(LedgerMessage.ITEMS, 0, 1, 1, bytes(8), 0, [self.receipt.encoded]),
        ]
        payer.keeper.submit(self.spend, "b")
        self.forwarded = [sent.frame for sent in payer.keeper.forwarder.start_period(["c"])]


@pytest.fixture(scope="module", params=[TEAM_GENESIS, SECOND_TEAM_GENESIS], ids=["1", "2"])
def samples(request):
    return Samples(request.param)


@contextlib.contextmanager
def forbid_refusal():
    """Fail if bytes that a parser has accepted are refused in a later step."""
    try:
        yield
    except InvalidInput as error:
        pytest.fail(f"accepted, and then refused: {error}")


def test_a_transfer_that_decodes_is_canonical(samples):
    def decode(body):
        transfer = Transfer.decode(body)
        assert list(transfer.outputs) == formats.parse_transfer(body).outputs
        with forbid_refusal():
            assert transfer.encode() == body

    fuzz([samples.issue.body, samples.spend.body], decode, [InvalidInput])


def test_proofs_that_decode_keep_their_content_when_encoded_again(samples):
    def decode(data):
        proofs = Proofs.decode(data)
        with forbid_refusal():
            assert Proofs.decode(proofs.encode()) == proofs == formats.parse_proofs(data)

    fuzz([samples.issue.proofs, samples.spend.proofs], decode, [InvalidInput])


def test_the_only_receipt_that_verifies_is_the_true_one(samples):
    def verify(data):
        receipt = Receipt.decode(data)
        assert receipt.encoded == data
        receipt.verify(samples.payer.roster)
        assert data == samples.receipt.encoded

    fuzz([samples.receipt.encoded], verify, [InvalidInput])


@pytest.mark.parametrize("field", SignedTransfer._fields)
def test_the_check_of_an_entry_raises_nothing_and_admits_only_the_true_transfer(field, samples):
    def check(data):
        entry = samples.spend._replace(**{field: data})
        assert (
            isinstance(samples.payee.state.check_entry(entry), Cause)
            or entry.body == samples.spend.body
        )

    fuzz([getattr(samples.spend, field)], check, [])


def test_a_report_that_decodes_is_canonical_and_fuses(samples):
    def fuse(report):
        kind, decoded = decode_report(report, 0, 4)
        if kind.name.startswith("block"):
            device = open_core("model", "ecpix5-tensor")
            with forbid_refusal():
                assert encode_evidence(decoded.reading, 0) == report
                assert collapse(dict.fromkeys(range(4), report), 4, 1, device).backed

    fuzz(samples.reports, fuse, [InvalidInput])


def test_a_value_that_decodes_is_canonical(samples):
    def decode(encoded):
        value = Value.decode(encoded)
        assert value.encoded == encoded
        if value.kind.startswith("block") and value.backed:
            assert value.digest == formats.parse_block(encoded)[0].digest
            assert value.result

    fuzz(
        [VOID.encoded, *(block.verdict.encoded for block in samples.blocks)], decode, [InvalidInput]
    )


def test_a_keeper_stores_only_true_items_whatever_it_hears(samples):
    true_items = {samples.receipt.encoded, *(block.encoded for block in samples.blocks)}

    def hear(message):
        member = Bench(samples.genesis, me=KEYS[3])
        member.hear(samples.messages[0], 1)
        member.keeper.add_certificate(samples.blocks[0])
        try:
            member.hear(message, 1)
        finally:
            member.keeper.start_period()
            for log, length in member.store.lengths.items():
                assert {member.store.read_item(log, n) for n in range(length)} <= true_items

    fuzz(samples.messages + samples.forwarded, hear, [InvalidInput])


def test_a_relay_passes_on_only_what_a_member_has_signed():
    signed = Samples(SECOND_TEAM_GENESIS).forwarded
    contents = list(map(cbor2.loads, signed))

    def hear(message):
        for reply in Bench(SECOND_TEAM_GENESIS, me=KEYS[5]).hear(message, 3):
            assert isinstance(reply, Send) or cbor2.loads(reply.frame) in contents

    fuzz(signed, hear, [InvalidInput])
