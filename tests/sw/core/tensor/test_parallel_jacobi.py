"""The golden model of the parallel eigensolver, against LAPACK."""

import hashlib

import numpy as np
import pytest

from tmesh.core.tensor.golden import bounds, parallel_jacobi, rotation_table
from tmesh.core.tensor.golden.sized_jacobi import SIZES
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.sized_convergence import ERRORS, judge_spectrum, search_solver
from tmesh_sim.operands import draw_structured, hermitian, integers, spectra


@pytest.mark.long_cases(f=[18, 19])
@pytest.mark.parametrize("f", parallel_jacobi.FRACTIONS)
@pytest.mark.parametrize("n", SIZES)
def test_every_kind_of_matrix_has_the_spectrum_of_eigh(n, f):
    rng = np.random.default_rng(n)
    kinds = spectra(rng, 15, n, f) | draw_structured(rng, 15, n, f)
    kinds["faint"] = hermitian(np.arange(-3, 4)[:, None, None] * np.full((n, n), 1 + 1j), 0)
    x = np.concatenate([*kinds.values()])
    solved = parallel_jacobi.eigh(x, f, vectors=True)
    limits = bounds.TYPICAL_PARALLEL_JACOBI[n]
    assert not solved.unconverged.any()
    assert (np.linalg.norm(x @ [1, 1j], 2, (1, 2))[solved.saturated] > (2 << f) - limits[0]).all()
    assert (judge_spectrum(x, f, solved).T[~solved.saturated] <= limits).all()
    np.testing.assert_array_equal(parallel_jacobi.eigh(x, f, vectors=False).values, solved.values)


@pytest.mark.parametrize("n", [2, 5, 8])
def test_exactly_the_matrices_beyond_the_range_are_saturated(n):
    rng = np.random.default_rng(n)
    x = integers(rng, (400, n, n, 2), 18) >> rng.integers(4, size=(400, 1, 1, 1))
    exact = np.linalg.eigvalsh(x[..., 0] + 1j * np.triu(x[..., 1], 1), "U")
    solved = parallel_jacobi.eigh(x, vectors=True)
    excess = abs(exact).max(axis=1) - 2**17
    limit = bounds.TYPICAL_PARALLEL_JACOBI[n][0]
    assert 30 < solved.saturated.sum() < 370
    assert (solved.saturated == (excess > 0))[abs(excess) > limit].all()
    assert abs(solved.values / 64 - exact)[~solved.saturated].max() <= limit
    for field in solved.values, solved.vectors, solved.unconverged:
        assert not field[solved.saturated].any()


def test_a_result_at_the_cap_keeps_the_limits_or_is_flagged(monkeypatch):
    monkeypatch.setitem(parallel_jacobi.STEPS, 6, (15, 19))
    x = spectra(np.random.default_rng(0), 300, 6, 16)["any"]
    solved = parallel_jacobi.eigh(x, vectors=True)
    is_wrong = np.greater(judge_spectrum(x, 16, solved).T, bounds.TYPICAL_PARALLEL_JACOBI[6]).any(
        axis=1
    )
    assert is_wrong.any()
    assert solved.unconverged[is_wrong].all()
    assert not solved.unconverged.all()


def test_the_table_is_unitary_and_the_same_on_every_machine():
    larger, smaller, versine = table = rotation_table.build_table()
    assert abs((larger**2 + smaller**2) / 4**17 + (1 - versine / 2**19) ** 2 - 1).max() < 2**-19
    assert hashlib.sha256(table.astype("<i8").tobytes()).hexdigest()[:12] == "46fa5286eeb1"


@pytest.mark.parametrize("lead", [(), (0,), (2, 3)])
def test_a_batch_has_any_shape(lead):
    x = np.zeros((*lead, 3, 3, 2), np.int64)
    x[..., 0] = np.diag([3, -1, 2])
    solved = parallel_jacobi.eigh(x, vectors=True)
    assert solved.unconverged.shape == lead
    assert np.all(solved.values / 64 == [-1, 2, 3])
    assert np.all(solved.vectors @ [1, 1j] / 2**22 == np.eye(3)[:, [1, 2, 0]])


def test_a_number_beyond_the_format_is_refused():
    with pytest.raises(InvalidInput, match="x holds 131072, which does not fit"):
        parallel_jacobi.eigh(np.full((3, 3, 2), 2**17), vectors=False)


@pytest.mark.long
@pytest.mark.parametrize("f", [16, 20])
@pytest.mark.parametrize("n", SIZES)
def test_a_search_stays_within_the_limits(n, f):
    row = search_solver(n, f, 200, 8, seed=7, is_parallel=True)
    assert np.less_equal([row[name] for name in ERRORS], bounds.PARALLEL_JACOBI[n]).all()
