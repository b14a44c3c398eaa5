"""Lets a command hear which stage a long computation has reached, however deep that lies."""

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar

#: Takes the name of a stage, and the rough share of the work that precedes it.
Listener = Callable[[str, float], None]

_listener: ContextVar[Listener | None] = ContextVar("listener", default=None)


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
