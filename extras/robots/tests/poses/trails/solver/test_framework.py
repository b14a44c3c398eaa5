"""A framework's integers mean the residuals that they were rounded from."""

import numpy as np
import pytest

from extras.robots.tests.poses.trails.oracles import STEPS, draw_poses, place_points
from extras.robots.tests.poses.trails.worlds import World
from tmesh_robots.poses.trails.graph.factor_graph import build_factor_graph
from tmesh_robots.poses.trails.graph.known import fix_anchors
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.recipe import RECIPE
from tmesh_robots.poses.trails.solver.framework import build_framework
from tmesh_robots.poses.trails.solver.logarithms import take_logarithm, to_logarithm
from tmesh_robots.relax.commands import OFF


def test_a_logarithm_counts_the_nearest_32nds_of_an_octave():
    factors = np.exp(np.random.default_rng(0).uniform(-30, 30, 500))
    np.testing.assert_allclose(to_logarithm(factors), 32 * np.log2(factors), atol=0.55)
    assert [*map(take_logarithm, factors)] == to_logarithm(factors).tolist()


@pytest.fixture(scope="module")
def rounded():
    """Return a graph of ranges, sightings and heights, and its framework of one body for a node."""
    [(_, trails, _)] = World(0, sensors=("ranges", "sightings", "heights")).replay([29])
    window = Window({robot: trail.to_report() for robot, trail in enumerate(trails)}, 1)
    graph = build_factor_graph(window, fix_anchors(window), RECIPE)
    ends, bodies = graph.residuals.table["ends"].copy(), np.arange(graph.ends.max() + 1)
    frozen = np.zeros((len(bodies), 5), bool)
    frozen[1, 2] = True
    operands = ends, graph.edge_of_residual, bodies, np.full(len(bodies), 0.1), frozen
    return graph, build_framework(graph, graph.residuals, *operands)


def test_the_rows_have_the_values_and_deviations_of_the_residuals(rounded):
    graph, rounded = rounded
    table, (bodies, links, rows) = graph.residuals.table, vars(rounded.framework).values()
    poses = draw_poses(np.random.default_rng(1), len(bodies))
    centres = rounded.to_coordinates(poses, np.arange(len(bodies))) * (graph.unit / 16)
    centres[:, 3] = poses[:, 3]

    def sum_by_edge(edges, poses, ends, a, b, ranges, normals, sigmas):
        rays = (place_points(poses[ends[:, 1]], b) - place_points(poses[ends[:, 0]], a))[..., 0]
        turned = (place_points(poses[ends[:, 0]], normals) - poses[ends[:, 0], :3])[..., 0]
        values = np.where(
            normals.any(axis=1), (rays * turned).sum(axis=1), np.linalg.norm(rays, axis=1) - ranges
        )
        return [np.bincount(edges, own) / np.bincount(edges) for own in (values, np.log2(sigmas))]

    columns = (
        *table["points"].swapaxes(0, 1),
        table["length"],
        table["normal"],
        np.sqrt(table["variance"]),
    )
    values, sigmas = sum_by_edge(graph.edge_of_residual, poses, table["ends"], *columns)
    lengths = (rows[name] * graph.unit for name in ("a", "b", "range"))
    columns = *lengths, rows["normal"] / 127, 2 ** (rows["deviation"] / 32) * graph.unit
    owners = np.arange(len(links)).repeat(links["rows"])
    sums = sum_by_edge(rounded.edges[owners], centres, links["ends"][owners], *columns)
    np.testing.assert_allclose(sums[0], values, atol=0.05)
    np.testing.assert_allclose(sums[1], sigmas, atol=0.02)
    assert (links["planar"][owners] == rows["normal"].any(axis=1)).all()
    assert np.argwhere(bodies["mobility"] == OFF).tolist() == [[1, 2]]


def test_poses_return_from_their_coordinates_and_changes_add_up(rounded):
    graph, rounded = rounded
    nodes, rng = np.arange(len(rounded.centres)), np.random.default_rng(2)
    before, after = draw_poses(rng, len(nodes)), draw_poses(rng, len(nodes))
    start, end = (rounded.to_coordinates(poses, nodes) for poses in (before, after))
    np.testing.assert_allclose(rounded.to_poses(start), before, atol=graph.unit / 16)
    changes = rounded.add_changes(before, nodes, start, end)
    before[:, 3] %= 1 << 14
    np.testing.assert_allclose(before, after, atol=graph.unit / 8)
    assert abs(changes[:, 3]).max() <= np.pi * STEPS
