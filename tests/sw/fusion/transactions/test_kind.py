"""A transaction's evidence, formats, rivals and devices."""

import hashlib
import json

import numpy as np
import pytest

from tests.sw.fusion.transactions.test_promises import draw_beliefs, fuse_beliefs
from tests.sw.fusion.vectors import EVIDENCE
from tmesh import InvalidInput, Transaction, fuse, open_core
from tmesh.fusion import Ruling, Value, check_report, encode_evidence
from tmesh.fusion.plain import describe_evidence, parse_evidence

CLOSE_VOTE = [0.52, 0.51, 0.53, 0]


def test_a_bare_call_commits_against_a_liar_without_a_warning(caplog):
    fused = fuse([None, *(Transaction("land", belief) for belief in (0.7, 0.6, 0.8, 0))])
    assert (fused.value, fused.backed, fused.pruned) == (Ruling("land", "commit"), True, (4,))
    assert not caplog.records


@pytest.mark.parametrize(
    ("names", "winner", "is_backed"),
    [("abbb", "b", True), ("bbaa", "a", False), ("bbbaaa", "a", False), ("bb--", "b", False)],
)
def test_a_name_needs_enough_witnesses_and_more_than_any_rival(names, winner, is_backed):
    fused = fuse([None if name == "-" else Transaction(name, 1) for name in names])
    assert fused.value == Ruling(winner, "commit" if is_backed else "undecided")
    assert fused.backed == is_backed


@pytest.mark.parametrize("belief", [-0.1, 1.01, np.nan, np.inf, "0.7", None, [0.7], 1j, 10**400])
def test_a_bad_belief_gets_one_line(belief):
    with pytest.raises(InvalidInput, match=r"^belief.*\Z"):
        Transaction("pay", belief)


@pytest.mark.parametrize("name", ["", "a\n" * 33, "é" * 33, "\ud800", b"pay", 7, None])
def test_a_bad_name_gets_one_line(name):
    with pytest.raises(InvalidInput, match=r"^name: .*\Z"):
        Transaction(name, 0.7)


@pytest.mark.parametrize("name", [hashlib.sha256().hexdigest(), "007", "a=b\n[red]$x$", "支付"])
def test_a_name_stays_text_through_json_and_bytes(name):
    fields = json.loads(json.dumps(describe_evidence(Transaction(name, np.float32(0.25)))))
    encoded = fuse([parse_evidence(fields)]).verdict.encoded
    assert Value.decode(encoded).result == Ruling(name, "abort")


@pytest.mark.parametrize("data", [0.7, "pay", {"pay": 0.7}, {"name": "a", "belief": 1, "b": 1}])
def test_other_json_is_refused(data):
    with pytest.raises(InvalidInput, match="`name` and `belief`"):
        parse_evidence({"kind": "transaction", "evidence": data})


def test_the_bytes_are_those_of_the_manual():
    assert encode_evidence(Transaction("e\u0301", 0.75), 0) == b"\x82\x02\xc3\xa9\x00\xc0\x00"
    for code, belief in enumerate([0.5, 1, 0]):
        assert fuse_beliefs([belief]).verdict.encoded == b"\x82\x01\x03pay" + bytes([code])
    with pytest.raises(InvalidInput, match="the belief"):
        check_report(b"\x82\x03pay\x01\x00\x01", 0, 1)
    with pytest.raises(InvalidInput, match="the verdict"):
        Value.decode(b"\x82\x01\x03pay\x03")


@pytest.mark.parametrize("config", ["default", "ulx3s-25f-tensor", "ulx3s-25f-trail"])
def test_no_configuration_changes_a_bit(config):
    assert fuse_beliefs(CLOSE_VOTE, config=config) == fuse_beliefs(CLOSE_VOTE)


def test_the_close_votes_of_the_test_vectors_lie_on_both_sides_of_the_limit():
    assert fuse(EVIDENCE["barely undecided transaction"]).value.verdict == "undecided"
    assert fuse(EVIDENCE["barely committed transaction"]).value.verdict == "commit"


@pytest.mark.slow
@pytest.mark.long_cases(name=["netlist"], config=["ecpix5-tensor"])
@pytest.mark.parametrize(
    ("name", "config", "sizes"),
    [
        ("verilator", "ulx3s-25f-tensor", [1, 2, 5]),
        ("verilator", "ecpix5-tensor", [1, 2, 5, 64]),
        ("netlist", "ulx3s-25f-tensor", [1]),
    ],
)
def test_an_engine_computes_all_stages_with_the_bits_of_the_model(name, config, sizes):
    """A digest hides most bits, but the entropy of a close vote shows them."""
    rng = np.random.default_rng(0)
    cases = [own for title, own in EVIDENCE.items() if "transaction" in title]
    cases += [[Transaction("pay", belief) for belief in draw_beliefs(n, rng)] for n in sizes]
    with open_core(name, config) as engine:
        for evidence in cases:
            fused = fuse(evidence, device=engine)
            assert fused == fuse(evidence)
            assert all(fused.operations.values())
        assert not engine.saturations
