"""The page's formats and a keeper both give the stored test vectors."""

import json
from pathlib import Path

import pytest

from tmesh.fusion import encode_evidence
from tmesh.payments import Output, SignedTransfer, Transfer
from tmesh.payments.logs import LedgerMessage
from tmesh.payments.transfers import Proofs

from . import formats
from .bench import GENESIS, ISSUER, KEYS, SECOND_GENESIS, Bench
from .vectors import build_vectors

STORED = json.loads((Path(__file__).parents[3] / "docs/ledger-vectors.json").read_bytes())
GIVEN = STORED["given"]
VECTORS = {
    version: {name: bytes.fromhex(text) for name, text in STORED[key].items()}
    for version, key in ((1, "vectors"), (2, "vectors of version 2"))
}

both_versions = pytest.mark.parametrize("version", VECTORS)


def make_transfer(fields, inputs):
    outputs = [
        Output(ISSUER, fields["asset"], amount, KEYS[owner])
        for amount, owner in zip(fields["amounts"], fields["owners"], strict=True)
    ]
    return Transfer(inputs, outputs, fields["memo"], fields["expiry"], fields["nonce"])


@both_versions
def test_the_formats_of_the_page_give_the_vectors(version):
    assert build_vectors(GIVEN, version) == VECTORS[version]


@both_versions
def test_the_independent_parser_reads_the_vectors(version):
    vectors = VECTORS[version]
    members = formats.parse_genesis(vectors["genesis"])
    issue = formats.verify_receipt(members, vectors["receipt of the issue, by agents 0 to 2"])
    report = formats.parse_report(vectors["report for the second block"])
    first, _ = formats.parse_block(vectors["first block: value"])
    second, entries = formats.parse_block(vectors["second block: value"])
    assert report.tip == second.parent == (1, first.digest, first.root, 3)
    assert report.entries == entries
    assert entries[0] == (vectors["payment: body"], vectors["payment: proofs"])
    assert formats.parse_transfer(entries[0][0]).inputs == [issue.id + b"\0"]


@both_versions
def test_a_keeper_gives_the_vectors(version):
    genesis = GENESIS if version == 1 else SECOND_GENESIS
    bench = Bench(genesis)
    produced = {"genesis": genesis.encoded, "swarm id": bench.roster.swarm_id}
    transfers = {"issue": make_transfer(GIVEN["issue"], [])}
    transfers["payment"] = make_transfer(GIVEN["payment"], [transfers["issue"].list_coins()[0].id])
    if version == 2:
        transfers["marked issue"] = make_transfer(GIVEN["marked issue"], [])
    entries = []
    for name, transfer in transfers.items():
        entries.append(transfer.sign(genesis.id, [bytes.fromhex(GIVEN["secrets"][0])]))
        produced[f"{name}: body"] = entries[-1].body
        produced[f"{name}: id"] = transfer.id
        produced[f"{name}: signature"] = Proofs.decode(entries[-1].proofs).signatures[ISSUER]
        produced[f"{name}: proofs"] = entries[-1].proofs
    issue, *listed = entries
    junk = [SignedTransfer(text.encode(), b"") for text in GIVEN["junk"]]
    bench.decide([junk[0], issue, junk[1]])
    for entry in listed:
        bench.keeper.submit(entry, "")
    bench.replica.choose_candidates([])
    beliefs = [GIVEN["belief"], 1][: len(listed)]
    evidence = bench.replica.build_evidence(beliefs)
    produced["report for the second block"] = encode_evidence(evidence, 0)
    results = bench.decide(evidence.entries, beliefs)
    produced["receipt of the issue, by agents 0 to 2"] = results[1].receipt.encoded
    for number, name in enumerate(["first", "second"]):
        value = bench.state.load_certificate(number).verdict
        produced[f"{name} block: root"] = value.answer.agenda.root
        produced[f"{name} block: header"] = value.answer.header.encode()
        produced[f"{name} block: value"] = value.encoded
        produced[f"{name} block: digest"] = value.digest
    if version == 2:
        produced["receipt of the marked issue"] = results[3].receipt.encoded
        produced["forwarded entry"] = bench.keeper.forwarder.add(issue, "")[0].frame
        subscription = bench.keeper.forwarder._sign(LedgerMessage.SUBSCRIPTION, 0)
        produced["forwarded subscription"] = subscription.frame
    assert produced == VECTORS[version]
