"""No test of truth passes for an abort, or for a transaction that is undecided."""

import json
import pickle

import pytest

import tmesh
from tmesh.consensus.finality import ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.effects import Provisional
from tmesh.fusion import Value
from tmesh.payments import Cause, SignedTransfer, TransferResult


@pytest.mark.parametrize(("belief", "word"), [(0.9, "commit"), (0.1, "abort"), (0.5, "undecided")])
def test_each_holder_of_a_verdict_is_true_only_for_a_commit(belief, word):
    fused = tmesh.fuse(4 * [tmesh.Transaction("land", belief)])
    value = Value.decode(fused.verdict.encoded)
    proof = {"deciders": (1, 0), "signers": 1, "signatures": bytes(64)}
    certificate = ValueCertificate(slot=Slot("pad"), verdict=value, **proof)
    holders = [fused, fused.verdict, fused.value, fused.value.verdict, value, certificate]
    holders += [certificate.value, pickle.loads(pickle.dumps(fused.value.verdict))]
    assert [*map(bool, holders)] == len(holders) * [word == "commit"]
    assert (json.dumps(fused.value.verdict), repr(fused.value.verdict)) == (
        f'"{word}"',
        f"'{word}'",
    )


@pytest.mark.parametrize("cause", [None, Cause.DISBELIEVED, Cause.RIVAL, Cause.UNDECIDED])
def test_a_blocks_verdict_on_a_transfer_is_true_only_for_a_commit(cause):
    result = TransferResult(SignedTransfer(b"", b""), 1, cause, None)
    assert bool(result) == bool(result.verdict) == (cause is None)


def test_a_simulated_swarms_certificate_of_an_abort_is_false_and_still_reported():
    scenario = tmesh.Scenario(agents=4, majority=0.0, question={"kind": "transaction"})
    result = tmesh.run(scenario)
    (certificate,) = result.certificates
    assert certificate.value.verdict == "abort"
    assert not certificate
    assert result.to_dict()["answers"][0]["certificate"] == certificate.encoded.hex()


def test_other_kinds_stay_true_and_a_provisional_abort_does_not():
    choice, abort = tmesh.fuse(["abort"]), tmesh.fuse([tmesh.Transaction("land", 0)])
    assert all([choice, choice.verdict, Provisional(Slot("pad"), choice.verdict, 1)])
    assert not Provisional(Slot("pad"), abort.verdict, 1)
