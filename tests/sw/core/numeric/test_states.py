"""Density matrices and Bloch vectors against the Pauli matrices."""

import numpy as np
import pytest

from tmesh.core.numeric.states import bloch, density

PAULI = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])


def test_a_density_matrix_is_half_of_identity_and_pauli_matrices() -> None:
    r = np.random.default_rng(0).uniform(-1, 1, (5, 2, 3))
    expected = (np.eye(2) + np.einsum("...k,kij->...ij", r, PAULI)) / 2
    found = density(r)
    assert found.shape == (5, 2, 2, 2)
    np.testing.assert_allclose(found, expected, atol=1e-15)
    np.testing.assert_allclose(bloch(found), r, atol=1e-15)


def test_a_bloch_vector_has_the_expectations_of_the_pauli_matrices() -> None:
    rng = np.random.default_rng(1)
    x = rng.normal(size=(7, 2, 2)) + 1j * rng.normal(size=(7, 2, 2))
    x = x + np.conj(np.swapaxes(x, 1, 2))
    expected = np.einsum("kij,mji->mk", PAULI, x).real
    np.testing.assert_allclose(bloch(x), expected, atol=1e-12)


def test_bad_states_are_refused_by_name() -> None:
    with pytest.raises(ValueError, match=r"^r "):
        density([1, 2])
    with pytest.raises(ValueError, match=r"^rho "):
        bloch([[1, 1], [0, 1]])
    with pytest.raises(ValueError, match=r"^rho "):
        bloch([[np.inf, 0], [0, 1]])
    with pytest.raises(ValueError, match=r"^rho"):
        bloch(np.eye(2) * 1e308 * [[1], [-1]])
