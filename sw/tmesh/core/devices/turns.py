"""Lets the threads that share a device take turns, call by call."""

import functools
import inspect
import os
import threading
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T", bound=type)

#: The lock of each device, by its `id`. As an attribute, a lock would prevent copies and pickles.
_locks: dict[int, threading.RLock] = {}

if hasattr(os, "register_at_fork"):  # a lock's holder does not exist in the child
    os.register_at_fork(after_in_child=_locks.clear)


def take_turns(cls: T) -> T:
    """Make the public methods that `cls` defines hold the device's lock, except mere questions."""
    for name, member in list(vars(cls).items()):
        if inspect.isfunction(member) and not name.startswith(("_", "has_", "find_")):
            setattr(cls, name, _guard_method(member))
    return cls


def _guard_method(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(self: object, *arguments: Any, **named: Any) -> Any:
        with _locks.get(id(self)) or _create_lock(self):
            return method(self, *arguments, **named)

    return call


def _create_lock(device: object) -> threading.RLock:
    weakref.finalize(device, _locks.pop, id(device), None)
    return _locks.setdefault(id(device), threading.RLock())
