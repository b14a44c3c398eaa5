"""The calls that read a node's ledger from its files, whether the node runs or not."""

import contextlib
import os
import tempfile
from pathlib import Path

from tmesh.consensus.wire import Signer
from tmesh.fusion.blocks.agenda import SignedTransfer
from tmesh.node.home import SECRET, Home
from tmesh.node.ledger.batches import read_journals, recover_batch
from tmesh.node.ledger.keys import KeyName, find_payee
from tmesh.node.member_names import MemberNames
from tmesh.node.storage.ledger_file import BATCH_ROWS, LedgerFile
from tmesh.payments.keeper import Keeper
from tmesh.payments.roster import SwarmRoster
from tmesh.payments.sweep import sign_sweep
from tmesh.payments.transfers import Coin
from tmesh.payments.validity import Validator
from tmesh.support.errors import InvalidInput, TMeshError
from tmesh.support.files import replacing


def check_path(file: object) -> Path:
    """Return the argument `file` as a path. Raises `InvalidInput` if it is none."""
    if not isinstance(file, str | Path) or not str(file) or "\0" in str(file):
        raise InvalidInput("file: it must be a path")
    return Path(file)


def back_up_ledger(folder: Path, file: object, force: bool = False) -> None:
    """Copy the ledger of the node in `folder` into one `file`.

    Without `force`, an existing `file` must be an earlier backup of the same history.
    """
    target, home = check_path(file), Home(folder)
    _check_kept(home)
    if (Path(os.path.realpath(target)).parent / SECRET).exists():
        raise InvalidInput(f"{target}: it lies in a node's folder; keep a backup elsewhere")
    with replacing(target) as new:
        _copy_ledger(home, new, target)
        if not force and target.is_file() and target.stat().st_size:
            _check_continues(new, target)
        for suffix in "-wal", "-shm", "-journal":  # SQLite would apply them to the new file
            Path(os.path.realpath(target) + suffix).unlink(missing_ok=True)


def _copy_ledger(home: Home, new: Path, target: Path) -> None:
    """Copy a node's file with the batch in its journal. Errors of the copy name the `target`."""
    # The journal goes first, since it drops only what the file has.
    found = read_journals(home, home.swarm.geneses)
    with contextlib.closing(LedgerFile(home.ledger, read_only=True)) as file:
        file.save_copy(new, target)
        owner = file.last_owner
    if owner and (found.calls or found.certificates):
        with contextlib.closing(LedgerFile(new, owner, batch_rows=BATCH_ROWS)) as copy:
            keeper = Keeper(SwarmRoster(home.swarm.geneses), owner, copy)
            while keeper.advance(None):  # the node may be in a rebuild
                pass
            recover_batch(found, keeper, copy)
            while keeper.advance(None):
                pass
            copy.detach_log()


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
    """Sign a transfer of each coin of the node in `folder` that its files or `ledger` show."""
    home = Home(folder)
    key, roster = Signer(0, home.secret).public, SwarmRoster(home.swarm.geneses)
    if (payee := find_payee(to, MemberNames(folder))) == key:
        raise InvalidInput("to: it is the key whose coins are swept")
    entries: dict[Coin, SignedTransfer] = {}
    with tempfile.TemporaryDirectory() as place:
        sources = {} if ledger is None else {ledger: ledger}
        if ledger is None or home.ledger.exists():
            _check_kept(home)
            sources = {home.ledger: _find_whole(home, Path(place, "copy"))} | sources
        for name, source in sources.items():
            with contextlib.closing(LedgerFile(source, read_only=True)) as file:
                counts = file.counts.items()
                if any(file.open_team(team).count_applied() < own.reached for team, own in counts):
                    raise InvalidInput(f"{name}: its rebuild is unfinished, so it may lack coins")
                for coin in list(entries):  # the backup has later blocks than the node's own file
                    team = coin.output.team
                    if Validator(roster, team, file.open_team(team)).is_spent(coin.id):
                        del entries[coin]
                coins = file.list_coins(key)
                swept = sign_sweep(coins, payee, roster.swarm_id, home.secret, file.find_receipt)
                entries.update(zip(coins, swept, strict=True))
    return list(entries.values())


def _find_whole(home: Home, spare: Path) -> Path:
    """Return the node's file, or a copy at `spare` if its last blocks are only in the journal."""
    committed = read_journals(home, home.swarm.geneses).committed
    with contextlib.closing(LedgerFile(home.ledger, read_only=True)) as file:
        if all(file.open_team(team).count_applied() >= count for team, count in committed.items()):
            return home.ledger
    _copy_ledger(home, spare, spare)
    return spare


def _check_kept(home: Home) -> None:
    if not home.ledger.exists():
        raise InvalidInput(f"{home.folder}: no node has kept this swarm's ledger in this folder")
