"""A call on joint states is right, or says that it is not."""

import itertools

import numpy as np
import pytest
from scipy.linalg import expm
from scipy.stats import unitary_group

import tmesh
from tmesh.core.devices.software import open_float64
from tmesh.core.tensor.golden.joint import Gates
from tmesh.core.tensor.joint.layout import PassPlan
from tmesh.core.tensor.tuned.pass_plans import plan_circuit

X = np.eye(2)[::-1]
SWAP = np.eye(4)[[0, 2, 1, 3]]


@pytest.fixture
def device():
    with tmesh.open_core("model", "ecpix5-tensor") as opened:
        yield opened


def polarise_spin(qubits, polarisation):
    spin = np.diag([1 + polarisation, 1 - polarisation])
    return np.kron(spin, np.eye(2 ** (qubits - 1))) / 2**qubits


def rotate_spin(angle):
    return expm(-0.5j * angle * X), (0,)


def measure_distance(x, y):
    return abs(np.linalg.eigvalsh(x - y)).sum() / 2


@pytest.mark.parametrize(("qubits", "is_swallowed"), [(2, False), (6, True)])
def test_a_slow_pulse_inverts_its_spin_or_warns(device, caplog, qubits, is_swallowed):
    y = device.apply_gates([rotate_spin(np.pi / 300)] * 300, polarise_spin(qubits, 0.02))
    assert (measure_distance(y, polarise_spin(qubits, -0.02)) > 0.01) == is_swallowed
    assert ("swallows weak gates" in caplog.text) == is_swallowed


def test_a_weak_rotation_inside_strong_gates_warns(device, caplog):
    gate = np.kron(expm(-2e-4j * X), np.diag([1, -1]))
    y = device.apply_gates([(gate, (0, 1))] * 400, polarise_spin(6, 1))
    product = np.kron(expm(-0.08j * X), np.eye(32))
    assert 0.01 < measure_distance(y, product @ polarise_spin(6, 1) @ product.conj().T) < 0.05
    assert "a result errs" in caplog.text


def test_a_loop_of_swallowed_gates_warns_once(device, caplog):
    x = polarise_spin(6, 0.02)
    for _ in range(3):
        x = device.apply_gates([rotate_spin(0.01)], x)
    assert caplog.text.count("swallows their effect") == 1


CNOT = np.eye(4)[[0, 1, 3, 2]]
Z = np.diag([1, -1])

#: One Trotter step of a weak coupling along a chain of six spins, in two forms.
WEAK_STEPS = {
    "whole": [(expm(-2e-4j * np.kron(Z, Z)), (i, i + 1)) for i in range(5)],
    "decomposed": [
        gate
        for i in range(5)
        for gate in [(CNOT, (i, i + 1)), (expm(-2e-4j * Z), (i + 1,)), (CNOT, (i, i + 1))]
    ],
}


@pytest.mark.parametrize("form", WEAK_STEPS)
def test_a_call_for_each_trotter_step_warns_at_the_first_one(device, caplog, form):
    device.apply_gates(WEAK_STEPS[form], np.full((64, 64), 1 / 64))
    assert "adds up over further calls" in caplog.text


def test_a_weak_rotation_inside_few_strong_gates_stays_within_its_limit(device, caplog):
    gate = np.kron(X, X) @ expm(-2.3e-4j * np.kron(Z, Z))
    x = np.full((64, 64), 1 / 64)
    for count in 200, 256:
        product = np.kron(np.linalg.matrix_power(gate, count), np.eye(16))
        y = device.apply_gates([(gate, (0, 1))] * count, x)
        assert caplog.records or measure_distance(y, product @ x @ product.conj().T) < 0.05


def test_a_weak_gate_that_changes_nothing_gets_no_warning(device, caplog):
    device.apply_gates([(np.diag([1, np.exp(1e-3j)]), (0,))] * 20, polarise_spin(6, 0.3))
    assert not caplog.records


@pytest.mark.parametrize("steps", [10, 100, 1000])
def test_trotter_steps_warn_exactly_if_they_err(device, caplog, steps):
    gate = expm(-2j * SWAP / steps)
    layer = np.eye(64)
    for i in range(5):
        layer = np.kron(np.kron(np.eye(2**i), gate), np.eye(2 ** (4 - i))) @ layer
    ket = np.linalg.matrix_power(layer, steps)[:, 0b010101]
    gates = [(gate, (i, i + 1)) for i in range(5)] * steps
    y = device.apply_gates(gates, np.diag(np.eye(64)[0b010101]))
    is_wrong = measure_distance(y, np.outer(ket, ket.conj())) > 0.01
    assert is_wrong == bool(caplog.records) == (steps == 1000)


def test_a_drifting_trace_warns_but_a_projector_does_not(device, caplog):
    x = np.eye(4) / 4
    device.apply_gates([(np.diag([1, 0]), (0,))], x)
    assert not caplog.records
    gates = [(unitary_group.rvs(4, random_state=18), (0, 1))] * 2000
    assert abs(np.trace(device.apply_gates(gates, x)) - 1) > 2**-7
    assert "a trace drifts" in caplog.text


@pytest.mark.parametrize(("angle", "is_weak"), [(0.1, False), (0.008, True)])
def test_weak_hyperedges_warn(device, caplog, angle, is_weak):
    states = [np.diag([0.55, 0.45]), np.diag([0.45, 0.55])]
    device.evolve_hyperedges([(expm(1j * angle * SWAP), (0, 1))], states, [(0, 1)], 25)
    assert ("may swallow" in caplog.text) == is_weak


@pytest.mark.parametrize("qubits", range(2, 7))
def test_the_least_useful_angle_of_the_manual_turns_a_faint_spin(device, qubits):
    steps = int(np.pi / (2.0 ** (qubits - 14) / 0.1))
    y = device.apply_gates([rotate_spin(np.pi / steps)] * steps, polarise_spin(qubits, 0.1))
    assert measure_distance(y, polarise_spin(qubits, -0.1)) < 0.01


@pytest.mark.slow
def test_subsystems_that_are_no_qubits_are_refused(device):
    import qutip

    numbers = np.diag(np.eye(8)[2])
    cavity = qutip.Qobj(numbers, dims=[[4, 2], [4, 2]])
    for operand in cavity, [numbers, cavity]:
        with pytest.raises(ValueError, match=r"x has subsystems of the sizes \[4, 2\]"):
            device.partial_trace(operand, 1)
        with pytest.raises(ValueError, match="x has subsystems"):
            device.apply_gates([(X, (1,))], operand)
    with pytest.raises(ValueError, match=r"gates\[0\] is a superoperator"):
        device.apply_gates([(qutip.to_super(qutip.sigmax()), (0, 1))], numbers)
    for dims in [8], [2, 2, 2]:
        reduced = device.partial_trace(qutip.Qobj(numbers, dims=[dims, dims]), 1)
        np.testing.assert_array_equal(reduced, np.diag([0, 1]))


@pytest.mark.slow
@pytest.mark.parametrize(
    "dims", [[2, 4], [4, 2], [2, 2, 4], [2, 4, 2], [2, 8], [2, 1, 2], [1, 2, 2], [1, 4, 2]]
)
def test_a_partial_trace_is_refused_only_if_qutip_means_another_one(device, dims):
    import qutip

    state = qutip.rand_dm(dims, seed=1)
    indices = range(min(len(dims), int(np.log2(np.prod(dims)))))
    for keep in itertools.chain(*(itertools.combinations(indices, n) for n in (1, 2, 3))):
        by_qubits = device.partial_trace(state.full(), keep)
        expected = state.ptrace(keep).full()
        if by_qubits.shape == expected.shape and np.allclose(by_qubits, expected, atol=1e-3):
            np.testing.assert_array_equal(device.partial_trace(state, keep), by_qubits)
        else:
            with pytest.raises(ValueError, match="x has subsystems"):
                device.partial_trace(state, keep)


@pytest.mark.slow
def test_a_mode_leaves_the_qubit_before_it_usable_and_indices_beyond_it(device):
    import qutip

    spin, mode = qutip.rand_dm(2, seed=2), qutip.thermal_dm(4, 0.5)
    flipped = device.apply_gates([(X, (0,))], qutip.tensor(spin, mode))
    np.testing.assert_allclose(flipped, np.kron(X @ spin.full() @ X, mode.full()), atol=1e-4)
    reduced = device.partial_trace(qutip.tensor(spin, mode), [1, 2])
    np.testing.assert_allclose(reduced, mode.full(), atol=1e-4)


@pytest.mark.slow
def test_the_dims_of_qiskit_start_with_the_right_factor(device):
    states = pytest.importorskip("qiskit.quantum_info")
    x = states.random_density_matrix((4, 2), seed=3)
    np.testing.assert_allclose(device.partial_trace(x, 0), states.partial_trace(x, [0]), atol=1e-4)
    with pytest.raises(ValueError, match="x has subsystems"):
        device.partial_trace(states.random_density_matrix((2, 4), seed=3), 0)


@pytest.mark.parametrize("qubits", range(2, 7))
def test_the_compiled_planner_gives_the_plain_plan(qubits):
    rng = np.random.default_rng(qubits)
    for count in 1, 2, 60:
        pairs = [tuple(rng.permutation(qubits)[:2].tolist()) for _ in range(count)]
        gates = Gates(rng.integers(99, size=(count, 4, 4, 2)), pairs, [])
        plain = PassPlan(gates, qubits, range(qubits))
        expected = plain.tabulate_runs(), plain.operators, np.argsort(plain.list_axes())
        np.testing.assert_equal(tuple(plan_circuit(gates, qubits)), expected)


@pytest.mark.parametrize("fault", [1e-7j, 1e-4j, 0.9, 3, np.nan, np.inf])
@pytest.mark.parametrize("place", [(0, 0), (1, 5), (5, 1)])
def test_the_compiled_check_refuses_what_the_plain_one_does(device, fault, place):
    ket = unitary_group.rvs(8, random_state=0)[0]
    x = np.array([np.outer(ket, ket.conj())] * 2)
    x[1][place] += fault

    def describe_call(core):
        try:
            return np.allclose(core.apply_gates([], x), x, atol=1e-4)
        except ValueError as error:
            return str(error)

    assert describe_call(device) == describe_call(open_float64())


@pytest.mark.parametrize("call", ["conjugate", "evolve"])
def test_a_loop_of_single_weak_steps_warns_once(device, caplog, call):
    operands = [polarise_spin(2, 0.02)] if call == "conjugate" else [polarise_spin(1, 0.02)] * 2
    weak, strong = (np.kron(rotate_spin(angle)[0], np.eye(2)) for angle in (1e-4, 0.1))
    for u in strong, np.eye(4), weak / 2, [weak, strong], np.empty((0, 4, 4)):
        getattr(device, call)(u, *operands)
    getattr(open_float64(), call)(weak, *operands)
    assert "swallow" not in caplog.text
    for u in weak, weak, [weak, weak.T]:
        getattr(device, call)(u, *operands)
    assert caplog.text.count(f"{call}: u is so close to the identity") == 1


FAINT_SPINS = [polarise_spin(1, 0.1), polarise_spin(1, -0.1)]

#: Each call that takes gates on two qubits, with its arguments for some repeats of one gate.
REPEATING_CALLS = {
    "evolve_pairs": lambda u, repeats: (u, FAINT_SPINS, [(0, 1)], repeats),
    "evolve_hyperedges": lambda u, repeats: ([(u, (0, 1))], FAINT_SPINS, [(0, 1)], repeats),
    "apply_gates": lambda u, repeats: ([(u, (0, 1))] * repeats, np.kron(*FAINT_SPINS)),
    "evolve": lambda u, repeats: ([u] * repeats, *FAINT_SPINS),
    "conjugate": lambda u, repeats: ([u] * repeats, np.kron(*FAINT_SPINS)),
}


def swap_in_field(angle, field):
    return np.diag(np.exp(-1j * field * np.array([1, 0, 0, -1]))) @ expm(1j * angle * SWAP)


@pytest.mark.parametrize("field", [0, 0.05, 0.3, 1])
def test_a_field_hides_no_swallowed_exchange(device, caplog, field):
    def exchange(angle, repeats):
        spins = device.evolve_pairs(swap_in_field(angle, field), FAINT_SPINS, [(0, 1)], repeats)
        return abs(tmesh.bloch(spins)[0, 2] - 0.1 * np.cos(2 * angle) ** repeats)

    assert exchange(0.1, 25) < 1e-3
    assert not caplog.records
    assert exchange(0.008, 4000) > 0.02
    assert "may swallow" in caplog.text


@pytest.mark.parametrize("call", REPEATING_CALLS)
@pytest.mark.parametrize("repeats", [1, 9])
def test_every_call_finds_a_weak_interaction_in_a_field(device, caplog, call, repeats):
    for angle in 0, 0.1:
        getattr(device, call)(*REPEATING_CALLS[call](swap_in_field(angle, 1), repeats))
    assert not caplog.records
    getattr(device, call)(*REPEATING_CALLS[call](swap_in_field(2e-5, 1), repeats))
    assert "swallow" in caplog.text


@pytest.mark.parametrize("count", [3, 200])
@pytest.mark.parametrize(("angle", "is_weak"), [(0, False), (0.017, True), (0.019, False)])
def test_rotations_before_and_after_a_swap_do_not_move_its_limit(
    device, caplog, count, angle, is_weak
):
    rotations = unitary_group.rvs(2, 4 * count, random_state=count).reshape(count, 4, 2, 2)
    u = [np.kron(a, b) @ expm(1j * angle * SWAP) @ np.kron(c, d) for a, b, c, d in rotations]
    pairs = np.arange(2 * count).reshape(-1, 2)
    for repeats in 1, 600:
        with tmesh.open_core() as core:
            caplog.clear()
            core.evolve_pairs(u, FAINT_SPINS * count, pairs, repeats)
        assert bool(caplog.records) == is_weak


@pytest.mark.parametrize("call", ["evolve_pairs", "evolve_hyperedges"])
@pytest.mark.parametrize(("angle", "is_weak"), [(0.008, True), (0.1, False)])
def test_rotations_as_separate_gates_hide_no_weak_interaction(device, caplog, call, angle, is_weak):
    gates = [swap_in_field(0, 1), swap_in_field(angle, 0)]
    if call == "evolve_pairs":
        device.evolve_pairs(gates, FAINT_SPINS, [(0, 1)] * 2, 100)
    else:
        device.evolve_hyperedges([(u, (0, 1)) for u in gates], FAINT_SPINS, [(0, 1)], 100)
    assert ("may swallow" in caplog.text) == is_weak


@pytest.mark.parametrize("call", ["evolve_pairs", "evolve_hyperedges"])
def test_a_state_with_over_4096_steps_gets_one_warning(device, caplog, call):
    for repeats, warnings in (4096, 0), (4097, 1), (5000, 1):
        getattr(device, call)(*REPEATING_CALLS[call](swap_in_field(0.1, 1), repeats))
        assert len(caplog.records) == caplog.text.count(f"{call}: a state takes over") == warnings


def test_the_manual_is_right_that_collisions_lose_a_weak_damping(device):
    decay = np.eye(4)
    decay[1:3, 1:3] = expm(np.arcsin(0.01) * np.array([[0, 1], [-1, 0]]))
    x = np.eye(16) / 16
    joint = device.apply_gates([(decay, (1, 4))], device.kron(x, np.diag([1, 0])))
    np.testing.assert_array_equal(device.partial_trace(joint, range(4)), x)


def test_the_steps_of_a_state_add_up_over_its_hyperedges(device, caplog):
    gates = [(swap_in_field(0.1, 1), (0, 2))]
    device.evolve_hyperedges(gates, FAINT_SPINS * 3, [(0, 1, 2), (3, 4, 5)], 2049)
    assert not caplog.records
    device.evolve_hyperedges(gates, FAINT_SPINS * 3, [(0, 1, 2), (2, 3, 4)], 2049)
    assert "over 4096 steps" in caplog.text


HADAMARDS = np.kron(*2 * [np.array([[1, 1], [1, -1]]) / np.sqrt(2)])


def test_a_real_rotation_hides_no_weak_interaction_of_a_circuit(caplog):
    for angle in 0, 0.1, 2e-5:
        assert not caplog.records
        gates = [(HADAMARDS @ expm(1j * angle * SWAP), (0, 1))]
        tmesh.open_core().apply_gates(gates, np.kron(*FAINT_SPINS))
    assert "swallows" in caplog.text


def test_the_gates_of_a_hyperedge_count_as_steps(caplog):
    gates = [(expm(0.3j * SWAP), (0, 1))] * 100
    for repeats in 40, 41:
        assert not caplog.records
        tmesh.open_core().evolve_hyperedges(gates, FAINT_SPINS, [(0, 1)], repeats)
    assert "over 4096 steps" in caplog.text


@pytest.mark.parametrize("call", ["evolve_pairs", "evolve_hyperedges"])
def test_a_weak_run_also_gets_the_warning_of_its_length(caplog, call):
    core = tmesh.open_core()
    for repeats in 1, 5000:
        getattr(core, call)(*REPEATING_CALLS[call](swap_in_field(0.008, 0), repeats))
    assert "over 4096 steps" in caplog.text


def test_a_product_that_the_core_has_rounded_is_no_weak_interaction(caplog):
    core = tmesh.open_core()
    for first, second in unitary_group.rvs(2, 100, random_state=3).reshape(50, 2, 2, 2):
        core.conjugate(core.kron(first, second), np.kron(*FAINT_SPINS))
    assert not caplog.records
