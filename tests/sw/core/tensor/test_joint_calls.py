"""The calls on joint states read subsystems, plan circuits and refuse operands as they should."""

import itertools

import numpy as np
import pytest
from scipy.stats import unitary_group

import tmesh
from tests.sw.float_core import open_float64

X = np.eye(2)[::-1]


@pytest.fixture
def device():
    with tmesh.open_core("model", "ecpix5-tensor") as opened:
        yield opened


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
