"""Four processes of `ledger_node`, and the rows that a case of calls gives on them."""

import contextlib
import json
import statistics
import subprocess
import threading
import time
import timeit
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.keys import verify_with_openssl
from tmesh.node import testnet
from tmesh.support.errors import ToolError
from tmesh_lab.experiments import ledger_node
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.ledger_bench import NODES, PYTHON, LedgerBench

#: The seconds in which new nodes greet each other.
_GREETING = 1.5

#: The seconds after which a member has long been dead. A link times out after five.
_LONG_DEATH = 12.0

#: The samples of a signature check take about a hundredth of the core.
_SAMPLE_PERIOD = 0.1
_SAMPLE_CHECKS = 4


class LedgerCase(NamedTuple):
    """A row of a table. Each of `callers` nodes runs `lanes` lists of `length` calls."""

    #: "choice", "transaction", "payment" if signed beforehand, "wallet", or "command".
    work: str
    callers: int
    lanes: int
    length: int
    #: The last node's fault: "withholds", "dead", or none. With "dies" and "long dead", it is
    #: killed only once the calls are prepared, so the others have not missed it in a slot yet.
    fault: str = ""
    #: The payees of each payment. Each counts as a result.
    payees: int = 1
    #: Whether the row gives the bytes on the disk instead of the times.
    counts_bytes: bool = False


class LedgerSwarm:
    """The running processes of a release, and the seconds that each of them took to start."""

    def __init__(self, bench: LedgerBench, checkout: Path | None, payer: Path) -> None:
        self._run_tmesh = partial(bench.run_python, checkout, "-m", "tmesh")
        self._payer = payer
        self.processes: list[subprocess.Popen[str]] = []
        self.starts: list[float] = []

    def measure(self, name: str, case: LedgerCase) -> Row:
        """Run a case, and return its row."""
        if case.work == "command":
            return {"case": name, "median, ms": 1e3 * self._time_command(case.length)}
        return self._count_bytes(name, case) if case.counts_bytes else self._time_calls(name, case)

    def _time_calls(self, name: str, case: LedgerCase) -> Row:
        if case.fault == "dead" and len(self.processes) == NODES:
            self.processes.pop().kill()
        self._tell_each(
            [
                case._asdict()
                | {"name": name, "lanes": case.lanes * (node < case.callers)}
                | {"withholds": case.fault == "withholds" and node == NODES - 1}
                for node in range(len(self.processes))
            ]
        )
        if case.fault == "dies":
            self.processes.pop().kill()
        elif case.fault == "long dead":
            time.sleep(_GREETING)  # it finishes the slot of the preparation
            self.processes.pop().kill()
            time.sleep(_LONG_DEATH)
        with sample_signature_checks() as checks:
            calls = self._tell("start")
        usage = self._tell("end")
        times = [seconds for reply in calls for seconds in reply["times"]]
        count = case.payees * len(times) / (case.callers if case.work == "transaction" else 1)
        cpu = statistics.mean(reply["cpu"] for reply in usage) / count
        return {
            "case": name,
            "a second": count / max(reply["seconds"] for reply in calls),
            "median, ms": 1e3 * statistics.median(times),
            "CPU, µs": 1e6 * cpu,
            "CPU, checks": cpu / statistics.mean(checks),
            "start, s": statistics.median(self.starts),
            "memory, MB": statistics.median(reply["memory"] for reply in usage) / 1e6,
        }

    def _count_bytes(self, name: str, case: LedgerCase) -> Row:
        """Count between two stops of the nodes, to include each write that they put off."""
        before = self._restart()
        self._time_calls(name, case)
        after = self._restart()
        payments = case.callers * case.lanes * (case.length + 1)  # each lane begins with an issue
        row: Row = {"case": name}
        for key in ("written", "kept"):
            growth = (new[key] - old[key] for old, new in zip(before, after, strict=True))
            row[f"{key}, kB"] = statistics.mean(growth) / payments / 1e3
        if not row["written, kB"]:
            raise ToolError("the working directory is on no disk that counts its writes")
        return row

    def _restart(self) -> list[Any]:
        usage = self._tell("stop")
        self._tell("resume")
        time.sleep(_GREETING)
        return usage

    def _time_command(self, payments: int) -> float:
        """Time `tmesh ledger pay` from its start to its end, as a shell script would see it."""
        self._run_tmesh("ledger", "issue", self._payer, payments, "credit")
        pay = partial(self._run_tmesh, "ledger", "pay", self._payer, 1, "credit", "--to", 1)
        return statistics.median(timeit.repeat(pay, number=1, repeat=payments))

    def _tell(self, order: str) -> list[Any]:
        return self._tell_each([order] * len(self.processes))

    def _tell_each(self, orders: Sequence[object]) -> list[Any]:
        for process, order in zip(self.processes, orders, strict=True):
            print(json.dumps(order), file=process.stdin, flush=True)
        return [_read_reply(process) for process in self.processes]


@contextlib.contextmanager
def run_swarm(
    bench: LedgerBench,
    checkout: Path | None = None,
    *,
    has_ledger: bool = True,
    has_judge: bool = False,
    blocks: int = 0,
) -> Iterator[LedgerSwarm]:
    """Run four nodes, from a `checkout` or else from this release."""
    with contextlib.ExitStack() as stack:
        folders = stack.enter_context(bench.make_folders(checkout, blocks, has_ledger=has_ledger))
        swarm = LedgerSwarm(bench, checkout, folders[0])
        for folder in folders:
            script = [ledger_node.__file__, str(folder), "judge" if has_judge else "default"]
            start = time.monotonic()
            process = subprocess.Popen(
                [*PYTHON, *script],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stack.enter_context((folder / testnet.LOG).open("w")),
                text=True,
                env=bench.build_environment(checkout),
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
def sample_signature_checks() -> Iterator[list[float]]:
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
