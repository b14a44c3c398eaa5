"""A replaced file outlives a power failure."""

import errno
import os
from pathlib import Path
from unittest import mock

import pytest

from tmesh.support.errors import FileError
from tmesh.support.files import write_text


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "swarm.json").write_text("old")
    return tmp_path / "swarm.json"


def record_syncs(path: Path) -> list[tuple[int, str | None]]:
    """Replace a file. Return each synced inode, with the file's content at that moment."""
    syncs = []

    def record_sync(descriptor: int) -> None:
        syncs.append((os.fstat(descriptor).st_ino, path.read_text() if path.exists() else None))

    with mock.patch("os.fsync", record_sync):
        write_text(path, "new")
    return syncs


def test_the_content_is_synced_before_the_rename_and_the_folder_after_it(path: Path) -> None:
    assert record_syncs(path) == [(path.stat().st_ino, "old"), (path.parent.stat().st_ino, "new")]


def test_new_folders_are_synced(tmp_path: Path) -> None:
    path = tmp_path / "a" / "b" / "swarm.json"
    synced = {inode for inode, _ in record_syncs(path)}
    assert synced == {part.stat().st_ino for part in (path, *path.parents[:3])}


def test_a_mount_point_is_synced_after_the_copy(path: Path) -> None:
    with mock.patch.object(Path, "replace", side_effect=OSError(errno.EBUSY, "busy")):
        assert (path.stat().st_ino, "new") in record_syncs(path)


def test_a_failing_disk_keeps_the_old_content(path: Path) -> None:
    with mock.patch("os.fsync", side_effect=OSError(errno.EIO, "broken")), pytest.raises(FileError):
        write_text(path, "new")
    assert path.read_text() == "old"


def test_a_file_system_that_cannot_sync_is_still_written(path: Path) -> None:
    with mock.patch("os.fsync", side_effect=OSError(errno.EINVAL, "unsupported")):
        write_text(path, "new")
    assert path.read_text() == "new"
