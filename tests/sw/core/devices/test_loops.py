"""A loop of calls counts as one run: it is refused at the call that exceeds the tolerance."""

import copy
import pickle
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
from scipy.linalg import expm
from scipy.stats import unitary_group

import tmesh
from tests.sw.core.devices import loops
from tests.sw.core.devices.long_runs import measure_distance
from tests.sw.core.devices.loops import LOOPS, count_passing_calls, draw_loop, measure_errors
from tests.sw.core.devices.test_tolerance import CNOT, SPINS, TILTED, decay, swap
from tmesh import ToleranceExceeded
from tmesh.core.devices import tolerance
from tmesh.core.tensor.shadow import memory

WALL = np.array([SPINS[0], SPINS[0], SPINS[1], SPINS[1]], complex)

#: Each entry of this gate is under half an LSB from the identity's, so the core loses it.
TURN = expm(7e-6j * np.kron([[0, 1], [1, 0]], np.eye(2)) + 7e-6j * np.eye(4)[::-1])
POLARISED = tmesh.density(
    np.random.default_rng(0).uniform([-0.1, -0.1, 0.9], [0.1, 0.1, 0.98], (4, 3))
)


def assert_refused_in_time(start, calls, core=None):
    """Assert that the default tolerance ends a loop at its first wrong call, and at no other."""
    errors = measure_errors(start, calls)
    expected = np.count_nonzero(errors <= 0.01)
    assert count_passing_calls(start(core or tmesh.open_core()), len(errors)) == expected
    return expected


@pytest.mark.parametrize("loop", LOOPS)
def test_each_kind_of_loop_is_refused_at_its_first_wrong_call(loop):
    assert assert_refused_in_time(lambda core: loop(core, TURN, POLARISED.copy()), 4500) < 4500


def test_an_unstable_loop_keeps_the_rounding_of_its_first_call():
    assert (
        assert_refused_in_time(lambda core: loops.exchange_the_roles(core, CNOT, TILTED), 99) < 20
    )


def test_a_loop_that_only_purifies_is_refused():
    core, faint = tmesh.open_core(), tmesh.density([0, 0, 1e-5])
    with pytest.raises(ToleranceExceeded) as caught:  # noqa: PT012
        for _ in range(20):
            faint = core.purify(faint, 2)
    # Each call doubles artanh of the length, and the core has rounded that to 0.
    np.testing.assert_allclose(tmesh.bloch(caught.value.result), [0, 0, np.tanh(2**11 * 1e-5)])


@pytest.mark.parametrize("count", [1, 200])
def test_a_result_that_starts_with_half_an_lsb_keeps_its_run(count):
    core, excess = tmesh.open_core(), 1.4 * 2.0**-16
    faint = core.purify([np.diag([0.5 + excess, 0.5])] * count, 1)
    assert faint[0, 0, 0] == 0.5 + 2.0**-17
    with pytest.raises(ToleranceExceeded) as caught:  # noqa: PT012
        for _ in range(20):
            faint = core.purify(faint.copy(), 2)
    doublings = np.log2(
        np.arctanh(tmesh.bloch(caught.value.result)[:, 2]) / np.arctanh(excess / (1 + excess))
    )
    np.testing.assert_allclose(doublings, np.rint(doublings), atol=1e-6)


@pytest.mark.parametrize("count", [1, 2])
def test_the_fresh_qubit_of_each_collision_is_not_taken_for_a_result(count):
    """If that qubit came back, it would soon be used up, and the error would stay below 0.01."""

    def collide(core):
        system = tmesh.density([[0, 0, 0.962]] * count)
        while True:
            system, _ = core.evolve(swap(0.015), system, np.diag([1, 0]))
            yield system

    assert assert_refused_in_time(collide, 4000) < 4000


@pytest.mark.parametrize("loop", [loops.step_one_pair, loops.sweep_two_swarms])
def test_a_state_that_stalls_from_the_start_still_comes_back(loop):
    spins = tmesh.density([[0, 0, 0.06], [0, 0, 0], [0, 0, 0.3], [0, 0, 0.29]])
    assert assert_refused_in_time(lambda core: loop(core, swap(0.012), spins), 4500) < 4500


@pytest.mark.parametrize("count", [30, 3000])
def test_a_batch_keeps_its_shadows_in_another_order(count):
    core, rng = tmesh.open_core(), np.random.default_rng(0)
    exact = states = tmesh.density(rng.uniform(-0.5, 0.5, (count, 3)))
    turn = expm(7e-6j * np.array([[0, 1], [1, 0]]))
    whole, pairs = np.linalg.matrix_power(turn, 600), np.arange(count).reshape(-1, 2)
    with pytest.raises(ToleranceExceeded, match="loop of calls") as caught:  # noqa: PT012
        for _ in range(20):
            order = rng.permutation(count)
            exact = whole @ exact[order] @ whole.conj().T
            states = core.evolve_pairs(np.kron(turn, turn), states[order], pairs, 600)
    np.testing.assert_allclose(caught.value.result, exact, atol=1e-9)


def test_huge_numbers_are_refused_without_a_warning_and_closing_frees_the_memory():
    with tmesh.open_core() as core:
        spins = core.evolve_pairs(CNOT, SPINS, [(0, 1)])
        with pytest.raises(tmesh.InvalidInput, match="parts from"):
            core.evolve_pairs(CNOT, [spins[0], np.diag([1e308, 0]), np.diag([1, 1e308])], [(0, 1)])
    assert not core.tolerance_check._memory._results


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1200))
def test_a_random_loop_is_refused_at_its_first_wrong_call(seed):
    assert_refused_in_time(draw_loop(seed), 3000)


@pytest.mark.slow
@pytest.mark.parametrize("loop", [loops.step_along_a_list, loops.sweep_and_watch])
def test_stalled_states_with_equal_bits_keep_their_own_shadows(loop):
    assert (
        assert_refused_in_time(lambda core: loop(core, swap(0.008), WALL.copy()), 20_000) < 20_000
    )


@pytest.mark.slow
@pytest.mark.parametrize("loop", [loops.step_along_an_array, loops.step_on_slices])
def test_a_stalled_loop_that_hides_its_states_places_is_never_refused_late(loop):

    def start(core):
        return loop(core, swap(0.008), WALL.copy())

    passed = count_passing_calls(start(tmesh.open_core()), 20_000)
    assert 0.005 < measure_errors(start, passed)[-1] <= 0.01


def run_until_refused(core):
    """Return the number of passing calls, their last result, and the error."""
    spins = SPINS
    for calls in range(200):
        try:
            spins = core.evolve_pairs(swap(0.008), spins, [(0, 1)], 100)
        except ToleranceExceeded as error:
            return calls, spins, error
    raise AssertionError("no call was refused")


def test_the_error_names_the_loop_and_has_the_result_of_all_its_calls():
    calls, _, error = run_until_refused(tmesh.open_core())
    assert "loop of calls" in str(error)
    np.testing.assert_allclose(error.result, decay(0.008, 100 * (calls + 1)), atol=1e-9)


def test_after_a_refusal_the_same_array_is_refused_again_but_a_copy_starts_a_new_run():
    core = tmesh.open_core()
    _, spins, _ = run_until_refused(core)
    with pytest.raises(ToleranceExceeded):
        core.evolve_pairs(swap(0.008), spins, [(0, 1)], 100)
    work = swap(0.008), spins.copy(), [(0, 1)], 100
    np.testing.assert_equal(core.evolve_pairs(*work), tmesh.open_core().evolve_pairs(*work))


def test_a_state_that_the_caller_changes_starts_a_new_run():
    core, spins = tmesh.open_core(), SPINS
    for _ in range(200):
        spins = core.evolve_pairs(swap(0.008), spins, [(0, 1)], 100)
        spins[:, 0, 0] += 1e-9
    assert measure_distance(spins, decay(0.008, 20_000)) > 0.02


def test_threads_that_share_a_core_keep_their_own_runs():
    core = tmesh.open_core()

    def count_calls(core, angle):
        return count_passing_calls(
            loops.sweep_two_swarms(core, swap(angle), WALL[[0, 2, 1, 3]]), 9000
        )

    angles = 0.005, 0.006, 0.007, 0.008
    with ThreadPoolExecutor(4) as pool:
        counts = list(pool.map(count_calls, [core] * 4, angles))
    assert counts == [count_calls(tmesh.open_core(), angle) for angle in angles]
    assert max(counts) < 9000


def test_a_circuit_accepts_its_own_result_whose_trace_has_drifted():
    gates, x = [(unitary_group.rvs(4, random_state=5), (0, 1))] * 50, np.eye(4) / 4
    core, traces = tmesh.open_core(), []
    with pytest.raises(ToleranceExceeded):  # noqa: PT012
        for _ in range(100):
            x = core.apply_gates(gates, x)
            traces.append(x.trace().real)
    assert traces[-2] > 1 + 2**-7
    with pytest.raises(tmesh.InvalidInput, match="trace of at most 1"):
        tmesh.open_core().apply_gates(gates, x)


def test_a_large_run_outlasts_small_calls_and_the_memory_stays_bounded():
    core, rng = tmesh.open_core(), np.random.default_rng(0)
    spins, pairs = np.tile(SPINS, (40_000, 1, 1)), [(0, 1)]
    spins = core.evolve_pairs(swap(0.008), spins, pairs, 2500)
    for _ in range(300):
        core.evolve_pairs(CNOT, tmesh.density(rng.uniform(-0.5, 0.5, (2, 3))), pairs)
    with pytest.raises(ToleranceExceeded):
        core.evolve_pairs(swap(0.008), spins, pairs, 2500)
    for _ in range(60):
        core.evolve_pairs(CNOT, tmesh.density(rng.uniform(-0.5, 0.5, (2000, 3))), pairs)
    kept = core.tolerance_check._memory._results
    assert sum(len(result.data) for result, *_ in kept) < memory.CAPACITY


@pytest.mark.parametrize("limit", [(tolerance, "_MAX_KEPT_BYTES"), (memory, "_NOTES_CAPACITY")])
def test_a_loop_whose_first_call_is_too_large_to_keep_misses_only_that_call(limit, monkeypatch):
    def start(core):
        for states in loops.step_one_pair(core, TURN, POLARISED):
            yield states
            core.evolve(CNOT, *TILTED)

    monkeypatch.setattr(*limit, 0)
    expected = len(measure_errors(start, 4500)) - 1
    assert count_passing_calls(start(tmesh.open_core()), 4500) == pytest.approx(expected, abs=3)


def test_a_copy_of_a_core_starts_its_own_runs():
    core = tmesh.open_core()
    _, spins, _ = run_until_refused(core)
    work = swap(0.008), spins, [(0, 1)], 100
    np.testing.assert_equal(
        copy.copy(core).evolve_pairs(*work), tmesh.open_core().evolve_pairs(*work)
    )


def test_a_core_in_a_loop_can_be_pickled():
    core = tmesh.open_core()
    count_passing_calls(loops.step_one_pair(core, CNOT, TILTED), 8)
    np.testing.assert_equal(
        pickle.loads(pickle.dumps(core)).evolve(CNOT, *SPINS), core.evolve(CNOT, *SPINS)
    )
