"""The solver's step equals dense least squares on the same springs."""

import numpy as np
import pytest

from tmesh.fusion.sheaf.laplacian import Plumbs, Springs, divide_cells, relax_poses
from tmesh.fusion.sheaf.links import Poses
from tmesh.fusion.sheaf.motions import make_identities


@pytest.mark.parametrize("nodes", [4, 40])
def test_a_step_lowers_the_cost_as_far_as_dense_least_squares(nodes):
    rng, edges = np.random.default_rng(nodes), 6 * nodes
    places, rays = rng.normal(0, 10, (3, nodes)), rng.normal(size=(3, edges))
    rays /= np.linalg.norm(rays, axis=0)
    ends = np.array([rng.choice(nodes, 2, replace=False) for _ in range(edges)]).T.copy()
    (shifts, turns), stiffness = rng.normal(0, 1e-4, (2, 3, edges)), rng.uniform(1, 50, (3, edges))
    along, across, turning = stiffness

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
        best, rel=1e-3
    )
    assert fall == pytest.approx(best, rel=1e-3)
