"""A store opens after a power failure, and on the file systems of clusters."""

import errno
import fcntl
import os

import pytest

from tmesh.simulation.campaigns import Store
from tmesh.support.errors import FileError, InvalidInput

BLOCK = 32


def test_any_blocks_of_the_last_write_may_be_lost(tmp_path):
    """The file has its new size, but zeros in each block that did not reach the disk."""
    path = tmp_path / "runs.jsonl"
    with Store(path) as store:
        store.add("kept", [0])
        synced = path.stat().st_size
        store.add_all((f"run {number}", [number], None) for number in (1, 2, 3))
    whole = path.read_bytes()
    starts = range(synced, len(whole), BLOCK)
    for lost in range(1 << len(starts)):
        damaged = bytearray(whole)
        for start in (start for bit, start in enumerate(starts) if lost >> bit & 1):
            damaged[start : start + BLOCK] = bytes(len(whole[start : start + BLOCK]))
        path.write_bytes(damaged)
        with Store(path) as store:
            store.add("later", [4])
        with Store(path) as store:
            assert (store["kept"], store["later"]) == ([0], [4])
            for number, line in enumerate(whole.splitlines()[1:], 1):
                if f"run {number}" in store or line in damaged.splitlines():
                    assert store[f"run {number}"] == [number]


@pytest.mark.parametrize("foreign", ["a,b\n".encode("utf-16-le"), b"\0\0\1\0\xff", b"PK\3\4\0\0"])
def test_a_foreign_file_with_zeros_is_refused_unchanged(foreign, tmp_path):
    (tmp_path / "file").write_bytes(foreign)
    with pytest.raises(InvalidInput, match="line 1 is no result"):
        Store(tmp_path / "file")
    assert (tmp_path / "file").read_bytes() == foreign


def test_an_editors_line_ends_and_empty_lines_lose_nothing(tmp_path):
    path = tmp_path / "runs.jsonl"
    with Store(path) as store:
        store.add_all([("a", 1, None), ("b", 2, None)])
    path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n\r\n"))
    with Store(path) as store:
        assert (store["a"], store["b"]) == (1, 2)


def test_a_pipe_is_refused_and_not_read(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(FileError, match="regular file"):
        Store(tmp_path / "pipe")


def test_a_file_system_without_locks_keeps_results(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOSYS, "Function not implemented")

    monkeypatch.setattr(fcntl, "flock", refuse)
    with Store(tmp_path / "runs.jsonl") as store:
        store.add("a", 1)
    with Store(tmp_path / "runs.jsonl") as store:
        assert store["a"] == 1
