"""Runs a campaign on a Dask cluster, and reports cluster failures separately from failed runs."""

import contextlib
import logging
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future
from typing import Any

from tmesh.support.errors import InvalidInput, LinkError, SimulationError, ToolError
from tmesh.support.extras import suggest_install

#: Seconds that a scheduler gets to accept the connection.
CONNECT_SECONDS = 10.0

#: Seconds between two checks of the scheduler and its workers.
CHECK_SECONDS = 2.0

_KEPT = "finished runs are kept, and the same command continues"


@contextlib.contextmanager
def open_cluster(address: str, warn: Callable[[str], object]) -> Iterator[tuple[Executor, int]]:
    """Connect to a Dask scheduler, and yield an executor and the cluster's number of threads.

    `warn` is called with a message when the last worker leaves; the campaign then waits for new
    ones. Raises `LinkError` if the scheduler is unreachable or has no workers.
    """
    if ":" not in address:
        raise InvalidInput(
            f"workers: {address!r} is no number of processes, and no tcp://HOST:PORT"
        )
    try:
        from distributed import Client
    except ImportError as error:
        raise ToolError(f"workers: Dask is missing: {suggest_install('cluster')}") from error
    with _silence_dask():
        try:
            client: Any = Client(address, timeout=CONNECT_SECONDS)  # type: ignore[no-untyped-call]
        except (OSError, ValueError) as error:
            raise LinkError(f"workers: {address}: {error}") from None
        with client, _Cluster(client, address, warn) as cluster:
            if not (threads := cluster.count_threads()):
                raise LinkError(f"workers: {address}: the scheduler has no workers")
            yield cluster, threads


class _Cluster(Executor):
    """An executor that sends a campaign's tasks to a Dask cluster.

    A task returns its errors as values, so any exception from Dask is reported as a failure of the
    cluster.
    """

    def __init__(self, client: Any, address: str, warn: Callable[[str], object]) -> None:
        self._client, self._address, self._warn = client, address, warn
        self._executor = client.get_executor(pure=False)
        self._closed = threading.Event()
        threading.Thread(target=self._watch_workers, daemon=True).start()

    def count_threads(self) -> int:
        """Count the threads of all workers. Raises `LinkError` if the scheduler is gone."""
        try:
            return sum(self._client.nthreads().values())
        except Exception:
            raise self._describe_loss() from None

    def submit(self, call: Callable[..., Any], /, *arguments: Any, **named: Any) -> Future[Any]:
        outcome = Future[Any]()

        def settle(task: Future[Any]) -> None:
            if task.cancelled():  # Dask cancels all tasks of a client that loses its scheduler
                outcome.set_exception(self._describe_loss())
            elif (error := task.exception()) is not None:
                outcome.set_exception(self._explain(error))
            else:
                outcome.set_result(task.result())

        try:
            self._executor.submit(call, *arguments, **named).add_done_callback(settle)
        except Exception as error:
            outcome.set_exception(self._explain(error))
        return outcome

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._closed.set()  # closing the client cancels its tasks

    def _explain(self, error: BaseException) -> Exception:
        from distributed import KilledWorker

        if self._client.status != "running":
            return self._describe_loss()
        if isinstance(error, KilledWorker):
            return SimulationError(
                f"workers: one run ended several workers, perhaps by its memory; {_KEPT}"
            )
        return SimulationError(
            f"workers: {self._address}: the scheduler and all workers need the same T-MESH as this "
            f"machine; a task failed with {type(error).__name__}: {error}"
        )

    def _describe_loss(self) -> LinkError:
        return LinkError(f"workers: {self._address}: the scheduler was lost or restarted; {_KEPT}")

    def _watch_workers(self) -> None:
        before = 0
        while not self._closed.wait(CHECK_SECONDS):
            with contextlib.suppress(LinkError):
                threads = self.count_threads()
                if before and not threads:
                    self._warn(f"{self._address}: all workers have left; waiting for new ones")
                before = threads


@contextlib.contextmanager
def _silence_dask() -> Iterator[None]:
    """Keep Dask's tracebacks of a lost connection off standard error."""
    logger = logging.getLogger("distributed")
    level = logger.level
    logger.setLevel(logging.CRITICAL + 1)
    try:
        yield
    finally:
        logger.setLevel(level)
