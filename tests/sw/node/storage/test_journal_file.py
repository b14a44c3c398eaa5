"""The bytes of a journal against docs/formats.md, and its use of the operating system."""

import errno
import hashlib
import os

import pytest

from tmesh.node.storage import Journal
from tmesh.node.storage.journal import stored
from tmesh.support.errors import CorruptJournal, FileError, UnknownVersion

SALT, RECORDS = bytes(range(16)), [b"one", b"2"]


def build_file(records, salt=SALT, version=3, is_masked=True):
    def digest(data):
        return hashlib.blake2b(data, digest_size=8, key=salt).digest()

    mask = int.from_bytes(digest(b"length")[:4], "little") * is_masked
    framed = ((len(r) ^ mask).to_bytes(4, "little") + digest(r) + r for r in records)
    return b"tmesh journal %d\n" % version + salt + digest(salt) + b"".join(framed)


@pytest.fixture
def path(tmp_path):
    (tmp_path / "log").write_bytes(build_file(RECORDS))
    return tmp_path / "log"


def fail(*_):
    raise OSError(errno.EIO, "Input/output error")


def test_a_new_journal_has_the_documented_bytes_a_fresh_salt_and_one_reader(tmp_path):
    path, salts = tmp_path / "new", []
    with Journal(path) as journal:
        assert (journal.records, journal.torn) == ([], 0)
        for _ in range(2):
            journal.rewrite(RECORDS[:1])
            journal.append(RECORDS[1])
            salts.append(path.read_bytes()[16:32])
            assert path.read_bytes() == build_file(RECORDS, salts[-1])
    assert salts[0] != salts[1]
    assert {file.stat().st_mode & 0o777 for file in tmp_path.iterdir()} == {0o600}


def test_a_journal_of_the_first_release_is_read_and_then_rewritten(path):
    path.write_bytes(build_file(RECORDS, version=2, is_masked=False))
    with Journal(path) as journal:
        assert journal.records == RECORDS
    assert path.read_bytes() == build_file(RECORDS, path.read_bytes()[16:32])


@pytest.mark.parametrize(("version", "is_masked"), [(2, True), (3, False)])
def test_a_title_of_the_other_version_loses_no_record(path, version, is_masked):
    path.write_bytes(build_file(RECORDS, version=version, is_masked=is_masked))
    with pytest.raises(CorruptJournal, match="not of the version in its title"):
        Journal(path)


def test_a_later_version_and_a_missing_file_are_named(path):
    path.write_bytes(build_file(RECORDS, version=41))
    for read in (Journal, stored):
        with pytest.raises(UnknownVersion, match=r"log: journal.*version 41"):
            read(path)
        with pytest.raises(FileError, match="nowhere/log"):
            read(path.parent / "nowhere" / "log")


def test_a_record_has_one_byte_to_two_mebibytes(path):
    largest = [bytes(1 << 21), b"1"]
    with Journal(path) as journal:
        journal.rewrite(largest)
    assert stored(path) == largest
    path.write_bytes(build_file([b"one", b""]))
    assert stored(path) == [b"one"]


def test_a_single_stray_byte_before_the_last_record_is_damage(path):
    data = build_file(RECORDS)
    path.write_bytes(data[:55] + b"?" + data[55:])
    with pytest.raises(CorruptJournal, match="damaged at byte 55, valid from 56 on"):
        stored(path)


def test_short_reads_and_writes_are_continued(path, monkeypatch):
    write, read = os.pwrite, os.pread
    monkeypatch.setattr(os, "pwrite", lambda file, data, at: write(file, data[:5], at))
    monkeypatch.setattr(os, "pread", lambda file, size, at: read(file, min(size, 7), at))
    with Journal(path) as journal:
        with monkeypatch.context() as patch:
            patch.setattr(os, "fsync", fail)
            patch.setattr(os, "ftruncate", fail)
            with pytest.raises(FileError, match="log: Input/output"):
                journal.append(b"a lost record")
        journal.append(b"three")
    assert path.read_bytes() == build_file([*RECORDS, b"three"])


@pytest.mark.parametrize("can_cut", [True, False])
def test_a_failed_write_leaves_no_bytes_behind_a_shorter_record(path, monkeypatch, can_cut):
    write = os.pwrite
    with Journal(path) as journal:
        journal.append(b"three")
        file = path.stat().st_ino
        with monkeypatch.context() as patch:
            patch.setattr(os, "pwrite", lambda file, data, at: write(file, data[:-1], at))
            patch.setattr(os, "ftruncate", os.ftruncate if can_cut else fail)
            with pytest.raises(FileError, match="log: No space left") as failure:
                journal.append(b"a long record")
        assert failure.value.errno == errno.ENOSPC
        journal.append(b"4")
        assert (path.stat().st_ino == file) == can_cut
    assert path.read_bytes() == build_file([*RECORDS, b"three", b"4"])


@pytest.mark.parametrize(
    ("remains", "complaint"),
    [
        (build_file(RECORDS)[:-1], "ends at byte 67, not 68"),
        (build_file(RECORDS)[:-1] + b"?", "lost"),
    ],
    ids=["shorter", "changed"],
)
def test_a_record_that_a_failing_disk_lost_is_reported(path, monkeypatch, remains, complaint):
    with Journal(path) as journal:
        with monkeypatch.context() as patch:
            patch.setattr(os, "fsync", fail)
            with pytest.raises(FileError):
                journal.append(b"three")
        path.write_bytes(remains)
        with pytest.raises(CorruptJournal, match=complaint):
            journal.append(b"three")


def test_a_failed_rewrite_leaves_no_file_and_a_stale_one_no_bytes(path, monkeypatch):
    path.with_name("log.new").write_bytes(bytes(999))
    with Journal(path) as journal:
        monkeypatch.setattr(os, "fsync", fail)
        with pytest.raises(FileError, match="log: Input/output"):
            journal.rewrite([])
    assert (path.read_bytes(), path.with_name("log.new").exists()) == (build_file(RECORDS), False)


def test_a_journal_closes_each_of_its_files_once_whatever_fails(path, monkeypatch):
    opened, closed, open_file, close_file = [], [], os.open, os.close

    def close_badly(file):
        closed.append(file)
        close_file(file)
        fail()

    monkeypatch.setattr("tmesh.node.storage.journal.sync_folder", bool)
    monkeypatch.setattr(os, "open", lambda *given: opened.append(open_file(*given)) or opened[-1])
    monkeypatch.setattr(os, "close", close_badly)
    with Journal(path) as journal:
        journal.rewrite([])
        with pytest.raises(FileError, match="unavailable"):
            Journal(path)
    journal.close()
    assert (len(opened), sorted(closed)) == (4, sorted(opened))


def test_a_rewrite_that_fails_after_its_rename_is_undone_by_the_next_append(path, monkeypatch):
    with Journal(path) as journal:
        with monkeypatch.context() as patch:
            patch.setattr("tmesh.node.storage.journal.sync_folder", fail)
            with pytest.raises(FileError, match="Input/output"):
                journal.rewrite([b"new"])
        journal.append(b"three")
    assert stored(path) == [*RECORDS, b"three"]
