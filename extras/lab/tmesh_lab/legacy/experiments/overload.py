"""`tmesh measure overload`: many decisions at once, on nodes whose cores are busy."""

import contextlib
import os
import resource
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np

from tmesh.node.client import Client
from tmesh_lab.experiments.live import LiveCase, run_case
from tmesh_lab.legacy.experiments.slot_latency import read_costs

PORT = 26_000

#: Decisions that run one after another, for the cost of a lone one.
LONE_DECISIONS = 50

#: Seconds after which a call has failed.
PATIENCE = 600.0

#: Keeps a core busy for as long as its parent lives.
_SPIN = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"


def measure_overload(counts: Sequence[int]) -> Iterator[dict[str, Any]]:
    """Measure the throughput of real nodes on a machine whose processor cores are kept busy.

    Yields one row of figures for decisions made one after another. Then, for each n in `counts`,
    yields a row for n simultaneous decisions. Each decision has a separate client connection, and
    the clients spread evenly over the nodes.
    """
    allowed, ceiling = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(allowed, 2 * max(counts) + 100), ceiling))
    with run_case(LiveCase(), PORT) as (swarm, _), _occupy_cores():
        first = 0
        for at_once, decisions in [(1, LONE_DECISIONS), *((count, count) for count in counts)]:
            yield _measure_batch(swarm, range(first, first + decisions), at_once)
            first += decisions


def _measure_batch(swarm: Sequence[Path], numbers: range, at_once: int) -> dict[str, Any]:
    evidence = LiveCase().list_evidence()

    def decide(number: int) -> bool:
        node = number % len(swarm)
        with contextlib.suppress(TimeoutError):
            return (
                Client(swarm[node], PATIENCE).decide("slot", evidence[node], number).label == "yes"
            )
        return False

    before, start = read_costs(swarm), time.perf_counter()
    with ThreadPoolExecutor(at_once) as callers:
        right = sum(callers.map(decide, numbers))
    seconds = time.perf_counter() - start
    sent, cpu_seconds, _ = np.subtract(read_costs(swarm), before).mean(axis=0) / len(numbers)
    return {
        "at_once": at_once,
        "right": right / len(numbers),
        "per_second": len(numbers) / seconds,
        "kb_sent": sent / 1e3,
        "cpu_ms": cpu_seconds * 1e3,
        "memory_mb": max(Client(folder).status()["memory_bytes"] for folder in swarm) / 1e6,
    }


@contextlib.contextmanager
def _occupy_cores() -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for _ in range(os.cpu_count() or 1):
            command = [sys.executable, "-c", _SPIN, str(os.getpid())]
            stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        yield
