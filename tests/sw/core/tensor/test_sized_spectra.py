"""A device's spectra of sizes 2 to 8, in long batches and one by one."""

from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
from scipy.special import entr

import tmesh
from tests.sw.cores import open_modelled
from tests.sw.float_core import open_float64
from tests.sw.modelled_board import ModelledBoard
from tmesh.core.devices.software import open_golden, open_model
from tmesh.core.tensor.golden import bounds, sized_jacobi
from tmesh_sim.operands import draw_structured, expand_bands, spectra
from tmesh_sim.solver_batches import SLOW_BANDS

CONFIG = "ecpix5-tensor"
LSB = 2.0**-16


def draw_states(count, n):
    """Draw density matrices, of which the first is maximally mixed."""
    g = np.random.default_rng(n).normal(size=(count, n, n, 2)) @ [1, 1j]
    g[0] = np.eye(n)
    return g @ g.conj().swapaxes(1, 2) / (abs(g) ** 2).sum(axis=(1, 2), keepdims=True)


@pytest.mark.parametrize(("n", "f"), [*((n, 16) for n in sized_jacobi.SIZES), (3, 8), (5, 15)])
def test_model_has_the_bits_of_the_sized_solver_in_any_batch(n, f):
    rng = np.random.default_rng(n)
    raw = np.concatenate([*(spectra(rng, 8, n, f) | draw_structured(rng, 8, n, f)).values()])
    raw = raw[np.square(raw).sum(axis=(1, 2, 3)) >= 4 ** (f - 2)]  # the host scales the others
    x = raw @ [1, 1j] / 2**f
    whole, short = (sized_jacobi.eigh(raw, f, vectors=vectors) for vectors in (True, False))
    device = open_model(tmesh.CoreConfig(f=f))
    for rows in slice(None), slice(0), slice(None, None, 13), 9:
        values, vectors = device.eigh(x[rows])
        np.testing.assert_equal(values * 2**f, np.rint(whole.values[rows] / 64))
        np.testing.assert_equal(vectors * 2**f, np.rint(whole.vectors[rows] / 64) @ [1, 1j])
        np.testing.assert_equal(device.eigvalsh(x[rows]) * 2**f, np.rint(short.values[rows] / 64))


@pytest.mark.parametrize("n", [3, 8])
@pytest.mark.parametrize("diagonal", [False, True])
def test_the_entropy_is_scipys_even_beyond_the_format(n, diagonal):
    x = draw_states(20, n)
    exact = entr(x.diagonal(0, 1, 2).real if diagonal else np.linalg.eigvalsh(x)).sum(axis=1)
    devices = open_model(CONFIG), open_golden(CONFIG), open_float64()
    tuned, golden, floats = (device.entropy(x, diagonal=diagonal) for device in devices)
    np.testing.assert_equal(tuned, golden)
    np.testing.assert_allclose([tuned, floats], [exact, exact], atol=5e-4)


@pytest.mark.parametrize("n", [6, 8])
def test_a_flagged_matrix_gets_further_sweeps(n):
    slow = expand_bands(SLOW_BANDS[n][None]) @ [1, 1j] * LSB
    x = np.concatenate([np.eye(n)[None], slow])
    device = open_model(CONFIG)
    values, vectors = result = device.eigh(x)
    residuals = np.linalg.norm(x @ vectors - vectors * values[:, None], axis=1)
    assert residuals.max() <= bounds.TYPICAL_SIZED_JACOBI[n][1] * LSB
    np.testing.assert_equal(result, open_golden(CONFIG).eigh(x))
    assert abs(device.eigvalsh(x) - np.linalg.eigvalsh(x)).max() <= 2 * LSB
    assert not device.saturations


@pytest.mark.parametrize(
    "config",
    [
        CONFIG,
        *(pytest.param(f"ecpix5-{kind}", marks=pytest.mark.robots) for kind in ("map", "trail")),
    ],
)
def test_a_board_refuses_the_other_sizes(config):
    for name in "eigh", "eigvalsh", "entropy":
        with pytest.raises(tmesh.NotSupported, match="sizes 2 and 4; for size 3, use"):
            getattr(open_modelled(config), name)(draw_states(3, 3))


@pytest.mark.parametrize("n", [2, 4])
def test_a_board_packs_strided_and_doubtful_matrices_alike(n):
    x = draw_states(262, n)[::2].swapaxes(1, 2)
    doubtful = x.copy()
    doubtful[70] = np.eye(n) / n
    doubtful[70, 0, 1] = LSB / 2  # only the exact check accepts this much skew
    golden = open_golden(CONFIG)
    with ModelledBoard(CONFIG) as board, tmesh.open_core(board.device) as device:
        for batch in x, doubtful:
            np.testing.assert_equal(device.eigvalsh(batch), golden.eigvalsh(batch))
            np.testing.assert_equal(device.entropy(batch), golden.entropy(batch))


def test_lone_results_survive_later_calls_and_other_threads():
    x = draw_states(200, 4)
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(lambda matrix: open_model(CONFIG).eigh(matrix), x))
    np.testing.assert_equal(results, list(zip(*open_golden(CONFIG).eigh(x), strict=True)))


@pytest.mark.parametrize(
    ("x", "error"),
    [
        (np.tri(5), "not Hermitian"),
        (np.diag([0, 0, np.inf]), "holds inf"),
        (np.eye(1), "n from 2 to 8"),
    ],
)
def test_a_bad_matrix_is_refused(x, error):
    with pytest.raises(tmesh.InvalidInput, match=error):
        open_model(CONFIG).eigh(x)
