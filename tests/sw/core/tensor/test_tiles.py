"""Joint states have the golden model's bits on every device, whatever its memories hold."""

import dataclasses
import tracemalloc
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.sw.core.tensor.joint_operands import CNOT, draw_gates, draw_hyperedges, draw_states
from tests.sw.cores import open_modelled
from tests.sw.float_core import open_float64
from tmesh.core.config import CONFIGS
from tmesh.core.devices.precompile import ModelledConnection
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.golden import joint
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.matrices import integers
from tmesh.core.tensor.twin import circuits

SMALL = "ulx3s-25f-tensor"
LARGE = "ecpix5-tensor"
GOLDEN = open_golden(SMALL)


def draw_calls(k, seed=0):
    """Draw calls on `k` qubits: each is the name of a method, and its operands."""
    rng = np.random.default_rng([k, seed])
    gates = draw_gates(rng, k, 7)
    states = draw_states(rng, 1, 3 * k)
    hyperedges = draw_hyperedges(rng, len(states), k, 8 - k)
    return [
        ("apply_gates", gates, draw_states(rng, k, 3)),
        ("evolve_hyperedges", gates, states, hyperedges, 2),
        ("evolve_hyperedges", tmesh.plan_interference(k), states, hyperedges),
    ]


def assert_golden_bits(device, calls):
    for name, *operands in calls:
        assert np.array_equal(getattr(device, name)(*operands), getattr(GOLDEN, name)(*operands))


def assert_refused(device, calls, reason):
    for name, *operands in calls:
        with pytest.raises(tmesh.NotSupported, match=reason):
            getattr(device, name)(*operands)


def resize_engine(states, operators):
    return dataclasses.replace(CONFIGS[SMALL], tensor_states=states, tensor_operators=operators)


@pytest.mark.parametrize("k", range(2, 7))
def test_the_kernels_and_the_passes_have_the_golden_bits(k):
    # This engine holds at most two states at a time, and loads its gates in several pages.
    cramped = open_modelled(resize_engine(max(16, 4**k // 2), 4))
    for seed, device in enumerate([open_model(), cramped]):
        assert_golden_bits(device, draw_calls(k, seed))
        assert not device.saturations


def test_separate_pairs_join_through_an_identity():
    rng = np.random.default_rng(0)
    pairs = (4, 1), (0, 5), (3, 2), (1, 3)
    gates = [(u, pair) for (u, _), pair in zip(draw_gates(rng, 2, 4, 0), pairs, strict=True)]
    operands = gates, draw_states(rng, 1, 6), [range(6)]
    for device in open_model(), open_modelled(SMALL):
        assert_golden_bits(device, [("evolve_hyperedges", *operands)])
    exact = open_float64().evolve_hyperedges(*operands)
    assert abs(GOLDEN.evolve_hyperedges(*operands) - exact).max() < 2e-4


@pytest.mark.parametrize("k", [2, 3, 5])
def test_the_size_of_a_batch_changes_no_bit(k, monkeypatch):
    for module in "circuits", "hyperedges":
        monkeypatch.setattr(f"tmesh.core.tensor.twin.{module}.TILES_PER_CALL", 100)
    rng = np.random.default_rng(k)
    gates = draw_gates(rng, k, 4)
    x = draw_states(rng, k, 1 + 4 ** (6 - k))
    states = draw_states(rng, 1, 200)
    calls = [("apply_gates", gates, batch) for batch in (x, x[1], x[:20])]
    calls += [("evolve_hyperedges", gates, states, draw_hyperedges(rng, 200, k, 30), 2)]
    assert_golden_bits(open_model(), calls)


def test_the_kernel_clips_and_flags_like_the_golden_model():
    rng = np.random.default_rng(0)
    outcomes = set()
    for u, pair in [*draw_gates(rng, 2, 60, singles=0), *[(CNOT, (0, 1))] * 60]:
        gates = joint.Gates(integers(u[None], GOLDEN.config.q), [pair], [0, 1])
        extremes = rng.choice([-(2**17), 2**17 - 1, 2**16, 2**16 + 31, 2**16 + 32], (1, 4, 4))
        states = np.where(rng.random((1, 4, 4)) < rng.random(), extremes, 1)
        expected, saturated = joint.apply_gates(gates, states)
        result, flag = circuits.run_gates(Circuit(u[None], gates, is_plain=True), states)
        assert np.array_equal(result, expected)
        assert flag == saturated
        outcomes.add(flag)
    assert outcomes == {False, True}


def test_a_state_that_grows_beyond_1_is_counted_or_refused():
    gates = [((1 + 0.9 * 2**-10) * np.eye(4), (0, 1))] * 2
    up = np.diag([1.0, 0])
    calls = [
        ("apply_gates", gates, np.kron(up, up)),
        ("evolve_hyperedges", gates, [up, up], [(0, 1)]),
    ]
    for device in open_golden(), open_model():
        assert_golden_bits(device, calls)
        assert device.saturations == 2
    assert_refused(open_modelled(SMALL), calls, "overflows")


def test_an_engine_names_the_hyperedge_that_vanishes_in_a_later_repeat():
    lower = np.eye(2, k=1)
    device = open_modelled(SMALL)
    with pytest.raises(tmesh.InvalidInput, match=r"weight 0 of hyperedges\[0\]"):
        device.evolve_hyperedges([(lower, (1,))], [np.eye(2) / 2] * 2, [(0, 1)], repeats=2)
    assert_golden_bits(device, draw_calls(2))


def test_a_call_that_exceeds_the_state_memory_is_refused():
    assert_refused(open_modelled(resize_engine(32, 4)), draw_calls(4), "states, .* room for 32")


@pytest.mark.robots
def test_a_board_for_robots_refuses_joint_states():
    assert_refused(open_modelled("ecpix5-map"), draw_calls(3), "no tensor unit")


def test_an_engine_gets_each_call_in_one_exchange():
    exchange = ModelledConnection._exchange
    with mock.patch.object(
        ModelledConnection, "_exchange", autospec=True, side_effect=exchange
    ) as spy:
        device = open_modelled(LARGE)
        spy.reset_mock()
        assert_golden_bits(device, draw_calls(3))
    assert spy.call_count == 3


@pytest.mark.slow_cases(config=[LARGE], k=[5, 6])
@pytest.mark.parametrize("k", range(2, 7))
@pytest.mark.parametrize("config", [SMALL, LARGE])
def test_a_verilated_engine_has_the_golden_bits(config, k):
    rng = np.random.default_rng(k)
    product = "kron", draw_states(rng, k - 1, 2)[1], draw_states(rng, 1, 2)[1]
    trace = "partial_trace", draw_states(rng, k, 2)[1], [0, k - 1]
    with tmesh.open_core("verilator", config) as device:
        assert_golden_bits(device, [*draw_calls(k), product, trace])


@pytest.mark.slow
def test_the_large_engine_meets_its_cycles_for_a_circuit_and_for_interference():
    rng = np.random.default_rng(0)
    hyperedges = np.arange(400).reshape(100, 4)
    with tmesh.open_core("verilator", LARGE) as device:
        start = device.cycles
        device.apply_gates(draw_gates(rng, 6, 200, singles=0), np.eye(64) / 64)
        middle = device.cycles
        device.evolve_hyperedges(tmesh.plan_interference(4), draw_states(rng, 1, 400), hyperedges)
        assert 4 < (middle - start) / (200 * 256) <= 6.5
        assert (device.cycles - middle) / 100 <= 700


def test_many_hyperedges_never_hold_all_their_joint_states():
    device = open_model()
    operands = tmesh.plan_interference(6), [np.diag([0.9, 0.1])] * 6000
    device.evolve_hyperedges(*operands, [range(6)])  # this compiles the kernels
    tracemalloc.start()
    device.evolve_hyperedges(*operands, np.arange(6000).reshape(-1, 6))
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak < 1000 * 4**6  # an eighth of their float64
