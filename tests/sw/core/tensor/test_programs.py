"""A call prepares its gates and indices once, and finds them again only by their bytes."""

import gc
import tracemalloc
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.sw.core.devices.long_runs import collide_states, compose_gates
from tests.sw.core.tensor.test_tuned_matrices import count_slow_rows, draw_states, draw_unitaries
from tests.sw.cores import open_modelled
from tmesh.core.tensor.chip import tiler
from tmesh.core.tensor.operands import gates, programs


@pytest.mark.parametrize("count", [1, 5000])
def test_gates_and_indices_that_change_in_place_give_the_new_result(count):
    rng, core = np.random.default_rng(0), tmesh.open_core(tolerance=0.001)
    u, states = draw_unitaries(rng), draw_states(rng, 2 * count + 1)
    pairs = np.arange(2 * count).reshape(-1, 2)
    for turn in range(12):
        if turn % 3 == 1:
            u[...] = u.T
        if turn % 3 == 2:
            pairs[-1] = pairs[-1, ::-1]
        expected = collide_states([u], states[-3:], [pairs[-1] - pairs[-1].min()], 1)
        for result in (
            core.evolve_pairs(u, states, pairs),
            core.evolve_hyperedges([(u, (0, 1))], states, pairs),
        ):
            np.testing.assert_allclose(result[-3:], expected, atol=1e-3)


def test_equal_bytes_of_another_type_or_shape_are_still_refused():
    core, states, zero = tmesh.open_core(), [np.eye(2) / 2] * 4, np.eye(4, dtype=complex)
    pairs = np.array([[0, 1], [2, 3]])
    core.evolve_hyperedges([(zero, (0, 1))], states, pairs)
    for gate in (
        (zero, (False, True)),
        (zero, (0.0, 1)),
        (zero.ravel(), (0, 1)),
        (zero.view(np.matrix), (0, 1)),
    ):
        with pytest.raises(tmesh.InvalidInput, match="gates"):
            core.evolve_hyperedges([gate], states, pairs)
    for rows, given in (pairs.view(float), states), (pairs.ravel(), states), (pairs, states[:3]):
        with pytest.raises(tmesh.InvalidInput, match="hyperedges"):
            core.evolve_hyperedges([(zero, (0, 1))], given, rows)


@pytest.mark.parametrize("open_core", [tmesh.open_core, open_modelled])
def test_a_repeated_program_is_checked_and_planned_once(open_core):
    rng = np.random.default_rng(1)
    u, states = draw_unitaries(rng), draw_states(rng, 3, length=0.9)
    x = np.kron(states[0], np.kron(*states[1:]))
    whole = compose_gates([(u, (0, 1)), (u, (2, 1))], 3)
    with (
        count_slow_rows(),
        mock.patch.object(gates, "Circuit", wraps=gates.Circuit) as circuits,
        mock.patch.object(tiler, "PassPlan", wraps=tiler.PassPlan) as plans,
    ):
        for _ in range(3):
            circuit = [(u.copy(), (0, 1)), (u.copy(), (2, 1))]
            open_core().evolve_hyperedges(circuit, states, [(0, 1, 2)])
            result = open_core().apply_gates(circuit, x)
    np.testing.assert_allclose(result, whole @ x @ whole.conj().T, atol=1e-4)
    assert circuits.call_count == 1
    assert plans.call_count == (2 if open_core is open_modelled else 0)


def test_the_cache_and_a_loop_keep_their_memory_bounded(monkeypatch):
    monkeypatch.setattr(programs, "_programs", programs.BoundedCache(1 << 20))
    rng, core = np.random.default_rng(2), tmesh.open_core(tolerance=0.5)
    states = draw_states(rng, 300, length=0.5)

    def run_loop(calls):
        nonlocal states
        for _ in range(calls):
            u, pairs = draw_unitaries(rng), rng.permutation(300).reshape(-1, 2)
            states = core.evolve_hyperedges([(u, (0, 1))], states, pairs)
            states[0], states[1] = core.evolve(u, states[0], states[1])
        gc.collect()
        return tracemalloc.get_traced_memory()[0]

    run_loop(10)
    tracemalloc.start()
    try:
        assert run_loop(300) < 3 << 20  # the programs of these calls take over twice as much
    finally:
        tracemalloc.stop()
