"""The part `latency` of `tmesh measure speedup`: LAPACK's time for one 8×8 spectrum."""

import statistics
import time
import timeit
from functools import partial

import numpy as np
from scipy.linalg import lapack

from tmesh.support.errors import SimulationError
from tmesh_lab.experiments.workloads import AGREEMENT, draw_density_matrices

SIZE = 8

#: LAPACK's drivers for a Hermitian eigenproblem, and the type of their numbers.
_DRIVERS = {
    f"{letter}{method}": dtype
    for letter, dtype in (("c", np.complex64), ("z", np.complex128))
    for method in ("heev", "heevd", "heevr")
}

#: One timing is the mean of so many calls on one matrix, and the fastest of five timings counts.
_CALLS = 50


def time_drivers(seed: int, matrices: int = 100) -> dict[str, float]:
    """Return each driver's median microseconds for a density matrix, with its eigenvectors.

    The times include SciPy's thin wrapper. Raises `SimulationError` for a wrong result.
    """
    drawn = draw_density_matrices(matrices, seed, SIZE)
    times = {}
    for name, dtype in _DRIVERS.items():
        seconds = []
        for x in drawn:
            solve = partial(getattr(lapack, name), np.asfortranarray(x, dtype))
            values, vectors, *_ = solve()
            if not abs(vectors * values @ vectors.conj().T - x).max() <= AGREEMENT:
                raise SimulationError(f"{name} has not solved a matrix")
            timings = timeit.repeat(solve, timer=time.thread_time, repeat=5, number=_CALLS)
            seconds.append(min(timings) / _CALLS)
        times[name] = 1e6 * statistics.median(seconds)
    return times
