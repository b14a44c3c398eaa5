"""`eigh` and `eigvalsh` take a matrix of any scale, with the same bits on every device."""

import numpy as np
import pytest

import tmesh
from tests.sw.core.devices.test_tuned import draw_hermitian
from tests.sw.core.tensor.test_tuned_matrices import attempt, count_slow_rows
from tests.sw.cores import open_modelled
from tmesh.core.devices.precompile import open_staged
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.golden import sized_jacobi

LSB = 2.0**-16


def draw_scaled(n, count, exponent):
    """Draw matrices, and their spectral norms from 10^−exponent to 10^exponent."""
    rng = np.random.default_rng([n, count])
    norms = 10.0 ** rng.uniform(-exponent, exponent, count)
    return draw_hermitian(rng, count, n, 1.0) * norms[:, None, None], norms


@pytest.mark.parametrize("exponent", [1, 300])
@pytest.mark.parametrize(("n", "count"), [(2, 200), (3, 9), (4, 9), (4, 200)])
def test_the_error_is_a_share_of_each_matrixs_norm(n, count, exponent):
    x, norms = draw_scaled(n, count, exponent)
    units = x / norms[:, None, None]
    for tolerance in 0.01, 0.001:
        core = tmesh.open_core(tolerance=tolerance)
        values, vectors = core.eigh(x)
        for spectra in values, core.eigvalsh(x):
            assert abs(spectra / norms[:, None] - np.linalg.eigvalsh(units)).max() < 5e-4
        assert abs(units @ vectors - vectors * (values / norms[:, None])[:, None]).max() < 5e-4


@pytest.mark.parametrize("exponent", [1, 300])
@pytest.mark.parametrize(("n", "count"), [(2, 150), (4, 16), (4, 150)])
def test_all_devices_scale_alike_also_on_the_limits(n, count, exponent):
    x, _ = draw_scaled(n, count, exponent)
    limits = [0, 2, 2 - LSB / 2, 2 - LSB, 0.25, 0.06**0.5, 4 * 0.9**0.5, 0.9**0.5 / 8, 5e-324]
    edges = np.array([np.diag(np.eye(n)[0] * limit) for limit in limits])
    for batch in x, np.concatenate([edges, x[len(edges) :]]):
        expected = attempt(open_golden(), "eigh", batch)
        for core in open_model(), open_staged(), open_modelled():
            assert attempt(core, "eigh", batch) == expected


@pytest.mark.parametrize(("n", "count"), [(2, 1), (2, 300), (4, 1), (4, 300)])
def test_the_kernels_scale_without_numpy(n, count, monkeypatch):
    monkeypatch.setattr("tmesh.core.tensor.operands.scales.find_gains", None)
    with count_slow_rows() as rows:
        open_model().eigvalsh(draw_scaled(n, count, 2)[0])
    assert not rows


@pytest.mark.parametrize("n", [2, 3])
def test_a_matrix_within_the_solvers_range_keeps_its_bits(n):
    rng = np.random.default_rng(n)
    x = draw_hermitian(rng, 300, n, rng.uniform(0.25, 1.999, (300, 1, 1)))
    x[0] = np.diag(np.eye(n)[0] / 4)
    steps = np.rint(np.stack([x.real, x.imag], axis=-1) / LSB).astype(int)
    expected = np.rint(sized_jacobi.eigh(steps, 16, vectors=False).values / 64) * LSB
    np.testing.assert_equal(open_model().eigvalsh(x), expected)


@pytest.mark.parametrize("scale", [2.0**-30, 2.0**30])
def test_the_tolerance_scales_with_the_matrix_and_the_errors_result_does_too(scale):
    x = np.array([[1.1, 0.3j], [-0.3j, 0.2]])
    error = abs(open_model().eigvalsh(x) - np.linalg.eigvalsh(x)).max()
    tmesh.open_core(tolerance=1.01 * error).eigvalsh(scale * x)
    with pytest.raises(tmesh.ToleranceExceeded, match="scaled difference") as caught:
        tmesh.open_core(tolerance=0.99 * error).eigvalsh(scale * x)
    np.testing.assert_allclose(caught.value.result, scale * np.linalg.eigvalsh(x), rtol=1e-12)


@pytest.mark.parametrize("scale", [1e-9, 1e9])
def test_a_matrix_must_be_hermitian_at_its_own_scale(scale):
    core, x = tmesh.open_core(), np.array([[1, 0.5], [0.5 + 1e-7, 0]]) * scale
    np.testing.assert_allclose(core.eigvalsh(x), np.linalg.eigvalsh(x), atol=1e-4 * scale)
    with pytest.raises(tmesh.InvalidInput, match=r"x\[1\] is not Hermitian: .* by 1e.09"):
        core.eigvalsh([x, np.tri(2) * scale])


def test_a_small_matrix_with_noise_below_half_an_lsb_gets_all_digits_of_its_hermitian_part():
    x = np.array([[1e-3, 5e-4 + 2e-6], [5e-4 - 2e-6, 0]])
    expected = np.linalg.eigvalsh((x + x.T) / 2)
    np.testing.assert_allclose(tmesh.open_core().eigvalsh(x), expected, atol=1e-7)


def test_the_noise_of_a_difference_of_equal_states_is_no_fault():
    noise = np.array([[1e-17, 3e-17], [-2e-17j, 0]])
    assert abs(tmesh.open_core().eigvalsh(noise)).max() < 1e-15


def test_an_eigenvalue_beyond_float64_is_refused():
    with pytest.raises(tmesh.InvalidInput, match="beyond float64"):
        tmesh.open_core().eigvalsh(np.full((2, 2), 1.5e308))


def test_the_greatest_floats_have_a_shadow():
    values = tmesh.open_core(tolerance=0.001).eigvalsh(np.diag([1e308, 1, 0]))
    assert values / 1e308 == pytest.approx([0, 0, 1], abs=1e-4)


def test_the_trace_distance_of_two_results_can_be_followed_to_zero():
    core, (a, b) = tmesh.open_core(), tmesh.density([[0.3, 0.1, 0.5], [-0.2, 0.4, -0.1]])
    swap = np.cos(0.4) * np.eye(4) + 1j * np.sin(0.4) * np.eye(4)[[0, 2, 1, 3]]
    for _ in range(200):
        a, b = core.evolve(swap, a, b)
        expected = np.linalg.eigvalsh(a.exact - b.exact)
        assert core.eigvalsh(a - b) == pytest.approx(expected, abs=1e-3)
    assert abs(expected).max() < 1e-9
