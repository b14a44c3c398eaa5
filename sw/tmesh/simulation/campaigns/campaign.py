"""Runs a function in parallel, once for each pair of a parameter set and a seed.

A parameter set is called a *cell*.
"""

import concurrent.futures
import contextlib
import copy
import dataclasses
import hashlib
import itertools
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sized
from concurrent.futures import BrokenExecutor, Executor, Future
from concurrent.futures.process import BrokenProcessPool
from typing import Any

from tmesh.simulation.campaigns.chunks import Backlog, ChunkReply, Run, as_json, work
from tmesh.simulation.campaigns.code import Measure, identify_code
from tmesh.simulation.campaigns.processes import (
    MAX_PROCESSES,
    defer_interrupt,
    open_processes,
)
from tmesh.simulation.campaigns.store import Store
from tmesh.support import checks
from tmesh.support.errors import InvalidInput, SimulationError

#: Chunks handed to an executor ahead of time, for each of its workers.
AHEAD = 2

#: The most runs of a campaign. Its process holds all of them, and their results.
MAX_RUNS = 2_000_000


@dataclasses.dataclass(frozen=True)
class Effort:
    """The number of runs and workers of a call of `Campaign.measure`, and the time it took."""

    runs: int
    workers: int
    #: The wall-clock time.
    seconds: float
    #: The time within runs, summed over all workers.
    busy_seconds: float

    @property
    def overhead_seconds(self) -> float:
        """The mean seconds per run that workers spent outside runs, such as starting or waiting."""
        return (self.workers * self.seconds - self.busy_seconds) / max(1, self.runs)


class Campaign:
    """A parameter sweep, which runs a user's function for each parameter set and each seed.

    The argument `measure` is that function, called as `measure(cell, seed)`. Each of `cells` is a
    parameter set, a mapping of JSON values. Duplicates run once. A run is skipped if `store` has a
    result for the same function, cell, seed and code. Without a store, results stay in memory.

    The method `Campaign.measure` executes the runs. If a run's exception ended its last call, the
    attribute `failed` is that run, and otherwise None.

    Raises `InvalidInput` for a function that worker processes cannot import, for cells that are not
    JSON, and for more than `MAX_RUNS` runs.
    """

    def __init__(
        self,
        measure: Measure,
        cells: Iterable[Mapping[str, Any]],
        seeds: Iterable[int],
        store: Store | None = None,
    ) -> None:
        self._measure, self._code = measure, identify_code(measure)
        self._results: Store | dict[str, Any] = {} if store is None else store
        self.failed: Run | None = None
        seeds = _list_within_limit("seeds", seeds)
        cells = _list_within_limit("cells", cells)
        check_run_count(len(cells) * len(seeds))
        self._seeds = list(dict.fromkeys(checks.seed("seeds", seed) for seed in seeds))
        runs = dict[str, Run]()
        for cell in cells:
            keys = self._list_keys(cell)
            # The caller may change its cell later, but the key would stay.
            kept = copy.deepcopy(cell if isinstance(cell, dict) else dict(cell))
            pairs = zip(self._seeds, keys, strict=True)
            runs.update((key, Run(kept, seed, key)) for seed, key in pairs)
        self.runs = list(runs.values())

    @property
    def missing(self) -> list[Run]:
        """The runs of this campaign that have no stored result yet."""
        return [run for run in self.runs if run.key not in self._results]

    def measure(
        self,
        done: Callable[[Run], object] = lambda run: None,
        executor: Executor | None = None,
        workers: int | None = None,
    ) -> Effort:
        """Execute the runs that have no result yet, and call `done` with each once it is stored.

        Without an `executor`, this starts `workers` processes, by default one for each core. They
        end with this call, even after Ctrl-C or an exception. An exception from a run names the
        run's parameters and seed. Raises `SimulationError` if a worker process dies, or has loaded
        a different version of the code.
        """
        cores = (os.process_cpu_count() or 1) if workers is None else workers
        missing, start = self.missing, time.monotonic()
        count = min(checks.integer("workers", cores, least=1), max(1, len(missing)))
        if executor is None and count > MAX_PROCESSES:
            raise InvalidInput(f"workers: {count:,} processes, over the limit of {MAX_PROCESSES:,}")
        backlog, self.failed = Backlog(missing, AHEAD * count), None
        try:
            with contextlib.nullcontext(executor) if executor else open_processes(count) as pool:
                self._spread(pool, backlog, done)
        except BrokenProcessPool:
            raise SimulationError(
                "a worker process ended: it was killed, perhaps for its memory, or it cannot "
                "import the main module; finished runs are kept"
            ) from None
        return Effort(backlog.finished, count, time.monotonic() - start, backlog.busy)

    def result(self, run: Run) -> Any:
        """Return the result of a finished run. Raises `KeyError` for an unfinished one."""
        return self._results[run.key]

    def results(self, cell: Mapping[str, Any]) -> list[Any]:
        """Return the results of the finished runs of the parameter set `cell`, in seed order."""
        return [self._results[key] for key in self._list_keys(cell) if key in self._results]

    def _spread(self, executor: Executor, backlog: Backlog, done: Callable[[Run], object]) -> None:
        pending: dict[Future[ChunkReply], list[Run]] = {}
        while True:
            while len(pending) < backlog.slots and (chunk := backlog.take()):
                with defer_interrupt():
                    pending[self._submit(executor, chunk)] = chunk
            if not pending:
                return
            ended, _ = concurrent.futures.wait(
                pending, return_when=concurrent.futures.FIRST_COMPLETED
            )
            kept, failed = list[Run](), list[tuple[Exception, Run | None]]()
            for future in ended:
                chunk = pending.pop(future)
                try:
                    answer = future.result()
                    backlog.settle(chunk, answer)
                    finished = chunk[: len(answer.results)]
                    self._keep(finished, answer.results)
                    kept += finished
                    if answer.error is not None:
                        failed.append((answer.error, chunk[len(finished)]))
                except Exception as error:  # the others that ended are kept first
                    failed.append((error, None))
            if failed:
                cause, self.failed = failed[0]
                raise cause
            for run in kept:
                done(run)

    def _submit(self, executor: Executor, chunk: list[Run]) -> Future[ChunkReply]:
        """Submit a batch of runs to the executor, and return its future.

        If the executor is broken, the error goes into the future instead of being raised. The
        caller can then still store the batches that finished earlier.
        """
        try:
            return executor.submit(work, self._measure, chunk, self._code)
        except BrokenExecutor as error:
            failed = Future[ChunkReply]()
            failed.set_exception(error)
            return failed

    def _keep(self, runs: list[Run], results: list[Any]) -> None:
        pairs = zip(runs, results, strict=True)
        if isinstance(self._results, Store):
            self._results.add_all(
                (run.key, result, {"cell": dict(run.cell), "seed": run.seed})
                for run, result in pairs
            )
        else:
            self._results.update((run.key, result) for run, result in pairs)

    def _list_keys(self, cell: Mapping[str, Any]) -> list[str]:
        """List the storage keys of all runs of the parameter set `cell`, in seed order."""
        if not isinstance(cell, Mapping):
            raise InvalidInput(f"cells: {type(cell).__name__} is no mapping")
        name = [self._measure.__module__, self._measure.__qualname__]
        head = as_json("cells", [*name, dict(cell)]).removesuffix("]")
        texts = (f"{head}, {seed}]".encode() for seed in self._seeds)
        return [hashlib.sha256(self._code.digest + text).hexdigest()[:32] for text in texts]


def check_run_count(count: int) -> None:
    """Raise `InvalidInput` if `count` exceeds `MAX_RUNS`, the most runs of one campaign."""
    if count > MAX_RUNS:
        shown = f"{count:,}" if count < 10**30 else "more than 10³⁰"
        raise InvalidInput(f"the campaign has {shown} runs, over the limit of {MAX_RUNS:,}")


def _list_within_limit[T](name: str, values: Iterable[T]) -> list[T]:
    """Collect a campaign's seeds or parameter sets, `values`, into a list.

    Raises `InvalidInput` if there are more than `MAX_RUNS`, so an endless generator cannot hang the
    caller. Dicts from a generator are copied, because it may modify and yield the same dict again.
    """
    head = itertools.islice(values, MAX_RUNS + 1)
    taken = list(head if isinstance(values, Sized) else map(_copy_dict, head))
    if len(taken) > MAX_RUNS:
        raise InvalidInput(f"{name}: the campaign has more runs than the limit of {MAX_RUNS:,}")
    return taken


def _copy_dict(value: Any) -> Any:
    return copy.deepcopy(value) if isinstance(value, dict) else value
