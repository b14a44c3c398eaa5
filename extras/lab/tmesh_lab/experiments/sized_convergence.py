"""`tmesh measure convergence --sizes`: the worst unflagged results of both solvers of any size."""

from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.golden import bounds, parallel_jacobi, sized_jacobi
from tmesh.core.tensor.golden.jacobi import Spectrum
from tmesh.core.tensor.golden.reference import dagger
from tmesh.core.tensor.golden.sized_jacobi import SIZES, JacobiForm
from tmesh_lab.experiments.convergence import COPIES, perturbed
from tmesh_lab.experiments.slow_matrices import search_slow
from tmesh_sim.operands import draw_structured, hermitian, spectra

ERRORS = "eigenvalue", "residual", "orthogonality"

#: The matrices that survive a generation for each aim of the search.
SURVIVORS = 12


def measure_errors(x: IntArray, f: int, steps: int | None, *, vectors: bool) -> FloatArray:
    """Return `judge_spectrum` of `sized_jacobi`, whether its results have converged or not."""
    spectrum = sized_jacobi.eigh(x, f, vectors=vectors, steps=steps)
    assert not spectrum.saturated.any(), "flagged, but in range"
    return judge_spectrum(x, f, spectrum)


def judge_spectrum(x: IntArray, f: int, spectrum: Spectrum) -> FloatArray:
    """Return the `ERRORS` (3, m) for the matrices `x`, in LSB; without vectors, only the first.

    Residual and orthogonality are the worse of those before and after rounding the eigenvectors to
    Q(2, f). The oracle is `numpy.linalg.eigvalsh`.
    """
    exact = x @ np.array([1, 1j])
    lsb = 2 ** (JacobiForm(x.shape[1], f, vectors=True).result_fraction - f)
    values = spectrum.values / lsb
    errors = [abs(values - np.linalg.eigvalsh(exact)).max(axis=1)]
    if spectrum.vectors is not None:
        fine = spectrum.vectors @ np.array([1, 1j]) / lsb
        v = np.stack([fine, np.round(fine)]) / 2**f
        errors.append(np.linalg.norm(exact @ v - v * values[:, None], axis=-2).max(axis=(0, 2)))
        errors.append(abs(dagger(v) @ v - np.eye(x.shape[1])).max(axis=(0, 2, 3)) * 2**f)
    return np.array(errors)


def draw_clustered(rng: np.random.Generator, count: int, n: int, f: int) -> IntArray:
    """Draw matrices whose eigenvalues form one or two clusters, each a few LSB wide."""
    spreads = 2.0 ** rng.uniform(1 - f, -3, (count, 1))
    centres = rng.uniform(-1.8, 1.8, (count, 1)) * rng.integers(2, size=(count, 1))
    values = centres + spreads * rng.integers(2, size=(count, n))
    values += rng.uniform(-3, 3, (count, n)) * 2.0**-f
    bases, _ = np.linalg.qr(rng.normal(size=(count, n, n, 2)) @ np.array([1, 1j]))
    return hermitian(bases * values[:, None] @ dagger(bases), f)


def _nudge_entries(rng: np.random.Generator, x: IntArray) -> IntArray:
    """Return copies of the matrices `x` in which a few parts move by an LSB."""
    copies = np.repeat(x, COPIES, axis=0)
    steps = rng.choice([-1, 0, 1], copies.shape, p=[0.05, 0.9, 0.05])
    return np.asarray(copies + steps + steps.swapaxes(1, 2) * np.array([1, -1]))


def _score_matrices(x: IntArray, f: int, is_parallel: bool) -> FloatArray:
    """Return five rows: the `ERRORS`, which are 0 with a flag; the steps; and 1 for a flag."""
    form = JacobiForm(x.shape[1], f, vectors=True)
    scores = np.zeros((5, len(x)))
    if is_parallel:
        spectrum, scores[3] = parallel_jacobi.solve_with_steps(x, f, vectors=True)
        results = [spectrum]
    else:
        scores[3] = form.steps
        results = [sized_jacobi.eigh(x, f, vectors=vectors) for vectors in (False, True)]
    for spectrum in results:
        is_flagged = spectrum.saturated | spectrum.unconverged
        errors = judge_spectrum(x, f, spectrum) * ~is_flagged
        scores[: len(errors)] = np.maximum(scores[: len(errors)], errors)
        scores[4, is_flagged] = 1
    return scores


def search_solver(
    n: int, f: int, cases: int, generations: int, seed: int, *, is_parallel: bool
) -> dict[str, Any]:
    """Return the largest `ERRORS` of the unflagged results that a search meets, and its counts.

    The search draws `cases` matrices of each kind. For a fixed number of steps, it adds those of
    `search_slow`, with as many starts as `generations`. It then climbs towards each error, and
    towards many steps.
    """
    rng = np.random.default_rng(seed)
    kinds = spectra(rng, cases, n, f) | draw_structured(rng, cases, n, f)
    kinds["clustered"] = draw_clustered(rng, cases, n, f)
    by_kind = {kind: _score_matrices(x, f, is_parallel) for kind, x in kinds.items()}
    pool = np.concatenate(list(kinds.values()))
    scores = drawn = np.hstack(list(by_kind.values()))
    flagged = 0
    for generation in range(generations):
        kept = np.unique(np.argsort(-scores[: 3 + is_parallel], kind="stable")[:, :SURVIVORS])
        new = perturbed(rng, pool[kept], f)
        nudged = _nudge_entries(rng, pool[kept])
        new = np.concatenate(
            [new, nudged[np.linalg.norm(nudged @ [1, 1j], 2, (1, 2)) < (2 << f) - 1]]
        )
        if not is_parallel and n > 2:
            steps = JacobiForm(n, f, vectors=generation % 2 == 1).steps
            new = np.concatenate([new, search_slow(rng, n, f, steps, starts=1)])
        new_scores = _score_matrices(new, f, is_parallel)
        flagged += int(new_scores[4].sum())
        pool = np.concatenate([pool[kept], new])
        scores = np.hstack([scores[:, kept], new_scores])
    return {
        **dict(zip(ERRORS, scores[:3].max(axis=1).tolist(), strict=True)),
        "drawn": drawn.shape[1],
        "drawn_flagged": int(drawn[4].sum()),
        "searched_flagged": flagged,
        "median_steps": int(np.median(drawn[3])),
        "median_uniform_steps": int(np.median(by_kind["any"][3])),
        "most_steps": int(scores[3].max()),
    }


def search_errors(n: int, f: int, cases: int, generations: int, seed: int) -> list[float]:
    """Return the `ERRORS` of `search_solver` for `sized_jacobi`."""
    row = search_solver(n, f, cases, generations, seed, is_parallel=False)
    return [row[name] for name in ERRORS]


def report(f: int, cases: int, generations: int, seed: int) -> list[dict[str, Any]]:
    """Print a table of each solver's largest errors, and one of its flags and steps.

    Returns a row for each size of `tensor-jacobi`. Its key ``parallel`` has the figures of
    `parallel-jacobi`, if that has the format.
    """
    JacobiForm(SIZES[0], f, vectors=True)
    print(f"| solver, Q(2,{f}) | " + " | ".join(f"{name} | its bound" for name in ERRORS) + " |")
    print("|---" + "|--:" * 2 * len(ERRORS) + "|")
    counts = []

    def search(family: str, n: int, limits: tuple[float, ...]) -> dict[str, Any]:
        row = search_solver(n, f, cases, generations, seed, is_parallel=family == "parallel")
        cells = (f"{row[name]:.2f} | {limit:g}" for name, limit in zip(ERRORS, limits, strict=True))
        print(f"| `{family}-jacobi n={n}` | {' | '.join(cells)} |", flush=True)
        numbers = (f"{number:,}" for name, number in row.items() if name not in ERRORS)
        counts.append(f"| {family}, {n}×{n} | {' | '.join(numbers)} |")
        return row

    rows = [{"n": n, "f": f, **search("tensor", n, bounds.SIZED_JACOBI[n])} for n in SIZES]
    if f in parallel_jacobi.FRACTIONS:
        for row in rows:
            row["parallel"] = search("parallel", row["n"], bounds.PARALLEL_JACOBI[row["n"]])
    print(
        "\n| solver | drawn matrices | flagged among them | flagged in the search | median steps "
        "| median steps, uniform eigenvalues | most steps |"
    )
    print("|---" + "|--:" * 6 + "|", *counts, sep="\n")
    return rows
