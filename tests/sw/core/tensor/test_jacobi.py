"""The eigensolver in integers against LAPACK."""

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds, jacobi
from tmesh.core.tensor.golden.cordic import CordicFormat


@pytest.mark.parametrize("vectors", [False, True])
@pytest.mark.parametrize("f", [8, 16])
@pytest.mark.parametrize("n", [2, 4])
def test_equal_eigenvalues_stay_equal(n: int, f: int, vectors: bool) -> None:
    """Roundings must not add up: multiples of the identity have no spread."""
    diagonal = np.arange(-2 << f, 2 << f, 997)
    x = np.zeros((len(diagonal), n, n, 2), dtype=np.int64)
    x[:, range(n), range(n), 0] = diagonal[:, None]
    values, _ = jacobi.to_format(jacobi.eigh(x, f, vectors=vectors).values, f)
    np.testing.assert_array_equal(values, np.repeat(diagonal[:, None], n, axis=1))


@pytest.mark.parametrize("n", [2, 4])
def test_eigenvalues_and_eigenvectors_are_within_their_limits(n: int) -> None:
    """Of random matrices, and of some that are nearly diagonal."""
    f, rng = 14, np.random.default_rng(n)
    g = rng.normal(size=(200, n, n)) + 1j * rng.normal(size=(200, n, n))
    h = g + g.conj().swapaxes(1, 2)
    h[100:] = h[100:] / 1000 + np.eye(n) * rng.normal(size=(100, 1, n))
    h *= 1.9 / np.linalg.norm(h, ord=2, axis=(1, 2))[:, None, None]
    x = np.rint(np.stack([h.real, h.imag], axis=-1) * 2**f).astype(np.int64)
    exact = x[..., 0] + 1j * x[..., 1]
    for vectors in (False, True):
        found = jacobi.eigh(x, f, vectors=vectors)
        values = found.values / 2.0 ** (CordicFormat(f).fraction - f)
        assert not found.saturated.any()
        assert np.abs(values - np.linalg.eigvalsh(exact)).max() < bounds.INNER_EIGENVALUE[n]
    assert found.vectors is not None
    v = (found.vectors[..., 0] + 1j * found.vectors[..., 1]) / 2.0 ** CordicFormat(f).fraction
    residual = np.linalg.norm(exact @ v - v * values[:, None], axis=1)
    assert residual.max() < bounds.RESIDUAL[n]
    assert np.abs(v.conj().swapaxes(1, 2) @ v - np.eye(n)).max() * 2**f < bounds.ORTHOGONALITY[n]
