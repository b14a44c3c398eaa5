"""A device accepts its own results, however many calls lie behind them."""

import numpy as np
import pytest

from tests.sw.cores import open_named
from tests.sw.float_core import FloatCalls
from tmesh import InvalidInput, open_core

from .test_pairs import CNOT, draw_gates
from .test_tuned_matrices import COUNT, count_slow_rows, draw_states, draw_unitaries

H, T, ONE = np.array([[1, 1], [1, -1]]) / 2**0.5, np.diag([1, 1j**0.5]), np.eye(2)
GATES = np.array([np.kron(H, ONE), np.kron(ONE, H), np.kron(T, ONE), np.kron(ONE, T), CNOT])
START = np.diag([1.0, 0, 0, 0])


@pytest.fixture(params=["float64", "model"])
def device(request):
    return open_named(request.param)


def use_in_every_call(device, joint):
    """Pass two-qubit states through all calls. Return their entropies, and the first's purities."""
    a, b = (device.partial_trace(joint, keep) for keep in (0, 1))
    _, basis = device.eigh(joint)
    turn = device.kron(device.eigh(a)[1], device.eigh(b)[1])
    for state in (
        *device.evolve(basis, a, b),
        *device.evolve(turn, device.purify(a, 1), device.purify(b, 8)),
        device.interfere(a, b)[0],
        device.evolve_pairs(turn[0], a, [[0, 1], [2, 1]], 2),
    ):
        device.entropy(device.conjugate(basis, device.kron(state, device.purify(state, 2))))
    device.entropy(b, diagonal=True)
    return device.entropy(joint), device.purity(a)


@pytest.mark.parametrize("circuit", ["Clifford and T", "random", "one gate"])
def test_states_after_300_gates_are_accepted_and_right(device, circuit):
    rng = np.random.default_rng(0)
    unitaries, joint, kets = draw_unitaries(rng, COUNT), START, START[:, :1]
    for _ in range(300):
        gates = {
            "Clifford and T": GATES[rng.integers(len(GATES), size=COUNT)],
            "random": rng.permutation(unitaries),
            "one gate": unitaries,
        }[circuit]
        joint, kets = device.conjugate(gates, joint), gates @ kets
    with count_slow_rows() as rows:
        entropies, purities = use_in_every_call(device, joint)
    assert isinstance(device._stages, FloatCalls) or rows["checked"] < 5
    schmidt = np.linalg.svd(kets.reshape(-1, 2, 2), compute_uv=False)
    assert entropies.max() < 0.015
    assert purities == pytest.approx(np.sum(schmidt**4, axis=1), abs=0.01)


def test_states_survive_hundreds_of_joins_and_splits(device):
    rng = np.random.default_rng(0)
    a, b = draw_states(rng, 2, COUNT, length=1)
    gate = device.kron(*draw_gates(rng, 2))
    for _ in range(100):
        joint = device.conjugate(gate, device.kron(a, b))
        a, b = device.evolve(gate, *(device.partial_trace(joint, keep) for keep in (0, 1)))
    assert use_in_every_call(device, joint)[1] == pytest.approx(1, abs=0.01)


def test_a_product_of_rounded_unitaries_is_an_operator(device):
    rng, product = np.random.default_rng(0), np.eye(4)
    for gates in device.kron(*draw_gates(rng, 2, 200, 5)):
        product = CNOT @ gates @ product
    assert device.entropy(device.conjugate(product, START)) == pytest.approx(0, abs=0.001)


def test_a_drifted_trace_does_not_change_a_result(device):
    state = np.diag([0.75, 0.25]) * np.array([0.993, 1.007])[:, None, None]
    assert device.purity(state) == pytest.approx(0.625, abs=1e-4)
    assert device.entropy(state) == pytest.approx(np.log(4) - 0.75 * np.log(3), abs=1e-4)
    assert device.evolve(CNOT, state, state, weight=True)[2] == pytest.approx(1, abs=1e-4)


def test_a_state_beyond_the_limit_is_accepted_after_the_remedy_that_its_error_names():
    device, joint = open_core(tolerance=None), np.tile(START, (COUNT, 1, 1))
    gates = draw_unitaries(np.random.default_rng(0), COUNT)
    for _ in range(1000):
        joint = device.conjugate(gates, joint)
    with pytest.raises(InvalidInput, match=r"x\[\d+\] must have trace 1, .* dividing by its trace"):
        device.entropy(joint)
    assert device.entropy(joint / np.trace(joint, axis1=1, axis2=2)[:, None, None]).max() < 0.03
