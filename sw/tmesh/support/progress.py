"""Lets a command hear which stage a long computation has reached, however deep that lies."""

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar

#: Takes the name of a stage, and the rough share of the work that precedes it.
Listener = Callable[[str, float], None]

_listener: ContextVar[Listener | None] = ContextVar("listener", default=None)

#: Called at the next compilation in any thread, and then forgotten.
_notices: list[Callable[[], None]] = []


def report_compilation() -> None:
    """Say that the cache lacks a kernel, if a command waits to hear that."""
    with contextlib.suppress(IndexError):
        _notices.pop()()


@contextlib.contextmanager
def announce_compilation(notice: Callable[[], None]) -> Iterator[None]:
    """Call `notice` when Numba compiles its first kernel within the `with` block."""
    _notices[:] = [notice]
    try:
        yield
    finally:
        _notices.clear()


def report_stage(name: str, share: float) -> None:
    """Tell this thread's listener, if there is one."""
    if listener := _listener.get():
        listener(name, share)


@contextlib.contextmanager
def follow_stages(listener: Listener) -> Iterator[None]:
    """Pass each stage that is reported within the `with` block to `listener`."""
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)
