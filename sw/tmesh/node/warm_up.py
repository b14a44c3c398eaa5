"""Compiles the fusion before a node starts, so that its first decision is as quick as the rest."""

import asyncio
import contextlib
import fcntl
import functools
import logging
import time
from collections.abc import Iterator

from tmesh.consensus.genesis import SectionRules
from tmesh.core.config import CoreConfig
from tmesh.core.devices import Device, open_device
from tmesh.fusion.section import warm_up
from tmesh.support.errors import FileError
from tmesh.support.files import cache_folder

log = logging.getLogger("tmesh.node")

#: The most seconds that a node waits for another's compilation, and those between its checks.
PATIENCE, POLL = 120.0, 0.05


def open_model(rules: SectionRules) -> Device:
    """Open the device `model` with the format and the arithmetic of a swarm."""
    return open_device("model", CoreConfig(f=rules.f).with_arithmetic(rules.arithmetic))


async def compile_fusion(rules: SectionRules) -> None:
    """Compile each kind's fusion in a worker thread, or load it from the cache on disk.

    That happens once in a process.
    """
    config = open_model(rules).config
    await asyncio.get_running_loop().run_in_executor(None, _compile, config)


@functools.cache
def _compile(config: CoreConfig) -> None:
    log.info("loading the compiled fusion; a machine's first start compiles it")
    with _let_one_lead():
        warm_up(open_device("model", config))


@contextlib.contextmanager
def _let_one_lead() -> Iterator[None]:
    """Let one process fill the cache, while nodes that start with it wait and then just load."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(FileError, OSError):  # without a cache, each node compiles
            lock = stack.enter_context((cache_folder() / "compile.lock").open("a"))
            if not _try_lock(lock.fileno(), fcntl.LOCK_EX):
                deadline = time.monotonic() + PATIENCE
                while not _try_lock(lock.fileno(), fcntl.LOCK_SH) and time.monotonic() < deadline:
                    time.sleep(POLL)
        yield


def _try_lock(descriptor: int, mode: int) -> bool:
    try:
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
