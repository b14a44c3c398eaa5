"""The calls that read a node's ledger from its file, whether the node runs or not."""

import contextlib
import os
from pathlib import Path

from tmesh.consensus.wire import Signer
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.home import SECRET, Home
from tmesh.node.ledger.keys import KeyName, find_payee
from tmesh.node.member_names import MemberNames
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.sweep import sign_sweep
from tmesh.support.errors import InvalidInput, TMeshError
from tmesh.support.files import replacing


def back_up_ledger(folder: Path, target: object, force: bool = False) -> None:
    """Copy the ledger of the node in `folder` into the one file `target`.

    Without `force`, an existing `target` must be an earlier backup of the same history.
    """
    if not isinstance(target, str | Path) or not str(target) or "\0" in str(target):
        raise InvalidInput("file: it must be a path")
    target = Path(target)
    source = _find_ledger(Home(folder))
    if (Path(os.path.realpath(target)).parent / SECRET).exists():
        raise InvalidInput(f"{target}: it lies in a node's folder; keep a backup elsewhere")
    with replacing(target) as new:
        with contextlib.closing(LedgerFile(source, read_only=True)) as file:
            file.save_copy(new, target)
        if not force and target.is_file() and target.stat().st_size:
            _check_continues(new, target)


def _check_continues(new: Path, earlier: Path) -> None:
    """Raise `InvalidInput` unless the backup `new` has all that the file `earlier` has."""
    advice = "use another name, or --force"
    with contextlib.closing(LedgerFile(new, read_only=True)) as copy:
        try:
            with contextlib.closing(LedgerFile(earlier, read_only=True)) as backup:
                is_continued = copy.continues(backup)
        except TMeshError:
            raise InvalidInput(f"{earlier}: it exists, and is no intact backup; {advice}") from None
    if not is_continued:
        raise InvalidInput(
            f"{earlier}: it is of another node, or has blocks that this ledger lacks; {advice}"
        )


def sweep_coins(folder: Path, to: KeyName, ledger: Path | None = None) -> list[SignedTransfer]:
    """Sign a transfer of each coin of the node in `folder` that its file or `ledger` shows."""
    home = Home(folder)
    key, swarm_id = Signer(0, home.secret).public, SwarmRoster(home.swarm.geneses).swarm_id
    if (payee := find_payee(to, MemberNames(folder))) == key:
        raise InvalidInput("to: it is the key whose coins are swept")
    sources = [_find_ledger(home)] if ledger is None or home.ledger.exists() else []
    entries: dict[bytes, SignedTransfer] = {}
    for source in filter(None, [*sources, ledger]):
        with contextlib.closing(LedgerFile(source, read_only=True)) as file:
            counts = file.counts.items()
            if any(file.open_team(team).count_applied() < own.reached for team, own in counts):
                raise InvalidInput(f"{source}: its rebuild is unfinished, so it may lack coins")
            swept = sign_sweep(
                file.list_coins(key), payee, swarm_id, home.secret, file.find_receipt
            )
            entries |= {entry.id: entry for entry in swept}
    return list(entries.values())


def _find_ledger(home: Home) -> Path:
    if not home.ledger.exists():
        raise InvalidInput(f"{home.folder}: no node has kept this swarm's ledger in this folder")
    return home.ledger
