"""Lets the threads that share a core take turns, call by call, until it is closed."""

import functools
import inspect
import os
import threading
import weakref
from collections.abc import Callable
from typing import Any, NoReturn

from tmesh.support.errors import InvalidInput

#: The lock of each core, by its `id`. As an attribute, a lock would prevent copies and pickles.
_locks: dict[int, threading.RLock] = {}

if hasattr(os, "register_at_fork"):  # a lock's holder does not exist in the child
    os.register_at_fork(after_in_child=_locks.clear)


def take_turns[T: type](cls: T) -> T:
    """Make the public methods of `cls` hold a core's lock, and refuse once that core is closed.

    The core is the instance's attribute `core` if it has one, and else the instance itself.
    """
    for name, member in list(vars(cls).items()):
        is_public = inspect.isfunction(member) and not name.startswith("_")
        if is_public and not hasattr(member, "locks_by_itself"):
            setattr(cls, name, _guard_method(member))
    return cls


def locks_by_itself[Method: Callable[..., Any]](method: Method) -> Method:
    """Spare a `method` the wrapper of `take_turns`, which would take a third of a short call."""
    vars(method)["locks_by_itself"] = True
    return method


def find_lock(core: object) -> threading.RLock:
    """Return the lock of a `core`."""
    if not (lock := _locks.get(id(core))):
        weakref.finalize(core, _locks.pop, id(core), None)
        lock = _locks.setdefault(id(core), threading.RLock())
    return lock


def refuse_closed() -> NoReturn:
    """Raise the error of a core that is closed."""
    raise InvalidInput("this core is closed")


def _guard_method(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(self: object, *arguments: Any, **named: Any) -> Any:
        core: Any = getattr(self, "core", self)
        with find_lock(core):
            if core.is_closed and method.__name__ != "close":
                refuse_closed()
            return method(self, *arguments, **named)

    return call
