"""`tmesh measure jammer`: how far below a jammer each eigensolver still finds a source.

In a *scene*, a line of eight antennas receives a weak source and a jammer. MUSIC (Schmidt 1986)
takes their directions from the eigenvectors of the covariance. The golden models compute these.
"""

import bisect
import functools
from collections.abc import Callable
from typing import Any

import numpy as np
import scipy.linalg

from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh_hw.catalogue import block
from tmesh_hw.ip.word_solver import WordSolver

ANTENNAS = 8
SOURCES = 2
SNAPSHOTS = 200

#: The noise's amplitude at each antenna, relative to the weak source's.
NOISE = 0.1

#: A source is lost if MUSIC misses its direction by more than this many degrees.
TOLERANCE = 1.0

#: The jammer's power over the source's, in dB: the levels to search, and those in the table.
LEVELS = range(10, 74)
SHOWN_LEVELS = 40, 50, 60

#: The directions that MUSIC tries, in degrees.
_GRID = np.linspace(-60, 60, 2401)

#: The formats in the table, by solver.
FORMATS = {"parallel-jacobi": (16, 18, 20), "tensor-jacobi": (8, 12, 16, 20, 24)}

#: Returns the eigenvectors of covariances as columns, by ascending eigenvalue. NaN marks a flag.
type Solver = Callable[[ComplexArray], ComplexArray]


def _steer(degrees: FloatArray) -> ComplexArray:
    """Return the antennas' responses as columns. The antennas are half a wavelength apart."""
    phases = np.arange(ANTENNAS)[:, None] * np.sin(np.radians(degrees))[..., None, :]
    return np.asarray(np.exp(1j * np.pi * phases))


def draw_scenes(seed: int, count: int, level: float) -> tuple[ComplexArray, FloatArray]:
    """Return covariances with a jammer `level` dB above the source, and the source's directions.

    Each covariance is scaled as the data sheets say.
    """
    rng = np.random.default_rng(seed)
    directions = rng.uniform([-30, 10], [-10, 30], (count, SOURCES))
    signals, noise = np.split(
        rng.normal(size=(count, SOURCES + ANTENNAS, SNAPSHOTS, 2)) @ [1, 1j], [SOURCES], axis=1
    )
    received = _steer(directions) @ (signals * [[1], [10 ** (level / 20)]]) + NOISE * noise
    x = received @ received.conj().mT
    traces = np.linalg.trace(x).real[:, None, None]
    return x * 2 ** np.floor(np.log2(1.9 / traces)), directions[:, 0]


def solve_on_block(solver: WordSolver, x: ComplexArray) -> ComplexArray:
    """Run the golden model of `solver` as a `Solver`."""
    words = np.rint(np.stack([x.real, x.imag], -1) * 2**solver.form.f).astype(np.int64)
    spectrum = solver.solve_matrices(words)
    assert spectrum.vectors is not None, "the solver must have eigenvectors"
    is_flagged = (spectrum.saturated | spectrum.unconverged)[:, None, None]
    return np.where(is_flagged, np.nan, spectrum.vectors @ [1, 1j])


def solve_in_float32(x: ComplexArray) -> ComplexArray:
    """Run LAPACK's ``cheevd`` as a `Solver`. NumPy would compute in float64 instead."""
    return np.array([scipy.linalg.eigh(each, driver="evd")[1] for each in x.astype(np.complex64)])


def measure_misses(vectors: ComplexArray, directions: FloatArray) -> FloatArray:
    """Return the degrees from each of the `directions` to the nearer of MUSIC's two peaks."""
    projectors = vectors[..., :-SOURCES] @ vectors[..., :-SOURCES].conj().mT
    responses = _steer(_GRID)
    pairs = (responses.conj()[:, None] * responses).reshape(ANTENNAS**2, -1)
    leaks = (projectors.reshape(len(vectors), -1) @ pairs).real
    inner = leaks[:, 1:-1]
    dips = np.where((inner < leaks[:, :-2]) & (inner <= leaks[:, 2:]), inner, np.inf)
    peaks = _GRID[np.argpartition(dips, SOURCES)[:, :SOURCES] + 1]
    return np.asarray(abs(peaks - directions[:, None]).min(axis=1))


def count_lost(solve: Solver, seed: int, scenes: int, level: float) -> int:
    """Count the scenes whose source `solve` loses, or whose result has a flag."""
    x, directions = draw_scenes(seed, scenes, level)
    vectors = solve(x)
    is_flagged = np.isnan(vectors).any(axis=(1, 2))
    return int(np.sum(is_flagged | (measure_misses(vectors, directions) > TOLERANCE)))


def report(scenes: int, seed: int) -> list[dict[str, Any]]:
    """Print a table of each solver's range and its lost sources. Return a row for each solver.

    The range is the highest level at which no source is lost, as a bisection finds it.
    """
    solvers: dict[str, Solver] = {}
    for family, formats in FORMATS.items():
        for f in formats:
            solver = block(f"{family} n={ANTENNAS} f={f}")
            solvers[f"`{family} f={f}`"] = functools.partial(solve_on_block, solver)
    solvers["LAPACK, float32"] = solve_in_float32
    titles = " | ".join(f"sources lost at {level} dB" for level in SHOWN_LEVELS)
    print(f"| solver | range, dB | {titles} |")
    print("|---" + "|--:" * (1 + len(SHOWN_LEVELS)) + "|")
    rows = []
    for name, solve in solvers.items():
        count = functools.cache(functools.partial(count_lost, solve, seed, scenes))
        highest = LEVELS[0] + bisect.bisect(LEVELS, 0, key=count) - 1
        lost = {level: count(level) for level in SHOWN_LEVELS}
        cells = " | ".join(f"{number:,}" for number in lost.values())
        print(f"| {name} | {highest} | {cells} |", flush=True)
        rows.append({"solver": name, "range_db": highest, "lost": lost})
    return rows
