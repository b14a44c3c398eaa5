"""The rate and latency of the ledger among four node processes that share one core."""

import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import timeit
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.keys import verify_with_openssl
from tmesh.node import testnet
from tmesh.support.errors import ToolError
from tmesh_lab.experiments import etcd, ledger_node, live
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_history import write_history

NODES = 4

#: The payments in flight at each node. In all, they fill over two blocks.
_FULL = 112

#: The seconds in which new nodes greet each other.
_GREETING = 1.5

#: The seconds for which signature checks are sampled on an idle core.
_IDLE_SAMPLING = 1.5

#: The samples of a signature check take about a hundredth of the core.
_SAMPLE_PERIOD = 0.1
_SAMPLE_CHECKS = 4

_EMPTY_ROW: Row = dict.fromkeys(
    ("case", "a second", "median, ms", "CPU, µs", "CPU, checks", "start, s", "memory, MB"), "–"
)


class LedgerCase(NamedTuple):
    """A row of the table. Each of `callers` nodes runs `lanes` lists of `length` calls."""

    work: str
    callers: int
    lanes: int
    length: int
    #: The last node's fault: "dead", "withholds" or none.
    fault: str = ""


_LONE = LedgerCase("payment", 1, 1, 100)
_LOADED = LedgerCase("payment", NODES, _FULL, 25)

_TRANSACTIONS = {
    "transactions, 1 in flight": LedgerCase("transaction", NODES, 1, 60),
    "transactions, 4 in flight": LedgerCase("transaction", NODES, 4, 25),
    "transactions, 16 in flight": LedgerCase("transaction", NODES, 16, 8),
}
_PAYMENTS = {
    "a lone choice": LedgerCase("choice", 1, 1, 100),
    "a lone payment": _LONE,
    "full blocks": _LOADED,
    "a lone payment, one member withholds": _LONE._replace(length=10, fault="withholds"),
    "a lone payment, one member dead": _LONE._replace(length=40, fault="dead"),
    "full blocks, one member dead": LedgerCase("payment", NODES - 1, _FULL * 4 // 3, 20, "dead"),
}


def measure_ledger(blocks: int, baseline: Path | None) -> Iterator[Row]:
    """Yield a row for each case. The `baseline` checkout decides the single transactions."""
    ports = iter(live.PORTS)
    with _pin_to_one_core() as leave_core:
        with _run_swarm(next(ports), has_ledger=False, baseline=baseline) as swarm:
            yield from swarm.measure(_TRANSACTIONS)
        with _run_swarm(next(ports), has_judge=True) as swarm:
            yield from swarm.measure({"full blocks, distinct beliefs": _LOADED})
        with _run_swarm(next(ports)) as swarm:
            yield from swarm.measure(_PAYMENTS)
        if blocks:
            with _run_swarm(next(ports), blocks=blocks) as swarm:
                cases = {"a lone payment": _LONE, "full blocks": _LOADED}
                aged = {f"{name}, after {blocks:,} blocks": case for name, case in cases.items()}
                yield from swarm.measure(aged)
        if etcd.has_load_tool():
            rate = etcd.measure_rate(NODES, next(ports), leave_core)
            yield _EMPTY_ROW | {"case": "etcd, writes", "a second": rate}
        with _sample_signature_checks() as checks:
            time.sleep(_IDLE_SAMPLING)
        check = statistics.mean(checks)
        yield _EMPTY_ROW | {
            "case": "signature checks",
            "a second": 1 / check,
            "CPU, µs": 1e6 * check,
        }


class _Swarm:
    """Running processes of `ledger_node`, and the seconds that each of them took to start."""

    def __init__(self) -> None:
        self.processes: list[subprocess.Popen[str]] = []
        self.starts: list[float] = []

    def measure(self, cases: dict[str, LedgerCase]) -> Iterator[Row]:
        for name, case in cases.items():
            if case.fault == "dead" and len(self.processes) == NODES:
                self.processes.pop().kill()
            orders = [
                case._asdict()
                | {"name": name, "lanes": case.lanes * (node < case.callers)}
                | {"withholds": case.fault == "withholds" and node == NODES - 1}
                for node in range(len(self.processes))
            ]
            self._tell(orders)
            with _sample_signature_checks() as checks:
                calls = self._tell(["start"] * len(orders))
            usage = self._tell(["end"] * len(orders))
            times = [seconds for reply in calls for seconds in reply["times"]]
            count = len(times) / (case.callers if case.work == "transaction" else 1)
            cpu = statistics.mean(reply["cpu"] for reply in usage) / count
            yield {
                "case": name,
                "a second": count / max(reply["seconds"] for reply in calls),
                "median, ms": 1e3 * statistics.median(times),
                "CPU, µs": 1e6 * cpu,
                "CPU, checks": cpu / statistics.mean(checks),
                "start, s": statistics.median(self.starts),
                "memory, MB": statistics.median(reply["memory"] for reply in usage) / 1e6,
            }

    def _tell(self, orders: Sequence[object]) -> list[Any]:
        for process, order in zip(self.processes, orders, strict=True):
            print(json.dumps(order), file=process.stdin, flush=True)
        return [_read_reply(process) for process in self.processes]


@contextlib.contextmanager
def _run_swarm(
    port: int,
    *,
    has_ledger: bool = True,
    has_judge: bool = False,
    blocks: int = 0,
    baseline: Path | None = None,
) -> Iterator[_Swarm]:
    rules = SectionRules(witnesses=2, hashed_proposals=True, arithmetic=5, ledger=has_ledger)
    paths = {} if baseline is None else {"PYTHONPATH": str(baseline.absolute() / "sw")}
    swarm = _Swarm()
    # The state must lie on a disk, and the folder for temporary files may be in memory.
    with tempfile.TemporaryDirectory(dir=".") as place, contextlib.ExitStack() as stack:
        folders = testnet.folders(place, NODES, port, rules=rules)
        if blocks:
            write_history(folders, blocks)
        for folder in folders:
            script = [ledger_node.__file__, str(folder), "judge" if has_judge else "default"]
            start = time.monotonic()
            process = subprocess.Popen(
                [sys.executable, "-P", *script],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stack.enter_context((folder / testnet.LOG).open("w")),
                text=True,
                env=os.environ | paths,
            )
            stack.enter_context(process)
            stack.callback(process.kill)
            _read_reply(process)
            swarm.starts.append(time.monotonic() - start)
            swarm.processes.append(process)
        time.sleep(_GREETING)
        yield swarm


def _read_reply(process: subprocess.Popen[str]) -> Any:
    assert process.stdout is not None
    if not (line := process.stdout.readline()):
        assert isinstance(process.args, list)
        log = (Path(process.args[-2]) / testnet.LOG).read_text(errors="replace").splitlines()
        raise ToolError(f"a node has stopped: {log[-1] if log else 'it was killed'}")
    return json.loads(line)


@contextlib.contextmanager
def _sample_signature_checks() -> Iterator[list[float]]:
    """Collect the processor seconds of a check now and then, as a shared core's speed drifts."""
    signer, message = Signer.generate(0), bytes(48)
    signature = signer.sign(message)
    # The unit stays OpenSSL's check, so that the figures of all releases compare.
    check = partial(verify_with_openssl, signer.public, signer.swarm + message, signature)
    timer = timeit.Timer(check, setup=check, timer=time.thread_time)
    samples: list[float] = []
    is_done = threading.Event()

    def take_samples() -> None:
        while not samples or not is_done.wait(_SAMPLE_PERIOD):
            samples.append(timer.timeit(_SAMPLE_CHECKS) / _SAMPLE_CHECKS)

    thread = threading.Thread(target=take_samples)
    thread.start()
    try:
        yield samples
    finally:
        is_done.set()
        thread.join()


@contextlib.contextmanager
def _pin_to_one_core() -> Iterator[Callable[[], None]]:
    """Keep this process and its children on one core. Yield a call that moves to the others."""
    if not (hasattr(os, "sched_getaffinity") and hasattr(os, "sched_setaffinity")):
        raise ToolError("this measurement needs Linux, to keep all nodes on one core")
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield partial(os.sched_setaffinity, 0, cores - {max(cores)} or cores)
    finally:
        os.sched_setaffinity(0, cores)
