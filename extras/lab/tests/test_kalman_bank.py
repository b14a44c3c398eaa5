"""The bank of EKFs does the product's job: it isolates silent robots, and bounds the errors."""

import dataclasses

import numpy as np
import pytest

from tmesh.fusion import Drift, Sensor
from tmesh.support.errors import NotSupported
from tmesh_lab.experiments.trails.kalman_bank import KalmanBank
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import compute_distances
from tmesh_robots.simulation.kalman import Epoch, filter_flight, list_epochs
from tmesh_robots.simulation.scores import fit_places

#: Float32 rounds a coordinate of 30 m by 2e-6 m in each of some hundred operations.
ROUNDING = 1e-3


def start_bank(flight, faults):
    return KalmanBank(flight.truth[:, 0], flight.sensor, flight.drift, faults)


def run_bank(flight, faults):
    bank = start_bank(flight, faults)
    for epoch in list_epochs(flight):
        bank.advance(epoch)
    return bank


def mark_edges(robots):
    return (robots[:, None] | robots)[..., None]


def measure_errors(poses, truth, honest):
    """Return the horizontal, vertical and heading errors of the `honest` robots after a fit."""
    fit = fit_places({robot: poses[robot, :3] for robot in honest}, truth)
    x, y, z = (fit.apply(poses[honest, :3]) - truth[honest, :3]).T
    yaw = poses[honest, 3] + fit.rotation.as_rotvec()[2] - truth[honest, 3]
    return np.column_stack([np.hypot(x, y), abs(z), abs(yaw)])


@pytest.mark.parametrize("robots", [1, 7, 50])
def test_the_full_filter_is_the_plain_ekf(robots):
    flight = draw_flight(robots, 0, seconds=12, heights=True, gps=0.6)
    flight = dataclasses.replace(flight, sensor=Sensor(metres=0.1, range_share=0.01))
    bank = start_bank(flight, (robots - 1) // 3)
    poses = [bank.advance(epoch) for epoch in list_epochs(flight)]
    np.testing.assert_allclose(poses, filter_flight(flight), atol=ROUNDING)


@pytest.mark.parametrize(("robots", "faults"), [(7, 2), (50, 9)])
def test_the_active_robots_are_an_ekf_without_the_silent_ones(robots, faults):
    flight = draw_flight(robots, 1, seconds=6, heights=True)
    bank = run_bank(flight, faults)
    for silent, poses in zip(bank.silent, bank.poses, strict=True):
        ranges = np.where(mark_edges(silent), np.nan, flight.ranges)
        expected = filter_flight(dataclasses.replace(flight, ranges=ranges))[-1]
        np.testing.assert_allclose(poses[~silent], expected[~silent], atol=ROUNDING)


@pytest.mark.parametrize("subfilter", [1, 12, 31])
def test_silent_robots_move_no_active_robot(subfilter):
    flight = draw_flight(16, 2, seconds=10, heights=True)
    honest = run_bank(flight, 4)
    silent = honest.silent[subfilter]
    false = dataclasses.replace(
        flight,
        odometry=flight.odometry * np.where(silent, 1.1, 1)[:, None, None],
        ranges=flight.ranges + 0.3 * mark_edges(silent),
        heights=flight.heights + 0.2 * silent[:, None],
    )
    is_moved = (run_bank(false, 4).poses != honest.poses).any(axis=2)
    assert is_moved[subfilter].tolist() == silent.tolist()
    assert is_moved[0].all()


def test_silent_robots_follow_the_active_ones():
    flight = draw_flight(16, 3, seconds=300, heights=True)
    bank, truth, robots = run_bank(flight, 3), flight.truth[:, -1], np.arange(16)
    alone = measure_errors(filter_flight(flight, blind=True)[-1], truth, robots)
    errors = np.array([measure_errors(poses, truth, robots) for poses in bank.poses])
    assert errors[bank.silent, 0].mean() < 0.2 < 0.5 < alone[:, 0].mean()


@pytest.mark.parametrize(("robots", "faults"), [(8, 2), (16, 3), (64, 9)])
def test_the_levels_bound_the_errors_of_an_honest_flight(robots, faults):
    flight = draw_flight(robots, 4, seconds=60, heights=True)
    bank = start_bank(flight, faults)
    for keyframe, epoch in enumerate(list_epochs(flight)):
        errors = measure_errors(bank.advance(epoch), flight.truth[:, keyframe], np.arange(robots))
        assert (errors < bank.levels).all()
        assert (np.median(bank.levels, axis=0) < [1, 0.5, 0.2]).all()


@pytest.mark.parametrize("seed", range(4))
def test_the_levels_bound_the_errors_that_slow_liars_cause(seed):
    flight, honest = draw_flight(6, seed, seconds=200, heights=True), np.array([4, 5])
    # Four liars outvote the honest pair, and measure one of the two as if it crept away.
    told = flight.truth.copy()
    told[4, :, :2] += 0.03 * flight.times[:, None]
    lies = compute_distances(told) - compute_distances(flight.truth)
    ranges = flight.ranges + lies * mark_edges(np.arange(6) < 4)
    bank = run_bank(dataclasses.replace(flight, ranges=ranges), 4)
    errors = measure_errors(bank.poses[0], flight.truth[:, -1], honest)
    assert errors[:, 0].max() > 0.5
    assert (errors < bank.levels[honest]).all()


def test_a_robot_has_no_levels_if_its_ranges_refute_every_subfilter():
    flight = draw_flight(8, 6, seconds=20, heights=True)
    ranges = flight.ranges - 3 * mark_edges(np.arange(8) == 0)
    levels = run_bank(dataclasses.replace(flight, ranges=ranges), 2).levels
    assert np.isnan(levels).all(axis=1).tolist() == [True] + 7 * [False]


def test_the_bank_refuses_what_its_model_lacks():
    start, sensor, drift = np.zeros((4, 4)), Sensor(bias_metres=0), Drift()
    for noise in (Sensor(bias_metres=0.1), drift), (sensor, Drift(scale=0.1)):
        with pytest.raises(NotSupported, match="bias or a scale"):
            KalmanBank(start, *noise, 1)
    to_robot, to_landmark = np.array([[[0, 1, 2.0]], [[0, 4, 2.0]]])
    for epoch in Epoch(1, start, bearings=to_robot), Epoch(1, start, ranges=to_landmark):
        with pytest.raises(NotSupported, match="bearings or landmarks"):
            KalmanBank(start, sensor, drift, 1).advance(epoch)
