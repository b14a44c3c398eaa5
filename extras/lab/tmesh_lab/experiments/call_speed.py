"""The part `calls` of `tmesh measure speedup`: each call of `model` beside the best software."""

import math
import os
import time
import timeit
from collections.abc import Callable, Sequence
from functools import partial
from importlib.metadata import version
from importlib.util import find_spec
from typing import Any

import numpy as np

from tmesh.core.compiler.loading import FEW_CALLS
from tmesh.core.devices import open_core
from tmesh.support.errors import SimulationError
from tmesh_lab.experiments.blas import call_with_best_blas, keep_large_blocks, name_blas
from tmesh_lab.experiments.call_workloads import LIBRARIES, Workload, list_workloads
from tmesh_lab.experiments.workloads import AGREEMENT

COUNTS = 1, 100, 100_000

CHECKED, UNCHECKED = "checked", "unchecked"

#: The turns of which the fastest counts, and the seconds of calls in one of them.
_TURNS, _TURN_SECONDS = 9, 0.004


def compare_calls(counts: Sequence[int], seed: int) -> tuple[dict[str, dict[str, float]], str]:
    """Return the seconds of each workload, by library and kind of core; and the versions."""
    return call_with_best_blas(_time_workloads, counts, seed)


def require_agreement(workload: Workload, expected: Any) -> None:
    """Raise `SimulationError` if a peer's result is not the `expected` one."""

    def to_array(result: Any) -> Any:
        if workload.title.startswith("`eigh`"):  # the phases of eigenvectors differ
            values, vectors = result
            return vectors * values[..., None, :] @ vectors.conj().mT
        return np.asarray(result)

    for library, peer in workload.peers:
        if not abs(to_array(peer.convert(peer.run())) - to_array(expected)).max() <= AGREEMENT:
            raise SimulationError(f"{library} and the model disagree on {workload.title}")


def _time_workloads(counts: Sequence[int], seed: int) -> tuple[dict[str, dict[str, float]], str]:
    os.environ["XLA_FLAGS"] = "--xla_cpu_multi_thread_eigen=false intra_op_parallelism_threads=1"
    keep_large_blocks()
    times = {}
    for count in counts:
        for workload in list_workloads(count, seed):
            checked, unchecked = open_core(), open_core(tolerance=None)
            for _ in range(FEW_CALLS + 1 if count < 1000 else 1):  # a loop loads its kernels
                result = workload.run(checked)
            require_agreement(workload, result)
            cores = (
                (CHECKED, partial(workload.run, checked)),
                (UNCHECKED, partial(workload.run, unchecked)),
            )
            times[workload.title] = _race(
                [*cores, *((name, peer.run) for name, peer in workload.peers)]
            )
    packages = [name.lower() for name in LIBRARIES if find_spec(name.lower())]
    versions = [f"{name} {version(name)}" for name in packages]
    return times, ", ".join([*versions, name_blas()])


def _race(forms: list[tuple[str, Callable[[], Any]]]) -> dict[str, float]:
    """Return the least processor time of each name's forms, which take turns."""
    timers = [(name, timeit.Timer(form, "gc.enable()", time.process_time)) for name, form in forms]
    numbers = [1 + int(_TURN_SECONDS / min(timer.repeat(2, 1))) for _, timer in timers]
    seconds = {name: math.inf for name, _ in timers}
    for _ in range(_TURNS):
        for (name, timer), number in zip(timers, numbers, strict=True):
            seconds[name] = min(seconds[name], timer.timeit(number) / number)
    return seconds
