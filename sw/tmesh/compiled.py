"""Lazy compilation by Numba, with a cache on disk. Importing a compiled function writes nothing."""

import functools
import threading
from collections.abc import Callable
from typing import Any, ParamSpec, TypeVar

from tmesh.errors import FileError
from tmesh.files import cache_folder

P = ParamSpec("P")
R = TypeVar("R")

_lock = threading.Lock()


def compiled(function: Callable[P, R]) -> Callable[P, R]:
    """Decorate `function` so that Numba compiles it at its first call, and caches the code.

    Numba's own ``njit(cache=True)`` makes the import of a module fail if no cache folder is
    writable. This decorator instead waits for the first call, and caches in
    `tmesh.files.cache_folder`. If that folder is missing or full, it compiles without caching.
    Importing Numba takes a second, so that is also put off until the first call.
    """

    @functools.cache
    def kept() -> Callable[..., R]:
        import numba

        # Numba reads the folder of its cache from a global setting, which other packages use too.
        settings: Any = numba.config
        with _lock:
            before = settings.CACHE_DIR
            try:
                settings.CACHE_DIR = before or str(cache_folder() / "numba")
                return numba.njit(cache=True)(function)
            except (FileError, RuntimeError):
                return plain()
            finally:
                settings.CACHE_DIR = before

    @functools.cache
    def plain() -> Callable[..., R]:
        import numba

        return numba.njit()(function)

    @functools.wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        try:
            return kept()(*arguments, **named)
        except OSError:  # nothing compiled does input or output, so this is the cache
            return plain()(*arguments, **named)

    return call
