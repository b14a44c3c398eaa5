"""A core with a tolerance raises exactly if a result is further than that from the exact one."""

import re

import numpy as np
import pytest
from scipy.linalg import expm

import tmesh
from tests.sw.core.devices.long_runs import draw_run, draw_state, measure_distance
from tests.sw.core.devices.test_core import CALLS, HALVES, JOINT, SPECTRUM, A, B, U
from tmesh import InvalidInput, ToleranceExceeded

SWAP = np.eye(4)[[0, 2, 1, 3]]
SPINS = [np.diag([0.55, 0.45]), np.diag([0.45, 0.55])]


def assert_limit(call, distance):
    """Assert that `call` passes just above the tolerance `distance`, and raises just below it."""
    np.testing.assert_equal(
        call(tmesh.open_core(tolerance=1.001 * distance)), call(tmesh.open_core())
    )
    with pytest.raises(ToleranceExceeded) as caught:
        call(tmesh.open_core(tolerance=0.999 * distance))
    stated = re.search(r"([\d.e-]+), beyond the tolerance", str(caught.value))[1]
    assert float(stated) == pytest.approx(distance, rel=0.01)
    return str(caught.value)


def check_run(seed, max_steps):
    """Judge a run with a tolerance near its true error. Return that error, and the tolerance."""
    run = draw_run(seed, max_steps)
    distance = measure_distance(getattr(tmesh.open_core(), run.call)(*run.arguments), run.exact)
    rng = np.random.default_rng([seed, 1])
    tolerance = distance * (1 + rng.choice([-1, 1]) * 10 ** rng.uniform(-3, -0.1))
    tolerance = max(tolerance, 1e-9)  # an exact fixed point differs only by the noise of float64
    call = getattr(tmesh.open_core(tolerance=tolerance), run.call)
    if distance <= tolerance:
        assert measure_distance(call(*run.arguments), run.exact) <= tolerance
    else:
        with pytest.raises(ToleranceExceeded, match=f"^{run.call}: "):
            call(*run.arguments)
    return distance, tolerance


@pytest.mark.parametrize("seed", range(12))
def test_a_run_raises_exactly_if_it_errs(seed):
    check_run(seed, max_steps=200)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2000, 2500))
def test_a_long_run_raises_exactly_if_it_errs(seed):
    check_run(seed, max_steps=6000)


@pytest.mark.parametrize("name", sorted(CALLS.keys() - {"eigh"}))
def test_each_call_measures_states_by_the_trace_distance_and_numbers_by_the_difference(name):
    call, exact = CALLS[name]
    result = np.array(call(tmesh.open_core()))
    if np.iscomplexobj(result):
        message = assert_limit(call, measure_distance(result, exact))
        assert message.startswith(f"{name}: a result errs by the trace distance")
    else:
        message = assert_limit(call, abs(result - exact).max())
        assert message.startswith(f"{name}: a result errs by the difference")


def test_eigenvectors_are_measured_by_their_residual():
    values, vectors = tmesh.open_core().eigh(JOINT)
    residual = max(
        np.linalg.norm(JOINT @ v - w * v) for w, v in zip(values, vectors.T, strict=True)
    )
    assert residual > abs(values - SPECTRUM).max()
    assert "residual" in assert_limit(lambda core: core.eigh(JOINT), residual)


def test_any_basis_of_a_degenerate_spectrum_passes():
    tmesh.open_core(tolerance=1e-3).eigh(U @ np.diag([0.1, 0.1, 0.4, 0.4]) @ U.conj().T)


@pytest.mark.parametrize("factor", [np.diag([0.7, -0.3]), 1.3 * A, [[0.1, 0.7], [0, 0.1]]])
def test_a_matrix_that_is_no_state_is_measured_by_its_entries(factor):
    distance = abs(tmesh.open_core().kron(factor, B) - np.kron(factor, B)).max()
    assert "difference" in assert_limit(lambda core: core.kron(factor, b=B), distance)


def test_the_worst_result_of_a_batch_counts():
    rng = np.random.default_rng(0)
    x = np.array([draw_state(rng, 2) for _ in range(200)]).reshape(2, 100, 4, 4)
    distance = measure_distance(tmesh.open_core().conjugate(U, x), U @ x @ U.conj().T)
    assert_limit(lambda core: core.conjugate(U, x), distance)


def test_a_weight_is_checked_too():
    *states, weight = tmesh.open_core().evolve(0.9 * U, A, B, weight=True)
    distance = max(measure_distance(np.array(states), HALVES), abs(weight - 0.81))
    assert_limit(lambda core: core.evolve(0.9 * U, A, B, weight=True), distance)


CAUSES = {
    "swallows weak gates": lambda core: core.evolve_pairs(
        expm(0.008j * SWAP), SPINS, [(0, 1)], repeats=50
    ),
    "errors of 30 gates add up": lambda core: core.apply_gates([(U, (0, 1))] * 30, JOINT),
    "errors of 60 gates add up": lambda core: core.evolve_hyperedges(
        [(expm(0.1j * SWAP), (0, 1))] * 2, SPINS, [(0, 1)], 30
    ),
    "small weight": lambda core: core.evolve(U / 10, A, B),
    "out of its range": lambda core: core.evolve_pairs(
        np.eye(4)[[0, 1, 3, 2]], tmesh.density([[1, 0, 1e-3], [1.004, 0, 0]]), [(0, 1)], 10
    ),
    "too fine": lambda core: core.entropy(JOINT),
}


@pytest.mark.parametrize("cause", CAUSES)
def test_the_error_names_the_likely_cause_and_the_core_stays_usable(cause):
    with tmesh.open_core(tolerance=1e-7) as core:
        with pytest.raises(ToleranceExceeded, match=f"the likely cause is that .*{cause}"):
            CAUSES[cause](core)
        assert core.purity(np.eye(2) / 2) == 0.5


def test_empty_batches_pass():
    none = np.empty((0, 4, 4))
    with tmesh.open_core(tolerance=1e-9) as core:
        results = core.conjugate(U, none), core.eigh(none)[1], core.apply_gates([], none)
    assert [result.shape for result in results] == [none.shape] * 3


def test_the_chip_is_checked_too():
    with tmesh.open_core("verilator", tolerance=1e-4) as chip:
        np.testing.assert_allclose(chip.evolve(U, A, B), HALVES, atol=1e-4)
        with pytest.raises(ToleranceExceeded):
            CAUSES["swallows weak gates"](chip)


@pytest.mark.parametrize("tolerance", [0, -1, np.nan, np.inf, "0.01", True, [0.1, 0.2]])
def test_a_bad_tolerance_is_refused(tolerance):
    with pytest.raises(InvalidInput, match="tolerance"):
        tmesh.open_core(tolerance=tolerance)


def test_a_checking_core_refuses_calls_once_it_is_closed():
    with tmesh.open_core(tolerance=0.01) as core:
        assert tmesh.fuse([tmesh.Transaction("land", 0.8)] * 4, device=core).commits("land")
    with pytest.raises(InvalidInput, match="closed"):
        core.purity(A)
