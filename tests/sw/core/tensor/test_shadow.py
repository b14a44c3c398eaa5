"""The shadow's kernels and its NumPy give the results of dense matrices in float64."""

import numpy as np
import pytest

from tests.sw.core.devices.long_runs import collide_states, compose_gates
from tests.sw.core.tensor.test_pairs import CNOT, DOWN, PATTERNED, UP, draw_pairs
from tests.sw.core.tensor.test_tuned_matrices import COUNT, draw_states, draw_unitaries, retarget
from tmesh import density, open_core, plan_interference
from tmesh.core.tensor.exact import kernels, plain, steps
from tmesh.core.tensor.exact.shadow import open_shadow

pytestmark = pytest.mark.slow_cases(features=["+avx512f"])


@pytest.fixture(autouse=True, params=[None, "+avx512f"])
def features(request, monkeypatch):
    if request.param:
        retarget(monkeypatch, request.param)


def assert_steps(u, states, groups, repeats):
    exact = collide_states(np.broadcast_to(u, (len(groups), *u.shape[1:])), states, groups, repeats)
    np.testing.assert_allclose(plain.run_steps(u, states, groups, repeats), exact, atol=1e-11)
    np.testing.assert_allclose(steps.run_steps(u, states, groups, repeats, None), exact, atol=1e-11)


@pytest.mark.parametrize("pattern", PATTERNED)
def test_pairs_follow_the_oracle_with_one_operator_or_many(pattern, monkeypatch):
    monkeypatch.setattr(steps, "_PRODUCTS_PER_CALL", 2000)  # a run takes several stretches
    rng = np.random.default_rng(0)
    u, states, pairs = PATTERNED[pattern](rng, 90), draw_states(rng, 41), draw_pairs(rng, 40, 90)
    states[:4] = UP, DOWN, DOWN, density([1e-8, 0, -1])
    filters = u * rng.uniform(0.7, 1, (90, 4, 1))
    for operators, repeats in (filters, 3), (u[:1], 3), (filters[:1], 12), (u[:1], 12):
        assert_steps(np.ascontiguousarray(operators), states, pairs, repeats)


@pytest.mark.parametrize("size", range(2, 7))
def test_hyperedges_and_circuits_follow_the_oracle(size):
    rng = np.random.default_rng(size)
    operators, pairs = 0.99 * draw_unitaries(rng, 9), list(map(tuple, draw_pairs(rng, size, 9)))
    u = compose_gates(zip(operators, pairs, strict=True), size)
    for version in plain, kernels:
        np.testing.assert_allclose(version.multiply_gates(operators, pairs, size), u, atol=1e-13)
    hyperedges = np.array([rng.permutation(8)[:size] for _ in range(5)])
    assert_steps(u[None], draw_states(rng, 8), hyperedges, 2)


@pytest.mark.parametrize("operators", [(), (COUNT,)])
def test_the_passes_give_the_results_of_numpy(operators):
    rng, shadow = np.random.default_rng(0), open_shadow()
    u, (a, b) = 0.9 * draw_unitaries(rng, *operators), draw_states(rng, 2, COUNT, length=1.01)
    x = draw_unitaries(rng, COUNT)
    for method, *operands in ("evolve", u, 1.003 * a, b), ("conjugate", u, x):
        expected = getattr(plain.PlainShadow(), method)(*operands)
        for result, exact in zip(shadow.run(method, (), operands)[0], expected, strict=True):
            np.testing.assert_allclose(result, exact, atol=1e-13)


def test_a_state_beyond_the_bloch_ball_keeps_a_dense_step_exact():
    states, pairs = (
        np.array([[[0, 0.05], [0.05, 1]], np.eye(2) / 2], complex),
        np.array([[0, 1]] * 2),
    )
    u = draw_unitaries(np.random.default_rng(0), 2)
    exact = collide_states(u, states, pairs, 1)
    np.testing.assert_allclose(steps.run_steps(u, states, pairs, 1, None), exact, atol=1e-7)


def test_exact_fixed_points_that_are_unstable_are_not_refused():
    core, plus = open_core(), density([[1, 0, 0]] * 2)
    for u in CNOT, [CNOT] * 2:
        np.testing.assert_equal(core.evolve_pairs(u, plus, [(0, 1), (1, 0)], 1000), plus)
    for size in range(2, 7):
        mixed = [np.eye(2) / 2] * size
        evolved = core.evolve_hyperedges(plan_interference(size), mixed, [range(size)], 200)
        np.testing.assert_allclose(evolved, mixed, atol=0.01)
