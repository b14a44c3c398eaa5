"""`tmesh measure convergence`: a search for matrices on which the Jacobi solver is slowest.

It first samples random matrices of every kind in `tmesh_sim.operands.spectra`. Hill climbing then
perturbs the matrices with the largest errors, generation after generation. The result shows how
many steps suffice for hard matrices too. For 4×4 matrices, the climb also starts from
the matrices with the largest off-diagonal norm that `slow_matrices` finds.
"""

from collections.abc import Callable
from typing import Any

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.golden import bounds, jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh.core.tensor.golden.real_jacobi import STEPS
from tmesh.core.tensor.golden.reference import dagger
from tmesh.support import checks
from tmesh_lab.experiments.slow_matrices import search_slow
from tmesh_sim.operands import hermitian, highest, spectra

#: Matrices that survive a generation, and perturbed copies of each.
SURVIVORS, COPIES = 100, 40

#: The largest norm of a perturbed matrix; larger ones are scaled down.
TOP = 1.9995

#: Matrices solved at a time; the words of a step fit into the processor's cache.
CHUNK = 2_000

#: A function of matrices, f and a number of steps (None: the solver's own) that returns each
#: matrix's largest error.
Score = Callable[[IntArray, int, int | None], FloatArray]


def eigenvalue_errors(x: IntArray, f: int, steps: int | None = None) -> FloatArray:
    """Return the fixed-point eigensolver's largest eigenvalue error for each matrix in `x`.

    The errors are in LSB, and are taken before the eigenvalues are rounded to Q(2, f).
    """
    spectrum = jacobi.eigh(x, f, vectors=False, steps=steps)
    assert not spectrum.saturated.any(), "flagged, but in range"
    exact = np.linalg.eigvalsh(_exact(x, f))
    worst = np.abs(spectrum.values * 2.0 ** -CordicFormat(f).fraction - exact).max(axis=1)
    return np.asarray(worst * 2.0**f)


def vector_errors(x: IntArray, f: int, steps: int | None = None) -> tuple[FloatArray, FloatArray]:
    """Return two errors of the fixed-point eigensolver's eigenvectors for each matrix X in `x`.

    The first is the largest residual ‖Xv − λv‖₂ of an eigenvector v with eigenvalue λ. The second
    is the largest entry of |V†V − I|, where V is the matrix of eigenvectors. Both are in LSB, and
    are taken after the eigenvectors are rounded to Q(2, f).
    """
    spectrum = jacobi.eigh(x, f, vectors=True, steps=steps)
    assert not spectrum.saturated.any(), "flagged, but in range"
    assert spectrum.vectors is not None
    v = _exact(jacobi.to_format(spectrum.vectors, f)[0], f)
    values = spectrum.values * 2.0 ** -CordicFormat(f).fraction
    residual = np.linalg.norm(_exact(x, f) @ v - v * values[:, None, :], axis=1).max(axis=1)
    gram = np.abs(dagger(v) @ v - np.eye(x.shape[-2])).max(axis=(1, 2))
    return np.asarray(residual * 2.0**f), np.asarray(gram * 2.0**f)


def residuals(x: IntArray, f: int, steps: int | None = None) -> FloatArray:
    """Return the largest eigenvector residual ‖Xv − λv‖₂ of each matrix, in LSB."""
    return vector_errors(x, f, steps)[0]


def orthogonality(x: IntArray, f: int, steps: int | None = None) -> FloatArray:
    """Return the largest entry of |V†V − I| for each matrix's eigenvectors V, in LSB."""
    return vector_errors(x, f, steps)[1]


def perturbed(rng: np.random.Generator, x: IntArray, f: int) -> IntArray:
    """Return `COPIES` random variations of each Hermitian matrix in `x`.

    A copy gets Hermitian noise of a random size, or a small unitary rotation that keeps its
    spectrum. It is then scaled down if its spectral norm exceeds `TOP`, and rounded to Q(2, f).
    """
    y = np.repeat(_exact(x, f), COPIES, axis=0)
    g = rng.normal(size=y.shape) + 1j * rng.normal(size=y.shape)
    g *= rng.random(y.shape) < rng.choice([0.1, 0.5, 1], (len(y), 1, 1))
    g += dagger(g)
    size = 2.0 ** -rng.integers(1, 16, (len(y), 1))
    w, v = np.linalg.eigh(g)
    turn = (v * np.exp(1j * size * w)[:, None, :]) @ dagger(v)
    turns = rng.random((len(y), 1, 1)) < 0.6
    y = np.where(turns, turn @ y @ dagger(turn), y + size[..., None] * g)
    norm = np.maximum(np.linalg.norm(y, ord=2, axis=(1, 2)), 2.0**-f)
    y *= (np.minimum(norm, min(TOP, highest(x.shape[-2], f))) / norm)[:, None, None]
    return hermitian(y, f)


def climb(
    pool: IntArray,
    f: int,
    steps: int,
    generations: int,
    seed: int,
    score: Score,
    survivors: int = SURVIVORS,
) -> tuple[IntArray, dict[int, float]]:
    """Search for the matrices with the largest eigensolver error, by hill climbing from `pool`.

    ``score(x, f, steps)`` gives each matrix's error after `steps` Jacobi steps. After that many
    steps, most matrices show only rounding noise, which cannot guide the search. The search
    therefore starts with fewer steps, to find matrices that converge slowly. It raises the number
    gradually, and reaches `steps` in the last generation.

    Returns the worst matrices, worst first, and the largest error for each number of steps tried.
    """
    rng = np.random.default_rng(seed)
    n = pool.shape[-2]
    largest: dict[int, float] = {}

    def worst(x: IntArray, steps: int) -> IntArray:
        scores = [score(x[k : k + CHUNK], f, steps) for k in range(0, len(x), CHUNK)]
        order = np.argsort(-np.concatenate(scores), kind="stable")[:survivors]
        top = float(max(part.max() for part in scores))
        largest[steps] = max(top, largest.get(steps, 0.0))
        return np.asarray(x[order])

    hardest = worst(pool, steps)
    for generation in range(generations):
        # Fewer steps first: their errors show the way where those of `steps` are all rounding.
        fewer = round(n * (n - 2) / 4 * (1 - generation / max(1, generations - 1)))
        best = worst(pool, steps - fewer)
        hardest = worst(np.concatenate([hardest, best]), steps)
        pool = np.concatenate([best, perturbed(rng, best, f)])
    return worst(np.concatenate([hardest, pool]), steps), dict(sorted(largest.items()))


def sampled(n: int, f: int, cases: int, seed: int) -> tuple[dict[str, list[float]], IntArray]:
    """Measure the eigensolver's errors on random n×n matrices, `cases` of each kind of spectrum.

    Returns two results. The first maps each kind to its largest eigenvalue, residual and
    orthogonality errors, in LSB. The second holds the worst matrices and some random ones, from
    which `climb` can search for worse.
    """
    largest: dict[str, list[float]] = {}
    pools: dict[str, IntArray] = {}
    for start in range(0, cases, CHUNK):
        rng = np.random.default_rng((seed, start))
        for kind, x in spectra(rng, min(CHUNK, cases - start), n, f).items():
            errors = eigenvalue_errors(x, f), *vector_errors(x, f)
            now = [float(error.max()) for error in errors]
            largest[kind] = list(map(max, largest.get(kind, now), now))
            pool = np.concatenate(
                [pools.get(kind, x[:SURVIVORS]), *(x[[e.argmax()]] for e in errors)]
            )
            pools[kind] = pool
    return largest, np.concatenate(list(pools.values()))


def _exact(x: IntArray, f: int) -> ComplexArray:
    return np.asarray((x[..., 0] + 1j * x[..., 1]) * 2.0**-f)


def differ(x: IntArray, f: int) -> int:
    """Count the matrices in `x` on which the eigensolver's Verilog and software model differ."""
    # Only this function needs the gateware.
    from tmesh_hw.export import simulation_verilog
    from tmesh_hw.ip.tensor import TensorJacobiBlock
    from tmesh_robots.hw.eigen.solver import HermitianJacobi
    from tmesh_sim.harness import VerilatedCore
    from tmesh_sim.payload_rows import ports, rows

    n = x.shape[-2]
    if f == 16:  # the tensor engine's solver, with and without vectors
        block, packed = TensorJacobiBlock(), pack_hermitian(np.tile(x, (2, 4 // n, 4 // n, 1)))
        sent = rows(packed, np.repeat([[n == 2, 0], [n == 2, 1]], len(x), axis=0))
        with VerilatedCore(ports(block), simulation_verilog(block, None)) as core:
            is_wrong = core.run(sent)[0] != block.model(sent)
        return int(is_wrong.reshape(2, len(x), -1).any(axis=(0, 2)).sum())
    dut = HermitianJacobi(f=f, n=n, cordics=4, vectors=True)
    wanted = np.arange(len(x)) % 8 < 6
    with VerilatedCore(ports(dut), simulation_verilog(dut)) as core:
        replies, _ = core.run(rows(x, np.zeros(len(x)), wanted))
    short, whole = dut.model(x, vectors=False), dut.model(x)
    assert whole.vectors is not None
    columns = jacobi.to_format(whole.vectors, f)[0].reshape(len(x), -1)
    values = np.where(wanted[:, None], whole.values, short.values)
    wrong = np.any(replies[:, :n] != values, axis=1)
    wrong |= wanted & np.any(replies[:, n : n + columns.shape[1]] != columns, axis=1)
    return int(np.count_nonzero(wrong))


def searches(n: int) -> list[tuple[str, Score, int]]:
    """List the three searches for the eigensolver's worst n×n matrices, one for each kind of error.

    Each entry has the error's name, the function that measures it, and the number of Jacobi steps
    to run.
    """
    of_values, of_vectors = STEPS[n]
    return [
        ("eigenvalue", eigenvalue_errors, of_values),
        ("residual", residuals, of_vectors),
        ("orthogonality", orthogonality, of_vectors),
    ]


def report(
    n: int, f: int, cases: int, generations: int, seed: int, *, gateware: bool = False
) -> dict[str, Any]:
    """Search for the eigensolver's largest errors on n×n matrices; print and return them."""
    checks.choice("n", n, list(STEPS))
    limits = [b[n] for b in (bounds.INNER_EIGENVALUE, bounds.RESIDUAL, bounds.ORTHOGONALITY)]
    largest, pool = sampled(n, f, cases, seed)
    print(f"{n}×{n}, Q(2,{f}), {cases:,} matrices of each spectrum; errors in LSB\n")
    print("| spectrum | eigenvalue | residual | orthogonality |")
    print("|---|--:|--:|--:|")
    for kind, errors in largest.items():
        print(_row(kind, errors), flush=True)
    if n == 4:
        rng = np.random.default_rng(seed)
        slow = [search_slow(rng, n, f, k, generations) for k in STEPS[n]]
        pool = np.concatenate([pool, *slow])
    climbs = {
        name: climb(pool, f, steps, generations, seed, score) for name, score, steps in searches(n)
    }
    by_steps = {name: errors for name, (_, errors) in climbs.items()}
    searched = [by_steps[name][steps] for name, _, steps in searches(n)]
    print(_row("found by search", searched))
    print(_row("limit", limits))
    for name, errors_after in by_steps.items():
        steps = ", ".join(f"{error:.1f} after {k}" for k, error in errors_after.items())
        print(f"\n{name}, by steps: {steps}")
    worst = np.concatenate([matrices for matrices, _ in climbs.values()])
    differing = differ(worst, f) if gateware else None
    if differing is not None:
        print(f"\ngateware: {differing} of {len(worst):,} matrices differ from the model")
    return {
        "n": n,
        "f": f,
        "cases": cases,
        "generations": generations,
        "seed": seed,
        "limits": dict(zip(by_steps, limits, strict=True)),
        "spectra": {kind: dict(zip(by_steps, row, strict=True)) for kind, row in largest.items()},
        "search": by_steps,
        "gateware": {"matrices": len(worst), "differing": differing},
    }


def _row(name: str, errors: list[float]) -> str:
    return f"| {name} | " + " | ".join(f"{error:.2f}" for error in errors) + " |"
