"""Joint states give the results of QuTiP and of closed forms, and bad operands get one line."""

import functools
import itertools
import warnings

import numpy as np
import pytest

import tmesh
from tests.sw.core.tensor.joint_operands import (
    CNOT,
    HADAMARD,
    LSB,
    draw_gates,
    draw_hyperedges,
    draw_states,
)
from tests.sw.float_core import open_float64
from tmesh.core.tensor.golden import bounds

with warnings.catch_warnings(action="ignore"):
    import qutip

MODEL = tmesh.open_core("model", "ecpix5-tensor")
REFERENCE = open_float64()
MIXED = np.eye(2) / 2
UP = np.diag([1.0, 0.0])
DOWN = np.diag([0.0, 1.0])

each_size = pytest.mark.parametrize("k", range(2, 7))


def to_qutip(matrix):
    return qutip.Qobj(matrix, dims=[[2] * (len(matrix).bit_length() - 1)] * 2)


def compose_gates(gates, k):
    whole = qutip.qeye([2] * k)
    for u, qubits in gates:
        whole = qutip.expand_operator(to_qutip(u), [2] * k, list(qubits), dtype="csr") @ whole
    return whole


def apply_in_qutip(gates, x):
    whole = compose_gates(gates, len(x.dims[0]))
    return whole @ x @ whole.dag()


def round_to_format(x):
    return np.rint(x / LSB) * LSB


@each_size
def test_gates_give_the_state_of_qutip(k):
    rng = np.random.default_rng(k)
    gates = [(round_to_format(0.99 * u), qubits) for u, qubits in draw_gates(rng, k, 12)]
    x = MODEL.apply_gates([], draw_states(rng, k, 2))  # the bound is for rounded operands
    expected = np.array([apply_in_qutip(gates, to_qutip(state)).full() for state in x])
    errors = MODEL.apply_gates(gates, x) - expected
    assert abs(errors).max() < 6 * LSB
    assert np.linalg.norm(errors, axis=(1, 2)).max() < bounds.gates(k, len(gates)) * LSB
    assert abs(REFERENCE.apply_gates(gates, x) - expected).max() < 1e-12


@each_size
def test_one_gate_keeps_its_bound_on_many_states(k):
    rng = np.random.default_rng(k)
    u = round_to_format(draw_gates(rng, k, 1, singles=0)[0][0])
    x = MODEL.apply_gates([], draw_states(rng, k, 4 ** (7 - k)))
    rows = np.einsum("ab,mbicj,dc->maidj", u, x.reshape(len(x), 4, -1, 4, 2**k // 4), u.conj())
    errors = MODEL.apply_gates([(u, (0, 1))], x) - rows.reshape(x.shape)
    worst = np.linalg.norm(errors, axis=(1, 2)).max() / LSB
    assert bounds.gates(k, 1) / 5 < worst < bounds.gates(k, 1)


@pytest.mark.slow
def test_200_gates_on_six_qubits_keep_their_precision():
    rng = np.random.default_rng(200)
    gates = draw_gates(rng, 6, 200, singles=0)
    x = draw_states(rng, 6, 2)[1]
    result = MODEL.apply_gates(gates, x)
    expected = apply_in_qutip(gates, to_qutip(x))
    assert abs(result - expected.full()).max() <= 16 * LSB
    assert qutip.tracedist(to_qutip(result), expected) <= 0.012


@each_size
def test_overlapping_hyperedges_give_the_partial_traces_of_qutip(k):
    rng = np.random.default_rng(k)
    gates = [(np.diag([1, 0.8]), (qubit,)) for qubit in range(k)] + draw_gates(rng, k, 6)
    states = draw_states(rng, 1, 8)
    hyperedges = draw_hyperedges(rng, 8, k, 2)
    expected = states.copy()
    for members in [*hyperedges] * 2:
        y = apply_in_qutip(gates, qutip.tensor(*map(to_qutip, expected[members])))
        expected[members] = [y.ptrace(qubit).full() / y.tr() for qubit in range(k)]
    assert abs(MODEL.evolve_hyperedges(gates, states, hyperedges, 2) - expected).max() < 64 * LSB
    assert abs(REFERENCE.evolve_hyperedges(gates, states, hyperedges, 2) - expected).max() < 1e-12


@each_size
def test_the_gates_of_interference_multiply_to_the_symmetric_projector(k):
    identity = np.eye(2**k).reshape(*[2] * k, -1)
    permuted = [identity.transpose(*order, k) for order in itertools.permutations(range(k))]
    projector = np.mean(permuted, axis=0).reshape(2**k, -1)
    assert abs(compose_gates(tmesh.plan_interference(k), k).full() - projector).max() < 1e-12


def interfere(states):
    k = len(states)
    return MODEL.evolve_hyperedges(tmesh.plan_interference(k), states, [range(k)])


@each_size
def test_interference_with_mixed_qubits_is_the_optimal_cloner(k):
    original = tmesh.density([0.6, -0.48, 0.64])
    clones = interfere([original, *[MIXED] * (k - 1)])
    fidelities = np.einsum("ij,nji->n", original, clones).real
    weight = (k + 1) / 2**k  # the division by it enlarges the errors
    assert fidelities == pytest.approx((2 * k + 1) / (3 * k), abs=16 * LSB / weight)


@each_size
def test_interference_of_equal_qubits_purifies_them(k):
    ups = np.arange(k + 1)  # the symmetric subspace has one state for each number
    weights = 0.8**ups * 0.2 ** (k - ups)
    purified = interfere([np.diag([0.8, 0.2])] * k)
    error = abs(purified[:, 0, 0] - np.average(ups / k, weights=weights)).max()
    assert error < min(5e-4, bounds.hyperedge(k, k * (k - 1) // 2, weights.sum()) * LSB)


def measure_tangles(gates, k):
    """Return the squared concurrence of qubit 0 with all others, and with each of them."""
    x = MODEL.apply_gates(gates, functools.reduce(MODEL.kron, [UP] * k))
    pairs = [to_qutip(MODEL.partial_trace(x, keep=[0, other])) for other in range(1, k)]
    whole = 4 * np.linalg.det(MODEL.partial_trace(x, keep=0)).real
    return whole, np.array([qutip.concurrence(pair) for pair in pairs]) ** 2


@pytest.mark.parametrize("k", range(3, 7))
def test_a_ghz_state_entangles_no_pair(k):
    gates = [(HADAMARD, (0,)), *((CNOT, (0, other)) for other in range(1, k))]
    whole, pairs = measure_tangles(gates, k)
    assert whole == pytest.approx(1, abs=1e-3)
    assert pairs == pytest.approx(0, abs=1e-3)


@pytest.mark.parametrize("k", range(3, 7))
def test_a_w_state_has_all_its_entanglement_in_pairs(k):
    gates = [(np.eye(2)[::-1], (0,))]
    for qubit in range(k - 1):  # each qubit keeps its share of the excitation
        keeps = np.sqrt(1 / (k - qubit))
        passes = np.sqrt(1 - keeps**2)
        u = np.eye(4)
        u[1:3, 1:3] = [[keeps, passes], [-passes, keeps]]
        gates.append((u, (qubit, qubit + 1)))
    whole, pairs = measure_tangles(gates, k)
    assert pairs == pytest.approx(4 / k**2, abs=1e-3)
    assert whole == pytest.approx(pairs.sum(), abs=1e-3)


@pytest.mark.parametrize("device", [MODEL, REFERENCE], ids=["model", "float64"])
@pytest.mark.parametrize(("left", "right"), [(2, 4), (4, 2), (8, 8), (32, 2)])
def test_kron_of_any_matrices_equals_numpys(device, left, right):
    rng = np.random.default_rng(left)
    a = round_to_format(rng.normal(size=(2, 1, left, left, 2)) @ [1, 1j] / (3 * left**0.5))
    b = round_to_format(rng.normal(size=(3, right, right, 2)) @ [1, 1j] / (3 * right**0.5))
    expected = np.array([[np.kron(first, second) for second in b] for first in a[:, 0]])
    expected = round_to_format(expected) if device is MODEL else expected
    assert np.array_equal(device.kron(a, b), expected)


@each_size
def test_partial_traces_of_rounded_states_equal_those_of_qutip(k):
    x = round_to_format(draw_states(np.random.default_rng(k), k, 2))
    for keep in k - 1, [0], (0, k - 1), range(1, k), np.arange(k):
        expected = [to_qutip(state).ptrace(np.ravel(keep).tolist()).full() for state in x]
        assert np.array_equal(MODEL.partial_trace(x, keep), expected)
        assert np.array_equal(REFERENCE.partial_trace(x, keep), expected)


@each_size
def test_a_circuit_in_two_calls_has_the_bits_of_one(k):
    rng = np.random.default_rng(k)
    gates = draw_gates(rng, k, 200, singles=0)
    x = functools.reduce(MODEL.kron, draw_states(rng, 1, k))
    result = MODEL.apply_gates(gates[150:], MODEL.apply_gates(gates[:150], x))
    assert np.array_equal(result, MODEL.apply_gates(gates, x))
    assert 0 < MODEL.entropy(MODEL.partial_trace(result, keep=1)) < 0.7


def test_a_member_without_a_gate_keeps_its_bits():
    states = round_to_format(draw_states(np.random.default_rng(0), 1, 5))
    result = MODEL.evolve_hyperedges([(0.3 * HADAMARD, (2,))], states, [(4, 3, 1, 2)], 3)
    assert np.array_equal(result[[0, 2, 3, 4]], states[[0, 2, 3, 4]])
    assert abs(result[1] - HADAMARD @ states[1] @ HADAMARD).max() < 1e-3


@pytest.mark.parametrize("device", [MODEL, REFERENCE], ids=["model", "float64"])
def test_empty_work_changes_nothing(device):
    gates = [(CNOT, (0, 1))]
    states = np.array([DOWN, UP])
    assert np.array_equal(device.evolve_hyperedges(gates, states, []), states)
    assert np.array_equal(device.evolve_hyperedges([], states, [(0, 1)]), states)
    assert np.array_equal(device.evolve_hyperedges(gates, states, [(0, 1)], repeats=0), states)
    assert device.apply_gates(gates, np.zeros((3, 0, 8, 8))).shape == (3, 0, 8, 8)
    assert device.partial_trace(np.zeros((0, 8, 8)), [0, 1]).shape == (0, 4, 4)
    assert device.kron(np.zeros((0, 8, 8)), UP).shape == (0, 16, 16)


def test_gates_may_be_lists_and_objects_of_qutip():
    gates = [[qutip.sigmax(), np.array([2])], (CNOT.astype(int).tolist(), [np.int8(2), 0])]
    assert MODEL.apply_gates(gates, qutip.fock_dm([2, 2, 2], [0, 0, 0]))[0b101, 0b101] == 1


THREE = np.eye(8) / 8
GOOD = CNOT, (0, 1)


@pytest.mark.parametrize("device", [MODEL, REFERENCE], ids=["model", "float64"])
@pytest.mark.parametrize(
    ("call", "operands", "words"),
    [
        ("apply_gates", [None, THREE], "gates must be a list"),
        ("apply_gates", [GOOD, THREE], "gates[0] must be a matrix and its qubits"),
        ("apply_gates", [[GOOD, (HADAMARD, 1)], THREE], "gates[1] must name one or two qubits"),
        ("apply_gates", [[(np.eye(8), (0, 1, 2))], THREE], "gates[0] must name one or two"),
        ("apply_gates", [[GOOD, (CNOT, (0, 3))], THREE], "gates[1] must be from 0 to 2, not 3"),
        ("apply_gates", [[(CNOT, (0, -1))], THREE], "not -1"),
        ("apply_gates", [[(CNOT, (0, 1.0))], THREE], "must be an integer, not 1.0"),
        ("apply_gates", [[(CNOT, (0, True))], THREE], "must be an integer, not True"),
        ("apply_gates", [[(CNOT, (1, 1))], THREE], "gates[0] names the qubit 1 twice"),
        ("apply_gates", [[(CNOT, (1,))], THREE], "must have shape (2, 2), not (4, 4)"),
        ("apply_gates", [[GOOD, (1.1 * HADAMARD, (1,))], THREE], "gates[1] must have a spectral"),
        ("apply_gates", [[GOOD] * 150 + [(CNOT * np.nan, (0, 1))], THREE], "gates[150] holds nan"),
        ("apply_gates", [[GOOD], [THREE, 1.1 * THREE]], "x[1] must have a trace of at most 1"),
        ("apply_gates", [[GOOD], THREE + np.eye(8, k=1)], "x is not Hermitian"),
        ("apply_gates", [[GOOD], np.eye(8)[::-1] / 9], "x must not have negative eigenvalues"),
        ("apply_gates", [[GOOD], np.eye(64)[::-1] / 9], "x must not have negative eigenvalues"),
        ("apply_gates", [[GOOD], np.eye(128) / 128], "up to six qubits"),
        ("apply_gates", [[GOOD], np.ones(8)], "np.outer"),
        ("evolve_hyperedges", [[GOOD], [UP] * 7, [range(7)]], "k from 2 to 6, not (1, 7)"),
        ("evolve_hyperedges", [[GOOD], [UP] * 3, [0, 1]], "must have shape (m, k)"),
        ("evolve_hyperedges", [[GOOD], [UP] * 3, [(0, 1), (1, 3)]], "hyperedges[1]: states are"),
        ("evolve_hyperedges", [[GOOD], [UP] * 3, [(2, 1, 2)]], "[0] names the state 2 twice"),
        ("evolve_hyperedges", [[GOOD], [UP, 2 * UP], [(0, 1)]], "states[1] must have trace 1"),
        ("evolve_hyperedges", [[GOOD], [UP] * 2, [(0, 1)], -1], "repeats must be at least 0"),
        ("evolve_hyperedges", [[(CNOT, (0, 2))], [UP] * 3, [(0, 1)]], "from 0 to 1, not 2"),
        (
            "evolve_hyperedges",
            [[(UP, (0,))], [UP, UP, DOWN], [(0, 1), (1, 2), (2, 0)]],
            "the weight 0 of hyperedges[2] is below 2⁻⁸",
        ),
        ("evolve_hyperedges", [[GOOD], [UP] * 3, [(0, 1), (0, 1, 2)]], "not the sizes [2, 3]"),
        ("evolve_hyperedges", [[GOOD], [UP] * 3, iter([(0, 1)])], "hyperedges must be a list"),
        ("kron", [np.eye(16), np.eye(8)], "at most 6 qubits, not 7"),
        ("kron", [1.5 * np.eye(4), 1.5 * UP], "a ⊗ b must have a spectral norm below 2"),
        ("partial_trace", [THREE, [2, 0]], "in ascending order, not [2, 0]"),
        ("partial_trace", [THREE, []], "one or more qubits"),
        ("partial_trace", [THREE, [0, 3]], "keep must be 0, 1 or 2, not 3"),
        ("partial_trace", [5 * THREE], "a partial trace of x must"),
    ],
)
def test_a_bad_operand_gets_one_line_that_names_it(device, call, operands, words):
    with pytest.raises(tmesh.InvalidInput) as refusal:
        getattr(device, call)(*operands)
    assert words in str(refusal.value)
    assert "\n" not in str(refusal.value)


def test_a_state_within_a_coarse_tolerance_is_refused_if_it_leaves_the_format():
    """The eigenvalues exceed −4 LSB, but the flip of all qubits has a mean above 2."""
    coarse = tmesh.open_core("model", tmesh.CoreConfig(f=8))
    x = np.eye(64) / 64 * 1.015 + np.eye(64)[::-1] * 2.01 / 64
    with pytest.raises(ValueError, match="x has too many negative eigenvalues"):
        coarse.apply_gates([GOOD], x)
