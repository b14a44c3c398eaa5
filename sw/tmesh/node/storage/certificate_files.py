"""Reads the files from which `tmesh glue` takes certificates."""

import contextlib
import sqlite3
from collections.abc import Iterator, Sequence
from pathlib import Path

from tmesh.consensus.wire.bitmasks import BYTES
from tmesh.node.gluing import GENESIS_FILE
from tmesh.node.home import SWARM
from tmesh.support.errors import FileError, InvalidInput
from tmesh.support.files import named


def read_certificates(path: Path) -> Iterator[tuple[Path, bytes]]:
    """Yield the unverified bytes of a file, or those in a folder's files and a node's archive."""
    if not path.is_dir():
        with named(path), path.open("rb") as file:
            yield path, file.read(BYTES + 1)  # a longer file is refused like any damaged one
        return
    files, archives = sorted(path.glob("*.cert")), sorted(path.glob("*.certificates"))
    if not files and not archives:
        raise InvalidInput(f"{path}: it has neither *.cert files nor the archive of a node")
    for entry in files:
        yield from read_certificates(entry)
    for archive in archives:
        yield from ((archive, data) for data in _read_archive(archive))


def find_swarm_file(paths: Sequence[Path]) -> Path:
    """Return the swarm file beside the certificates at `paths`, or else in the working folder."""
    folders = [*(path if path.is_dir() else path.parent for path in paths), Path()]
    for file in (folder / name for folder in folders for name in (SWARM, GENESIS_FILE)):
        if file.is_file():
            return file
    raise InvalidInput(f"{SWARM}: No such file; name the swarm file with --swarm")


def _read_archive(path: Path) -> list[bytes]:
    """Read all certificates of an archive, even while its node runs."""
    address = f"{path.absolute().as_uri()}?mode=ro"
    try:
        with contextlib.closing(sqlite3.connect(address, uri=True)) as file:
            rows = file.execute("SELECT bytes FROM certificates").fetchall()
            if file.execute("SELECT 1 FROM sqlite_master WHERE name = 'forks'").fetchone():
                rows += file.execute("SELECT bytes FROM forks").fetchall()
    except sqlite3.Error as error:
        raise FileError(f"{path}: {error}") from None
    return [data for (data,) in rows]
