"""The solver's step equals dense least squares on the same springs."""

import numpy as np
import pytest

from tmesh.fusion.sheaf.links import Poses
from tmesh.fusion.sheaf.motions import make_identities
from tmesh_robots.poses.maps.laplacian import Plumbs, Springs, divide_cells, relax_poses


@pytest.mark.parametrize(("nodes", "unit"), [(4, 1), (4, 1e-5), (40, 1)])
def test_a_step_lowers_the_cost_as_far_as_dense_least_squares(nodes, unit):
    rng, edges = np.random.default_rng(nodes), 6 * nodes
    places, rays = rng.normal(0, 10, (3, nodes)), rng.normal(size=(3, edges))
    rays /= np.linalg.norm(rays, axis=0)
    ends = np.array([rng.choice(nodes, 2, replace=False) for _ in range(edges)]).T.copy()
    (shifts, turns), stiffness = rng.normal(0, 1e-4, (2, 3, edges)), rng.uniform(1, 50, (3, edges))
    along, across, turning = unit * stiffness

    # The unknowns are each node's shift, and its turn about its own position.
    system, wanted = np.zeros((edges, 6, nodes, 6)), np.vstack([shifts, turns]).T.copy()
    for edge, (a, b) in enumerate(ends.T):
        system[edge, :, b], system[edge, :, a] = np.eye(6), -np.eye(6)
        system[edge, :3, a, 3:] = -np.cross(np.eye(3), places[:, b] - places[:, a]).T
        onto, root = np.outer(rays[:, edge], rays[:, edge]), np.sqrt(turning[edge]) * np.eye(6)
        root[:3, :3] = np.sqrt(along[edge]) * onto + np.sqrt(across[edge]) * (np.eye(3) - onto)
        system[edge], wanted[edge] = np.tensordot(root, system[edge], 1), root @ wanted[edge]
    system, wanted = system.reshape(6 * edges, -1), wanted.ravel()
    best = np.sum(wanted**2) - np.sum((system @ np.linalg.lstsq(system, wanted)[0] - wanted) ** 2)

    springs = Springs(ends, shifts, rays, along, across, turns, turning)
    plumbs = Plumbs(np.zeros((3, nodes)), np.zeros(nodes), np.zeros(3))
    moved, fall = relax_poses(
        Poses(make_identities(nodes), places), divide_cells(places), springs, plumbs
    )
    step = np.vstack([moved.positions - places, 2 * moved.rotations[1:]]).T.ravel()
    assert np.sum(wanted**2) - np.sum((system @ step - wanted) ** 2) == pytest.approx(
        best, rel=1e-3, abs=0
    )
    assert fall == pytest.approx(best, rel=1e-3, abs=0)


@pytest.mark.parametrize(("nodes", "cells"), [(11, 1), (12, 2), (23, 2), (24, 4), (800, 64)])
def test_cells_are_up_to_64_equal_halves_along_the_longest_side(nodes, cells):
    ranks = np.random.default_rng(0).permutation(nodes)
    numbers = divide_cells(np.array([np.arange(nodes) % 2 + 900, ranks, np.zeros(nodes)]))
    assert np.all(np.diff(numbers[np.argsort(ranks)]) >= 0)
    sizes = np.bincount(numbers)
    assert (len(sizes), sizes.min(), np.ptp(sizes) <= 1) == (cells, nodes // cells, True)


def test_nodes_at_one_place_are_divided_by_their_numbers():
    positions = np.outer([1, 0, 0], np.arange(48) % 2)
    assert divide_cells(positions).tolist() == [4 * (node % 2) + node // 12 for node in range(48)]


def relax_pair(places, wanted=(0, 0, 0), turns=(0, 0, 0), vertical=(0, 0, 0)):
    """Relax two nodes that a stiff spring joins. A plumb pulls the first by `turns`."""
    zeros, stiff = np.zeros((3, 1)), np.full(1, 1e3)
    shifts = np.reshape(wanted, (3, 1)).astype(float)
    springs = Springs(np.array([[0], [1]]), shifts, zeros, stiff, stiff, zeros, stiff)
    plumbs = Plumbs(np.outer(turns, [1.0, 0]), np.array([4.0, 0]), np.array(vertical, float))
    poses = Poses(make_identities(2), np.array(places, float).T.copy())
    return relax_poses(poses, np.zeros(2, int), springs, plumbs)


def test_a_plumb_turns_a_map_rigidly_by_a_large_angle():
    """By Cayley's formula, the twist 2 turns by 90°."""
    poses, fall = relax_pair([(1e6, 0, 0), (1e6, 5, 0)], turns=(2, 0, 0), vertical=(0, 0, 1))
    assert np.diff(poses.positions).ravel() == pytest.approx([0, 0, 5], abs=0.01)
    assert np.allclose(poses.rotations.T, [0.5**0.5, 0.5**0.5, 0, 0], atol=1e-3)
    assert fall == pytest.approx(4 * 2**2, rel=1e-3)


def test_no_step_or_coordinate_exceeds_a_billion_kilometres():
    poses, fall = relax_pair([(1, 2, 3)] * 2, wanted=(1e13, 0, 0))
    assert (poses.positions.T.tolist(), fall) == ([[1, 2, 3]] * 2, 0)
    poses, _ = relax_pair([(1e12, -1e12, 0)] * 2, wanted=(8, -8, 0))
    assert poses.positions[:2, 1].tolist() == [1e12, -1e12]
