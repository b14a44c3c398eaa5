"""The page's formats and a keeper both give the stored test vectors."""

import json
from pathlib import Path

from tmesh.fusion import encode_evidence
from tmesh.payments import Output, SignedTransfer, Transfer
from tmesh.payments.transfers import Proofs

from . import formats
from .bench import GENESIS, ISSUER, KEYS, Bench
from .vectors import build_vectors

STORED = json.loads((Path(__file__).parents[3] / "docs/ledger-vectors.json").read_bytes())
GIVEN = STORED["given"]
VECTORS = {name: bytes.fromhex(text) for name, text in STORED["vectors"].items()}


def make_transfer(fields, inputs):
    outputs = [
        Output(ISSUER, fields["asset"], amount, KEYS[owner])
        for amount, owner in zip(fields["amounts"], fields["owners"], strict=True)
    ]
    return Transfer(inputs, outputs, fields["memo"], fields["expiry"], fields["nonce"])


def test_the_formats_of_the_page_give_the_vectors():
    assert build_vectors(GIVEN) == VECTORS


def test_the_independent_parser_reads_the_vectors():
    members = formats.parse_genesis(VECTORS["genesis"])
    issue = formats.verify_receipt(members, VECTORS["receipt of the issue, by agents 0 to 2"])
    report = formats.parse_report(VECTORS["report for the second block"])
    first, _ = formats.parse_block(VECTORS["first block: value"])
    second, entries = formats.parse_block(VECTORS["second block: value"])
    assert report.tip == second.parent == (1, first.digest, first.root, 3)
    assert report.entries == entries == [(VECTORS["payment: body"], VECTORS["payment: proofs"])]
    assert formats.parse_transfer(entries[0][0]).inputs == [issue.id + b"\0"]


def test_a_keeper_gives_the_vectors():
    bench = Bench()
    produced = {"genesis": GENESIS.encoded, "swarm id": bench.roster.swarm_id}
    issue = make_transfer(GIVEN["issue"], [])
    payment = make_transfer(GIVEN["payment"], [issue.list_coins()[0].id])
    entries = {}
    for name, transfer in ("issue", issue), ("payment", payment):
        entry = entries[name] = transfer.sign(GENESIS.id, [bytes.fromhex(GIVEN["secrets"][0])])
        produced[f"{name}: body"] = entry.body
        produced[f"{name}: id"] = transfer.id
        produced[f"{name}: signature"] = Proofs.decode(entry.proofs).signatures[ISSUER]
        produced[f"{name}: proofs"] = entry.proofs
    junk = [SignedTransfer(text.encode(), b"") for text in GIVEN["junk"]]
    bench.decide([junk[0], entries["issue"], junk[1]])
    bench.keeper.submit(entries["payment"], "")
    evidence = bench.replica.build_evidence([GIVEN["belief"]])
    produced["report for the second block"] = encode_evidence(evidence, 0)
    results = bench.decide(evidence.entries, [GIVEN["belief"]])
    produced["receipt of the issue, by agents 0 to 2"] = results[1].receipt.encoded
    for number, name in enumerate(["first", "second"]):
        value = bench.state.load_certificate(number).verdict
        produced[f"{name} block: root"] = value.answer.agenda.root
        produced[f"{name} block: header"] = value.answer.header.encode()
        produced[f"{name} block: value"] = value.encoded
        produced[f"{name} block: digest"] = value.digest
    assert produced == VECTORS
