"""The kernels of poses, residuals and groups agree with trigonometry and with NetworkX."""

import networkx as nx
import numpy as np
import pytest

from extras.robots.tests.poses.trails.oracles import STEPS, draw_poses, place_points, to_complex
from tmesh_robots.poses.trails.graph import poses as geometry
from tmesh_robots.poses.trails.graph import residuals
from tmesh_robots.poses.trails.graph.groups import mark_largest_group


def test_the_angle_of_a_direction_is_its_nearest_step():
    for angle in np.random.default_rng(0).uniform(-3.14, 3.14, 300):
        steps = geometry.to_angle(7 * np.cos(angle), 7 * np.sin(angle))
        assert steps == pytest.approx(angle * STEPS, abs=0.8)


@pytest.mark.parametrize("hypotheses", [1, 32])
def test_poses_move_into_a_frame_and_keep_their_distances(hypotheses):
    poses = draw_poses(np.random.default_rng(1), 6)
    frame = poses[0, :, :hypotheses]
    (level, z, rotation), (origin, height, turn) = to_complex(poses), to_complex(frame)
    moved = to_complex(geometry.move_into(poses, frame))
    for found, expected in zip(
        moved, ((level - origin) / turn, z - height, rotation / turn), strict=True
    ):
        np.testing.assert_allclose(found, expected, atol=0.005)
    squares = geometry.square_distances(poses[1:], poses[:-1, :, :hypotheses].copy())
    level, z, rotation = to_complex(poses[1:])
    others, heights, turns = to_complex(poses[:-1, :, :hypotheses])
    expected = abs(level - others), z - heights, np.angle(rotation / turns)
    np.testing.assert_allclose(squares.swapaxes(0, 1), np.square(expected), atol=1e-9)


def test_a_residual_has_the_value_of_the_manual_in_each_hypothesis():
    rng, table = np.random.default_rng(2), np.zeros(20, residuals.RESIDUAL)
    poses, normals = draw_poses(rng, 7), rng.normal(size=(10, 3))
    table["ends"] = [rng.choice(7, 2, replace=False) for _ in table]
    table["points"], table["length"] = rng.normal(0, 3, (20, 2, 3)), rng.uniform(5, 20, 20)
    table["source"][10:] = residuals.SIGHTING
    table["normal"][10:] = normals / np.linalg.norm(normals, axis=1, keepdims=True)

    first, second = poses[table["ends"].T]
    rays = place_points(second, table["points"][:, 1]) - place_points(first, table["points"][:, 0])
    expected = np.linalg.norm(rays, axis=1) + first[:, 4] + second[:, 4] - table["length"][:, None]
    expected[10:] = ((place_points(first, table["normal"]) - first[:, :3]) * rays).sum(axis=1)[10:]
    values, frames = np.empty((20, 32)), residuals.to_frames(poses).view(np.recarray)
    for residual, own in zip(table.view(np.recarray), values, strict=True):
        residuals.evaluate_hypotheses(residual, frames, own)
    np.testing.assert_allclose(values, expected, atol=0.005)
    estimate = residuals.evaluate_residuals(residuals.Residuals(table), poses)
    np.testing.assert_allclose(estimate, expected[:, 0], atol=0.005)


@pytest.mark.parametrize("seed", range(60))
def test_the_largest_group_is_a_component_with_most_robots_or_that_of_the_known_nodes(seed):
    rng, (robots, floor, frame, faults) = np.random.default_rng(seed), (9, 12, 13, 1)
    pairs = [(i, j) for i in range(robots) for j in range(i + 1, frame + 1)]
    ends = np.array([pair for pair in pairs if rng.random() < (0.5 if pair[1] >= floor else 0.12)])
    counted, known = rng.random(len(ends)) < 0.8, rng.random(frame + 1) < 0.15 * (seed % 2)

    graph, tied = nx.empty_graph(floor), np.flatnonzero(known[:floor]).tolist()
    graph.add_edges_from(pair for pair in ends[counted].tolist() if pair[1] < floor)
    nx.add_path(graph, tied)
    receivers = {i for i, j in ends[counted].tolist() if j == frame}
    nx.add_path(
        graph, [min(own) for own in nx.connected_components(graph) if len(own & receivers) > faults]
    )
    groups = [own for own in nx.connected_components(graph) if len(own) > 1 and min(own) < robots]
    expected = min(groups, key=lambda own: (-len(own & {*range(robots)}), min(own)), default=set())
    if known[:robots].any():
        expected = nx.node_connected_component(graph, tied[0])
    assert {*np.flatnonzero(mark_largest_group(ends, counted, known, robots, faults))} == expected
