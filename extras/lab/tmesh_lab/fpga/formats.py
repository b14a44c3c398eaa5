"""`tmesh measure area --formats`: the cells, latency and errors of the step in each format."""

from typing import Any

import numpy as np
from scipy.stats import unitary_group

from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor.golden import fixed
from tmesh_hw.export import convert
from tmesh_hw.tensor import TensorStep
from tmesh_hw.vendor import Portable
from tmesh_lab.fpga.area import count_cells, count_resources

#: The fraction bits of the table's rows.
FRACTIONS = 10, 12, 14, 16, 17, 20, 24

#: The random steps of which the largest error is taken.
SINGLE_STEPS = 10_000

#: A weak partial swap in radians, how often it is applied, and to how many random pairs.
WEAK_ANGLE = 0.008
SWAPS = 4000
PAIRS = 100

_PAULIS = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])


def _draw_pairs(rng: np.random.Generator, count: int) -> ComplexArray:
    """Draw pairs of density matrices (count, 2, 2, 2), uniformly from the Bloch ball."""
    vectors = rng.normal(size=(count, 2, 3))
    vectors *= rng.random((count, 2, 1)) ** (1 / 3) / np.linalg.norm(vectors, axis=2, keepdims=True)
    return np.asarray((np.eye(2) + np.einsum("nqk,kij->nqij", vectors, _PAULIS)) / 2)


def _round(x: ComplexArray, f: int) -> IntArray:
    return Q(2, f).quantise(np.stack([x.real, x.imag], axis=-1))


def _to_complex(parts: IntArray, f: int) -> ComplexArray:
    return np.asarray(parts @ np.array([1, 1j]) / 2**f)


def _step_in_float64(u: ComplexArray, pairs: ComplexArray) -> ComplexArray:
    joint = np.einsum("nij,nkl->nikjl", pairs[:, 0], pairs[:, 1]).reshape(-1, 4, 4)
    y = (u @ joint @ u.conj().swapaxes(-1, -2)).reshape(-1, 2, 2, 2, 2)
    traces = np.stack([np.einsum("nikjk->nij", y), np.einsum("nkikj->nij", y)], axis=1)
    # The trace stays complex here, or its imaginary rounding error would double in each step.
    return np.asarray(traces / np.einsum("nikik->n", y)[:, None, None, None])


def measure_errors(u: ComplexArray, pairs: ComplexArray, repeats: int, f: int) -> Any:
    """Return the error of each pair after `repeats` steps under `u`, against float64.

    That is the larger trace distance of its two qubits. It includes the rounding of the operands.
    """
    rounded, states = _round(u, f), _round(pairs, f)
    for _ in range(repeats):
        states = fixed.evolve(rounded, states[:, 0], states[:, 1], f).states
        pairs = _step_in_float64(u, pairs)
    distances = abs(np.linalg.eigvalsh(_to_complex(states, f) - pairs)).sum(axis=-1) / 2
    return distances.max(axis=1)


def measure_step_error(f: int, seed: int = 0) -> float:
    """Return the largest error of single steps under random unitaries."""
    rng = np.random.default_rng(seed)
    unitaries = unitary_group.rvs(4, size=SINGLE_STEPS, random_state=rng)
    return float(measure_errors(unitaries, _draw_pairs(rng, SINGLE_STEPS), 1, f).max())


def measure_swap_error(f: int, seed: int = 0) -> float:
    """Return the median error of random pairs after many weak swaps."""
    swap = np.cos(WEAK_ANGLE) * np.eye(4) + 1j * np.sin(WEAK_ANGLE) * np.eye(4)[[0, 2, 1, 3]]
    pairs = _draw_pairs(np.random.default_rng(seed), PAIRS)
    return float(np.median(measure_errors(swap, pairs, SWAPS, f)))


def count_step(f: int) -> dict[str, int]:
    """Return the latency and the ECP5 resources of the smallest step in a user's design."""
    step = TensorStep(interval=16, f=f)
    cells = count_cells(convert(step, Portable()), "synth_ecp5 -nowidelut")
    return {**count_resources(cells), "latency": step.latency}


def report() -> list[dict[str, Any]]:
    """Print a Markdown table of the step's formats, and return its rows."""
    print("| f | LUT | FF | DSP | latency, cycles | error of a step | error of 4,000 weak swaps |")
    print("|--:|--:|--:|--:|--:|--:|--:|")
    rows = []
    for f in FRACTIONS:
        counts = count_step(f)
        errors = {"step_error": measure_step_error(f), "swap_error": measure_swap_error(f)}
        rows.append({"f": f, **counts, **errors})
        cells = [f"{counts[name]:,}" for name in ("lut", "ff", "dsp", "latency")]
        cells += [np.format_float_positional(x, 2, False, False) for x in errors.values()]
        print(f"| {f} | {' | '.join(cells)} |", flush=True)
    return rows
