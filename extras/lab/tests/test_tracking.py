"""The EKF is a strong baseline, and the tables of tracking count what happens."""

import dataclasses
import math

import numpy as np
import pytest

from tests.public_data import find_data
from tmesh import Drift, Sensor, fuse
from tmesh_lab.experiments.trails import simulated_missions, tracking
from tmesh_lab.experiments.trails.cases import Plan, to_graph
from tmesh_lab.experiments.trails.levels import mark_broken_pairs
from tmesh_lab.experiments.trails.missions import Mission
from tmesh_lab.experiments.trails.smoother import smooth
from tmesh_robots.poses.trails.messages.encoded_map import Chart
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import relate_poses
from tmesh_robots.simulation.kalman import Epoch, KalmanFilter, filter_flight
from tmesh_robots.simulation.scores import score_map, score_places


def test_the_ekf_is_as_accurate_as_the_smoother():
    errors = []
    for flight in (draw_flight(8, seed) for seed in range(6)):
        newest = filter_flight(flight)[-1], smooth(to_graph(flight), flight.truth)[:, -1]
        places = (dict(enumerate(poses[:, :3])) for poses in newest)
        errors.append([score_places(own, flight.truth[:, -1])[0] for own in places])
    ekf, smoother = np.mean(errors, axis=0)
    assert ekf < 1.15 * smoother


def test_the_ekf_learns_a_bias_and_a_scale_among_anchors():
    anchors = np.array([[-5, 5, 0], [-5, -5, 0], [25, 5, 0], [25, -5, 0]])
    noise = Sensor(0.05, range_share=0, bias_metres=0.5), Drift(0.01, scale=0.2)
    kalman = KalmanFilter(np.zeros((1, 4)), *noise, anchors, surveyed=True, flat=True)
    for x in range(1, 21):
        rows = [(0, k, math.dist(point, (x, 0, 0)) + 0.4) for k, point in enumerate(anchors, 1)]
        kalman.advance(Epoch(1, np.array([[1.2, 0, 0, 0]]), np.array(rows)))
    [pose] = kalman.advance(Epoch(10, np.array([[12.0, 0, 0, 0]])))
    assert pose == pytest.approx([30, 0, 0, 0], abs=0.1)


def test_bearings_undo_a_false_turn_of_the_odometry():
    marks, noise = np.array([[10, 0, 0], [0, 10, 0]]), (Sensor(), Drift(degrees=30))
    kalman = KalmanFilter(np.zeros((1, 4)), *noise, marks, surveyed=True)
    bearings = np.array([[0, 1, 0], [0, 2, math.pi / 2]])
    [pose] = kalman.advance(Epoch(1, np.array([[0, 0, 0, 0.2]]), bearings=bearings))
    assert pose == pytest.approx(0, abs=0.01)


def test_a_missions_score_agrees_with_scipys_poses_and_counts_from_the_first_full_map():
    flight = draw_flight(7, 0, heights=True)
    fused, truth = fuse(flight.to_trails(), 1), flight.truth[:, -1]
    mission = Mission(np.arange(4.0), list, 1, np.array([truth] * 4), flight.links)
    score = mission.score([Chart(), fused.verdict.answer] * 2)
    assert (score.share, score.overall_share) == (2 / 3, 1 / 2)
    assert [score.measure_recovery([0], since) for since in (2, 4)] == [1, math.inf]
    for robot, residual in score_map(fused.value, truth, range(7)).residuals.items():
        stated = np.sqrt(fused.value.covariances[robot].diagonal())
        assert score.sigmas[1, robot] == pytest.approx(abs(residual) / stated)
    x, y, z = fused.value.seen_from(1).positions[4]
    level = (x + 1j * y) * np.exp(1j * truth[1, 3])
    miss = math.dist([level.real, level.imag, z], (truth[4] - truth[1])[:3])
    assert score.relative_errors[1, 4] == pytest.approx(miss)


def test_the_mirrored_first_map_is_upside_down():
    mission = simulated_missions.EVENTS["mirrored first map"].draw(0)
    positions = fuse(next(mission.replay()), mission.faults).value.positions
    heights = [(point[2], mission.truth[0, drone, 2]) for drone, point in positions.items()]
    assert np.corrcoef(np.transpose(heights))[0, 1] < -0.9


@pytest.mark.slow
def test_each_sort_of_row_is_measured(monkeypatch, tmp_path):
    picture = tmp_path / "stanford.svg"
    short = {k: dataclasses.replace(setup, seconds=55) for k, setup in tracking.SETUPS.items()}
    monkeypatch.setattr(tracking, "SETUPS", short)
    plan = Plan(
        range(1), "^8 formation$|^2 of 7, formation.*-sh|newcomer$|straight", picture=picture
    )
    honest, *lies, pooled, event, tracked = (rows := list(tracking.measure_tracking(plan)))[:8]
    assert 0.8 < float(honest["ratio"]) < 1.5
    errors = sorted(float(lie["RMSE, m"]) for lie in lies)
    assert errors[0] <= float(pooled["RMSE, m"]) <= errors[3] < 1
    assert event["runs without recovery"] == 0
    assert tracked["mission"] == "single file, straight"
    assert [float(row["relative: within 3σ, %"]) > 80 for row in rows[8:11]] == [True] * 3
    assert [row["broken"] for row in rows[11:]] == [0] * 8
    *counts, total = (row["poses with levels"] for row in rows[11:])
    assert total == sum(counts)
    assert f"{total:,} poses" in picture.read_text()


def test_pairs_break_their_levels_by_their_geometry_and_not_by_their_frame():
    truth = np.array([[[0, 0, 0, 0], [10, 0, 0, 0], [0, 10, 1, 2]]], float)
    moved, levels = relate_poses(np.array([5, 6, 7, 1.0]), truth), np.full((1, 3, 3), 0.1)
    assert not mark_broken_pairs(moved, truth, levels).any()
    for error, broken in [
        ([0.25, 0, 0, 0], [1, 1, 0]),
        ([0, 0, 0.25, 0], [1, 1, 1]),
        ([0, 0, 0, 0.15], [0, 1, 0]),  # only its own bearings show that
    ]:
        poses = truth + np.outer([0, 1, 0], error)
        assert mark_broken_pairs(poses, truth, levels)[0].tolist() == broken


@pytest.mark.slow
@pytest.mark.parametrize("name", ["2 of 7, formation, echoing", "2 of 7, anchors, searching"])
def test_searching_liars_come_nearer_to_the_levels_than_noise_does_but_break_none(name):
    setup = dataclasses.replace(simulated_missions.SETUPS[name], seconds=60)
    mission = setup.draw(0, filtered=False)
    attacked, spared = mission.run(), dataclasses.replace(mission, open_liars=None).run()
    assert not attacked.broken.any()
    worst = [np.nanmax(score.bounded / score.levels, (1, 2)).mean() for score in (attacked, spared)]
    assert worst[0] > worst[1]


@pytest.mark.slow
def test_a_recording_is_tracked_beside_the_ekf():
    plan = Plan(only="miluv-3$", data=find_data("uwb-robots").parent)
    tracked, acquired, _, levels = tracking.measure_recorded(plan)
    assert float(tracked["of all ticks, %"]) >= float(acquired["of all ticks, %"])
    assert float(tracked["EKF's, m"]) < 0.35
    assert levels["broken"] <= levels["poses with levels"] / 100


@pytest.mark.parametrize(("lie", "seed"), [("invented", 4002), ("fold", 4014)])
def test_a_robot_that_only_four_liars_fit_gets_no_false_levels(lie, seed):
    """They put it in the first map, or let it join, half a turn from its true place."""
    setup = simulated_missions.SETUPS[f"from the start, 4 of 16, wander, {lie}"]
    score = setup.draw(seed, filtered=False).run()
    assert np.nanmax(score.errors) > 5
    assert np.isfinite(score.levels[..., 0]).sum() >= 3 * len(score.times)
    assert not score.broken.any()
