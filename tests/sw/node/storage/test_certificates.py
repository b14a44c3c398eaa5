"""The archive finds a slot's certificates, and never hands out a damaged one."""

import contextlib
import sqlite3
from dataclasses import replace
from types import SimpleNamespace

import cbor2
import pytest

from tests.sw.consensus.sections.bench import COMMITS, EAST
from tests.sw.consensus.sections.harness import Swarm, compute_value
from tests.sw.node import stored_rounds
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.fusion import Frames, encode_evidence
from tmesh.node.storage.archive import Archive
from tmesh.support.errors import FileError, InvalidCertificate, UnknownVersion

AGENTS = Swarm(scripted=range(4))
GENESIS = AGENTS.genesis

#: The members of a swarm file that an archive uses.
SWARM = SimpleNamespace(
    genesis=GENESIS,
    geneses=[GENESIS],
    verify=lambda proof: proof.verify(GENESIS.keys),
)


def certify(number, value=EAST):
    certificate = AGENTS.sign_certificate(range(3), COMMITS, value, Slot("pad", number))
    return certificate.to_labelled(GENESIS)


def certify_in_rounds(outcome, faults=1):
    signers = [AGENTS.signers[agent] for agent in range(3)]
    return stored_rounds.certify(signers, b"pad", "ab", outcome, number=9, faults=faults)


FIRST, SECOND, THIRD = map(certify, range(3))
FORGED = replace(SECOND, signatures=FIRST.signatures)


@pytest.fixture
def path(tmp_path):
    return tmp_path / "archive"


def opened(path):
    return contextlib.closing(Archive(path, SWARM))


def write_rows(path, *rows):
    with contextlib.closing(sqlite3.connect(path)) as file, file:
        file.execute("PRAGMA synchronous = OFF")
        file.execute("CREATE TABLE certificates (decision BLOB UNIQUE, bytes BLOB)")
        file.executemany("INSERT INTO certificates VALUES (?, ?)", rows)


def row(certificate):
    return certificate.slot.id, certificate.encoded


def test_a_certificate_is_found_at_once_but_offered_to_others_only_from_the_disk(path):
    key = FIRST.slot.id
    with opened(path) as archive:
        assert (archive.is_final(FIRST.slot), archive.find(FIRST.slot)) == (False, [])
        assert (archive.add(FIRST), archive.add(FIRST)) == (True, False)
        assert (archive.is_final(FIRST.slot), archive.find(FIRST.slot)) == (True, [FIRST])
        assert (key in archive, len(archive), archive.lacks(key)) == (True, 1, False)
        for stored in (set(), {key}):
            assert (archive.stored, archive.is_whole) == (stored, bool(stored))
            assert archive.reconciler.open() == Reconciler(stored).open()
            archive.write()
        with pytest.raises(KeyError, match="other"):
            archive[b"other"]
    assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    "data",
    [FORGED.encoded, SECOND.encoded[:-1], replace(FORGED, slot=THIRD.slot).encoded],
    ids=["signature", "encoding", "slot"],
)
def test_a_damaged_certificate_keeps_its_slot_final_until_a_copy_replaces_it(path, caplog, data):
    key = SECOND.slot.id
    write_rows(path, row(FIRST), (key, data))
    with opened(path) as archive:
        archive.reconciler.open()
        assert (archive.find(SECOND.slot), archive.last(2), archive.last(1)) == ([], [FIRST], [])
        with pytest.raises(InvalidCertificate):
            archive[key]
        assert (archive.is_final(SECOND.slot), archive.is_final(THIRD.slot)) == (True, False)
        assert archive.reconciler.open() == Reconciler([FIRST.slot.id]).open()
        assert (archive.lacks(key), archive.add(SECOND), archive.lacks(key)) == (True, True, False)
    advice = "another node will send it again"
    assert caplog.messages == [f"{path}: a certificate is damaged; {advice}: {key.hex()}"]
    with opened(path) as archive:
        assert list(archive.values()) == [FIRST, SECOND]


def test_a_valid_certificate_under_a_damaged_key_gets_its_own_key_back(path):
    write_rows(path, (bytes(32), FIRST.encoded))
    with opened(path) as archive:
        assert dict(archive) == {FIRST.slot.id: FIRST}


@pytest.mark.parametrize(
    "change", ["DELETE FROM certificates", "UPDATE certificates SET bytes = :b"]
)
def test_a_row_that_changes_while_the_node_runs_counts_as_damaged(path, change):
    write_rows(path, row(FIRST))
    with opened(path) as archive, contextlib.closing(sqlite3.connect(path)) as other:
        with other:
            other.execute(change, {"b": SECOND.encoded})
        assert (archive.find(FIRST.slot), archive.is_whole) == ([], False)


def test_a_certificate_or_an_archive_of_a_later_release_is_named_as_such(path, caplog):
    write_rows(path, (bytes(32), cbor2.dumps(["tmesh value certificate 9"])))
    with opened(path) as archive:
        assert (list(archive), archive.stored) == ([bytes(32)], set())
    assert "version 9" in caplog.text
    with contextlib.closing(sqlite3.connect(path)) as file:
        file.execute("PRAGMA user_version = 7")
    with pytest.raises(UnknownVersion, match="version 7"):
        Archive(path)


def test_only_the_new_and_valid_certificates_of_earlier_archives_are_imported(path, tmp_path):
    earlier, missing = tmp_path / "earlier", tmp_path / "missing"
    write_rows(earlier, row(THIRD), row(FORGED), (b"key", b"no certificate"), row(FIRST))
    write_rows(path, row(FIRST))
    with opened(path) as archive:
        archive.import_archives([path, missing, earlier])
        assert (archive.write(), missing.exists()) == ([THIRD.slot.id], False)


def test_a_damaged_row_of_an_earlier_archive_is_missed_until_a_copy_arrives(path, tmp_path, caplog):
    earlier = tmp_path / "earlier"
    write_rows(earlier, (FIRST.slot.id, FIRST.encoded[:-1]))
    for _ in range(2):
        with opened(path) as archive:
            archive.import_archives([earlier])
            assert archive.is_whole == (FIRST.slot.id in archive)
            archive.add(FIRST)
            archive.write()
            assert archive.is_whole
    (message,) = caplog.messages
    assert f"{earlier}: the certificate {FIRST.slot.id.hex()} is damaged" in message


def test_a_write_never_waits_for_another_programs_lock(path, caplog):
    with opened(path) as archive, contextlib.closing(sqlite3.connect(path)) as other:
        other.execute("BEGIN EXCLUSIVE")
        archive.add(FIRST)
        assert archive.write() == []
        other.rollback()
        assert archive.write() == [FIRST.slot.id]
    assert caplog.messages == [f"{path}: another program has locked it; trying again later"]
    archive.add(SECOND)
    with pytest.raises(FileError, match="closed database"):
        archive.write()


def test_the_newest_certificate_of_a_common_frame_is_found_by_its_digest(path):
    frames = compute_value(((0, encode_evidence(Frames({}), 0)),), 1, 0)
    with opened(path) as archive:
        for certificate in (certify(5, frames), certify(6, frames), FIRST):
            archive.add(certificate)
        assert archive.find_frames(frames.digest) == certify(6, frames)
        assert archive.find_frames(EAST.digest) is None


def test_each_outcome_that_rounds_certified_is_kept(path):
    with opened(path) as archive:
        for outcome in (0, 1):
            archive.add(certify_in_rounds(outcome))
    with opened(path) as archive:
        assert archive.is_final(Slot("pad", 9))
        assert [found.outcome for found in archive.find(Slot("pad", 9))] == [0, 1]


def test_a_certificate_of_rounds_with_other_deciders_decides_nothing(path):
    with opened(path) as archive:
        archive.add(certify_in_rounds(0, faults=0))
    with opened(path) as archive:
        assert (archive.is_final(Slot("pad", 9)), len(archive)) == (False, 0)
