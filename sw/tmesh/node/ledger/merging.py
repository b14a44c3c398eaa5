"""`tmesh.merge`: reads the blocks in nodes' folders and files, and checks them together."""

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from tmesh.consensus.sections import SlotCertificate
from tmesh.node.home import SWARM, Home
from tmesh.node.ledger.batches import read_journals
from tmesh.node.members import Swarm
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.history import MergedHistory, Progress, merge_certificates
from tmesh.payments.receipts import HasGeneses
from tmesh.payments.roster import SwarmRoster
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh.support.files import named

#: A node's folder, its file `*.ledger`, or one block's certificate.
type HistorySource = str | os.PathLike[str] | SlotCertificate | bytes


def merge(
    sources: Iterable[HistorySource] | HistorySource,
    swarm: HasGeneses | str | os.PathLike[str] | None = None,
    *,
    progress: Progress = lambda stage, done, steps: None,
) -> MergedHistory:
    """Check the histories of a ledger's nodes against each other, offline::

        history = tmesh.merge(["swarm/0", "swarm/5"])
        assert not history.pruned

    The result depends only on the set of the blocks, and changes no ledger. The nodes may run.

    Parameters
    ----------
    sources
        Nodes' folders, their files ``*.ledger``, or single certificates of blocks.
    swarm
        The swarm file or its path. By default it is the newest one in or beside the `sources`.
    progress
        Gets the name of the stage, its finished steps, and all its steps.

    Raises
    ------
    TMeshError
        If a source cannot be read, is of another swarm, or the swarm has no ledger.
    """
    if isinstance(sources, str | bytes | os.PathLike | SlotCertificate):
        sources = [sources]
    sources = list(sources)
    paths = [Path(source) for source in sources if isinstance(source, str | os.PathLike)]
    if swarm is None:
        swarm = find_newest_swarm(paths)
    elif isinstance(swarm, str | os.PathLike):
        swarm = Swarm.load(Path(swarm))
    roster = swarm if isinstance(swarm, SwarmRoster) else SwarmRoster(swarm.geneses)
    certificates = {encoded for source in sources for encoded in _read_source(source, roster)}
    return merge_certificates(certificates, roster, progress)


def find_newest_swarm(paths: Sequence[Path]) -> Swarm:
    """Return the swarm file with the most generations, among those in or beside `paths`."""
    files = [(path if _is_folder(path) else path.parent) / SWARM for path in paths]
    swarms = {file: Swarm.load(file) for file in dict.fromkeys(files) if file.exists()}
    if not swarms:
        raise InvalidInput(
            f"swarm: no source has a {SWARM}; give nodes' folders, or name that file"
        )
    newest = max(swarms, key=lambda file: swarms[file].generation)
    for file, swarm in swarms.items():
        if swarm.genesis not in swarms[newest].geneses:
            raise InvalidInput(f"{file}: it is of another swarm than {newest}")
    return swarms[newest]


def _read_source(source: HistorySource, roster: SwarmRoster) -> Iterator[bytes]:
    if isinstance(source, SlotCertificate):
        yield source.encoded
    elif isinstance(source, bytes):
        yield source
    elif isinstance(source, str | os.PathLike):
        # The journal goes first, since it drops only what the file has.
        batch = _read_batch(Path(source), roster)
        certificates = _read_file(_find_file(Path(source), roster)) + batch
        if certificates and not any(_is_certified(encoded, roster) for encoded in certificates):
            raise InvalidInput(
                f"{source}: its blocks are of another swarm, or of a later generation"
            )
        yield from certificates
    else:
        raise InvalidInput(f"sources: a {type(source).__name__} is no path and no certificate")


def _is_certified(encoded: bytes, roster: SwarmRoster) -> bool:
    try:
        roster.find_generation(SlotCertificate.decode(encoded))
    except InvalidCertificate:
        return False
    return True


def _is_folder(path: Path) -> bool:
    """Tell a folder from a regular file. Raises a `TMeshError` for all else, such as a pipe."""
    with named(path):
        mode = path.stat().st_mode
    if not stat.S_ISDIR(mode) and not stat.S_ISREG(mode):
        raise InvalidInput(f"{path}: it is no folder and no regular file")
    return stat.S_ISDIR(mode)


def _find_file(path: Path, roster: SwarmRoster) -> Path:
    if not _is_folder(path):
        return path
    file = Home(path).find_ledger(roster.geneses[0])
    if not file.exists():
        raise InvalidInput(f"{path}: no node has kept this swarm's ledger in this folder")
    return file


def _read_batch(path: Path, roster: SwarmRoster) -> list[bytes]:
    """Return the blocks in the journal of a node's folder, or of the one in which a file lies."""
    home = Home(path if _is_folder(path) else path.parent)
    if path not in (home.folder, home.find_ledger(roster.geneses[0])):
        return []
    return list(read_journals(home, roster.geneses).certificates.values())


def _read_file(path: Path) -> list[bytes]:
    with contextlib.closing(LedgerFile(path, read_only=True)) as file:
        return file.list_certificates()
