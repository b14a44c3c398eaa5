"""`tmesh measure live`: times decisions of real nodes over UDP, beside writes to etcd."""

import contextlib
import signal
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.fusion import Evidence
from tmesh.node.client import Client
from tmesh.node.testnet import Process
from tmesh.support import checks
from tmesh_lab.experiments import etcd
from tmesh_lab.experiments.live import DELAY, NODES, PORTS, LiveCase, Pauses, run_case
from tmesh_lab.legacy.experiments import raft

#: Kinds of Byzantine agents.
KINDS = ("mute", "equivocate", "stubborn", "black-hole")

CASES = (
    *(LiveCase(loss=loss) for loss in (0.0, 0.08, 0.2)),
    LiveCase(rounds=True),
    *(LiveCase(kind=kind) for kind in ("point", "direction", "attitude", "frames")),
    *(LiveCase(byzantine=kind) for kind in KINDS),
    LiveCase(far=0.1),
    LiveCase(pauses=Pauses(3, 1)),
    LiveCase(pauses=Pauses(0.01, 0.09)),  # a tenth of a core
    *(LiveCase(nodes=nodes) for nodes in (16, 32, 64)),
)


def report(decisions: int, only: str) -> list[dict[str, Any]]:
    """Time the decisions of swarms of real nodes, print a table, and return its rows.

    The regular expression `only` selects the setups to measure, by their names in the table.
    `decisions` is the number of decisions for a swarm of seven nodes; larger swarms make
    proportionally fewer.
    """
    print("| channel and agents | certificate, ms, p50 | p99 | kB sent | CPU, ms | memory, MB |")
    print("|---|--:|--:|--:|--:|--:|")
    rows = []
    peers = {"etcd, writes": etcd, "PySyncObj, writes": raft}
    names = checks.matching("only", only, [*map(str, CASES), *peers])
    cases = [case for case in CASES if str(case) in names]
    for case, port in zip(cases, PORTS, strict=False):
        rows.append(row := measure(case, decisions * NODES // case.nodes or 1, port))
        costs = f"{row['kb_sent']:.1f} | {row['cpu_ms']:.1f} | {row['memory_mb']:.0f}"
        print(f"| {case} | {_times(row)} | {costs} |", flush=True)
    for (name, peer), port in zip(peers.items(), PORTS[len(cases) :], strict=False):
        if name in names and peer.found():
            rows.append({"case": name, "seconds": peer.writes(NODES, decisions, DELAY, port)})
            print(f"| {name} | {_times(rows[-1])} | – | – | – |")
    return rows


def measure(case: LiveCase, decisions: int, port: int) -> dict[str, Any]:
    """Run real nodes as `case` describes, and time `decisions` decisions.

    Returns the latency of each decision, and a node's mean traffic and processor time per decision.
    """
    evidence, slow = case.list_evidence(), case.far is not None or case.pauses is not None
    with run_case(case, port) as (swarm, processes):
        asked = swarm[: case.honest - slow]
        if case.kind != "choice":  # the first collapse loads compiled code
            Client(swarm[0]).decide("slot", evidence[0], decisions)
        before = read_costs(asked)
        with _pausing(processes[-1], case.pauses):
            seconds = list(_decide(asked, evidence, decisions))
        costs = np.subtract(read_costs(asked), before).mean(axis=0) / decisions
        status = Client(swarm[0]).status()
    return {
        "case": str(case),
        "seconds": seconds,
        "kb_sent": costs[0] / 1e3,
        "cpu_ms": costs[1] * 1e3,
        "statements": costs[2],
        "memory_mb": status["memory_bytes"] / 1e6,
        "excluded": len(status["excluded"]),
    }


def _decide(swarm: Sequence[Path], evidence: Sequence[Evidence], decisions: int) -> Iterator[float]:
    """Run `decisions` decisions one after another, and yield the seconds that each one takes.

    `swarm` has the nodes' folders. The nodes take turns to start a decision.
    """
    for number in range(decisions):
        node, start = number % len(swarm), time.perf_counter()
        Client(swarm[node]).decide("slot", evidence[node], number)
        yield time.perf_counter() - start


@contextlib.contextmanager
def _pausing(process: Process, pauses: Pauses | None) -> Iterator[None]:
    """Suspend a process periodically during a `with` block, to imitate a slow node.

    `pauses` gives the seconds that it runs and stops in turn. With None, it is never suspended.
    """
    ended = threading.Event()

    def work() -> None:
        while pauses is not None and not ended.wait(pauses.runs):
            process.send_signal(signal.SIGSTOP)
            ended.wait(pauses.stops)
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def read_costs(swarm: Sequence[Path]) -> list[tuple[float, float, int]]:
    """Return each node's bytes sent, processor seconds and number of statements so far."""
    states = [Client(folder).status() for folder in swarm]
    return [(state["sent_bytes"], state["cpu_seconds"], state["statements"]) for state in states]


def _times(row: dict[str, Any]) -> str:
    p50, p99 = np.quantile(row["seconds"], [0.5, 0.99]) * 1e3
    return f"{p50:.0f} | {p99:.0f}"
