"""Worker processes on this machine, which end with their parent."""

import contextlib
import multiprocessing
import os
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import Executor, ProcessPoolExecutor
from multiprocessing.connection import Connection, wait

#: The most worker processes. Each needs over 100 MB.
MAX_PROCESSES = 1024


@contextlib.contextmanager
def open_processes(workers: int) -> Iterator[Executor]:
    """Start a pool of worker processes for a `with` block. They stop even if the block fails."""
    context = multiprocessing.get_context("spawn")
    ends, here = context.Pipe(duplex=False)
    pool = ProcessPoolExecutor(workers, context, _start_worker, (ends,))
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
def defer_interrupt() -> Iterator[None]:
    """Postpone Ctrl-C until the `with` block ends.

    Child processes started in the block inherit the blocked signal, so Ctrl-C cannot kill them
    while they start.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _start_worker(ends: Connection) -> None:
    """Set up a worker process to ignore Ctrl-C, and to exit when its parent does.

    `ends` is a pipe from the parent. The worker exits once the parent closes that pipe or dies.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})

    def end() -> None:
        wait([ends])
        os._exit(1)

    threading.Thread(target=end, daemon=True).start()
