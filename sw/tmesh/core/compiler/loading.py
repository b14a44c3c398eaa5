"""Lets a short call use the kernels that are loaded, without ever waiting for the compiler.

Compiling a kernel takes as long as hundreds of short calls in NumPy, but a loaded kernel beats
NumPy at any size. So only a long call or a loop loads one. This module imports no compiler.
"""

import collections
import contextvars
from collections.abc import Callable
from typing import Any

#: By kernel and types, the function that keeps the GIL, and the one that releases it.
functions: dict[tuple[Any, ...], list[Callable[..., int]]] = {}

#: More short calls of one kind are taken for a loop. A cached kernel loads in about their time.
FEW_CALLS = 4

_short_calls = collections.Counter[str]()

_may_load = contextvars.ContextVar("may_load", default=True)


class _KernelNotLoaded(BaseException):
    """Ends the block of a `KernelAttempt`. No handler of errors may catch it on its way."""


class KernelAttempt:
    """A ``with`` block that ends silently at its first missing kernel, unless it `may_load`.

    The block returns its result, and the plain version follows it. So the block must change nothing
    that the plain version reads. An attempt is false if it cannot succeed, which saves its imports.
    """

    def __init__(self, *, may_load: bool) -> None:
        self.may_load = may_load

    def __bool__(self) -> bool:
        return self.may_load or bool(functions)

    def __enter__(self) -> None:
        self._token = _may_load.set(self.may_load)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        _may_load.reset(self._token)
        return kind is _KernelNotLoaded


def is_repeated(kind: str) -> bool:
    """Count a short call of some `kind`, and tell whether it should load its kernels."""
    _short_calls[kind] += 1
    return _short_calls[kind] > FEW_CALLS


def stop_unless_loading() -> None:
    """End the present `KernelAttempt`, if it may not load the kernel that it has reached."""
    if not _may_load.get():
        raise _KernelNotLoaded
