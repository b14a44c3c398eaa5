"""The passes on joint states and on spectra give the golden bits, counts and errors."""

import itertools

import numpy as np
import pytest

from tests.sw.core.devices.long_runs import draw_state
from tests.sw.core.devices.test_tuned import draw_hermitian
from tests.sw.core.tensor.test_tuned_matrices import (
    attempt,
    count_slow_rows,
    draw_states,
    draw_unitaries,
)
from tmesh.core.compiler import loading
from tmesh.core.devices.software import open_golden, open_model

LSB = 2.0**-16


@pytest.fixture(autouse=True)
def load_at_once(monkeypatch):
    monkeypatch.setattr(loading, "FEW_CALLS", 0)


def compare_call(name, *operands, is_quick=False):
    """Assert equal bits, errors and counts. Return whether the call was refused."""
    expected = attempt(open_golden(), name, *operands)
    with count_slow_rows() as rows:
        assert attempt(open_model(), name, *operands) == expected
    assert not (is_quick and rows["checked"])
    return isinstance(expected[0], str)


def draw_batch(rng, qubits):
    """Draw three states. The entries of the first are ties of the rounding."""
    x = np.array([draw_state(rng, qubits) for _ in range(3)])
    x[0] = np.rint(x[0] / LSB * 2) * LSB / 2
    return x


@pytest.mark.parametrize("left", range(1, 6))
def test_kronecker_products_of_all_sizes(left):
    rng = np.random.default_rng(left)
    for right in range(1, 7 - left):
        a, b = draw_batch(rng, left) * 1j, draw_batch(rng, right)
        for operands in (a, b), (a[0], b), (a[:, None], b[:2]), (a[1], b[1]):
            assert not compare_call("kron", *operands, is_quick=True)
        assert not compare_call("kron", np.eye(2**left) * 1.9, b)
        assert compare_call("kron", a, [b[0], 40 * np.eye(2**right), b[2]])
        a[2, 0, -1] = np.nan
        assert compare_call("kron", a, b)


@pytest.mark.parametrize("qubits", range(3, 7))
def test_partial_traces_of_all_qubits(qubits):
    x = draw_batch(np.random.default_rng(qubits), qubits)
    x[1] = np.diag(np.eye(2**qubits)[5])
    x[2, 0, -1] += 0.2 * LSB
    for count in range(1, qubits):
        for keep in itertools.combinations(range(qubits), count):
            assert not compare_call("partial_trace", x, keep, is_quick=True)


@pytest.mark.parametrize("qubits", [3, 6])
def test_a_doubtful_joint_state_gets_the_verdict_of_the_exact_checks(qubits):
    rng, size = np.random.default_rng(qubits), 2**qubits
    x = draw_batch(rng, qubits)
    for place, fault in itertools.product([(0, 0), (1, 6), (6, 1)], [np.nan, 0.6j * LSB, 3]):
        spoiled = x.copy()
        spoiled[1][place] += fault
        assert compare_call("partial_trace", spoiled, [0, 2])
    # The result is 0, but the trace before it has the norm 2.02.
    alternating = np.kron(np.diag([1, -1, 1, -1]), np.eye(size // 4))
    assert compare_call("partial_trace", [x[0], 8.08 / size * alternating], 0)
    assert not compare_call("partial_trace", draw_hermitian(rng, 2, size, 0.3), [0, 1])


@pytest.mark.parametrize("name", ["eigvalsh", "eigh", "entropy"])
@pytest.mark.parametrize("count", [1, 5, 33, 3000])
def test_the_spectra_of_qubits(name, count):
    rng = np.random.default_rng(count)
    x = draw_states(rng, count)
    if name != "entropy":
        x[::2] = draw_hermitian(rng, len(x[::2]), 2, rng.uniform(0, 1.99, (len(x[::2]), 1, 1)))
    assert not compare_call(name, x, is_quick=True)
    x[-1] = np.nan
    assert compare_call(name, x)


def test_a_plan_serves_the_next_call_after_a_marked_row_or_an_error():
    rng, model, golden = np.random.default_rng(0), open_model(), open_golden()
    u, (a, b) = draw_unitaries(rng, 7), draw_states(rng, 2, 7, length=0.9)
    long, bad = draw_states(rng, 7, length=1.005), np.concatenate([a[1:], 2 * a[:1]])
    for states in a, long, a, bad, b, long[::-1], a:
        assert attempt(model, "evolve", u, states, b) == attempt(golden, "evolve", u, states, b)
        assert attempt(model, "purify", states, 4) == attempt(golden, "purify", states, 4)


@pytest.mark.parametrize("name", ["kron", "conjugate", "evolve"])
def test_each_operand_broadcasts_over_each_small_batch(name):
    rng, leads = np.random.default_rng(0), [(), (1,), (2,), (4,), (4, 1), (2, 2), (1, 1, 1)]
    for first, second in itertools.product(leads, repeat=2):
        u, a, b = draw_unitaries(rng, *first), draw_states(rng, *first), draw_states(rng, *second)
        x = draw_hermitian(rng, int(np.prod(second)), 4, 0.9).reshape(*second, 4, 4)
        compare_call(name, *{"kron": (a, b), "conjugate": (u, x), "evolve": (u, b, a)}[name])


def test_a_refused_step_counts_no_saturation():
    edge, u = np.diag([1.002, -0.002]), [np.eye(4), np.zeros((4, 4))]
    outcome = attempt(open_model(), "evolve", u, edge, edge)
    assert outcome == attempt(open_golden(), "evolve", u, edge, edge)
    assert isinstance(outcome[0], str)
    assert outcome[1] == 0
    assert attempt(open_model(), "evolve", u[0], edge, edge)[1] == 1
