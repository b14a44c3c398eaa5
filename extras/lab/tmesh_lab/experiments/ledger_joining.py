"""The cost of a fifth member: its catch-up, and the pause of payments while a quorum needs it."""

import contextlib
import os
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tmesh import Client
from tmesh.node import testnet
from tmesh.node.home import CARD, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.support.errors import LinkError, ToolError
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_bench import NODES, PYTHON, LedgerBench

#: The seconds that any step may take.
_PATIENCE = 900.0

#: The seconds between two looks at the newcomer's height.
_POLL = 0.25

#: Linux reports the `write_bytes` of a process that has ended in units of this many bytes.
_SECTOR_BYTES = 512

_EMPTY_ROW: Row = dict.fromkeys(("case", "CPU, s", "written, MB", "restore, s", "pause, s"), "–")


def measure_catch_up(bench: LedgerBench, checkout: Path | None, blocks: int) -> Row:
    """Let a newcomer fetch all blocks. Its figures cover its process from the start to the exit."""
    with bench.make_folders(checkout, blocks) as folders:
        newcomer, proposal = _propose_newcomer(bench, folders)
        with _run_members(bench, checkout, folders):
            _amend(folders, proposal, newcomer)
            with _run_newcomer(bench, checkout, newcomer) as process:
                _await_height(process, newcomer, blocks)
                process.terminate()  # it then writes all that it has put off
                *_, usage = os.wait4(process.pid, 0)
    written = _SECTOR_BYTES * usage.ru_oublock / 1e6
    return _EMPTY_ROW | {"CPU, s": usage.ru_utime + usage.ru_stime, "written, MB": written}


def measure_pause(bench: LedgerBench, checkout: Path | None, blocks: int) -> Row:
    """Time the slowest payment while a restored newcomer joins, and one old member is off."""
    with bench.make_folders(checkout, blocks) as folders:
        newcomer, proposal = _propose_newcomer(bench, folders)
        backup, members = newcomer.with_name("member.backup"), folders[:-1]
        bench.run_python(checkout, "-m", "tmesh", "ledger", "backup", folders[0], backup)
        proposal.save(newcomer / SWARM)
        start = time.monotonic()
        bench.run_python(checkout, "-m", "tmesh", "ledger", "restore", newcomer, backup)
        restore = time.monotonic() - start
        has_started = threading.Event()
        with ThreadPoolExecutor(1) as thread, _run_members(bench, checkout, members):
            Client(members[0]).ledger.issue(10**9, "credit", timeout=_PATIENCE)
            slowest = thread.submit(_time_slowest_payment, members[0], has_started)
            _amend(members, proposal, newcomer)
            with _run_newcomer(bench, checkout, newcomer) as process:
                has_started.set()
                _await_height(process, newcomer, blocks)
                return _EMPTY_ROW | {"restore, s": restore, "pause, s": slowest.result()}


def _propose_newcomer(bench: LedgerBench, folders: Sequence[Path]) -> tuple[Path, Swarm]:
    folder = Home.create(folders[0].with_name(str(NODES)), f"127.0.0.1:{next(bench.ports)}").folder
    swarm = Home(folders[0]).swarm
    return folder, swarm.successor([*swarm.members, Member.load(folder / CARD)])


@contextlib.contextmanager
def _run_members(bench: LedgerBench, checkout: Path | None, folders: list[Path]) -> Iterator[None]:
    environment = bench.build_environment(checkout)
    settings = [f"{name}={value}" for name, value in environment.items() if "PYTHON" in name]
    launcher = ["env", "-u", "PYTHONDONTWRITEBYTECODE", *settings, *PYTHON]
    with testnet.running(
        folders, lambda _, command: launcher + command[1:], lambda _, peer: peer < len(folders)
    ):
        yield


@contextlib.contextmanager
def _run_newcomer(
    bench: LedgerBench, checkout: Path | None, folder: Path
) -> Iterator[testnet.Process]:
    command = [*PYTHON, "-m", "tmesh", "node", "start", str(folder)]
    with (
        (folder / testnet.LOG).open("w") as log,
        subprocess.Popen(command, stderr=log, env=bench.build_environment(checkout)) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def _amend(folders: Sequence[Path], proposal: Swarm, newcomer: Path) -> None:
    def approve(folder: Path) -> None:
        Client(folder, _PATIENCE).amend(proposal.model_dump_json(), warn=lambda _: None)

    with ThreadPoolExecutor(len(folders)) as threads:
        list(threads.map(approve, folders))
    shutil.copy(folders[0] / SWARM, newcomer / SWARM)


def _await_height(process: testnet.Process, folder: Path, height: int) -> None:
    deadline = time.monotonic() + _PATIENCE
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(LinkError):
            if Client(folder, _PATIENCE).status()["ledger"]["teams"][""]["height"] >= height:
                return
        time.sleep(_POLL)
    last_lines = (folder / testnet.LOG).read_text(errors="replace").splitlines()[-1:]
    raise ToolError(f"the newcomer has not caught up: {''.join(last_lines)}")


def _time_slowest_payment(folder: Path, has_started: threading.Event) -> float:
    """Pay in turn, until a payment that began after the newcomer's start has committed."""
    ledger, slowest, is_last = Client(folder).ledger, 0.0, False
    while not is_last:
        is_last = has_started.is_set()
        start = time.monotonic()
        ledger.pay(1, "credit", to=1, timeout=_PATIENCE)
        slowest = max(slowest, time.monotonic() - start)
    return slowest
