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
from tests.sw.core.devices.loops import (
    LOOPS,
    count_passing_calls,
    draw_loop,
    measure_errors,
    start_states,
)
from tests.sw.core.devices.test_tolerance import CNOT, SPINS, TILTED, decay, swap
from tmesh import ToleranceExceeded
from tmesh.core.devices import deferred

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
    assert (
        assert_refused_in_time(lambda core: loop(core, TURN, start_states(core, POLARISED)), 4500)
        < 4500
    )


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
    with pytest.raises(ToleranceExceeded, match="earlier calls") as caught:  # noqa: PT012
        for _ in range(20):
            order = rng.permutation(count)
            exact = whole @ exact[order] @ whole.conj().T
            states = core.evolve_pairs(np.kron(turn, turn), states[order], pairs, 600)
    np.testing.assert_allclose(caught.value.result, exact, atol=1e-9)


def test_huge_numbers_beside_a_result_are_refused_without_a_warning():
    with tmesh.open_core() as core:
        spins = core.evolve_pairs(CNOT, SPINS, [(0, 1)])
        with pytest.raises(tmesh.InvalidInput, match="parts from"):
            core.evolve_pairs(CNOT, [spins[0], np.diag([1e308, 0]), np.diag([1, 1e308])], [(0, 1)])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1000, 1200))
def test_a_random_loop_is_refused_at_its_first_wrong_call(seed):
    assert_refused_in_time(draw_loop(seed), 3000)


@pytest.mark.slow
@pytest.mark.parametrize(
    "loop", [loops.step_along_a_list, loops.step_along_an_array, loops.step_on_slices]
)
def test_stalled_states_with_equal_bits_keep_their_own_shadows(loop):
    assert (
        assert_refused_in_time(
            lambda core: loop(core, swap(0.008), start_states(core, WALL)), 20_000
        )
        < 20_000
    )


def run_until_refused(core):
    """Return the number of passing calls, their last result, and the error."""
    spins = SPINS
    for calls in range(200):
        try:
            spins = core.evolve_pairs(swap(0.008), spins, [(0, 1)], 100)
        except ToleranceExceeded as error:
            return calls, spins, error
    raise AssertionError("no call was refused")


def test_the_error_names_the_earlier_calls_and_has_the_result_of_all_its_calls():
    calls, _, error = run_until_refused(tmesh.open_core())
    assert "earlier calls" in str(error)
    np.testing.assert_allclose(error.result, decay(0.008, 100 * (calls + 1)), atol=1e-9)


def test_after_a_refusal_a_copy_is_refused_again_on_any_core_but_its_plain_bits_pass():
    core = tmesh.open_core()
    _, spins, _ = run_until_refused(core)
    for each in core, copy.copy(core), tmesh.open_core():
        with pytest.raises(ToleranceExceeded):
            each.evolve_pairs(swap(0.008), spins.copy(), [(0, 1)], 100)
    work = swap(0.008), np.array(spins), [(0, 1)], 100
    np.testing.assert_equal(
        core.evolve_pairs(*work), tmesh.open_core(tolerance=None).evolve_pairs(*work)
    )


def test_a_call_on_new_arrays_has_one_outcome_however_often_it_is_repeated():
    """Rounding swallows the whole call, so its result has the bits of its operand."""
    core, start = tmesh.open_core(), [np.diag([17, 15]) / 32, np.diag([15, 17]) / 32]
    for _ in range(20):
        spins = core.evolve_pairs(swap(0.008), tmesh.States(start), [(0, 1)], 1000)
        np.testing.assert_equal(np.array(spins), start)
        assert spins.exact[0, 0, 0] == pytest.approx(0.5 + np.cos(0.016) ** 1000 / 32)


def test_a_gate_that_the_host_applies_between_calls_keeps_the_loop_checked():
    def flip_between(core):
        spins = SPINS
        while True:
            yield (spins := core.evolve_pairs(swap(0.008), spins, [(0, 1)], 100))
            spins = np.eye(2)[::-1] @ spins @ np.eye(2)[::-1]

    assert assert_refused_in_time(flip_between, 200) < 200


@pytest.mark.parametrize("call", ["evolve_pairs", "evolve_hyperedges", "apply_gates"])
def test_a_gate_that_is_a_result_means_its_value(call):
    core, turn = tmesh.open_core(), expm(7e-6j * np.array([[0, 1], [1, 0]]))
    u, up = core.kron(turn, np.eye(2)), np.diag([1, 0])
    np.testing.assert_equal(np.array(u), np.eye(4))
    operands = {
        "evolve_pairs": (u, [up, up], [(0, 1)], 2000),
        "evolve_hyperedges": ([(u, (0, 1))], [up, up], [(0, 1)], 2000),
        "apply_gates": ([(u, (0, 1))] * 2000, np.kron(up, up)),
    }
    with pytest.raises(ToleranceExceeded, match=r"trace distance 0\.014"):
        getattr(core, call)(*operands[call])


@pytest.mark.parametrize("name", ["entropy", "purity", "eigvalsh", "eigh"])
@pytest.mark.parametrize("count", [1, 200])
def test_a_number_is_checked_against_the_value_of_its_operand(name, count):
    """The weak swap stalls, so the spins keep a difference that decays in float64."""
    start = tmesh.density([[0, 0, 0.95], [0, 0, 0.8]] * count)
    spins = tmesh.open_core(tolerance=0.1).evolve_pairs(
        swap(0.002), start, np.arange(2 * count).reshape(-1, 2), 200_000 // count
    )
    ups = (1 + 0.875 + np.array([1, -1] * count) * 0.075 * np.cos(0.004) ** (200_000 // count)) / 2
    values = np.column_stack([1 - ups, ups])
    exact = {"entropy": -(values * np.log(values)).sum(1), "purity": (values**2).sum(1)}.get(
        name, values
    )
    bits = getattr(tmesh.open_core(tolerance=None), name)(spins)
    distance = abs((bits[0] if name == "eigh" else bits) - exact).max()
    for _ in range(8):
        getattr(tmesh.open_core(tolerance=1.01 * distance), name)(spins)
        with pytest.raises(ToleranceExceeded):
            getattr(tmesh.open_core(tolerance=0.99 * distance), name)(spins)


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


def drift_trace(core):
    """Return a pure state of two qubits whose trace has drifted beyond 2⁻⁷, and its value."""
    u = unitary_group.rvs(4, random_state=5)
    x, exact = np.diag([1, 0, 0, 0]), np.diag([1, 0, 0, 0])
    while abs(np.trace(np.asarray(x)) - 1) <= 1.2 * 2**-7:
        x = core.apply_gates([(u, (0, 1))] * 50, x)
        exact = np.linalg.matrix_power(u, 50) @ exact @ np.linalg.matrix_power(u, -50)
    return x, exact


@pytest.mark.parametrize("device", ["model", "verilator"])
def test_a_core_computes_with_its_own_drift_but_refuses_those_bits_as_a_plain_array(device):
    with tmesh.open_core(device, tolerance=0.05) as core:
        x, exact = drift_trace(tmesh.open_core(tolerance=0.05))
        qubit, half = core.partial_trace(x), exact.reshape(2, 2, 2, 2).trace(0, 1, 3)
        calls = [
            (lambda x: core.apply_gates([(np.eye(4), (0, 1))], x), x, exact),
            (core.entropy, x, 0),
            (core.purity, qubit, np.trace(half @ half).real),
            (lambda a: core.evolve_pairs(np.eye(4), [a, a], [(0, 1)])[0], qubit, half),
        ]
        for call, operand, expected in calls:
            np.testing.assert_allclose(call(operand), expected, atol=0.05)
            with pytest.raises(tmesh.InvalidInput, match="trace"):
                call(np.array(operand))
        with pytest.raises(tmesh.InvalidInput, match="must have trace 1, not 2:"):
            core.purity(2 * qubit)


def test_a_valid_value_whose_bits_are_useless_is_refused_with_its_result():
    core = tmesh.open_core()
    faint = core.kron(np.diag([0.7, 0.3]) * 2.0**-20, np.diag([1, 0]))
    with pytest.raises(ToleranceExceeded, match="cannot compute") as caught:
        core.entropy(faint * 2.0**20)
    assert caught.value.result == pytest.approx(-0.7 * np.log(0.7) - 0.3 * np.log(0.3))


@pytest.mark.parametrize("copied_bytes", [0, deferred.COPIED_BYTES])
def test_a_deferred_shadow_keeps_the_first_calls_rounding(copied_bytes, monkeypatch):
    def start(core):
        return loops.exchange_the_roles(core, CNOT, np.repeat(TILTED[:, None], 200, axis=1))

    monkeypatch.setattr(deferred, "COPIED_BYTES", copied_bytes)
    assert assert_refused_in_time(start, 99) < 20


@pytest.mark.parametrize("new", [np.eye(2) / 2, np.nan])
def test_a_result_means_its_own_numbers_if_its_large_operand_has_changed(new, monkeypatch):
    core, start = tmesh.open_core(), np.array(POLARISED)
    copied = core.purify(start, 1)
    monkeypatch.setattr(deferred, "COPIED_BYTES", 0)
    referred = core.purify(start, 1)
    core.close()
    start[1] = new
    np.testing.assert_allclose(copied.exact, POLARISED, atol=1e-12)
    np.testing.assert_equal(referred.exact[1], np.array(referred[1]))


def test_a_core_in_a_loop_can_be_pickled():
    core = tmesh.open_core()
    count_passing_calls(loops.step_one_pair(core, CNOT, TILTED), 8)
    np.testing.assert_equal(
        pickle.loads(pickle.dumps(core)).evolve(CNOT, *SPINS), core.evolve(CNOT, *SPINS)
    )
