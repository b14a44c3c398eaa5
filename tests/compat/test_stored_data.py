"""Files of the release e2e02b9 open whole, and files of unknown versions are called that."""

import contextlib
import dataclasses
import json
import sqlite3
from pathlib import Path

import cbor2
import pytest

from tmesh.consensus.finality import Act, Certificate, Vote
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections import SlotCertificate
from tmesh.node.handover.seal import Seal
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import CorruptJournal, InvalidCertificate, InvalidInput, UnknownVersion
from tmesh_legacy.ledger import Equivocation, Event, InvalidSignature, Journal, KeySet, Kind, Ledger
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import Voter

KEYS, SIGNERS = KeySet.simulated(4, seed=5)
OTHER_KEYS, _ = KeySet.simulated(4, seed=6)


def describe_events(ledger):
    return [
        [event.author, event.seq, event.kind.name, event.payload.decode(), event.id.hex()]
        for event in ledger.order()
    ]


def test_an_old_journal_keeps_its_records_and_takes_more(expected):
    with Journal("records.journal") as journal:
        assert ([record.hex() for record in journal.records], journal.torn) == (
            expected["records"],
            0,
        )
        journal.append(b"new")
    with Journal("records.journal") as journal:
        assert [record.hex() for record in journal.records] == [*expected["records"], b"new".hex()]


def test_an_old_journal_loses_only_a_torn_last_record(expected):
    path = Path("records.journal")
    path.write_bytes(path.read_bytes()[:-1])
    with Journal(path) as journal:
        assert [record.hex() for record in journal.records] == expected["records"][:-1]


def test_a_failed_migration_leaves_the_old_journal():
    before = Path("records.journal").read_bytes()
    Path("records.journal.new").mkdir()  # the new file cannot be made
    with pytest.raises(OSError, match=r"records\.journal"):
        Journal("records.journal")
    assert Path("records.journal").read_bytes() == before


@pytest.mark.parametrize("is_migrated", [False, True])
def test_a_flipped_bit_between_the_known_versions_loses_no_record(is_migrated):
    path = Path("records.journal")
    if is_migrated:
        Journal(path).close()
    damaged = bytearray(path.read_bytes())
    damaged[len("tmesh journal ")] ^= 1
    path.write_bytes(damaged)
    with pytest.raises(CorruptJournal, match="not of the version in its title"):
        Journal(path)
    assert path.read_bytes() == damaged


def test_an_old_ledger_opens_whole_verifies_and_grows(expected):
    old = expected["ledger"]
    with Journal("ledger.journal") as journal:
        ledger = Ledger(KEYS, journal=journal)
        ledger.verify()
        assert describe_events(ledger) == old["events"]
        assert {str(author): floor for author, floor in ledger.floors.items()} == old["floors"]
        assert ledger.equivocators()[3].encoded.hex() == old["equivocation"]
        new = ledger.next(SIGNERS[0], Kind.STATEMENT, bytes(32), [ledger.head(2)])
    with Journal("ledger.journal") as journal:
        ids = {name.hex() for name in Ledger(KEYS, journal=journal).ids}
    assert ids == {event[-1] for event in old["events"]} | {new.id.hex()}


def test_old_events_and_proofs_verify_with_their_keys_alone(expected):
    event = Event.decode(Path("meeting.event").read_bytes())
    event.verify(KEYS)
    assert event.id.hex() == expected["ledger"]["meeting"]
    proof = Equivocation.decode(bytes.fromhex(expected["ledger"]["equivocation"]))
    assert proof.verify(KEYS)
    for keys in (OTHER_KEYS, KEYS.within(b"s" * 32)):
        assert not proof.verify(keys)
        with pytest.raises(InvalidSignature):
            event.verify(keys)
    with pytest.raises(InvalidSignature):
        dataclasses.replace(event, payload=b"forged").verify(KEYS)


def test_a_signature_of_a_swarm_does_not_pass_for_an_old_one():
    swarm, body = b"s" * 32, Event.decode(Path("meeting.event").read_bytes()).body
    signature = SIGNERS[0].within(swarm).sign(body)
    assert not KEYS.verify(0, body, signature)
    assert not KEYS.verify(0, swarm + body, signature)


@pytest.mark.parametrize("name", ["pad", "dock"])
def test_an_old_certificate_verifies_and_keeps_its_bytes(name, expected):
    data = Path(f"{name}.cert").read_bytes()
    certificate = Certificate.decode(data)
    certificate.verify(KEYS)
    assert certificate.encoded == data
    assert certificate.outcome == expected[name]["outcome"]
    assert list(certificate.signed) == expected[name]["signers"]
    assert certificate.decision.id.hex() == expected[name]["decision"]
    assert {certificate.decision} == {Decision.of_all(name.encode(), agents=4)}
    assert certificate.decision != Decision.of_all(name.encode(), agents=4, number=1)


def test_old_signatures_prove_no_other_vote_decision_or_swarm():
    old = Certificate.decode(Path("pad.cert").read_bytes())
    forgeries = [
        (dataclasses.replace(old, vote=Vote(Act.COMMIT, 1, 0)), KEYS),
        (dataclasses.replace(old, decision=Decision.of_all(b"pad", 4, number=1)), KEYS),
        (dataclasses.replace(old, decision=Decision.of_all(b"pad", 4, labels=("a", "b"))), KEYS),
        (old, OTHER_KEYS),
        (old, KEYS.within(b"s" * 32)),
    ]
    for certificate, keys in forgeries:
        with pytest.raises(InvalidCertificate, match="did not sign"):
            certificate.verify(keys)


def test_the_certificate_of_an_old_run_verifies():
    run = json.loads(Path("run.json").read_bytes())
    (stored,) = run["certificates"]
    certificate = Certificate.decode(bytes.fromhex(stored["bytes"]))
    certificate.verify(KeySet.simulated(run["agents"], run["seed"])[0])
    assert (certificate.outcome, certificate.decision.id.hex()) == (1, stored["decision"])


def test_an_old_voter_restarts_with_its_certificate():
    with Journal("pad-0.journal") as journal:
        voter = Voter(Decision.of_all(b"pad", 4), KEYS, SIGNERS[0], journal=journal)
    assert voter.certificate.encoded == Path("pad.cert").read_bytes()


def test_an_old_voter_keeps_its_attestation_and_decides_with_new_voters(expected):
    """The quorum needs the old signature, as agent 2 is away."""
    decision, outcome = Decision.of_all(b"pad", 4), expected["pad"]["outcome"]
    with Journal("pad-3.journal") as journal:
        old = Voter(decision, KEYS, SIGNERS[3], journal=journal)
        old.collapsed(1 - outcome)  # it has attested already, and must not sign again
        voters = [old, Voter(decision, KEYS, SIGNERS[0]), Voter(decision, KEYS, SIGNERS[1])]
        for voter in voters[1:]:
            voter.collapsed(outcome)
        for listener in voters * 3:
            for speaker in voters:
                listener.hear(speaker.lacking(listener.summary))
    assert [voter.certificate.outcome for voter in voters] == [outcome] * 3
    assert old.tombstones == []
    with Journal("pad-3.journal") as journal:
        assert Voter(decision, KEYS, SIGNERS[3], journal=journal).certificate == old.certificate


# Unknown versions


@pytest.mark.parametrize("version", [1, 4, 17])
def test_a_journal_of_an_unknown_version_is_called_that_and_stays(version):
    path = Path("later.journal")
    path.write_bytes(data := b"tmesh journal %d\nanything" % version)
    with pytest.raises(
        UnknownVersion, match=f"later.journal: journal of unknown version {version}"
    ):
        Journal(path)
    assert path.read_bytes() == data


@pytest.mark.parametrize(
    ("name", "decode"),
    [
        ("certificate", Certificate.decode),
        ("value certificate", Certificate.decode),
        ("slot certificate", SlotCertificate.decode),
        ("genesis", Genesis.decode),
        ("genesis of sections", Genesis.decode),
        ("proof", Proof.decode),
        ("event", lambda body: Event.decode(cbor2.dumps([body, bytes(64), []]))),
        ("seal", lambda body: Seal.decode(bytes(64) + body, None)),
    ],
)
def test_signed_data_of_an_unknown_version_is_called_that(name, decode):
    with pytest.raises(InvalidInput, match=f"{name} of unknown version 90: use the T-MESH that"):
        decode(cbor2.dumps([f"tmesh {name} 90", "other fields"]))


def test_an_archive_and_its_rows_of_unknown_versions_are_called_that(caplog):
    path = Path("node.certificates")
    Archive(path).close()
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        row = bytes(32), cbor2.dumps(["tmesh certificate 90"])
        database.execute("INSERT INTO certificates VALUES (?, ?)", row)
        Archive(path).close()
        assert "certificate of unknown version 90" in caplog.text
        assert "damaged" not in caplog.text
        database.execute("PRAGMA user_version = 2")
    with pytest.raises(UnknownVersion, match="archive of unknown version 2"):
        Archive(path)
