"""`tmesh measure accuracy`: the integer model's errors against float64, beside their bounds.

The hardware gives the same bits as the model, so this is its accuracy too. All operands are exactly
representable in the fixed-point format, except the rotation and angle of a Pauli step, and the
frames and rotation of WEIGH. The eigensolver's bounds are empirical, because a worst-case analysis
of its dozens of rotations would be too loose to be useful.
"""

import dataclasses
from collections.abc import Iterator
from typing import Any

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.commands import FRACTION
from tmesh.core.tensor.golden import algebra, bounds, cordic, entropy, fixed, jacobi, reference
from tmesh.core.tensor.golden.cordic import CordicFormat
from tmesh.core.tensor.golden.kronecker import kron
from tmesh.core.tensor.golden.mac import operator_mac
from tmesh.core.tensor.golden.operations import round_joint
from tmesh.core.tensor.golden.reference import SYMMETRIC
from tmesh_lab.experiments.convergence import eigenvalue_errors, vector_errors
from tmesh_lab.experiments.geometry_accuracy import measure_align, measure_compose, measure_step
from tmesh_lab.experiments.loop_accuracy import measure_purify, measure_weigh
from tmesh_sim.operands import operators, spectra, states

#: Cases computed at a time.
CHUNK = 50_000


#: Each kind of spectrum gets the number of cases divided by this.
SPECTRAL_SHARE = 10


@dataclasses.dataclass(frozen=True)
class AccuracyRow:
    """A row of the accuracy table: an operation's largest measured error, and its error bound.

    `work` names the operation, and `cases` is the number of random operands tried. Error and bound
    are in LSB, unless `work` names another unit. If an operation normalises its result by dividing
    by a trace, a small trace amplifies the error. Error and bound are then multiplied by that
    trace.
    """

    work: str
    f: int
    cases: int
    measured: float
    bound: float


def pairs(rng: np.random.Generator, n: int, f: int) -> tuple[IntArray, IntArray]:
    """Draw `n` pairs of 2×2 density matrices in Q(2, f), as two arrays (n, 2, 2, 2).

    The last axis holds the real and imaginary part. A pair is one of four kinds: two independent
    states, two equal states, two opposite Bloch vectors, or an almost fully mixed state with a
    random one.
    """
    a, b = states(rng, n, f), states(rng, n, f)
    opposite = np.flip(a, axis=(1, 2)) * np.array([[1, -1], [-1, 1]])[..., None]
    half: IntArray = algebra.identity(2, f) >> 1
    tiny = half + np.array([[1, -1], [-1, 1]])[..., None] * (rng.integers(0, 4, (n, 1, 1, 1)))
    tiny[..., 0, 0, 1] = tiny[..., 1, 1, 1] = 0
    tiny[..., 1, 0, 1] = -tiny[..., 0, 1, 1]
    kind = rng.integers(0, 6, n)[:, None, None, None]
    a = np.where(kind == 5, tiny, a)
    return a, np.select([kind == 3, kind == 4], [a, opposite], b)


def evolve_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Yield the accuracy table's rows for `fixed.evolve`, which applies an operator to two states.

    It compares Q(2, f) with float64 on `n` random cases. The operators are unitaries, projectors,
    and copies of these scaled down by a random factor.
    """
    a, b = pairs(rng, n, f)
    u = operators(rng, n, f)
    shrunk = rng.random(n) < 0.2
    factor = np.where(shrunk, 2 ** rng.uniform(-4, 0, n), 1.0)[:, None, None, None]
    u = np.rint(u * factor).astype(np.int64)
    exact_u = _value(u, f)
    unitary = ~shrunk & (np.linalg.norm(exact_u, axis=(1, 2)) > 1.9)
    first, second, p = reference.evolve(exact_u, _value(a, f), _value(b, f))
    got = fixed.evolve(u, a, b, f)
    weights = _lsb(np.abs(Q(2, f).value(got.weight) - p), f)
    error = np.maximum(
        _worst(_value(got.states[:, 0], f) - first, f),
        _worst(_value(got.states[:, 1], f) - second, f),
    )
    bound = np.array([bounds.evolve(x, f) for x in p])
    fits = (p >= 2.0**-8 * (1 + 1e-6)) & ~got.vanished
    assert np.all(error[fits] <= bound[fits]), "an evolve is off by more than its bound"
    for name, rows in (("evolve, unitary", unitary), ("evolve, any other: error·p", ~unitary)):
        here = rows & fits
        measured, limit = ((x * p)[here].max() for x in (error, bound))
        yield AccuracyRow(name, f, int(here.sum()), float(measured), float(limit))
    yield AccuracyRow("weight p", f, n, float(weights.max()), bounds.WEIGHT)


def other_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Yield the accuracy table's rows for four operations, from about `n` random cases in Q(2, f).

    They are the swap test, purification, the Kronecker product, and the conjugation U X U† of a
    matrix X by an operator U.
    """
    a, b = pairs(rng, n, f)
    exact_a, exact_b = _value(a, f), _value(b, f)
    symmetric = Q(2, f).quantise(np.stack([SYMMETRIC.real, SYMMETRIC.imag], axis=-1))
    state, _, _ = reference.evolve(SYMMETRIC, exact_a, exact_b)
    got = _value(fixed.evolve(symmetric, a, b, f).states[:, 0], f)
    yield AccuracyRow("interfere", f, n, float(_worst(got - state, f).max()), bounds.INTERFERE)
    rho = a
    for kappa in (2, 4, 8):
        rho = fixed.square(rho, f).states[:, 0]
        error = _worst(_value(rho, f) - reference.purify(exact_a, kappa), f)
        yield AccuracyRow(f"purify, κ = {kappa}", f, n, float(error.max()), bounds.purify(kappa))
    k, _ = kron(a, b, f, fine=False)
    joint = reference.kron(exact_a, exact_b)
    yield AccuracyRow("kron", f, n, float(_worst(_value(k, f) - joint, f).max()), bounds.KRON)
    u = operators(rng, n, f)
    y, _ = round_joint(operator_mac(u, k, u, f, hermitian=True)[0], f)
    error = _worst(_value(y, f) - reference.conjugate(_value(u, f), _value(k, f)), f)
    yield AccuracyRow("conjugate", f, n, float(error.max()), bounds.CONJUGATE)


def spectral_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Yield the accuracy table's rows for fixed-point eigenvalues, eigenvectors and entropy.

    They cover random Hermitian matrices in Q(2, f), from families such as pure states and
    rank-deficient matrices. Each family has `n` matrices of sizes 2×2 and 4×4.
    """
    for size in (2, 4):
        for kind, x in spectra(rng, n, size, f).items():
            name = f"{size}×{size} {kind}"
            exact = _value(x, f)
            values_only, with_vectors = (
                jacobi.eigh(x, f, vectors=vectors) for vectors in (False, True)
            )
            alone, beside = (
                _lsb(Q(2, f).value(jacobi.to_format(spectrum.values, f)[0]) - wanted, f)
                for wanted in [np.linalg.eigvalsh(exact)]
                for spectrum in (values_only, with_vectors)
            )
            residual, orthogonality = vector_errors(x, f)
            for work, errors, limits in (
                ("eigvalsh", alone, bounds.EIGENVALUE),
                ("eigvalsh, unrounded", eigenvalue_errors(x, f), bounds.INNER_EIGENVALUE),
                ("eigh, eigenvalues", beside, bounds.EIGENVALUE),
                ("eigh, residual", residual, bounds.RESIDUAL),
                ("eigh, orthogonality", orthogonality, bounds.ORTHOGONALITY),
            ):
                error = float(np.abs(errors).max())
                yield AccuracyRow(f"{work}, {name}", f, n, error, limits[size])
            if kind in ("density matrices", "pure", "maximally mixed", "rank-deficient"):
                s = Q(2, f).value(entropy.entropy(values_only.values, f))
                nats = float(np.abs(s - reference.entropy(exact)).max())
                yield AccuracyRow(
                    f"entropy in mnat, {name}", f, n, nats * 1e3, bounds.entropy(f) * 1e3
                )


def cordic_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Measure the errors of CORDIC rotation and vectoring, for vectors of length up to 2."""
    fmt = CordicFormat(f)
    unit = 2.0 ** (f - fmt.fraction)  # in LSB of the format
    length = rng.uniform(0, 2, n) * 2.0**fmt.fraction
    direction = rng.uniform(-np.pi, np.pi, n)
    x, y = (np.rint(length * wave(direction)).astype(np.int64) for wave in (np.cos, np.sin))
    z = rng.integers(-(1 << fmt.angle), 1 << fmt.angle, n)
    exact = (x + 1j * y) * np.exp(1j * np.pi * z * 2.0**-fmt.angle)
    turned = cordic.rotate(x, y, z, fmt)
    error = np.maximum(np.abs(turned[0] - exact.real), np.abs(turned[1] - exact.imag)).max() * unit
    yield AccuracyRow("CORDIC rotation", f, n, float(error), bounds.CORDIC_ROTATION)
    lengths, _ = cordic.vector(x, y, fmt)
    error = np.abs(np.abs(lengths) - np.hypot(x, y)).max() * unit
    yield AccuracyRow("CORDIC length", f, n, float(error), bounds.CORDIC_LENGTH)


def geometry_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Measure the errors of the units for poses."""
    q, sets = Q(2, f), max(1, n // SPECTRAL_SHARE)
    yield AccuracyRow("Pauli step", f, n, measure_step(rng, n, q), bounds.PAULI_STEP)
    yield AccuracyRow("COMPOSE", f, n, measure_compose(rng, n, q), bounds.COMPOSE)
    values, rotation = measure_align(rng, sets, q)
    yield AccuracyRow("ALIGN, eigenvalues", f, sets, values, bounds.ALIGN_VALUE)
    yield AccuracyRow("ALIGN, rotation: radians·gap", f, sets, rotation, bounds.ALIGN_ROTATION)


def loop_rows(rng: np.random.Generator, n: int, f: int) -> Iterator[AccuracyRow]:
    """Measure the errors of the commands PURIFY and WEIGH, which exist only in Q(2,16)."""
    if f != FRACTION:
        return
    error, bound = measure_purify(rng, n, 0.5, 2), max(map(bounds.purify_frame, (0.5, 2)))
    yield AccuracyRow("PURIFY, ½ to 2 times a frame's length", f, n, error, bound)
    links = max(1, n // SPECTRAL_SHARE)
    yield AccuracyRow(
        "WEIGH, root of the residual", f, links, measure_weigh(rng, links), bounds.WEIGH
    )


def measure(cases: int, seed: int, f: int) -> list[AccuracyRow]:
    """Measure every operation on `cases` random operands in Q(2, f); return a row for each."""
    merged: dict[str, AccuracyRow] = {}
    for start in range(0, cases, CHUNK):
        n = min(CHUNK, cases - start)
        # Each kind of work has separate random numbers.
        streams = [np.random.default_rng((seed, start, k)) for k in range(7)]
        for row in (
            *evolve_rows(streams[0], n, f),
            *other_rows(streams[1], n, f),
            *cordic_rows(streams[2], n, f),
            *geometry_rows(streams[5], n, f),
            *loop_rows(streams[6], n, f),
            *spectral_rows(streams[3], max(1, n // SPECTRAL_SHARE), f),
        ):
            old = merged.get(row.work, dataclasses.replace(row, cases=0, measured=0.0, bound=0.0))
            merged[row.work] = dataclasses.replace(
                row,
                cases=old.cases + row.cases,
                measured=max(old.measured, row.measured),
                bound=max(old.bound, row.bound),
            )
    return list(merged.values())


def _value(n: IntArray, f: int) -> ComplexArray:
    return np.asarray((n[..., 0] + 1j * n[..., 1]) * 2.0**-f)


def _lsb(x: FloatArray, f: int) -> FloatArray:
    return np.asarray(x * 2.0**f)


def _worst(x: ComplexArray, f: int) -> FloatArray:
    """Return the largest absolute real or imaginary part in each matrix of `x`, in units of 2⁻ᶠ."""
    return _lsb(np.maximum(np.abs(x.real), np.abs(x.imag)).max(axis=(-2, -1)), f)


def report(cases: int, seed: int) -> list[dict[str, Any]]:
    """Print the accuracy table for Q(2,16) and Q(2,14), and return its rows."""
    print("| work, in LSB if not said | format | cases | measured | bound |")
    print("|---|---|--:|--:|--:|")
    rows = []
    for f in (16, 14):
        for row in measure(cases, seed, f):
            rows.append(dataclasses.asdict(row))
            print(
                f"| {row.work} | Q(2,{f}) | {row.cases:,} | {row.measured:.2f} | {row.bound:.2f} |"
            )
    return rows
