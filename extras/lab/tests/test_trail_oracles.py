"""The oracles and peers of `tmesh measure trail` are right, judged without the product's method."""

import dataclasses

import numpy as np
import pytest
from scipy.optimize import least_squares
from scipy.spatial.transform import Rotation

from tests.public_data import find_data
from tmesh_lab.experiments.trails import recordings
from tmesh_lab.experiments.trails.cases import to_graph
from tmesh_lab.experiments.trails.peers import FloatRelaxation, GtsamGraph
from tmesh_lab.experiments.trails.smoother import CAUCHY_WIDTH, smooth
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import compute_distances
from tmesh_robots.simulation.scores import score_places


def measure_worst(places, truth):
    return score_places(dict(enumerate(places[:, :3])), truth)[1]


def test_the_smoother_returns_to_the_truth_if_all_measurements_are_exact():
    flight = draw_flight(5, 0)
    graph = to_graph(flight)
    ranges = compute_distances(flight.truth)[tuple(graph.pairs.T)]
    exact = dataclasses.replace(graph, odometry=flight.truth, ranges=ranges)
    start = np.random.default_rng(0).normal(flight.truth, 0.1)
    assert measure_worst(smooth(exact, start, 1e-8)[:, -1], flight.truth[:, -1]) < 1e-6


def test_the_smoother_finds_the_optimum_of_a_general_solver():
    flight = draw_flight(4, 1, seconds=8)
    graph = to_graph(flight)

    def compute_moves(poses):
        turns = Rotation.from_rotvec(poses[:, :-1, 3].reshape(-1, 1) * [0, 0, 1])
        steps = np.diff(poses, axis=1).reshape(-1, 4)
        return np.column_stack([turns.inv().apply(steps[:, :3]), steps[:, 3]])

    def compute_residuals(unknowns):
        poses = unknowns.reshape(flight.truth.shape)
        slips = compute_moves(poses) - compute_moves(flight.odometry)
        z = (compute_distances(poses)[tuple(graph.pairs.T)] - graph.ranges) / graph.range_deviation
        cauchy = np.sign(z) * CAUCHY_WIDTH * np.sqrt(np.log1p((z / CAUCHY_WIDTH) ** 2))
        gauge = poses[0, 0] - flight.truth[0, 0]
        return np.hstack([slips.ravel() / graph.move_deviations.ravel(), cauchy.ravel(), gauge])

    optimum = least_squares(compute_residuals, flight.truth.ravel(), method="lm", ftol=1e-13).x
    newest = optimum.reshape(flight.truth.shape)[:, -1]
    assert measure_worst(flight.truth[:, -1], newest) > 0.05
    assert measure_worst(smooth(graph, flight.truth, 1e-7)[:, -1], newest) < 1e-3


def test_gtsam_and_the_smoother_agree():
    pytest.importorskip("gtsam", reason="the extra gtsam is in no lock")
    flight = draw_flight(7, 0)
    places = GtsamGraph.from_graph(to_graph(flight), flight.truth).solve()
    assert measure_worst(places, smooth(to_graph(flight), flight.truth)[:, -1]) < 0.06


def test_the_c_peer_finds_the_drones_from_random_starts():
    flight = draw_flight(16, 0)
    places = FloatRelaxation(to_graph(flight), np.random.default_rng(0)).run()
    assert measure_worst(places, flight.truth[:, -1]) < 0.4


@pytest.mark.long_cases(read=[recordings.read_tracks, recordings.read_raw_tracks])
@pytest.mark.slow
@pytest.mark.parametrize(
    ("read", "offset", "tolerance"),
    [
        (recordings.read_tracks, 0, 0.05),
        (recordings.read_raw_tracks, 0.37, 0.1),
        (recordings.read_seven, 0.49, 0.1),
    ],
)
def test_a_recordings_newest_ranges_fit_its_truth_with_the_published_offset(
    read, offset, tolerance
):
    find_data("turku-ranges")
    errors = []
    for trails, truth in read(find_data("turku-tracks").parent).cut(30, stride=3):
        for author, report in enumerate(trail.to_report() for trail in trails):
            newest = np.where(report.ranges[:, -1] >= 0, report.ranges[:, -1], report.ranges[:, -2])
            for target, millimetres in zip(report.targets, newest, strict=True):
                if isinstance(target, int) and millimetres >= 0:
                    distance = np.linalg.norm(truth[author, :3] - truth[target, :3])
                    errors.append(millimetres / 1000 - distance)
    assert len(errors) > 50
    assert np.mean(errors) == pytest.approx(offset, abs=tolerance)
    assert np.std(errors) < 3 * tolerance
