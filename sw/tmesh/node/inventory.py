"""Keeps a key from signing without the files that remember what it has signed.

Peers cannot tell a node's first start from a lost disk, since they may lie, or all be blank. So the
evidence comes from the key's birth: `Home.create` makes the *inventory*, a journal whose first
record is the public key. Each further record names a file that the key must never run without.
"""

from pathlib import Path

from tmesh.consensus.wire import Signer
from tmesh.node.home import INVENTORY, SEALS, Home
from tmesh.node.members import Swarm
from tmesh.node.storage import journal
from tmesh.node.storage.tick_bounds import TICKS
from tmesh.support.errors import InvalidInput

_REMEDY = "so its key could sign twice; replace this member by a new key from `tmesh node init`"


def check_inventory(home: Home, swarm: Swarm) -> None:
    """Raise `InvalidInput` unless the folder has all that its key has signed in a `swarm`."""
    if not (path := home.folder / INVENTORY).exists():
        needed = _infer_files(home, swarm)
    elif (records := journal.stored(path))[:1] == [Signer(0, home.secret).public]:
        needed = [file for file in _list_files(home, swarm) if file.name.encode() in records]
    else:
        raise InvalidInput(f"{home.folder}: its journals are those of another key, {_REMEDY}")
    for file in needed:
        if not _is_there(file):
            raise InvalidInput(f"{file}: the node has lost this file, {_REMEDY}")


def update_inventory(home: Home) -> None:
    """Add the files that a checked folder has by now. An earlier release's folder gets its list."""
    names = [file.name.encode() for file in _list_files(home, home.swarm) if _is_there(file)]
    path = home.folder / INVENTORY
    listed = journal.stored(path) if path.exists() else [Signer(0, home.secret).public]
    if added := [name for name in names if name not in listed]:
        journal.write_whole(path, listed + added)


def _list_files(home: Home, swarm: Swarm) -> list[Path]:
    journals = [home.find_journal(genesis) for genesis in swarm.geneses]
    archives = [path.with_suffix(".certificates") for path in journals]
    return [*journals, *archives, home.folder / TICKS]


def _infer_files(home: Home, swarm: Swarm) -> list[Path]:
    """List the needed files of a folder without an inventory, by the traces of its last start."""
    folder, last = home.folder, None
    for index, genesis in enumerate(swarm.geneses):
        path = home.find_journal(genesis)
        # A node stores the seals of a genesis only once it runs in the next one.
        has_seals = index and (folder / SEALS / swarm.geneses[index - 1].id.hex()[:16]).exists()
        has_own_archive = genesis.sections is None and path.with_suffix(".certificates").exists()
        if has_seals or has_own_archive or any(folder.glob(f"{path.name}*")):
            last = genesis
    if last is None:
        raise InvalidInput(f"{folder}: it has no journal of this swarm, {_REMEDY}")
    ticks = [folder / TICKS] if (folder / f"{TICKS}.lock").exists() else []
    return [home.find_journal(last), home.find_archive(last, swarm), *ticks]


def _is_there(file: Path) -> bool:
    return file.is_file() and file.stat().st_size > 0  # SQLite takes an empty file for a new one
