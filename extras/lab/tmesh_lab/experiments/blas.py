"""Fair conditions for peers that use BLAS: one thread, and the best kernels for the processor."""

import ctypes
import importlib
import multiprocessing
import os
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from typing import Any
from unittest import mock

import numpy as np

#: These variables force OpenBLAS onto slow kernels.
_BRAKES = "OPENBLAS_CORETYPE", "OPENBLAS_L2_SIZE"

_THREADS = "OPENBLAS_NUM_THREADS", "QULACS_NUM_THREADS", "TMESH_THREADS"


def call_with_best_blas[T](function: Callable[..., T], *arguments: Any) -> T:
    """Call `function` in a new process, since OpenBLAS reads its settings only once."""
    free = {name: value for name, value in os.environ.items() if name not in _BRAKES}
    with (
        mock.patch.dict(os.environ, free, clear=True, **dict.fromkeys(_THREADS, "1")),
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
    ):
        return pool.submit(function, *arguments).result()


def keep_large_blocks() -> None:
    """Make glibc keep freed blocks. It would otherwise fault in NumPy's temporaries anew."""
    np.empty(30 << 20, dtype=np.uint8)


def name_blas() -> str:
    """Name the OpenBLAS of NumPy's wheel, with the kernels that it has chosen."""
    library = ctypes.CDLL(importlib.import_module("numpy._core._multiarray_umath").__file__)
    if not hasattr(library, "scipy_openblas_get_config64_"):
        return "the system's BLAS"
    describe = library.scipy_openblas_get_config64_
    describe.restype = ctypes.c_char_p
    return " ".join(describe().decode().split())
