"""Today's types show their released attributes. The oracle is the CBOR of released certificates."""

import copy
import dataclasses
import pickle
from pathlib import Path

import cbor2
import pytest

from tmesh.consensus.finality import Act, Certificate, ValueCertificate, Vote
from tmesh.consensus.wire import KeySet
from tmesh.node.charter import ROUNDS_TABLE
from tmesh.node.storage import Journal
from tmesh.support.deprecation import Deprecated
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh_legacy.rounds.certificate import mark_run
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.rules import RULES
from tmesh_legacy.rounds.voter import Voter

RELEASED = Path(__file__).parents[5] / "tests/released/c4705b8/certificates"
KEYS, SIGNERS = KeySet.simulated(4, 0)


def read(name: str) -> Certificate:
    return Certificate.decode((RELEASED / f"{name}.cert").read_bytes())


@pytest.mark.parametrize("name", ["attitude", "choice", "direction", "frames", "numbered", "point"])
def test_a_value_certificate_has_its_released_attributes_and_constructor(name):
    data, certificate = (RELEASED / f"{name}.cert").read_bytes(), read(name)
    _, fields, act, epoch, outcome, _, signatures, _ = cbor2.loads(data)
    decision, vote = Decision.read(fields), Vote(Act(act), epoch, outcome)
    assert (certificate.decision, certificate.vote, certificate.outcome) == (
        decision,
        vote,
        outcome,
    )
    assert certificate.label == (
        decision.labels[outcome] if decision.labels else certificate.verdict.kind
    )
    built = ValueCertificate(
        decision, vote, certificate.signers, signatures, certificate.verdict, True
    )
    assert (built.encoded, built.late, isinstance(built, Certificate)) == (data, True, True)
    assert {built, copy.copy(built), pickle.loads(pickle.dumps(built))} == {certificate}


def test_replace_takes_the_released_fields_of_a_value_certificate():
    old = read("direction")
    lock = dataclasses.replace(old, vote=Vote(Act.ATTEST, 7, 0))
    assert (lock.final, lock.epoch, lock.slot) == (False, 7, old.slot)
    moved = dataclasses.replace(old, decision=Decision(b"other", 0b111, 0, (), 2))
    assert (moved.slot.name, moved.deciders, moved.vote) == ("other #2", (0b111, 0), old.vote)


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"vote": Vote(Act.COMMIT, 1, 1)}, "outcome: it is not that of the signed value"),
        ({"decision": Decision.of_all(b"wind", 4)}, "outcome: it is not that of the signed value"),
        ({"decision": "wind"}, "decision must be a Decision"),
    ],
)
def test_released_fields_must_fit_the_signed_value(changes, reason):
    with pytest.raises(InvalidInput, match=reason):
        dataclasses.replace(read("direction"), **changes)


def test_only_the_certificate_of_a_run_accepts_keys_of_no_swarm():
    swarm_id, decision, vote = b"s" * 32, Decision.of_all(b"pad", 4), Vote(Act.COMMIT, 1, 1)
    signed = {a: SIGNERS[a].within(swarm_id).sign(decision.body(vote)) for a in range(3)}
    plain = Certificate(decision, vote, 0b111, b"".join(signed.values()))
    marked = mark_run(plain, swarm_id)
    assert (marked, marked.encoded) == (plain, plain.encoded)
    with pytest.warns(Deprecated, match="keys of no swarm"):
        marked.verify(KEYS)
    for certificate, keys in ((plain, KEYS), (marked, KEYS.within(b"t" * 32))):
        with pytest.raises(InvalidCertificate, match="did not sign"):
            certificate.verify(keys)


def test_a_voter_takes_its_outcomes_by_position_beside_a_named_journal(tmp_path):
    with Journal(tmp_path / "journal") as journal, pytest.warns(Deprecated, match="outcomes"):
        voter = Voter(Decision.of_all(b"pad", 4), KEYS, SIGNERS[0], 5, journal=journal)
    assert voter.decision.checked((Act.ATTEST, 1, 4)).outcome == 4


def test_the_swarm_files_default_table_is_the_rules_of_rounds_on_nodes():
    assert list(ROUNDS_TABLE.items()) == list(RULES.model_dump().items())
