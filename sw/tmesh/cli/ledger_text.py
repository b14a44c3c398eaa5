"""The ledger's histories as lines of text, and the files of transfers."""

import contextlib
import json
from collections.abc import Iterator, Sequence
from multiprocessing.pool import ThreadPool
from pathlib import Path

from rich.console import Console
from rich.progress import Progress as ProgressBars
from rich.progress import TaskID

from tmesh.cli.ledger_lines import KeyLabels, quote_name, shorten_id
from tmesh.node.ledger.client import LedgerClient
from tmesh.node.ledger.plain import describe_transfer, parse_transfer
from tmesh.node.members import Swarm
from tmesh.payments import MayStillCommit, Receipt, Refused, SignedTransfer, Transfer
from tmesh.payments.forwarding import MAX_FORWARDED
from tmesh.payments.history import MergedHistory, Progress
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import read_json, within

#: The transfers of each class that the text of a merge lists.
_SHOWN_TRANSFERS = 10

#: The most bytes of a file of transfers. That holds the sweep of about 400,000 coins.
_MAX_FILE_BYTES = 1 << 28


def label_members(swarm: Swarm) -> KeyLabels:
    """Return the labels by which the members of a swarm go."""
    return KeyLabels(member.key for member in swarm.members)


def summarise_history(history: MergedHistory, labels: KeyLabels) -> Iterator[str]:
    """Yield the lines of a merge: the counts, the findings, and each class's first transfers."""
    classes = {"sound": history.sound, "pruned": history.pruned, "unfounded": history.unfounded}
    yield ", ".join(f"{len(ids):,} {name}" for name, ids in classes.items())
    for team, offence in history.captured.items():
        yield f"captured: {quote_name(team) if team else 'the swarm'}, by {offence}"
    for key in sorted(history.culprits):
        yield f"signed two values: {labels.name_key(key.hex())}"
    for name, ids in classes.items():
        ordered = sorted(ids, key=lambda each: (*history.transfers[each][1:], each))
        for transfer_id in ordered[:_SHOWN_TRANSFERS]:
            transfer, team, _, height = history.transfers[transfer_id]
            head = f"{name} {shorten_id(transfer_id)} at height {height}{labels.format_team(team)}"
            if transfer is None:
                yield f"{head}: malformed"
            else:
                yield f"{head}: {labels.format_transfer(describe_transfer(transfer))}"
        if len(ids) > _SHOWN_TRANSFERS:
            yield f"and {len(ids) - _SHOWN_TRANSFERS:,} more {name}; --json lists all"
    if history.unlisted:
        yield f"note: {history.unlisted:,} commits are unknown, as the blocks before are missing"
    if history.ignored:
        cause = "damaged, or not of this swarm file, which may be old"
        yield f"note: {history.ignored:,} certificates are {cause}"
    yield f"digest {history.digest.hex()}"


def find_transfer(history: MergedHistory, digits: str) -> bytes:
    """Return the only id that starts with hexadecimal `digits`, or raise `InvalidInput`."""
    ids = [each for each in history.transfers if each.hex().startswith(digits.lower())]
    if len(ids) != 1:
        raise InvalidInput(f"--ancestry: {len(ids):,} committed transfers start with {digits!r}")
    return ids[0]


@contextlib.contextmanager
def show_progress() -> Iterator[Progress]:
    """Yield a callback that shows a merge's stages as bars, if standard error is a terminal."""
    console = Console(stderr=True)
    with ProgressBars(console=console, transient=True, disable=not console.is_terminal) as bars:
        tasks: dict[str, TaskID] = {}

        def update(stage: str, done: int, steps: int) -> None:
            if stage not in tasks:
                tasks[stage] = bars.add_task(f"checking {stage}", total=steps)
            bars.update(tasks[stage], completed=done)

        yield update


def read_transfers(path: Path) -> list[Transfer | SignedTransfer]:
    """Read a JSON file with the keys of the socket's call `submit`, or with a list of such."""
    content = json.loads(read_json(path, _MAX_FILE_BYTES))
    rows = content if isinstance(content, list) else [content]
    with within(path):
        if not all(isinstance(fields, dict) and "body" in fields for fields in rows):
            raise InvalidInput('it must be a JSON object with the key "body", or a list of such')
        return list(map(parse_transfer, rows))


def submit_transfers(
    ledger: LedgerClient, transfers: Sequence[Transfer | SignedTransfer], timeout: float
) -> Iterator[Receipt | Refused | MayStillCommit]:
    """Submit independent transfers side by side, and yield the outcome of each in order."""

    def submit(transfer: Transfer | SignedTransfer) -> Receipt | Refused | MayStillCommit:
        try:
            return ledger.submit(transfer, timeout=timeout)
        except (Refused, MayStillCommit) as failure:
            return failure

    # These threads are daemons, so Ctrl-C need not wait for them.
    with ThreadPool(MAX_FORWARDED) as pool:
        yield from pool.imap(submit, transfers)
