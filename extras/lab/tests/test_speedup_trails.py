"""The Levenberg–Marquardt solver in C, a peer of `tmesh measure trail speed`, is right."""

import dataclasses

import numpy as np
import pytest
from scipy.optimize import least_squares

from tmesh_lab.experiments.trails.cases import to_graph
from tmesh_lab.experiments.trails.peers import HUBER_WIDTH, Marquardt, RigidTrails
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import compute_distances
from tmesh_robots.simulation.scores import score_places


def measure_worst(places, truth):
    return score_places(dict(enumerate(places)), truth)[1]


def test_marquardt_finds_the_truth_in_exact_ranges_despite_an_outlier():
    flight = draw_flight(20, 1)  # so many that the envelope leaves out some blocks
    graph = to_graph(flight)
    ranges = compute_distances(flight.truth)[tuple(graph.pairs.T)]
    ranges[0, -1] += 50
    exact = dataclasses.replace(graph, odometry=flight.truth, ranges=ranges)
    places, losses = Marquardt(exact, np.random.default_rng(0)).run(20)
    assert measure_worst(places[losses.argmin()], flight.truth[:, -1]) < 0.02


def test_marquardt_reaches_the_minimum_that_scipy_finds_from_the_truth():
    flight = draw_flight(5, 2)
    graph = to_graph(flight)
    trails = RigidTrails(graph)
    a, b, ranges, weights = np.split(trails.rows.astype(float), [3, 6, 7], axis=2)

    def compute_residuals(unknowns):
        ends = []
        for points, poses in zip((a, b), unknowns.reshape(-1, 4)[graph.pairs.T], strict=True):
            level = points @ [1, 1j, 0] * np.exp(1j * poses[:, 3:])
            ends.append(np.dstack([level.real, level.imag, points[..., 2]]) + poses[:, None, :3])
        distances = np.linalg.norm(ends[1] - ends[0], axis=2, keepdims=True)
        return ((distances - ranges) * np.sqrt(weights)).ravel()

    start = flight.truth.mean(axis=1)
    start[:, 3] = flight.truth[:, -1, 3] - flight.odometry[:, -1, 3]
    oracle = least_squares(compute_residuals, start.ravel(), loss="huber", f_scale=HUBER_WIDTH)
    _, losses = Marquardt(graph, np.random.default_rng(0)).run(20)
    assert losses.min() == pytest.approx(2 * oracle.cost, rel=0.01)


def test_a_start_of_marquardt_does_not_depend_on_how_many_follow():
    peer = Marquardt(to_graph(draw_flight(5, 0)), np.random.default_rng(0))
    assert np.array_equal(peer.run(19)[0], peer.run(50)[0][:19])
