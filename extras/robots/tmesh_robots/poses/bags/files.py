"""Finds the files of recordings, and opens each as a plain container.

A file's first bytes tell its format. `metadata.yaml` is not needed: the files repeat it, and a
recorder that was killed leaves none.
"""

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path

from tmesh.formats.messages import blame_file, list_names
from tmesh.formats.sources import list_folder
from tmesh.support.errors import InvalidInput
from tmesh.support.files import named
from tmesh_robots.poses.bags.compression import DamageError, detect_codec, unpack_blocks
from tmesh_robots.poses.bags.containers import Container, McapFile, Ros1Bag
from tmesh_robots.poses.bags.database import Database

#: A compressed file is unpacked into the folder for temporary files, which may lie in memory.
MAX_UNPACKED_BYTES = 1 << 30

#: The levels of folders that are searched, as in ``day/robot/bag``.
_MAX_DEPTH = 3

_MAGICS = {b"#ROSBAG V": Ros1Bag, b"SQLite format 3\0": Database, b"\x89MCAP": McapFile}

_PACKING = r"(\.gz|\.zstd?)?"

#: ROS 1 records into ``.bag.active``, and `rosbag reindex` keeps the original as ``.orig.bag``.
_BAG_NAME = re.compile(rf"(?i)([^.].*?)(\.orig)?(\.bag|\.db3|\.mcap)(\.active)?{_PACKING}")

_METADATA = re.compile(rf"metadata\.yaml{_PACKING}")

_SIDE_FILE = re.compile(rf"\..*|.*\.db3-(wal|shm|journal)|{_METADATA.pattern}")


def is_bag(path: Path) -> bool:
    """Tell whether a path is a file of a recording, or a folder with one. A pipe is neither."""
    with contextlib.suppress(OSError, EOFError, ValueError, ImportError):  # tables explain those
        if not path.is_file():
            return path.is_dir() and bool(_search_folder(path, [], _MAX_DEPTH))
        if _BAG_NAME.fullmatch(path.name) or _METADATA.fullmatch(path.name):
            return True
        with path.open("rb") as file:
            if detect_codec(file.read(4)) == "zstd":
                return True
        return _detect_format(next(_read_blocks(path), b"")) is not None
    return False


def find_bags(path: Path, notes: list[str]) -> list[Path]:
    """Return the recordings' files in `path`, and add `notes` on all that a folder has besides."""
    if _METADATA.fullmatch(path.name):  # users of `ros2 bag` often name it for its folder
        path = path.parent
    files = _search_folder(path, notes, _MAX_DEPTH) if path.is_dir() else [path]
    if not files:
        cause = "this folder has no .db3, .mcap or .bag file"
        raise blame_file(path, f"{cause}; name each table, or a bag's folder")
    return files


def list_files(path: Path) -> list[Path]:
    """Return all files that belong to an input, which may be a recording's folder."""
    if not path.is_dir() and not _METADATA.fullmatch(path.name):
        return [path]
    if not is_bag(path):
        return list_folder(path)[0]
    files = find_bags(path, [])
    return [*files, *(m for f in {file.parent for file in files} for m in f.glob("metadata.yaml*"))]


def strip_endings(path: Path) -> str:
    """Return a file's name without such endings as ``.db3.zstd``."""
    return match[1] if (match := _BAG_NAME.fullmatch(path.name)) else path.name


def open_container(path: Path, copy: Path) -> Container:
    """Open a file, which stays as it is. If it must be unpacked or mended, that happens in `copy`.

    Raises `InvalidInput` if it is too large or another database, else `DamageError` for no bag.
    """
    with path.open("rb") as file:
        is_packed = detect_codec(file.read(4))
    if is_packed:
        _unpack_file(path, copy)
    plain = copy if is_packed else path
    with plain.open("rb") as file:
        head = file.read(32)
    if len(head) < 32 or not any(head):
        raise DamageError("the bag is cut short before its first message")
    if not (container := _detect_format(head)):
        raise DamageError("this is no ROS 1 bag, SQLite bag or MCAP file")
    if container is not Database:
        return container(plain)
    if tables := (database := Database(plain, copy)).list_foreign_tables():
        fix = "export a table as CSV"
        if "two_view_geometries" in tables:
            fix = "export COLMAP's two_view_geometries as CSV, with image_id1,image_id2,qw,qx,qy,qz"
        raise InvalidInput(f"this SQLite database is no ROS bag; {fix}")
    return database


def _search_folder(folder: Path, notes: list[str], depth: int) -> list[Path]:
    """List a folder's recordings. If it has none, list those of its folders."""
    with named(folder):
        entries = [e for e in sorted(folder.iterdir()) if not _SIDE_FILE.fullmatch(e.name)]
    # Of a file's copies, such as the one that `ros2 bag play` unpacks, the plainest name wins.
    bags: dict[str, Path] = {}
    for entry in sorted(entries, key=lambda entry: len(entry.name)):
        if (match := _BAG_NAME.fullmatch(entry.name)) and not entry.is_dir():
            bags.setdefault(match[1] + match[3], entry)
    found = {file: [file] for file in sorted(bags.values())}
    if not found and depth > 1:
        found = {e: _search_folder(e, notes, depth - 1) for e in entries if e.is_dir()}
    files = [file for files in found.values() for file in files]
    if files and (others := [entry.name for entry in entries if not found.get(entry)]):
        notes.append(f"{folder}: not read: {list_names(others)}")
    if files and (missing := sorted(_list_parts(folder) - bags.keys())):
        notes.append(f"{folder}: metadata.yaml names files that are missing: {list_names(missing)}")
    return files


def _list_parts(folder: Path) -> set[str]:
    """Return the names of the files that a recording's metadata lists."""
    with contextlib.suppress(OSError):
        text = (folder / "metadata.yaml").read_text("utf-8", "replace")
        return set(re.findall(r"(?m)^ *- (?:path: )?['\"]?(?:.*/)?(.+?\.(?:db3|mcap))\b", text))
    return set()


def _detect_format(head: bytes) -> type[Container] | None:
    return next((each for magic, each in _MAGICS.items() if head.startswith(magic)), None)


def _read_blocks(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        codec = detect_codec(file.read(4))
        file.seek(0)
        yield from unpack_blocks(codec, file) if codec else [file.read(16)]


def _unpack_file(path: Path, copy: Path) -> None:
    with copy.open("wb") as plain, contextlib.suppress(EOFError):  # the walk notices a cut
        for block in _read_blocks(path):
            if plain.tell() + len(block) > MAX_UNPACKED_BYTES:
                cause = f"the limit is {MAX_UNPACKED_BYTES:,} bytes once unpacked"
                raise InvalidInput(f"{cause}; unpack the file first")
            plain.write(block)
