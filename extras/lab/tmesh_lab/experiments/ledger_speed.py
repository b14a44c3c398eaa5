"""The rate and latency of the ledger among four node processes that share one core.

To tune the ledger, measure single rows from Python::

    list(measure_cases(["a lone payment", "full blocks"]))
    list(compare_releases(Path("../release"), ["a lone payment, CPU, ms"], rounds=5))
"""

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
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.consensus.genesis import SectionRules
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.keys import verify_with_openssl
from tmesh.node import testnet
from tmesh.support.errors import InvalidInput, ToolError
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

#: The payments by the command in each round.
_COMMANDS = 3

_EMPTY_ROW: Row = dict.fromkeys(
    ("case", "a second", "median, ms", "CPU, µs", "CPU, checks", "start, s", "memory, MB"), "–"
)


class LedgerCase(NamedTuple):
    """A row of the table. Each of `callers` nodes runs `lanes` lists of `length` calls."""

    work: str
    callers: int
    lanes: int
    length: int
    #: The last node's fault: "withholds", "dead", or none. With "dies", it is killed only once the
    #: calls are prepared, so the others have not missed it yet.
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
}

#: These get a new swarm, since nobody would await a member that has just withheld its reports.
_DEATHS = {
    "the first payment after a death": _LONE._replace(length=1, fault="dies"),
    "a lone payment, one member dead": _LONE._replace(length=40, fault="dead"),
    "full blocks, one member dead": LedgerCase("payment", NODES - 1, _FULL * 4 // 3, 20, "dead"),
}


class LedgerFigure(NamedTuple):
    """A row of the comparison with a release: the `column` of a `case`, multiplied by `scale`."""

    case: str
    column: str
    scale: float = 1.0


_COMMAND = "the command"

#: The cases run in this order. A fault would disturb the cases after it.
FIGURES = {
    "a node's start, s": LedgerFigure("a lone payment", "start, s"),
    "a node's memory, MB": LedgerFigure("a lone payment", "memory, MB"),
    "a lone payment, CPU, ms": LedgerFigure("a lone payment", "CPU, µs", 1e-3),
    "a lone payment, median, ms": LedgerFigure("a lone payment", "median, ms"),
    "the command `tmesh ledger pay`, ms": LedgerFigure(_COMMAND, "median, ms"),
    "a payment in a full block, CPU, µs": LedgerFigure("full blocks", "CPU, µs"),
    "a lone payment, one member withholds, median, ms": LedgerFigure(
        "a lone payment, one member withholds", "median, ms"
    ),
    "the first payment after a death, ms": LedgerFigure(
        "the first payment after a death", "median, ms"
    ),
}


def measure_ledger(blocks: int) -> Iterator[Row]:
    """Yield a row for each case."""
    with _open_bench() as bench:
        with bench.run_swarm(has_ledger=False) as swarm:
            yield from swarm.measure(_TRANSACTIONS)
        with bench.run_swarm(has_judge=True) as swarm:
            yield from swarm.measure({"full blocks, distinct beliefs": _LOADED})
        for cases in _PAYMENTS, _DEATHS:
            with bench.run_swarm() as swarm:
                yield from swarm.measure(cases)
        if blocks:
            with bench.run_swarm(blocks=blocks) as swarm:
                cases = {"a lone payment": _LONE, "full blocks": _LOADED}
                aged = {f"{name}, after {blocks:,} blocks": case for name, case in cases.items()}
                yield from swarm.measure(aged)
        if etcd.has_load_tool():
            rate = etcd.measure_rate(NODES, next(bench.ports), bench.leave_core)
            yield _EMPTY_ROW | {"case": "etcd, writes", "a second": rate}
        with _sample_signature_checks() as checks:
            time.sleep(_IDLE_SAMPLING)
        check = statistics.mean(checks)
        yield _EMPTY_ROW | {
            "case": "signature checks",
            "a second": 1 / check,
            "CPU, µs": 1e6 * check,
        }


def measure_cases(names: Sequence[str]) -> Iterator[Row]:
    """Yield the rows of some cases of payments, in one swarm and in the given order."""
    cases = _PAYMENTS | _DEATHS
    with _open_bench() as bench, bench.run_swarm() as swarm:
        for name in names:
            yield from swarm.measure({name: cases[name]})


def compare_releases(
    baseline: Path, names: Collection[str] = tuple(FIGURES), rounds: int = 3
) -> Iterator[Row]:
    """Yield some `FIGURES` of the nodes of a `baseline` checkout, our own, and their ratios.

    Both swarms take turns, since a shared core's speed drifts. A figure is the median of the
    `rounds`. A case with a fault runs once, as timers decide its time.
    """
    if not (baseline / "sw" / "tmesh").is_dir():
        raise InvalidInput(f"baseline: {baseline} is no checkout of T-MESH")
    wanted = {name: FIGURES[name] for name in names}
    cases = dict.fromkeys(figure.case for figure in FIGURES.values() if figure in wanted.values())
    with _open_bench() as bench:
        for are_deaths in False, True:
            own_cases = [case for case in cases if (case in _DEATHS) == are_deaths]
            if not own_cases:
                continue
            with bench.run_swarm(checkout=baseline) as old, bench.run_swarm() as new:
                for case in own_cases:
                    figures = {name: each for name, each in wanted.items() if each.case == case}
                    yield from _compare_case(old, new, case, figures, rounds)


def _compare_case(
    old: "_Swarm", new: "_Swarm", case: str, figures: Mapping[str, LedgerFigure], rounds: int
) -> Iterator[Row]:
    def measure_once(swarm: _Swarm) -> Row:
        if case == _COMMAND:
            return swarm.time_command()
        return next(swarm.measure({case: cases[case]}))

    cases = _PAYMENTS | _DEATHS
    has_fault = case in cases and bool(cases[case].fault)
    turns = [(measure_once(old), measure_once(new)) for _ in range(1 if has_fault else rounds)]
    for name, (_, column, scale) in figures.items():
        before = scale * statistics.median(float(row[column]) for row, _ in turns)
        now = scale * statistics.median(float(row[column]) for _, row in turns)
        yield {"case": name, "baseline": before, "this release": now, "ratio": now / before}


class _Swarm:
    """Running processes of `ledger_node`, and the seconds that each of them took to start."""

    def __init__(self, folders: Sequence[Path], environment: Mapping[str, str]) -> None:
        self._folders = folders
        self._environment = environment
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
            if case.fault == "dies":
                self.processes.pop().kill()
                orders.pop()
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

    def time_command(self) -> Row:
        """Time `tmesh ledger pay` from its start to its end, as a shell script would see it."""
        self._run_command("issue", str(_COMMANDS), "credit")
        times = [self._run_command("pay", "1", "credit", "--to", "1") for _ in range(_COMMANDS)]
        return {"median, ms": 1e3 * statistics.median(times)}

    def _run_command(self, name: str, *arguments: str) -> float:
        words = ["ledger", name, str(self._folders[0]), *arguments]
        start = time.monotonic()
        done = subprocess.run(
            [sys.executable, "-P", "-m", "tmesh", *words],
            capture_output=True,
            text=True,
            env=self._environment,
        )
        if done.returncode:
            raise ToolError(f"`tmesh ledger {name}` has failed: {done.stderr}")
        return time.monotonic() - start

    def _tell(self, orders: Sequence[object]) -> list[Any]:
        for process, order in zip(self.processes, orders, strict=True):
            print(json.dumps(order), file=process.stdin, flush=True)
        return [_read_reply(process) for process in self.processes]


class _Bench:
    """Starts swarms on one core. `leave_core` moves the calling process to the other cores."""

    def __init__(self, leave_core: Callable[[], None], bytecode_folder: str) -> None:
        self.leave_core = leave_core
        self.ports = iter(live.PORTS)
        # An installed node has its bytecode. The first node writes it, outside the checkouts.
        self._environment = {"PYTHONPYCACHEPREFIX": bytecode_folder} | dict(os.environ)
        self._environment.pop("PYTHONDONTWRITEBYTECODE", None)

    @contextlib.contextmanager
    def run_swarm(
        self,
        *,
        has_ledger: bool = True,
        has_judge: bool = False,
        blocks: int = 0,
        checkout: Path | None = None,
    ) -> Iterator[_Swarm]:
        """Run four nodes, from a `checkout` or else from this release."""
        rules = SectionRules.draft(witnesses=2, ledger=has_ledger)
        environment = dict(self._environment)
        if checkout is not None:
            tops = "sw", "extras/robots", "extras/legacy"  # 0.13.0 also has the last
            sources = (checkout.absolute() / top for top in tops)
            environment["PYTHONPATH"] = os.pathsep.join(map(str, sources))
        # The state must lie on a disk, and the folder for temporary files may be in memory.
        with tempfile.TemporaryDirectory(dir=".") as place, contextlib.ExitStack() as stack:
            folders = testnet.folders(place, NODES, next(self.ports), rules=rules)
            swarm = _Swarm(folders, environment)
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
                    env=environment,
                )
                stack.enter_context(process)
                stack.callback(process.kill)
                _read_reply(process)
                swarm.starts.append(time.monotonic() - start)
                swarm.processes.append(process)
            time.sleep(_GREETING)
            yield swarm


@contextlib.contextmanager
def _open_bench() -> Iterator[_Bench]:
    with _pin_to_one_core() as leave_core, tempfile.TemporaryDirectory() as bytecode_folder:
        yield _Bench(leave_core, bytecode_folder)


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
