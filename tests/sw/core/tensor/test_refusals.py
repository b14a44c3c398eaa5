"""An error names the operand, the matrix, its value and a remedy. A docstring names conventions."""

import inspect

import numpy as np
import pytest
from scipy import sparse

from tests.sw.float_core import open_float64
from tmesh import InvalidInput, TensorEngine, bloch, open_core
from tmesh.core.devices.precompile import open_staged

RHO, JOINT, U = np.eye(2) / 2, np.eye(4) / 4, np.eye(4)


def hide(bad, good, count):
    """Return matrices (3, `count`, n, n), of which the one at [2, 1] and the last are `bad`."""
    batch = np.tile(good + 0j, (3, count, 1, 1))
    batch[2, [1, -1]] = bad
    return batch


def refuse(name, *operands):
    """Return the one line with which all devices refuse a call."""
    errors = set()
    for device in (open_float64(), open_core("model"), open_staged()):
        with pytest.raises(InvalidInput) as caught:
            getattr(device, name)(*operands)
        errors.add(str(caught.value))
    [error] = errors
    assert "\n" not in error
    return error


@pytest.mark.parametrize("count", [3, 50])
@pytest.mark.parametrize(
    ("name", "before", "bad", "after", "start", "remedy"),
    [
        ("entropy", [], 2 * JOINT, [], "x[2, 1] must have trace 1, not 2:", "normalise"),
        ("entropy", [], 9 * U, [], "x[2, 1] must have parts from −2 to 2, not 9:", "normalise"),
        ("purity", [], np.diag([1.25, -0.25]), [], "a[2, 1] must not have negative", "clip"),
        ("purify", [], np.diag([1, np.nan]), [2], "a[2, 1] holds nan", ""),
        ("eigh", [], np.eye(4, k=1), [], "x[2, 1] is not Hermitian", "(X + X†)/2"),
        ("conjugate", [U], U * 0 + 1, [], "x[2, 1] must have a spectral norm below 2", "scale"),
        ("partial_trace", [], 1.5 * U, [], "the partial trace of x[2, 1] must", "scale"),
        ("kron", [], 3 * RHO, [3 * RHO], "a[2, 1] ⊗ b must have a spectral norm", "scale"),
        ("conjugate", [], 1.5 * U, [JOINT], "u[2, 1] must have a spectral norm", "nearest unitary"),
        ("evolve", [U, RHO], 2 * RHO, [], "b[2, 1] must have trace 1, not 2:", "normalise"),
        ("evolve", [], U / 32, [RHO, RHO], "u: the weight 0.000976562 of pair [2, 1]", "U leaves"),
    ],
)
def test_an_error_names_the_first_bad_matrix(name, before, bad, after, start, remedy, count):
    batch = hide(bad, np.eye(len(bad)) / len(bad), count)
    error = refuse(name, *before, batch, *after)
    assert error.startswith(start)
    assert remedy in error


def test_an_index_is_that_of_the_argument_and_not_of_the_broadcast_batch():
    good, bad = hide(RHO, RHO, 50), hide(3 * RHO, RHO, 50)
    assert refuse("evolve", U, good, bad[2]).startswith("b[1] must")
    assert refuse("evolve", U, bad[:, 1:2], good).startswith("a[2, 0] must")
    assert refuse("evolve", [[2 * U]], good, good).startswith("u[0, 0] must")
    assert refuse("kron", bad[:, 1:2], bad[2]).startswith("a[2, 0] ⊗ b[1] must")
    assert refuse("kron", good, good[:2]).endswith("a (3, 50, 2, 2), b (2, 50, 2, 2)")


@pytest.mark.parametrize(
    ("name", "operands", "remedy"),
    [
        ("entropy", [[1, 0]], "np.outer(ψ, ψ.conj())"),
        ("entropy", [np.ones((5, 4, 1)) / 2], "np.outer(ψ, ψ.conj())"),
        ("purity", [[0, 0, 1]], "tmesh.density"),
        ("purity", [JOINT], "partial_trace"),
        ("partial_trace", [RHO], "kron"),
        ("conjugate", [np.eye(2), JOINT], "np.kron(g, np.eye(2))"),
        ("eigh", [np.eye(9)], "numpy.linalg solves other sizes"),
        ("eigh", [sparse.csr_array(U)], ".toarray()"),
        ("eigh", [[sparse.csr_matrix(U)]], ".toarray()"),
        ("eigh", [U.view(np.matrix)], "np.asarray"),
    ],
)
def test_an_error_says_how_to_convert_an_operand_of_another_kind(name, operands, remedy):
    assert remedy in refuse(name, *operands)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning:qutip")
def test_qutips_objects_are_matrices_with_the_same_conventions():
    qutip, device = pytest.importorskip("qutip"), open_core("model")
    state, gate = qutip.rand_dm([2, 2], seed=1), qutip.rand_unitary([2, 2], seed=2)
    entropies = device.entropy([(state, state.full())] * 2)
    assert entropies == pytest.approx(np.full((2, 2), qutip.entropy_vn(state)), abs=1e-3)
    reduced = device.partial_trace(device.conjugate(gate, state), keep=0)
    assert bloch(reduced) == pytest.approx(bloch((gate * state * gate.dag()).ptrace(0)), abs=1e-3)
    assert "np.outer" in refuse("entropy", qutip.bell_state())
    assert "pass a list" in refuse("entropy", np.array([state, state]))


def test_each_call_on_two_qubits_states_their_order():
    for name in ("kron", "conjugate", "partial_trace", "evolve", "evolve_pairs"):
        text = " ".join(inspect.getdoc(getattr(TensorEngine, name)).split())
        assert "left factor" in text
        assert "Qiskit" in text
