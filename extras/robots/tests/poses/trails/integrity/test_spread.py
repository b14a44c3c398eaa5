"""The alignment, the covariances and the entropies agree with SciPy and NumPy."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import tmesh
from extras.robots.tests.poses.trails.oracles import STEPS, draw_poses, to_complex
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.trails.integrity.alignment import align_states, remove_gauge
from tmesh_robots.poses.trails.integrity.spread import (
    estimate_covariances,
    judge_spread,
    sample_errors,
)


def test_the_closed_form_is_the_weighted_fit_of_kabsch():
    rng = np.random.default_rng(0)
    onto, weights = draw_poses(rng, 9), rng.random((9, 32))
    level = to_complex(poses := onto + rng.normal(0, 1, onto.shape))[0] * np.exp(1j * np.arange(32))
    poses[:, 0], poses[:, 1] = level.real, level.imag
    aligned = align_states(poses, onto, weights)
    for h, shares in enumerate(weights.T):
        own, target = poses[:, :3, h], onto[:, :3, h]
        start, end = (np.average(points, 0, shares) for points in (own, target))
        rotation, _ = Rotation.align_vectors(
            (target - end) * [1, 1, 0], (own - start) * [1, 1, 0], shares
        )
        np.testing.assert_allclose(aligned[:, :3, h], rotation.apply(own - start) + end, atol=1e-4)
        turns = (aligned - poses)[:, 3, h] / STEPS
        np.testing.assert_allclose(turns, rotation.as_rotvec()[2], atol=1 / STEPS)


@pytest.mark.parametrize("nodes", [7, 70])
def test_two_misplaced_nodes_do_not_drag_the_others(nodes):
    rng = np.random.default_rng(nodes)
    poses = draw_poses(rng, nodes, 0.1)
    level = to_complex(poses)[0] * np.exp(1j * (angles := rng.uniform(-3, 3, 32))) + rng.normal(
        0, 9, 32
    )
    poses[:, 0] = level.real
    poses[:, 1] = level.imag
    poses[:, 3] = np.rint(poses[:, 3] + angles * STEPS) % (1 << 14)
    poses[:2, :3, 1:] += rng.normal(0, 20, (2, 3, 31))
    aligned = remove_gauge(poses, np.ones(nodes, bool), 0.02)
    assert (aligned[..., 0] == poses[..., 0]).all()
    assert abs(sample_errors(aligned)[2:]).max() < 0.1


def test_the_covariances_are_the_mean_products_of_the_errors():
    poses = draw_poses(np.random.default_rng(1), 5, 3)
    rotations = to_complex(poses)[2]
    chords = 2 * np.sin(np.angle(rotations / rotations[:, :1]) / 2)
    errors = np.hstack([poses[:, :3] - poses[:, :3, :1], chords[:, None]])[..., 1:]
    np.testing.assert_allclose(sample_errors(poses), errors, atol=2e-4)
    expected = np.einsum("nih,njh->nij", errors, errors) / 31
    np.testing.assert_allclose(estimate_covariances(errors.copy()), expected)


def test_a_node_is_sharp_if_its_entropy_is_below_that_of_a_spread_by_the_limit():
    poses = np.concatenate(
        [draw_poses(np.random.default_rng(n), 1, 0.6 * 1.5**n) for n in range(9)]
    )
    kets = np.hstack([np.full((9, 1, 31), 4 * 0.5), (poses - poses[..., :1])[:, :3, 1:]])
    kets /= np.linalg.norm(kets, axis=1, keepdims=True)
    weights = [*np.linalg.eigvalsh(kets @ kets.swapaxes(1, 2) / 31), np.array([16, 1]) / 17]
    *entropies, limit = (-own @ np.log(own) for own in weights)
    rotations = to_complex(poses)[2]
    lengths = abs((rotations[:, 1:] / rotations[:, :1]).mean(axis=1))

    core = PoseCore(tmesh.open_core("model", "ecpix5-trail"))
    positions, headings, mean = judge_spread(poses, np.ones(9, bool), (0.5, 0.2), core)
    assert positions.tolist() == [entropy < limit for entropy in entropies]
    assert headings.tolist() == (lengths > np.cos(0.2)).tolist()
    assert 0 < positions.sum() < 9 > headings.sum() > 0
    assert mean == pytest.approx(np.mean(entropies), abs=0.005)
