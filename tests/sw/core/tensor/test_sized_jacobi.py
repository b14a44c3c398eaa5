"""The golden model of the eigensolver of any size, against LAPACK."""

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds, jacobi, sized_jacobi
from tmesh.core.tensor.golden.sized_jacobi import FRACTIONS, SIZES
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.sized_convergence import measure_errors, search_errors
from tmesh_lab.experiments.slow_matrices import search_slow
from tmesh_sim.operands import draw_solver_inputs, draw_structured, expand_bands, integers, spectra
from tmesh_sim.solver_batches import SLOW_BANDS

#: Real tridiagonal matrices in Q(2,16) that converge slowly, with the steps of one sweep less.
SLOW_MATRICES = {
    3: ([-1893, -4704, 7139], [67886, 111568], 6),
    6: ([96575, -19695, 1591, 78560, 93358, 95791], [7208, 116006, 45246, 1859, 246], 20),
    8: (
        [-7760, -24580, 47548, -3080, -1307, 32526, -4994, -118244],
        [90160, 61701, -18982, 125455, 10722, 104545, -7320],
        35,
    ),
}


@pytest.mark.long_cases(f=[f for f in FRACTIONS if f not in (8, 16, 20, 24)])
@pytest.mark.parametrize("f", FRACTIONS)
@pytest.mark.parametrize("n", SIZES)
def test_every_kind_of_matrix_has_the_spectrum_of_eigh(n, f):
    rng = np.random.default_rng([n, f])
    x = np.concatenate([*spectra(rng, 10, n, f).values(), *draw_structured(rng, 20, n, f).values()])
    matrices = x @ [1, 1j]
    exact, basis = np.linalg.eigh(matrices)
    value_limit, residual_limit, gram_limit = bounds.TYPICAL_SIZED_JACOBI[n]
    lsb = 2 ** min(6, 28 - f)
    for vectors in False, True:
        solved = sized_jacobi.eigh(x, f, vectors=vectors)
        assert not solved.saturated.any()
        assert not solved.unconverged.any()
        assert (np.diff(solved.values) >= 0).all()
        assert abs(solved.values / lsb - exact).max() <= value_limit
    v = solved.vectors @ [1, 1j] / lsb / 2**f
    # In eigh's basis, a residual weighs each component by the distance of its eigenvalue.
    components = basis.conj().swapaxes(1, 2) @ v
    distances = exact[:, :, None] - solved.values[:, None] / lsb
    assert np.linalg.norm(components * distances, axis=1).max() <= residual_limit
    assert abs(v.conj().swapaxes(1, 2) @ v - np.eye(n)).max() * 2**f <= gram_limit
    assert not solved.vectors[:, 0, :, 1].any()


@pytest.mark.parametrize("n", SLOW_MATRICES)
def test_the_last_sweep_is_needed_and_suffices(n):
    diagonal, beside, fewer_steps = SLOW_MATRICES[n]
    x = np.zeros((1, n, n, 2), np.int64)
    x[..., 0] = np.diag(diagonal) + np.diag(beside, 1) + np.diag(beside, -1)
    limits = bounds.TYPICAL_SIZED_JACOBI[n]
    assert measure_errors(x, 16, fewer_steps, vectors=True)[1] > 10 * limits[1]
    assert (measure_errors(x, 16, None, vectors=True)[:, 0] <= limits).all()


@pytest.mark.parametrize("n", SLOW_BANDS)
def test_a_matrix_that_needs_a_further_sweep_is_flagged(n):
    x = expand_bands(SLOW_BANDS[n][None])
    form = sized_jacobi.JacobiForm(n, 16, vectors=False)
    assert sized_jacobi.eigh(x, 16, vectors=False).unconverged
    assert not sized_jacobi.eigh(x, 16, vectors=False, steps=form.steps + form.sweep).unconverged


@pytest.mark.slow
@pytest.mark.parametrize(("n", "steps"), [(3, 6), (4, 8), (6, 20)])
def test_the_search_beats_too_few_steps_and_each_wrong_result_is_flagged(n, steps):
    x = search_slow(np.random.default_rng(0), n, 16, steps, starts=2)
    errors = measure_errors(x, 16, steps, vectors=True).T
    is_wrong = (errors > bounds.TYPICAL_SIZED_JACOBI[n]).any(axis=1)
    assert is_wrong.any()
    assert sized_jacobi.eigh(x, 16, vectors=True, steps=steps).unconverged[is_wrong].all()


def test_the_engines_limit_covers_a_matrix_with_an_isolated_first_row():
    x = np.zeros((4, 4, 2), np.int64)
    x[range(4), range(4), 0] = -131027, -52903, -86188, 7985
    x[[0, 1, 1, 2], [1, 2, 3, 3]] = (0, 1), (43528, 40123), (78372, 68617), (78892, -2012)
    values = jacobi.eigh(x, 16, vectors=False).values / 64
    error = abs(values - np.linalg.eigvalsh(x @ [1, 1j], "U")).max()
    assert 1.9 < error < bounds.INNER_EIGENVALUE[4]


@pytest.mark.long
@pytest.mark.parametrize("f", [8, 17, 20, 24])
@pytest.mark.parametrize("n", SIZES)
def test_a_search_stays_within_the_limits(n, f):
    assert np.less_equal(search_errors(n, f, 200, 5, seed=7), bounds.TYPICAL_SIZED_JACOBI[n]).all()


@pytest.mark.parametrize("vectors", [False, True])
@pytest.mark.parametrize("n", [2, 4])
def test_the_engines_sizes_have_its_bits(n, vectors):
    x = draw_solver_inputs(np.random.default_rng(n), 500, n, 16)
    sized = sized_jacobi.eigh(x, 16, vectors=vectors)
    engine = jacobi.eigh(x, 16, vectors=vectors)
    np.testing.assert_equal(vars(sized), vars(engine))


@pytest.mark.parametrize("n", [3, 5, 8])
def test_any_operand_is_either_solved_or_flagged(n):
    rng = np.random.default_rng(n)
    x = integers(rng, (600, n, n, 2), 16) >> rng.integers(3, size=(600, 1, 1, 1))
    exact = np.linalg.eigvalsh(np.triu(x[..., 0] + 1j * np.triu(x[..., 1], 1)), "U")
    spectrum = sized_jacobi.eigh(x, 14, vectors=True)
    flagged, norms = spectrum.saturated, abs(exact).max(axis=1) / 2**14
    assert 30 < flagged.sum() < 570
    assert flagged[norms > 3.001].all()
    assert not flagged[norms < 2.999].any()
    assert abs(spectrum.values / 64 - exact)[~flagged].max() < 3
    assert not spectrum.values[flagged].any()
    assert not spectrum.vectors[flagged].any()


@pytest.mark.parametrize("lead", [(), (0,), (2, 3)])
def test_a_batch_has_any_shape(lead):
    x = np.zeros((*lead, 3, 3, 2), np.int64)
    x[..., 0] = np.diag([3, 1, 2]) << 6
    spectrum = sized_jacobi.eigh(x, 8, vectors=True)
    assert spectrum.vectors.shape == x.shape
    assert np.all(np.rint(spectrum.values / 2**12) == [1, 2, 3])


@pytest.mark.parametrize(
    ("x", "f", "error"),
    [
        (np.zeros((9, 9, 2), int), 16, "n must be from 2 to 8, not 9"),
        (np.zeros((3, 4, 2), int), 16, r"x must be integers \(..., n, n, 2\)"),
        (np.zeros((3, 3, 2), int), 25, "f must be from 8 to 24, not 25"),
        (np.full((3, 3, 2), 512), 8, "x holds 512, which does not fit"),
    ],
)
def test_bad_operands_are_refused(x, f, error):
    with pytest.raises(InvalidInput, match=error):
        sized_jacobi.eigh(x, f, vectors=False)
