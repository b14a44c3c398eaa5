"""The host's share of a call: checks without LAPACK, and no round trips for counters."""

import subprocess
import sys
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.sw.cores import open_modelled
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.tensor.golden.reference import dagger
from tmesh.core.tensor.operands import norms


def random_matrices(count, n):
    rng = np.random.default_rng(n)
    return rng.normal(size=(count, n, n)) + 1j * rng.normal(size=(count, n, n))


@pytest.mark.parametrize("n", [2, 4])
@pytest.mark.parametrize("offset", [-1e-3, -1e-9, 1e-9, 1e-3])
def test_definiteness_agrees_with_lapack_close_to_the_limit(n, offset):
    x = random_matrices(500, n)
    x = (x + dagger(x)) / 8
    x += (offset - np.linalg.eigvalsh(x)[:, :1, None]) * np.eye(n)
    assert np.all(norms.is_positive_definite(x) == (offset > 0))


@pytest.mark.parametrize("n", [2, 4])
def test_one_matrix_beyond_the_limit_is_found_among_many(n):
    x = random_matrices(500, n)
    x *= (2 - 1e-9) / np.linalg.norm(x, ord=2, axis=(1, 2), keepdims=True)
    assert np.all(norms.measure_beyond(x, 2) < 2)
    x[123] *= 1 + 1e-9
    assert norms.measure_beyond(x, 2)[123] == pytest.approx(2 + 1e-9, abs=1e-13)


def test_the_closed_form_gives_the_spectral_norm():
    x = random_matrices(100, 2)
    x = np.concatenate([x, np.linalg.qr(x)[0], 0 * x])
    np.testing.assert_allclose(norms.spectral_2x2(x), np.linalg.svd(x)[1][:, 0], rtol=1e-14)


def test_valid_operands_reach_no_lapack(monkeypatch):
    """Pure states, projectors and 1.9 times a unitary are beyond the simple bounds."""
    u = np.linalg.qr(random_matrices(20, 4))[0]
    pure, projector = u[:, :, :1] @ dagger(u[:, :, :1]), u[:, :, :3] @ dagger(u[:, :, :3])
    qubits = np.linalg.qr(random_matrices(20, 2))[0]
    monkeypatch.setattr("numpy.linalg._linalg._umath_linalg", None)  # NumPy's way to LAPACK
    with tmesh.open_core("model") as dev:
        np.testing.assert_allclose(dev.entropy(pure), 0, atol=2e-3)
        np.testing.assert_allclose(dev.eigvalsh(1.9 * projector)[:, 1:], 1.9, atol=1e-3)
        np.testing.assert_allclose(dev.conjugate(projector, pure), pure, atol=1e-3)
        np.testing.assert_allclose(dev.kron(qubits, qubits)[0], np.kron(*qubits[[0, 0]]), atol=1e-3)


def test_an_engine_with_the_command_spectra_gets_the_triangles():
    dev, model = open_modelled("ecpix5-map"), tmesh.open_core("model", "ecpix5-map")
    x = random_matrices(150, 4)
    x = x @ dagger(x) / np.sum(np.abs(x) ** 2, axis=(1, 2), keepdims=True)
    client = dev.connection.client
    with mock.patch.object(client, "_exchange", wraps=client._exchange) as exchange:
        assert np.array_equal(dev.eigvalsh(x), model.eigvalsh(x))
        assert np.array_equal(dev.entropy(x), model.entropy(x))
        assert dev.eigvalsh(x[:0]).shape == (0, 4)
    assert exchange.call_count == 2


def test_saturations_are_counted_like_the_model_does():
    """No valid operand saturates, so these go past the checks."""
    huge = np.full((2, 4, 4, 2), 120_000)
    for dev in open_modelled(), tmesh.open_core("model"):
        dev.run_command(Opcode.KRON, None, huge)
        assert dev.saturations == 2


def test_opening_the_model_imports_no_other_device() -> None:
    program = "import sys, tmesh; tmesh.open_core('model'); print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    others = ("client", "link", "netlist", "verilator")
    unwanted = (*(f"tmesh.core.devices.{name}" for name in others), "tmesh.core.link", "tmesh_")
    assert "tmesh.core.devices.software" in loaded
    assert [name for name in loaded if name.startswith(unwanted)] == []
