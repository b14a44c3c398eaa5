"""Lazy compilation by Numba, with a cache on disk. Importing a compiled function writes nothing."""

import functools
import hashlib
import inspect
import threading
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from types import CodeType
from typing import Any, ParamSpec, TypeVar

from tmesh.support.errors import FileError
from tmesh.support.files import cache_folder

P = ParamSpec("P")
R = TypeVar("R")

#: With NumPy's error model, a division by zero gives infinity or 0 and needs no branch.
_OPTIONS: dict[str, Any] = {"error_model": "numpy", "no_cfunc_wrapper": True}

#: Without Numba's runtime, a helper cannot allocate, and passing an array costs no reference count.
_HELPER_OPTIONS = _OPTIONS | {"forceinline": True, "_nrt": False}

_lock = threading.Lock()

#: The functions that `inlined` has marked, until Numba knows them.
_new_helpers: list[Callable[..., Any]] = []


def inlined(function: Callable[P, R]) -> Callable[P, R]:
    """Let `compiled` functions call `function` too. It must not allocate arrays."""
    _new_helpers.append(function)
    return function


def compiled_without_gil(function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a long kernel like `compiled`, and let other threads run during its calls.

    A short kernel should keep the GIL, since a busy thread takes up to 5 ms to hand it back.
    """
    return compiled(function, nogil=True)


def compiled(function: Callable[P, R], *, nogil: bool = False) -> Callable[P, R]:
    """Decorate `function` so that Numba compiles it at its first call, and caches the code.

    Numba's own ``njit(cache=True)`` makes the import of a module fail if no cache folder is
    writable. This decorator instead waits for the first call, and caches in
    `tmesh.support.files.cache_folder`. If that folder is missing or full, it compiles without
    caching, and it replaces damaged files. Importing Numba takes a second, so that waits too.
    """

    @functools.cache
    def kept() -> Callable[..., R]:
        import numba

        # Numba reads the folder of its cache from a global setting, which other packages use too.
        settings: Any = numba.config
        with _lock:
            while _new_helpers:
                numba.extending.register_jitable(**_HELPER_OPTIONS)(_new_helpers.pop())
            before = settings.CACHE_DIR
            try:
                folder = Path(before or cache_folder() / "numba")
                settings.CACHE_DIR = str(folder / _hash_dependencies(function))
                return numba.njit(cache=True, nogil=nogil, **_OPTIONS)(function)
            except (FileError, RuntimeError):
                return plain()
            finally:
                settings.CACHE_DIR = before

    @functools.cache
    def plain() -> Callable[..., R]:
        import numba

        return numba.njit(nogil=nogil, **_OPTIONS)(function)

    @functools.wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        try:
            return kept()(*arguments, **named)
        except OSError:  # nothing compiled does input or output, so this is the cache
            return plain()(*arguments, **named)
        except Exception as error:
            if not _is_from_cache(error):
                raise
        try:
            kept().recompile()  # type: ignore[attr-defined]  # this empties the cache's index
            return kept()(*arguments, **named)
        except OSError:
            return plain()(*arguments, **named)

    return call


def _is_from_cache(error: Exception) -> bool:
    """Tell whether Numba raised `error` on reading a file, which a power cut may have damaged."""
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_globals.get("__name__") == "numba.core.caching" for frame, _ in frames)


def _hash_dependencies(function: Callable[..., Any]) -> str:
    """Hash the constants that `function` and its helpers read, and the helpers' source files.

    Numba builds all of these into the machine code, but notices a change only in the file of
    `function` itself. After an update, it would run stale code and might give other bits.
    """
    import numpy as np

    digest, functions = hashlib.sha256(), [function]
    for caller in functions:
        for value in _list_globals(caller):
            if isinstance(value, np.ndarray | np.generic):
                digest.update(value.tobytes())
            elif isinstance(value, int | float | tuple):
                digest.update(f"{value!r},".encode())
            elif inspect.isfunction(value) and value not in functions:
                functions.append(value)
    files = dict.fromkeys(helper.__code__.co_filename for helper in functions)
    for file in list(files)[1:]:
        digest.update(Path(file).read_bytes())
    return digest.hexdigest()[:16]


def _list_globals(function: Callable[..., Any]) -> Iterator[object]:
    """Yield the globals that `function` names, and those of its own package's modules."""
    names, package = list(_list_names(function.__code__)), function.__module__.partition(".")[0]
    for value in map(function.__globals__.get, names):
        if inspect.ismodule(value) and value.__name__.partition(".")[0] == package:
            yield from map(vars(value).get, names)
        yield value


def _list_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in filter(inspect.iscode, code.co_consts):
        yield from _list_names(inner)
