"""A core with a tolerance raises exactly if a result is further than that from the exact one."""

import pickle
import re
import threading
from unittest import mock

import numpy as np
import pytest
from scipy.linalg import expm
from scipy.stats import unitary_group

import tmesh
from tests.sw.core.devices.long_runs import (
    collide_states,
    compose_gates,
    draw_run,
    draw_state,
    measure_distance,
)
from tests.sw.core.devices.test_core import CALLS, HALVES, JOINT, SPECTRUM, A, B, U
from tests.sw.core.devices.test_tuned import draw_hermitian
from tmesh import InvalidInput, ToleranceExceeded
from tmesh.core.devices import tolerance as check
from tmesh.core.tensor.exact import shadow

CNOT = np.eye(4)[[0, 1, 3, 2]]
SWAP = np.eye(4)[[0, 2, 1, 3]]
SPINS = [np.diag([0.55, 0.45]), np.diag([0.45, 0.55])]


def assert_limit(call, distance):
    """Assert that `call` passes just above the tolerance `distance`, and raises just below it."""
    np.testing.assert_equal(
        call(tmesh.open_core(tolerance=1.001 * distance)), call(tmesh.open_core(tolerance=None))
    )
    with pytest.raises(ToleranceExceeded) as caught:
        call(tmesh.open_core(tolerance=0.999 * distance))
    stated = re.search(r"([\d.e-]+), beyond the tolerance", str(caught.value))[1]
    assert float(stated) == pytest.approx(distance, rel=0.011)  # it is rounded up
    return str(caught.value)


def check_run(seed, max_steps):
    """Judge a run with a tolerance near its true error. Return that error, and the tolerance."""
    run = draw_run(seed, max_steps)
    raw = getattr(tmesh.open_core(tolerance=None), run.call)(*run.arguments)
    distance = measure_distance(raw, run.exact)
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


def swap(angle):
    return expm(1j * angle * SWAP)


def polarise(qubits, polarisation):
    return (
        np.kron(np.diag([1 + polarisation, 1 - polarisation]), np.eye(2**qubits // 2)) / 2**qubits
    )


def decay(angle, steps):
    """Return `SPINS` after partial swaps, by the collision model's closed form."""
    return tmesh.density(np.outer([1, -1], [0, 0, 0.1 * np.cos(2 * angle) ** steps]))


TILTED = tmesh.density([[0.9999, 0.003, 0.01]] * 2)
TIE = tmesh.density([[0, 0, 1e-5]] * 6)
PULSE = [(expm(-0.5j * np.pi / 300 * np.eye(2)[::-1]), (0,))] * 300
PROJECTOR = compose_gates(tmesh.plan_interference(6), 6)

#: Runs that rounding spoils, each with its exact result.
WRONG_RUNS = {
    "a weak swap": ("evolve_pairs", (swap(0.005), SPINS, [(0, 1)], 8000), decay(0.005, 8000)),
    "a nearly full swap": (
        "evolve_hyperedges",
        ([(swap(np.pi / 2 - 0.006), (0, 1))], SPINS, [(0, 1)], 8000),
        decay(0.006, 8000),
    ),
    "18 CNOTs": (
        "evolve_pairs",
        (CNOT, TILTED, [(0, 1), (1, 0)], 9),
        collide_states([CNOT] * 2, TILTED, [(0, 1), (1, 0)], 9),
    ),
    "a near tie": (
        "evolve_hyperedges",
        (tmesh.plan_interference(6), TIE, [range(6)], 12),
        collide_states([PROJECTOR], TIE, [range(6)], 12),
    ),
    "a slow pulse": ("apply_gates", (PULSE, polarise(6, 0.02)), polarise(6, -0.02)),
}


@pytest.mark.parametrize("name", WRONG_RUNS)
def test_by_default_a_wrong_run_raises_an_error_with_the_right_result(name, caplog):
    call, operands, exact = WRONG_RUNS[name]
    raw = getattr(tmesh.open_core(tolerance=None), call)(*operands)
    assert measure_distance(raw, exact) > 0.01
    with tmesh.open_core() as core:
        with pytest.raises(ToleranceExceeded, match=r"beyond the tolerance 0\.01") as caught:
            getattr(core, call)(*operands)
        assert core.purity(np.eye(2) / 2) == 0.5
    np.testing.assert_allclose(pickle.loads(pickle.dumps(caught.value)).result, exact, atol=1e-7)
    assert "earlier" not in str(caught.value)
    assert not caplog.records


@pytest.mark.parametrize("name", sorted(CALLS.keys() - {"eigh"}))
def test_the_error_of_each_call_has_what_the_call_returns(name):
    call, exact = CALLS[name]
    with pytest.raises(ToleranceExceeded) as caught:
        call(tmesh.open_core(tolerance=1e-12))
    assert type(caught.value.result) is type(call(tmesh.open_core()))
    np.testing.assert_allclose(caught.value.result, exact, atol=1e-12)


def test_by_default_a_small_weight_is_checked():
    """The weight 0.0046 magnifies the rounding of both operands."""
    rng = np.random.default_rng(0)
    u = unitary_group.rvs(4, 20_000, random_state=rng) * 0.068
    raw = np.array(tmesh.open_core(tolerance=None).evolve(u, A, B))
    joint = u @ np.kron(A, B) @ u.conj().mT / 0.068**2
    exact = (
        joint.reshape(-1, 2, 2, 2, 2).trace(0, 2, 4),
        joint.reshape(-1, 2, 2, 2, 2).trace(0, 1, 3),
    )
    worst = measure_distance(raw, np.array(exact))
    with mock.patch.object(check, "SINGLE_CALL_BOUND", 1):
        assert_limit(lambda core: core.evolve(u, A, B), worst)


def draw_single_calls(rng):
    """Yield single calls on operands whose parts all lie near a tie of the rounding."""

    def near_ties(x):
        parts = np.floor(np.asarray(x, complex)[..., None].view(float) * 2**16) + 0.49
        return parts.view(complex)[..., 0] * 2.0**-16

    def draw(qubits, count=200):
        x = near_ties([draw_state(rng, qubits) for _ in range(count)])
        return np.triu(x, 1) + np.triu(x, 1).conj().mT + x.real * np.eye(2**qubits)

    u = near_ties(unitary_group.rvs(4, 200, random_state=rng))
    yield "evolve", u * 0.36, draw(1), draw(1)
    yield "conjugate", u, 1.99 * draw(2)
    yield "purify", draw(1), 8
    yield "purity", draw(1)
    yield "entropy", draw(2)
    yield "eigh", 1.99 * draw(3)
    yield "partial_trace", draw(6, 5), range(5)
    for left in 1, 3:
        yield "kron", draw(left, 5), draw(6 - left, 5)


def test_single_calls_keep_the_bound_that_spares_them_the_check():
    core = tmesh.open_core(tolerance=0.999 * check.SINGLE_CALL_BOUND * 2.0**-16)
    assert core.tolerance_check.is_fine
    for call, *operands in draw_single_calls(np.random.default_rng(0)):
        getattr(core, call)(*operands)


def test_a_call_with_a_bound_and_new_operands_runs_no_shadow():
    with (
        tmesh.open_core() as core,
        mock.patch.object(shadow, "plan_shadow", side_effect=AssertionError),
        mock.patch.object(core.tolerance_check, "_shadow", None),
    ):
        results = [
            getattr(core, call)(*x) for call, *x in draw_single_calls(np.random.default_rng(0))
        ]
    assert len(results) == 9


@pytest.mark.parametrize("size", [2, 4])
def test_an_engines_spectra_keep_the_bound_that_leaves_room_for_an_operands_error(size):
    x = draw_hermitian(np.random.default_rng(size), 2000, size, 1.99)
    values, vectors = tmesh.open_core(tolerance=None).eigh(x)
    residuals = np.linalg.norm(x @ vectors - vectors * values[:, None], axis=1)
    assert residuals.max() < check._ENGINE_SPECTRUM_BOUND * 2.0**-16


def test_empty_batches_pass():
    none = np.empty((0, 4, 4))
    with tmesh.open_core(tolerance=1e-9) as core:
        results = core.conjugate(U, none), core.eigh(none)[1], core.apply_gates([], none)
    assert [result.shape for result in results] == [none.shape] * 3


def test_the_chip_is_checked_too():
    with tmesh.open_core("verilator", tolerance=1e-4) as chip:
        np.testing.assert_allclose(chip.evolve(U, A, B), HALVES, atol=1e-4)
        with pytest.raises(ToleranceExceeded):
            chip.evolve_pairs(swap(0.008), SPINS, [(0, 1)], repeats=50)


def test_beside_a_chip_the_shadow_runs_while_the_chip_works():
    both_run, run_steps = threading.Barrier(2, timeout=60), shadow._LongShadow.evolve_pairs

    def meet(function):
        return lambda *arguments: both_run.wait() * 0 or function(*arguments)

    with (
        tmesh.open_core("verilator") as chip,
        mock.patch.object(chip._unit, "run_pairs", meet(chip._unit.run_pairs)),
        mock.patch.object(shadow._LongShadow, "evolve_pairs", meet(run_steps)),
    ):
        spins = chip.evolve_pairs(swap(0.1), SPINS, [(0, 1)], 40)
    np.testing.assert_allclose(spins, decay(0.1, 40), atol=1e-3)


def test_a_chips_refusal_does_not_wait_for_an_endless_shadow():
    with tmesh.open_core("verilator") as chip:
        with pytest.raises(InvalidInput, match="u must have a spectral norm"):
            chip.evolve_pairs(2 * SWAP, SPINS, [(0, 1)], 10**15)
        refusal = tmesh.NotSupported("the engine refuses")
        with (
            mock.patch.object(chip._unit, "run_pairs", side_effect=refusal),
            pytest.raises(tmesh.NotSupported, match="refuses"),
        ):
            chip.evolve_pairs(SWAP, SPINS, [(0, 1)], 10**15)


@pytest.mark.parametrize("tolerance", [0, -1, np.nan, np.inf, "0.01", True, [0.1, 0.2]])
def test_a_bad_tolerance_is_refused(tolerance):
    with pytest.raises(InvalidInput, match="tolerance"):
        tmesh.open_core(tolerance=tolerance)


def test_a_checking_core_refuses_calls_once_it_is_closed():
    with tmesh.open_core(tolerance=0.01) as core:
        assert tmesh.fuse([tmesh.Transaction("land", 0.8)] * 4, device=core).commits("land")
    with pytest.raises(InvalidInput, match="closed"):
        core.purity(A)
