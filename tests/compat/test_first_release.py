"""The files of the first release, e2e02b9, open whole. e2e02b9/README.md describes them."""

import dataclasses
import json
import shlex
import shutil
from pathlib import Path

import cbor2
import pytest

from tmesh.cli import main
from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.wire import KeySet
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import CorruptJournal, InvalidCertificate

RECORD = Path(__file__).with_name("e2e02b9")
EXPECTED = json.loads((RECORD / "expected.json").read_bytes())
KEYS, SIGNERS = KeySet.simulated(4, seed=5)
OTHER_KEYS, _ = KeySet.simulated(4, seed=6)

#: The numbers of the events' kinds, and of the acts of a vote.
KINDS = {
    1: "STATEMENT",
    2: "MEETING",
    3: "ATTESTATION",
    4: "COMMIT",
    5: "CERTIFICATE",
    6: "PROPOSAL",
}
ENTER, ATTEST, COMMIT = range(3)


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(RECORD, tmp_path / "release"))
    Path("proof").write_bytes(bytes.fromhex(EXPECTED["ledger"]["equivocation"]))


@pytest.fixture
def run_tmesh(capsys):
    def run(arguments, status=0):
        assert main(shlex.split(arguments)) == status, capsys.readouterr().err
        return capsys.readouterr()

    return run


@pytest.fixture
def verify(run_tmesh):
    """Return the fields of each item in a file, after checking that other keys fail."""

    def verify_file(name, keys="keys.txt"):
        before = Path(name).read_bytes()
        assert "did not sign" in run_tmesh(f"verify {name} --keys simulated:8:9", status=2).err
        lines = run_tmesh(f"verify {name} --keys {keys}").out.splitlines()
        assert Path(name).read_bytes() == before
        return [*map(json.loads, lines)]

    return verify_file


@pytest.fixture
def show_records(run_tmesh):
    def show(name):
        lines = run_tmesh(f"journal show {name}").out.splitlines()
        return [bytes.fromhex(line.split()[-1]) for line in lines]

    return show


def describe_event(fields):
    payload = bytes.fromhex(fields["payload"]).decode()
    return [fields["author"], fields["seq"], KINDS[fields["kind"]], payload, fields["id"]]


def test_an_old_journal_keeps_its_records_and_takes_more():
    with Journal("records.journal") as journal:
        assert ([record.hex() for record in journal.records], journal.torn) == (
            EXPECTED["records"],
            0,
        )
        journal.append(b"new")
    with Journal("records.journal") as journal:
        assert [record.hex() for record in journal.records] == [*EXPECTED["records"], b"new".hex()]


def test_an_old_journal_loses_only_a_torn_last_record():
    path = Path("records.journal")
    path.write_bytes(path.read_bytes()[:-1])
    with Journal(path) as journal:
        assert [record.hex() for record in journal.records] == EXPECTED["records"][:-1]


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


def test_journal_show_prints_every_record(show_records):
    assert [record.hex() for record in show_records("records.journal")] == EXPECTED["records"]


@pytest.mark.parametrize("is_migrated", [False, True])
def test_an_old_ledger_verifies_with_all_its_events_and_floors(is_migrated, verify, show_records):
    if is_migrated:
        Journal("ledger.journal").close()
    old = EXPECTED["ledger"]
    assert sorted(map(describe_event, verify("ledger.journal"))) == sorted(old["events"])
    floors, *events = show_records("ledger.journal")
    assert {str(author): floor for author, floor in cbor2.loads(floors).items()} == old["floors"]
    assert set(cbor2.loads(Path("proof").read_bytes())) <= set(events)


def test_old_events_and_proofs_verify_with_their_keys_alone(verify):
    *_, meeting = events = EXPECTED["ledger"]["events"]
    assert meeting[-1] == EXPECTED["ledger"]["meeting"]
    assert [*map(describe_event, verify("meeting.event"))] == [meeting]
    rivals = [event for event in events if event[:2] == [3, 0]]
    assert [*map(describe_event, verify("proof"))] == rivals


@pytest.mark.parametrize("forged", ["payload", "witness"])
def test_a_forged_event_is_refused(forged, run_tmesh):
    body, signature, witnesses = cbor2.loads(Path("meeting.event").read_bytes())
    if forged == "payload":
        body = cbor2.dumps([*cbor2.loads(body)[:-1], b"forged"])
    else:
        witnesses[0][1] = signature
    Path("forged").write_bytes(cbor2.dumps([body, signature, witnesses]))
    assert "did not sign" in run_tmesh("verify forged --keys keys.txt", status=2).err


def test_old_signatures_and_those_of_a_swarm_do_not_pass_for_each_other():
    swarm = b"s" * 32
    body, old_signature, _ = cbor2.loads(Path("meeting.event").read_bytes())
    assert KEYS.verify(2, body, old_signature)
    assert not KEYS.within(swarm).verify(2, body, old_signature)
    signature = SIGNERS[0].within(swarm).sign(body)
    assert not KEYS.verify(0, body, signature)
    assert not KEYS.verify(0, swarm + body, signature)


@pytest.mark.parametrize("name", ["pad", "dock"])
def test_an_old_certificate_verifies_and_keeps_its_bytes(name):
    data = Path(f"{name}.cert").read_bytes()
    certificate = Certificate.decode(data)
    certificate.verify(KEYS)
    assert certificate.encoded == data
    assert (certificate.resource, certificate.slot.number) == (name.encode(), 0)
    assert certificate.outcome == EXPECTED[name]["outcome"]
    assert list(certificate.signed) == EXPECTED[name]["signers"]
    assert certificate.decision_id.hex() == EXPECTED[name]["decision"]


@pytest.mark.parametrize("keys", ["keys.txt", "simulated:4:5"])
@pytest.mark.parametrize("file", ["{}.cert", "{}-0.journal"])
@pytest.mark.parametrize("name", ["pad", "dock"])
def test_verify_prints_an_old_certificate_from_its_file_or_journal(name, file, keys, verify):
    (fields,) = verify(file.format(name), keys)
    old = {"slot": name, "outcome": EXPECTED[name]["outcome"], "final": True, "deciders": 4}
    assert fields.items() >= (old | {"signers": len(EXPECTED[name]["signers"])}).items()


def test_old_signatures_prove_no_other_vote_decision_or_swarm():
    old = Certificate.decode(Path("pad.cert").read_bytes())
    later = dataclasses.replace(old, tag="tmesh certificate 2", labels=("no", "yes"))
    later.verify(KEYS)  # the same decision, as the next release wrote it
    forgeries = [
        (dataclasses.replace(old, outcome=0), KEYS),
        (dataclasses.replace(later, slot=Slot("pad", 1)), KEYS),
        (dataclasses.replace(later, labels=("a", "b")), KEYS),
        (old, OTHER_KEYS),
        (old, KEYS.within(b"s" * 32)),
    ]
    for certificate, keys in forgeries:
        with pytest.raises(InvalidCertificate, match="did not sign"):
            certificate.verify(keys)


def test_the_certificate_of_an_old_run_verifies(verify):
    run = json.loads(Path("run.json").read_bytes())
    (stored,) = run["certificates"]
    assert (
        Certificate.decode(bytes.fromhex(stored["bytes"])).decision_id.hex() == stored["decision"]
    )
    (fields,) = verify("run.json", f"simulated:{run['agents']}:{run['seed']}")
    assert (fields["outcome"], fields["signers"], fields["deciders"]) == (run["outcome"], 6, 8)


@pytest.mark.parametrize("agent", [0, 3])
@pytest.mark.parametrize("name", ["pad", "dock"])
def test_an_old_voters_journal_keeps_each_signed_vote(name, agent, show_records):
    """Agent 0 has finished, and agent 3 has stopped after its attestation."""
    records = [*map(cbor2.loads, show_records(f"{name}-{agent}.journal"))]
    decision, outcome = bytes.fromhex(EXPECTED[name]["decision"]), EXPECTED[name]["outcome"]
    votes = [[ENTER, 1, 0], [ATTEST, 1, outcome]]
    if agent == 0:
        assert records.pop() == Path(f"{name}.cert").read_bytes()
        votes.append([COMMIT, 1, outcome])
    assert [record[:3] for record in records] == votes
    for *vote, signature in records:
        assert KEYS.verify(agent, cbor2.dumps(["tmesh vote 1", decision, *vote]), signature)


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("pad.cert", "swarm.json: No such file"),
        ("pad.cert --keys run.json", "run.json: each key must have 64"),
        ("pad.cert --keys simulated:999999999:0", "simulated:999999999:0: "),
        ("pad-3.journal --keys keys.txt", "pad-3.journal: it holds no certificate"),
    ],
)
def test_verify_says_why_it_refuses_a_file(arguments, reason, run_tmesh):
    assert reason in run_tmesh(f"verify {arguments}", status=2).err


def test_the_linear_baseline_gives_its_released_numbers(run_tmesh):
    run_tmesh("run --linear --json new.json")
    new, old = (json.loads(Path(name).read_bytes()) for name in ("new.json", "linear.json"))
    assert new == pytest.approx(old)
