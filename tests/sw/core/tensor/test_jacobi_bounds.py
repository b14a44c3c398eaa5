"""The premises of the eigensolvers' derived bounds, and the bounds on their hardest matrices."""

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds, cordic, jacobi_bounds, parallel_jacobi, sized_jacobi
from tmesh.core.tensor.golden.rotation_table import build_table
from tmesh_lab.experiments.sized_convergence import draw_clustered, judge_spectrum


@pytest.mark.parametrize("f", parallel_jacobi.FRACTIONS)
def test_each_rotation_of_the_table_keeps_the_premises(f):
    larger, smaller, versine = build_table(f - 16) / 2 ** (f - 16)
    squared_sine = (larger**2 + smaller**2) / 4**17
    assert np.sqrt(squared_sine + (versine / 2**19) ** 2).max() <= jacobi_bounds.TABLE_MOVE
    defects = abs(squared_sine + (1 - versine / 2**19) ** 2 - 1)
    assert defects.max() * 2**f <= jacobi_bounds.TABLE_DEFECTS[f]


@pytest.mark.parametrize("f", [8, 16, 17, 21, 25])
def test_the_cordic_keeps_the_premises(f):
    rng = np.random.default_rng(f)
    words = cordic.WideCordicFormat(f)
    x, y = rng.integers(-90 << f, 90 << f, (2, 50_000)) >> rng.choice([0, 4, f], 50_000)
    angle = rng.integers(-256 << f, 256 << f, len(x))
    vector = (x + 1j * y) / 64
    limit = abs(vector) / 2**f * jacobi_bounds.TURN + jacobi_bounds.NOISE

    new_x, new_y = cordic.rotate(x, y, angle, words)
    exact = vector * np.exp(1j * np.pi * angle / 2**words.angle)
    assert (abs((new_x + 1j * new_y) / 64 - exact) <= limit).all()
    length, angle = cordic.vector(x, y, words)
    rebuilt = length / 64 * np.exp(1j * np.pi * angle / 2**words.angle)
    assert (abs(rebuilt - vector) <= limit + jacobi_bounds.NOISE).all()


@pytest.mark.parametrize("f", [16, 20])
@pytest.mark.parametrize("n", sized_jacobi.SIZES)
def test_narrow_clusters_keep_the_bounds(n, f):
    x = draw_clustered(np.random.default_rng(n), 100, n, f)
    results = [
        (parallel_jacobi.eigh(x, f, vectors=True), bounds.PARALLEL_JACOBI[n]),
        (sized_jacobi.eigh(x, f, vectors=True), bounds.SIZED_JACOBI[n]),
    ]
    for spectrum, limits in results:
        is_unflagged = ~(spectrum.saturated | spectrum.unconverged)
        assert is_unflagged.sum() > 90
        assert (judge_spectrum(x, f, spectrum).T[is_unflagged] <= limits).all()


def test_close_eigenvalues_can_exceed_the_typical_error_but_not_the_bound():
    x = np.zeros((4, 4, 2), np.int64)
    x[range(4), range(4), 0] = 3987, 2216, 3032, 2667
    x[*np.triu_indices(4, 1), 0] = -1302, -1155, -584, -1015, -1449, -1177
    x[*np.triu_indices(4, 1), 1] = 71, -306, 235, -218, -152, 132
    spectrum = parallel_jacobi.eigh(x, vectors=False)
    error = abs(spectrum.values / 64 - np.linalg.eigvalsh(x @ [1, 1j], "U")).max()
    assert not spectrum.unconverged
    assert bounds.TYPICAL_PARALLEL_JACOBI[4][0] < error < bounds.PARALLEL_JACOBI[4][0]
