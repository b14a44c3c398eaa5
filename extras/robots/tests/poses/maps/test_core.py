"""The core as fusion sees it: operands, results, and the count of each block's work."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from extras.robots.tests.poses.maps.builders import open_core
from tests.sw.fusion.builders import make_links, to_batch, to_scipy
from tmesh.fusion.sheaf.motions import make_identities
from tmesh_robots.poses.maps.averaging import average_rotations

P, Q = Rotation.random(5, rng=0), Rotation.random(5, rng=1)


def count(core):
    return {block: commands for block, commands in core.operations.items() if commands}


def test_operands_round_to_the_nearest_and_clip_within_two():
    rounded = open_core().quantise(np.array([[0.6 / 2**16, 2], [-0.5, -9]]))
    assert rounded.tolist() == [[1, -(2**15)], [2**17 - 1, 1 - 2**17]]


def test_each_product_of_rotations_takes_one_mac():
    core = open_core()
    products = core.compose(core.compose(to_batch(P), to_batch(Q)), to_batch(P))
    assert to_scipy(products).approx_equal(P * Q * P, atol=2e-4).all()
    assert count(core) == {"mac": 10}


def test_a_product_without_a_length_is_the_identity():
    assert open_core().compose(np.zeros((4, 1)), np.zeros((4, 1))).T.tolist() == [[1, 0, 0, 0]]


def test_aligning_takes_a_kronecker_product_for_each_pair_and_a_spectrum_for_each_set():
    core, sets = open_core(), np.arange(12) // 6
    arms = np.vstack([np.diag([0.5, 0.3, 0.2]), -np.diag([0.5, 0.3, 0.2])] * 2)
    for _ in range(2):
        fit = core.align(np.add(P[sets].apply(arms), [0.25, 0, 0]).T, arms.T, 1.0 + sets, sets)
    assert to_scipy(fit.rotations).approx_equal(P[:2], atol=2e-3).all()
    assert np.allclose(fit.centroids.T, [[0.25, 0], [0, 0], [0, 0]], atol=1e-4)
    assert fit.gaps == pytest.approx([2 * (0.3**2 + 0.2**2) / 3] * 2, abs=2e-4)
    assert count(core) == {"kronecker": 24, "partial_trace": 4, "jacobi": 4}


def test_gossip_takes_a_step_for_each_sweep_link_and_axis_and_a_trace_takes_none():
    """A ring of four takes 32 sweeps, and then one projection of six points for each agent."""
    core, steps = open_core(), 32 * 4 * 3
    average_rotations(make_links([(0, 1), (1, 2), (2, 3), (0, 3)]), make_identities(4), core, [])
    assert count(core) == {
        "kronecker": steps + 24,
        "mac": steps,
        "partial_trace": steps + 4,
        "jacobi": 4,
    }


def test_the_model_for_diagnostics_has_the_devices_format():
    core = open_core(tmesh.CoreConfig(f=14))
    assert core.open_model().f == core.f != 16
