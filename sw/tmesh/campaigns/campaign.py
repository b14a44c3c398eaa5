"""Cells × seeds on an executor."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import hashlib
import inspect
import marshal
import multiprocessing
import os
import signal
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import BrokenExecutor, Executor, Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from importlib.resources import files
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Any

from tmesh import checks
from tmesh.campaigns.chunks import Answer, Backlog, Measure, Run, as_json, work
from tmesh.campaigns.store import Store
from tmesh.errors import InvalidInput, SimulationError
from tmesh.files import digest_sources

#: Chunks handed to an executor ahead of time, for each of its workers.
AHEAD = 2


@dataclasses.dataclass(frozen=True)
class Effort:
    """The cost of measuring some runs."""

    runs: int
    workers: int
    #: The wall-clock time.
    seconds: float
    #: The time within runs, summed over all workers.
    busy_seconds: float

    @property
    def overhead_seconds(self) -> float:
        """The workers' idle time per run, which includes their start."""
        return (self.workers * self.seconds - self.busy_seconds) / max(1, self.runs)


class Campaign:
    """Runs of `measure`: each of `cells`, mappings of JSON values, with each of `seeds`.

    Equal cells are one. A result in `store` of the same function, cell, seed and code is not
    measured again; without a store, results last as long as the campaign. Raises `InvalidInput`
    for a function that worker processes cannot import, and for cells of anything but JSON values.
    """

    def __init__(
        self,
        measure: Measure,
        cells: Iterable[Mapping[str, Any]],
        seeds: Iterable[int],
        store: Store | None = None,
    ) -> None:
        self._measure, self._code = measure, _code(measure)
        self._seeds = [checks.seed("seeds", one) for one in seeds]
        found = [Run(cell, seed, self._key(cell, seed)) for cell in cells for seed in self._seeds]
        self.runs = list({one.key: one for one in found}.values())
        self._results: Store | dict[str, Any] = {} if store is None else store

    @property
    def missing(self) -> list[Run]:
        """The runs without a result."""
        return [one for one in self.runs if one.key not in self._results]

    def measure(
        self,
        done: Callable[[Run], object] = lambda run: None,
        executor: Executor | None = None,
        workers: int | None = None,
    ) -> Effort:
        """Measure the missing runs; `done` is called with each run once its result is kept.

        executor: by default `workers` processes, one for each core. They end with this call, also
        after Ctrl-C or if `done` or a run raises an exception; the exception of a run names its
        cell and seed. Raises `SimulationError` if a worker process ends.
        """
        cores = len(os.sched_getaffinity(0)) if workers is None else workers
        missing, start = self.missing, time.monotonic()
        count = min(checks.integer("workers", cores, least=1), max(1, len(missing)))
        backlog = Backlog(missing, AHEAD * count)
        try:
            with contextlib.nullcontext(executor) if executor else _processes(count) as pool:
                self._spread(pool, backlog, done)
        except BrokenProcessPool:
            raise SimulationError(
                "a worker process ended: it was killed, perhaps for its memory, or it cannot "
                "import the main module; finished runs are kept"
            ) from None
        return Effort(backlog.finished, count, time.monotonic() - start, backlog.busy)

    def result(self, run: Run) -> Any:
        """The result of a finished run."""
        return self._results[run.key]

    def results(self, cell: Mapping[str, Any]) -> list[Any]:
        """The results of a cell in the order of the seeds, of those runs that have one."""
        keys = dict.fromkeys(self._key(cell, seed) for seed in self._seeds)
        return [self._results[key] for key in keys if key in self._results]

    def _spread(self, executor: Executor, backlog: Backlog, done: Callable[[Run], object]) -> None:
        pending: dict[Future[Answer], list[Run]] = {}
        while True:
            while len(pending) < backlog.slots and (chunk := backlog.take()):
                with _no_interrupt():
                    pending[self._submit(executor, chunk)] = chunk
            if not pending:
                return
            ended, _ = concurrent.futures.wait(
                pending, return_when=concurrent.futures.FIRST_COMPLETED
            )
            kept, failed = list[Run](), list[Exception]()
            for future in ended:
                chunk = pending.pop(future)
                try:
                    answer = future.result()
                    backlog.settle(chunk, answer)
                    for run, result in zip(chunk, answer.results, strict=False):
                        self._keep(run, result)
                        kept.append(run)
                    if answer.error is not None:
                        failed.append(answer.error)
                except Exception as error:  # the others that ended are kept first
                    failed.append(error)
            if failed:
                raise failed[0]
            for run in kept:
                done(run)

    def _submit(self, executor: Executor, chunk: list[Run]) -> Future[Answer]:
        """Hand a chunk to a worker. The error of a broken executor waits in the future, so that
        chunks which ended before it are kept."""
        try:
            return executor.submit(work, self._measure, chunk)
        except BrokenExecutor as error:
            failed = Future[Answer]()
            failed.set_exception(error)
            return failed

    def _keep(self, run: Run, result: object) -> None:
        if isinstance(self._results, Store):
            self._results.add(run.key, result, {"cell": dict(run.cell), "seed": run.seed})
        else:
            self._results[run.key] = result

    def _key(self, cell: Mapping[str, Any], seed: int) -> str:
        if not isinstance(cell, Mapping):
            raise InvalidInput(f"cells: {type(cell).__name__} is no mapping")
        name = [self._measure.__module__, self._measure.__qualname__]
        text = as_json("cells", [*name, dict(cell), seed])
        return hashlib.sha256(self._code + text.encode()).hexdigest()[:32]


def _code(measure: Measure) -> bytes:
    """A digest of T-MESH's sources and of the file that defines the function, in an interactive
    session of the function alone."""
    if not inspect.isfunction(measure) or "<" in measure.__qualname__:
        raise InvalidInput(f"measure: {measure!r} is no function of a module")
    code = inspect.unwrap(measure).__code__
    digest, file = hashlib.sha256(sources_digest()), Path(code.co_filename)
    digest.update(file.read_bytes() if file.is_file() else marshal.dumps(code))
    return digest.digest()


@functools.cache
def sources_digest() -> bytes:
    """A digest of T-MESH's sources, 32 bytes. Other sources may give other results."""
    digest = hashlib.sha256()
    digest_sources(digest, Path(str(files("tmesh"))))
    return digest.digest()


@contextlib.contextmanager
def _processes(workers: int) -> Iterator[Executor]:
    """A pool of processes that end with this context, however that ends."""
    context = multiprocessing.get_context("spawn")
    ends, here = context.Pipe(duplex=False)
    pool = ProcessPoolExecutor(workers, context, _begin, (ends,))
    try:
        yield pool
    except BaseException:  # a run may take minutes, and nothing will use its result
        here.close()
        raise
    finally:
        pool.shutdown(cancel_futures=True)
        here.close()
        ends.close()


@contextlib.contextmanager
def _no_interrupt() -> Iterator[None]:
    """Processes that start here do not get Ctrl-C; this one gets it a moment later."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _begin(ends: Connection) -> None:
    """In a worker: leave Ctrl-C to the parent. Its end of the pipe closes when it wants no more
    results, and when it is killed."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})

    def end() -> None:
        wait([ends])
        os._exit(1)

    threading.Thread(target=end, daemon=True).start()
