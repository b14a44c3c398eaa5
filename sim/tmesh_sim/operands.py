"""Draws operands for tests of the gateware: ordinary ones, extreme ones, and close calls."""

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.golden import algebra


def integers(rng: np.random.Generator, shape: tuple[int, ...], width: int) -> IntArray:
    """Draw signed `width`-bit integers: uniform ones, small ones, and the format's extremes."""
    half = 1 << (width - 1)
    values = rng.integers(-half, half, shape)
    small = rng.integers(-4, 5, shape)
    extreme = rng.choice([-half, half - 1, 0, 1 << (width - 2)], shape)
    kind = rng.random((shape[0],) + (1,) * (len(shape) - 1))
    rare: IntArray = np.where(kind < 0.85, small, extreme)
    mixture: IntArray = np.where(kind < 0.7, values, rare)
    return mixture


def near_tie(rng: np.random.Generator, odd: IntArray, rest: IntArray, shift: IntArray) -> IntArray:
    """Draw integers x that make the rounding of (odd·x + rest) / 2^shift a close call.

    `odd` holds odd integers, and `rest` any integers. The numerator is halfway between two
    multiples of 2^shift, or misses that tie by a power of two, mostly by 1. Such inputs expose
    errors in the low bits of a multiplier.
    """
    modulus, inverse = 1 << shift, odd
    for _ in range(5):  # Newton's method: twice as many bits are right each time
        inverse = inverse * (2 - odd * inverse) % modulus
    bit = rng.integers(0, shift, rest.shape) * rng.integers(0, 2, rest.shape)
    wanted = (modulus >> 1) + (rng.integers(-1, 2, rest.shape) << bit) - rest
    return inverse * (wanted % modulus) % modulus - (modulus >> 1)


def near_ties(
    rng: np.random.Generator, n: int, count: int, shift: IntArray
) -> tuple[IntArray, IntArray]:
    """Draw complex integer factors whose products are close calls for rounding.

    Returns `n` first factors (n, 2), and `count` second factors for each, (n, count, 2). `shift`
    (n,) is the number of low bits that rounding removes. In each product, the real or the imaginary
    part is at or near a rounding tie.
    """
    low, high = -(2 << shift.min()), 2 << shift.min()
    a, b = (rng.integers(low, high, shape) for shape in ((n, 2), (n, count, 2)))
    a |= 1
    (re, im), shift = a.T[..., None], shift[:, None]
    real = near_tie(rng, re, -im * b[..., 1], shift), b[..., 1]
    imaginary = b[..., 0], near_tie(rng, re, im * b[..., 0], shift)
    is_real_tie = rng.random((n, count, 1)) < 0.5
    return a, np.where(is_real_tie, np.stack(real, axis=-1), np.stack(imaginary, axis=-1))


def at_limits(rng: np.random.Generator, n: int, places: int, f: int) -> tuple[IntArray, IntArray]:
    """Draw `n` pairs of Q(2, f) factors whose products are at the edge of saturation.

    Returns the first and the second factors as two arrays (n, places). A row is one factor with
    `places` real components, such as 2 for a complex number. Only one component, chosen at random,
    is nonzero.

    The products lie near the format's limit, where the hardware clips, or near the slightly larger
    value at which it also flags an overflow.
    """
    unit, slack = 1 << f, algebra.SLACK // 2
    rows = np.zeros((2, n, places), dtype=np.int64)
    at = rng.integers(0, places, (2, n))
    beyond = rng.choice([-1, 0, 1, slack - 1, slack, slack + 1], n)
    rows[0, np.arange(n), at[0]] = rng.choice([unit, 2 * unit - 1, -2 * unit], n)
    rows[1, np.arange(n), at[1]] = rng.choice([-1, 1], n) * (unit + beyond)
    return rows[0], rows[1]


def states(rng: np.random.Generator, n: int, f: int) -> IntArray:
    """Draw density matrices (n, 2, 2, 2) in Q(2, f): mixed, pure, basis and maximally mixed."""
    r = rng.normal(size=(n, 3))
    r /= np.linalg.norm(r, axis=1, keepdims=True)
    kind = rng.integers(0, 5, n)[:, None]
    radius = rng.random((n, 1)) ** (1 / 3)
    basis = np.eye(3)[rng.integers(0, 3, n)] * rng.choice([-1, 1], (n, 1))
    r = np.select([kind < 2, kind == 2, kind == 3], [r * radius, r, basis], 0.0)
    half = np.rint(r * (1 << (f - 1))).astype(np.int64)
    x, y, z = half.T
    unit, zero = 1 << f, np.zeros(n, dtype=np.int64)
    top = (unit >> 1) + z
    entries = [top, zero, x, -y, x, y, unit - top, zero]
    return np.stack(entries, axis=-1).reshape(n, 2, 2, 2)


def operators(rng: np.random.Generator, n: int, f: int) -> IntArray:
    """Draw n complex 4×4 operators, each at random a unitary, a phased permutation or a projector.

    The result is (n, 4, 4, 2) in Q(2, f). Its last axis holds the real and imaginary parts.
    """
    g = rng.normal(size=(n, 4, 4)) + 1j * rng.normal(size=(n, 4, 4))
    unitary = np.linalg.qr(g)[0]
    permutation = np.eye(4)[rng.permuted(np.tile(np.arange(4), (n, 1)), axis=1)]
    phases = 1j ** rng.integers(0, 4, (n, 4, 1))
    v = unitary[:, :, :2]
    projector = v @ np.conj(v.swapaxes(1, 2))
    kind = rng.integers(0, 4, n)[:, None, None]
    u = np.select([kind < 2, kind == 2], [unitary, permutation * phases], projector)
    return Q(2, f).quantise(np.stack([np.real(u), np.imag(u)], axis=-1))


def eigenvalues(rng: np.random.Generator, count: int, n: int, f: int) -> dict[str, FloatArray]:
    """Draw the eigenvalues of `count` n×n test matrices, for each of several kinds of spectrum.

    Returns arrays (count, n) by the name of the kind. The kinds include spectra of density
    matrices, and spectra on which the Jacobi method converges slowly. Some values may exceed the
    eigensolver's range, so the caller must clip them.
    """
    top = highest(n, f)
    edge, row = min(top, 2 - 2.0**-13), np.arange(n)
    weights = rng.dirichlet(np.ones(n), count)
    truncated = weights * (row < rng.integers(1, n, (count, 1)))
    level = rng.uniform(-1.9, 1.9, (count, 1))
    cluster = rng.choice([-1, 0.3, 1.5], (count, n))
    spread = rng.normal(size=(count, n)) * 2.0 ** -rng.integers(4, 20, (count, 1))
    one_hot = np.eye(n)[rng.integers(0, n, count)]
    signs = rng.choice([-1, 1], (4, count, n))
    nested = signs[0] + sum(
        signs[k] * 2.0 ** -rng.integers(4 * k, 8 * k, (count, 1)) for k in (1, 2)
    )

    def draw_pairs() -> FloatArray:
        return np.repeat(rng.uniform(-top, top, (count, (n + 1) // 2)), 2, axis=1)[:, :n]

    return {
        "density matrices": weights,
        "any": rng.uniform(-top, top, (count, n)),
        "pure": one_hot,
        "maximally mixed": np.full((count, n), 1 / n),
        "rank-deficient": truncated / truncated.sum(axis=1, keepdims=True),
        "rank one": one_hot * level,
        "zero": np.zeros((count, n)),
        "degenerate": np.where(rng.random((count, n)) < 0.5, level, cluster),
        "near-degenerate": np.where(rng.random((count, 1)) < 0.5, level, cluster) + spread,
        "pinching pairs": draw_pairs() + spread,
        "nested clusters": nested,
        "graded": top * signs[3] * 2.0 ** -(row * rng.uniform(0.5, 4, (count, 1))),
        "edge of the range": rng.choice([-top, top], (count, n)),
        "half at each edge": np.tile(np.where(row < n // 2, -edge, edge), (count, 1)),
        "clusters at the edges": edge * (signs[3] - np.abs(spread) * signs[3]),
    }


def highest(n: int, f: int) -> float:
    """Return the upper limit for the eigenvalues that a test may choose for an n×n matrix.

    The matrix's norm must stay below 2. Rounding its entries to Q(2, f) can raise an eigenvalue by
    n/2 LSB, so the limit lies n/2 + 1 LSB below 2.
    """
    return 2 - 2.0**-f * (n / 2 + 1)


def hermitian(x: ComplexArray, f: int) -> IntArray:
    """Round Hermitian matrices (..., n, n) to Q(2, f), keeping them exactly Hermitian."""
    n = x.shape[-1]
    grid = np.rint(np.stack([x.real, x.imag], axis=-1) * 2**f).astype(np.int64)
    grid[..., np.arange(n), np.arange(n), 1] = 0
    return np.where(np.triu(np.ones((n, n), dtype=np.bool_))[..., None], grid, algebra.dagger(grid))


def spectra(rng: np.random.Generator, count: int, n: int, f: int) -> dict[str, IntArray]:
    """Draw `count` Hermitian n×n test matrices for each of several kinds of spectrum.

    Returns arrays (count, n, n, 2) in Q(2, f), by the name of the kind. All spectral norms are
    below 2. Most kinds combine a spectrum from the function `eigenvalues` with random eigenvectors.
    The extra kind "sparse" is built from small integer entries, many of them zero, and then scaled.
    """
    g = rng.normal(size=(count, n, n)) + 1j * rng.normal(size=(count, n, n))
    q = np.linalg.qr(g)[0]
    top = highest(n, f)
    result = {
        kind: (q * np.clip(w, -top, top)[:, None, :]) @ np.conj(q.swapaxes(1, 2))
        for kind, w in eigenvalues(rng, count, n, f).items()
    }
    entries = rng.integers(-1, 2, (2, count, n, n)) * (
        rng.random((count, n, n)) < rng.choice([0.3, 0.6, 1], (count, 1, 1))
    )
    sparse = entries[0] + 1j * entries[1]
    sparse = sparse + np.conj(sparse.swapaxes(1, 2))
    norm = np.maximum(np.linalg.norm(sparse, ord=2, axis=(1, 2)), 1)
    result["sparse"] = sparse * (top * 2.0 ** -rng.integers(0, f, count) / norm)[:, None, None]
    return {kind: hermitian(x, f) for kind, x in result.items()}


def draw_structured(rng: np.random.Generator, count: int, n: int, f: int) -> dict[str, IntArray]:
    """Draw diagonal, real and block-diagonal matrices, each with spectra of all kinds.

    Their exact zeros give the CORDIC arbitrary angles. The arrays are like those of `spectra`.
    """
    top = highest(n, f)
    kinds = np.concatenate(list(eigenvalues(rng, count, n, f).values()))
    values = np.clip(rng.choice(kinds, count, replace=False), -top, top)
    real, imaginary = rng.normal(size=(2, count, n, n))
    is_first = np.arange(n) < rng.integers(1, n, (count, 1))
    is_in_block = is_first[:, :, None] == is_first[:, None, :]
    bases = {
        "diagonal": np.eye(n)[None],
        "real": np.linalg.qr(real)[0],
        "blocks": np.linalg.qr((real + 1j * imaginary) * is_in_block)[0],
    }
    return {
        kind: hermitian((q * values[:, None]) @ np.conj(q.swapaxes(1, 2)) + 0j, f)
        for kind, q in bases.items()
    }


def draw_solver_inputs(rng: np.random.Generator, count: int, n: int, f: int) -> IntArray:
    """Draw `count` n×n test matrices for the eigensolver, as an array (count, n, n, 2) in Q(2, f).

    Most are Hermitian with a norm below 2, and of a random kind, such as pure, degenerate or
    sparse. The others provoke overflow: they have arbitrary entries, or one eigenvalue of ±3.5.
    """
    kinds = spectra(rng, count, n, f)
    wild = integers(rng, (count, n, n, 2), f + 2)
    wild[:, np.arange(n), np.arange(n), 1] = 0
    # One pair alone leaves the range, at one end.
    pair = np.zeros_like(wild)
    first, large = 2 * rng.integers(0, n // 2, count), rng.choice([-1, 1], count) * 7 << (f - 2)
    for i, j in ((0, 0), (1, 1), (0, 1), (1, 0)):
        pair[np.arange(count), first + i, first + j, 0] = large
    choices = [*kinds.values(), wild, pair]
    return np.asarray(np.choose(rng.integers(0, len(choices), count)[:, None, None, None], choices))


def expand_bands(bands: IntArray) -> IntArray:
    """Return real tridiagonal matrices (m, n, n, 2). A row has a diagonal and a superdiagonal."""
    n = (bands.shape[1] + 1) // 2
    x = np.zeros((len(bands), n, n, 2), np.int64)
    i = np.arange(n)
    x[:, i, i, 0] = bands[:, :n]
    x[:, i[1:], i[:-1], 0] = x[:, i[:-1], i[1:], 0] = bands[:, n:]
    return x
