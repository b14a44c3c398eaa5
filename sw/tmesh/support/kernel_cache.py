"""The cache of compiled kernels on disk. Unlike Numba's own, it also serves a read-only folder."""

import contextlib
import hashlib
import inspect
from collections.abc import Callable, Iterator
from pathlib import Path
from types import CodeType
from typing import Any

import numba
import numpy as np
from numba.core import caching

from tmesh.support.errors import FileError
from tmesh.support.extensions import TRUNK
from tmesh.support.locks import hold_lock
from tmesh.support.machine_code import locate_kernels, report_failure
from tmesh.support.progress import report_compilation

#: The most seconds to wait for another process that compiles a kernel.
PATIENCE = 120.0


def attach_cache(kernel: Any, function: Callable[..., Any]) -> None:
    """Let Numba's `kernel` of `function` load and store its machine code.

    If several processes miss it together, one compiles it, and the others then load it.
    """
    try:
        cache = kernel._cache = _KernelCache(function)
    except (FileError, OSError) as error:
        report_failure(str(error))
        return
    load_or_compile = kernel.compile

    def compile_and_unlock(signature: Any) -> Any:
        with cache.locks:
            return load_or_compile(signature)

    kernel.compile = compile_and_unlock


def _locate_kernels() -> Path:
    settings: Any = numba.config
    return Path(settings.CACHE_DIR or locate_kernels())


class _KernelLocator(caching.UserProvidedCacheLocator):
    """Names a kernel's folder, without testing whether it can be written."""

    @classmethod
    def from_function(cls, function: Callable[..., Any], file: str) -> "_KernelLocator":
        locator, folder = cls(function, file), _locate_kernels() / _hash_dependencies(function)
        locator._cache_path = str(folder / cls.get_suitable_cache_subpath(file))
        return locator

    def get_source_stamp(self) -> bytes:
        """Hash the source. Older versions of Numba take its time, which an image may change."""
        return hashlib.sha256(Path(self._py_file).read_bytes()).digest()


class _KernelFiles(caching.CompileResultCacheImpl):
    _locator_classes = [_KernelLocator]  # noqa: RUF012


class _KernelCache(caching.FunctionCache):
    """Turns each trouble with a file into a miss. A damaged pickle can raise any exception."""

    _impl_class = _KernelFiles

    def __init__(self, function: Callable[..., Any]) -> None:
        super().__init__(function)
        self.locks = contextlib.ExitStack()  #: held from a miss until the code is stored

    def load_overload(self, signature: Any, context: Any) -> Any:
        if (code := self._load(signature, context)) is not None:
            return code
        report_compilation()
        with contextlib.suppress(OSError, ImportError):  # without a lock, each process compiles
            path = Path(self.cache_path, f"{self._impl.filename_base}.lock")
            path.parent.mkdir(parents=True, exist_ok=True)
            self.locks.enter_context(hold_lock(path, PATIENCE))
        return self._load(signature, context)

    def _load(self, signature: Any, context: Any) -> Any:
        try:
            return super().load_overload(signature, context)
        except Exception:
            with contextlib.suppress(OSError):
                self.flush()
            return None

    def save_overload(self, signature: Any, code: Any) -> None:
        try:
            super().save_overload(signature, code)
        except Exception as error:
            report_failure(f"{_locate_kernels()}: {getattr(error, 'strerror', error)}")


def _hash_dependencies(function: Callable[..., Any]) -> str:
    """Hash the constants that `function` and its helpers read, and their source files.

    Numba builds all of these into the machine code, but notices a change only in the file of
    `function` itself, and then renews its index before the code. After an update, it would run
    stale code and might give other bits.
    """
    digest, functions = hashlib.sha256(), [function]
    for caller in functions:
        for value in _list_globals(caller):
            if isinstance(value, np.ndarray | np.generic):
                digest.update(value.tobytes())
            elif isinstance(value, int | float | tuple):
                digest.update(f"{value!r},".encode())
            elif inspect.isfunction(value) and value not in functions:
                functions.append(value)
    for file in dict.fromkeys(each.__code__.co_filename for each in functions):
        digest.update(Path(file).read_bytes())
    return digest.hexdigest()[:16]


def _list_globals(function: Callable[..., Any]) -> Iterator[object]:
    """Yield what `function` wraps, its tuples' fields, its globals, and those of its modules."""
    yield getattr(function, "__wrapped__", None)
    yield from (getattr(kind, "_fields", None) for kind in function.__annotations__.values())
    names = list(_list_names(function.__code__))
    packages = function.__module__.partition(".")[0], *TRUNK
    for value in map(function.__globals__.get, names):
        if inspect.ismodule(value) and value.__name__.partition(".")[0] in packages:
            yield from map(vars(value).get, names)
        yield value


def _list_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in filter(inspect.iscode, code.co_consts):
        yield from _list_names(inner)
