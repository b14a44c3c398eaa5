"""Lazy compilation by Numba, with a cache on disk. Importing a compiled function writes nothing."""

import contextlib
import copy
import functools
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, cast

import numpy as np

#: With NumPy's error model, a division by zero gives infinity or 0 and needs no branch.
_OPTIONS: dict[str, Any] = {"error_model": "numpy", "no_cfunc_wrapper": True}

#: Without Numba's runtime, a helper cannot allocate, and passing an array costs no reference count.
_HELPER_OPTIONS = _OPTIONS | {"forceinline": True, "_nrt": False}

#: A call with a larger array is never interpreted, since it alone could take seconds.
_MAX_INTERPRETED_SIZE = 1 << 16

#: The processor seconds that this process may still interpret. Loading Numba takes about as long.
_patience = 1.0

#: It gets so many more if the cache has no kernels, since compiling takes far longer.
_cold_patience = 4.0

#: Whether a `compiled_reader` that is not loaded yet must spare its caller the wait.
_defers_readers = False

_lock = threading.RLock()

#: What kernels may call, until Numba knows it: the object of each name, its code, and its options.
_new_callees: list[tuple[Callable[..., Any], Callable[..., Any], Any]] = []


def inlined[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Let `compiled` functions call `function` too. It must not allocate arrays."""
    _new_callees.append((function, function, _HELPER_OPTIONS))
    return function


def subroutine[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a helper like `inlined`, if it is too long to copy into each of its callers."""
    _new_callees.append((function, function, _HELPER_OPTIONS | {"forceinline": False}))
    return function


def stop_interpreting() -> None:
    """Make each kernel run as machine code from now on, as a server or a benchmark needs."""
    global _patience
    _patience = 0.0


def compiled_when_hot[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a kernel like `compiled`, but run it as plain Python until Numba pays.

    All such kernels switch together: after a second, or five with an empty cache; at a large array;
    or once another kernel has loaded Numba. `function` must give equal bits both ways. It must
    allocate no array, and call only `inlined` functions and `subroutine`s.
    """
    kernel = compiled(function, allocates=False)

    @functools.wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        if _patience <= 0 or _measure_largest(arguments) > _MAX_INTERPRETED_SIZE:
            return kernel(*arguments, **named)
        start = time.thread_time()
        with np.errstate(all="ignore"):
            result: Any = function(*arguments, **named)
        spent = time.thread_time() - start
        _spend_patience(spent)
        return cast(R, result.item() if isinstance(result, np.generic) else result)

    return call


def defer_readers() -> None:
    """Let no `compiled_reader` wait for Numba from now on, as an event loop needs."""
    global _defers_readers
    _defers_readers = True


def compiled_reader[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a kernel like `compiled`, if a node's event loop reads messages with it.

    After `defer_readers`, the first call loads the machine code in another thread, and `function`
    runs as plain Python meanwhile. It must give equal results both ways, for any message.
    """
    kernel = compiled(function)
    is_loaded = False
    is_loading = False

    def run_kernel(*arguments: P.args, **named: P.kwargs) -> R:
        nonlocal is_loaded
        result = kernel(*arguments, **named)
        is_loaded = True
        return result

    @functools.wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        nonlocal is_loading
        if is_loaded or not _defers_readers:
            return run_kernel(*arguments, **named)
        if not is_loading:
            is_loading = True
            copies = copy.deepcopy(arguments)  # a kernel writes into its arrays
            threading.Thread(target=run_kernel, args=copies, kwargs=copy.deepcopy(named)).start()
        with np.errstate(all="ignore"):
            return function(*arguments, **named)

    return call


def _spend_patience(seconds: float) -> None:
    global _patience, _cold_patience
    was_patient = _patience > 0
    _patience -= seconds
    if was_patient and _patience <= 0:
        from tmesh.support.machine_code import has_cached_kernels

        _patience += 0 if has_cached_kernels() else _cold_patience
        _cold_patience = 0.0


def _measure_largest(operand: object) -> int:
    if isinstance(operand, tuple):
        return max(map(_measure_largest, operand), default=0)
    return getattr(operand, "size", 0)


def compiled_without_gil[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    """Decorate a long kernel like `compiled`, and let other threads run during its calls.

    A short kernel should keep the GIL, since a busy thread takes up to 5 ms to hand it back.
    """
    return compiled(function, nogil=True)


def compiled[**P, R](
    function: Callable[P, R], *, nogil: bool = False, allocates: bool = True
) -> Callable[P, R]:
    """Decorate `function` so that Numba compiles it at its first call, and caches the code.

    Numba's own ``njit(cache=True)`` makes the import of a module fail if no cache folder is
    writable. This decorator instead waits for the first call, and caches in
    `tmesh.support.kernel_cache`. Importing Numba takes a second, so that waits too.

    One kernel may call another. Each call from Python costs some microseconds instead.
    """
    target: Callable[..., R]

    @functools.cache
    def build_kernel() -> Any:
        import numba

        from tmesh.support.kernel_cache import attach_cache
        from tmesh.support.kernel_compiler import KernelCompiler

        stop_interpreting()
        settings: dict[str, Any] = _OPTIONS | {"nogil": nogil, "_nrt": allocates}
        while _new_callees:
            named, code, options = _new_callees.pop()
            numba.extending.overload(named, options, strict=False)(_offer(code))
        with _ignore_settings(numba.config):
            kernel: Any = numba.njit(pipeline_class=KernelCompiler, **settings)(function)
            attach_cache(kernel, function)
        kernel.compile = _ignore_settings(numba.config)(kernel.compile)
        return kernel

    def call_first(*arguments: Any, **named: Any) -> R:
        nonlocal target
        # Threads miss a `functools.cache` together, and each would compile a kernel of its own.
        with _lock:
            target = build_kernel()
        return target(*arguments, **named)

    target = call_first

    @functools.wraps(function)
    def call(*arguments: P.args, **named: P.kwargs) -> R:
        return target(*arguments, **named) if named else target(*arguments)

    _new_callees.append((call, function, _OPTIONS))
    return call


@contextlib.contextmanager
def _ignore_settings(config: Any) -> Iterator[None]:
    """Suspend two settings of Numba that are meant for a user's own functions.

    Kernels on records do not run as plain Python, and another locator would miss the filled cache.
    """
    with _lock:
        before = config.DISABLE_JIT, config.CACHE_LOCATOR_CLASSES
        config.DISABLE_JIT, config.CACHE_LOCATOR_CLASSES = False, ""
        try:
            yield
        finally:
            config.DISABLE_JIT, config.CACHE_LOCATOR_CLASSES = before


def _offer(code: Callable[..., Any]) -> Callable[..., Any]:
    """Return the function by which Numba learns that `code` serves for operands of any type."""
    return lambda *_, **__: code
