"""The kernels around a circuit give the bits and the refusals of plain NumPy."""

from unittest import mock

import numpy as np
import pytest
from scipy.stats import unitary_group

import tmesh
from tests.sw.core.tensor.joint_operands import CNOT, LSB, draw_gates, draw_states
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.operands.gates import read_gates
from tmesh.core.tensor.operands.joint_states import FORMAT
from tmesh.core.tensor.operands.matrices import STATE_DRIFT, MatrixOperand, check_joint_state, read
from tmesh.core.tensor.operands.rounding import Rounding
from tmesh.core.tensor.twin.rounding import CompiledRounding

PLAIN = Rounding(FORMAT)
COMPILED = CompiledRounding(FORMAT, may_load=True)

each_size = pytest.mark.parametrize("k", range(2, 7))


def read_states(x):
    return read("x", x, FORMAT, check_joint_state, x.shape[-1])


def draw_spectrum(rng, k, lowest, trace):
    """Draw a dense Hermitian matrix with that lowest eigenvalue and that trace."""
    values = np.r_[lowest, rng.dirichlet(np.ones(2**k - 1)) * (trace - lowest)]
    vectors = unitary_group.rvs(2**k, random_state=rng)
    return (vectors * values) @ vectors.conj().T


@each_size
def test_both_conversions_have_the_plain_bytes(k):
    rng = np.random.default_rng(k)
    x = draw_states(rng, k, 5)
    x[1] = np.eye(2**k) * 2.5 * LSB  # ties
    tensors = COMPILED.round_joint_states(read_states(x))
    assert np.array_equal(tensors, PLAIN.round_joint_states(read_states(x)))
    tensors[2] = rng.choice([FORMAT.min, FORMAT.max], tensors[2].shape)
    for each in tensors, tensors.swapaxes(1, -1), tensors[:0]:
        expected = PLAIN.convert_joint_states(each)
        assert COMPILED.convert_joint_states(each).tobytes() == expected.tobytes()


@pytest.mark.parametrize("entry", [2, 2 - LSB / 4])
def test_a_tensor_beyond_the_format_is_refused(entry):
    drifted = read_states(np.diag([0j, 0, 0, entry]))._replace(is_trusted=True)
    with pytest.raises(tmesh.InvalidInput, match="too many negative eigenvalues"):
        COMPILED.round_joint_states(drifted)


@each_size
def test_the_kernel_alone_accepts_states_just_within_the_limits(k):
    rng = np.random.default_rng(k)
    limit = STATE_DRIFT - 1e-7
    x = np.array([draw_spectrum(rng, k, -limit, 1 + limit) for _ in range(3)])
    with mock.patch.object(MatrixOperand, "check", side_effect=AssertionError):
        tensors = COMPILED.round_joint_states(read_states(x))
        states = open_model().apply_gates([], x)
    assert np.array_equal(tensors, PLAIN.round_joint_states(read_states(x)))
    assert states.tobytes() == PLAIN.convert_joint_states(tensors).tobytes()


@each_size
@pytest.mark.parametrize("fault", ["negative eigenvalues", "trace", "not Hermitian", "nan"])
def test_a_state_just_beyond_a_limit_is_refused_behind_good_ones(k, fault):
    rng = np.random.default_rng(k)
    limit = STATE_DRIFT + 1e-7
    x = draw_states(rng, k, 3)
    if fault == "negative eigenvalues":
        x[2] = draw_spectrum(rng, k, -limit, 1)
    elif fault == "trace":
        x[2] = draw_spectrum(rng, k, 0, 1 + limit)
    else:
        x[2, -1, 0] += np.nan if fault == "nan" else 0.51j * LSB
    with pytest.raises(tmesh.InvalidInput, match=rf"x\[2\].*{fault}"):
        open_model().apply_gates([], x)


@pytest.mark.parametrize(("k", "count"), [(2, 1), (2, 75), (3, 3), (4, 1), (5, 3), (6, 2)])
def test_a_long_circuit_keeps_the_golden_bits_while_qubits_take_turns_in_the_lanes(k, count):
    rng = np.random.default_rng(k)
    operands = draw_gates(rng, k, 60), draw_states(rng, k, count)
    expected = open_golden().apply_gates(*operands)
    assert np.array_equal(open_model().apply_gates(*operands), expected)


def test_a_gate_keeps_its_entries_in_any_layout():
    u = unitary_group.rvs(4, random_state=0)
    spread = np.repeat(u, 2, axis=1)[:, ::2]
    for matrices in [u, u.T], [spread, u], [CNOT, CNOT], [CNOT, u], [u.astype(">c16")]:
        gates = read_gates([(matrix, (0, 1)) for matrix in matrices], 2, PLAIN)
        assert np.array_equal(gates.matrices, matrices)
