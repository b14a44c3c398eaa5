"""Simulated flights have the stated motions and errors, and each lie fits its false world."""

import dataclasses
from typing import Any

import numpy as np
import pytest
from scipy.optimize import least_squares
from scipy.spatial.distance import cdist
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.fusion import Map
from tmesh.support.errors import InvalidInput
from tmesh_robots.simulation.false_ranges import TRAIL_LIES, falsify
from tmesh_robots.simulation.flights import Flight, draw_flight
from tmesh_robots.simulation.plain_ranges import fit_plainly
from tmesh_robots.simulation.scores import score_map, score_places

LIARS, HONEST = [0, 1], list(range(2, 11))


def measure_distances(flight: Flight) -> np.ndarray:
    return np.dstack([cdist(points, points) for points in flight.truth[..., :3].swapaxes(0, 1)])


def to_poses(rows: np.ndarray) -> RigidTransform:
    turns = Rotation.from_rotvec(rows[:, 3:] * [0, 0, 1])
    return RigidTransform.from_components(rows[:, :3], turns)


def test_ranges_have_the_stated_noise_and_both_ends_repeat_them() -> None:
    flight = draw_flight(64, 1)
    errors = (flight.ranges - measure_distances(flight))[flight.links]
    np.testing.assert_array_equal(flight.ranges, flight.ranges.swapaxes(0, 1))
    assert np.sqrt(np.mean(errors[errors < 0] ** 2)) == pytest.approx(0.1, rel=0.05)
    assert np.mean(errors > 0.5) == pytest.approx(0.05 * np.exp(-0.5), rel=0.15)
    assert 10 <= np.median(flight.links.sum(axis=1)) <= flight.links.sum(axis=1).max() <= 16


def test_biased_and_blocked_links_err_throughout() -> None:
    def measure_offsets(**options: float) -> np.ndarray:
        flight = draw_flight(100, 1, **options)
        return np.median((flight.ranges - measure_distances(flight))[flight.links], axis=1)

    assert measure_offsets(bias=0.5).std() == pytest.approx(0.5, rel=0.2)
    assert np.mean(measure_offsets(blocked=0.2) > 0.4) == pytest.approx(0.2, abs=0.05)


def test_odometry_drifts_with_the_root_of_the_way() -> None:
    flight = draw_flight(200, 2, motion="lines", seconds=17, neighbours=0)
    true, stated = (
        (to_poses(poses[:, 0]).inv() * to_poses(poses[:, -1]))
        for poses in (flight.truth, flight.odometry)
    )
    assert np.linalg.norm(true.translation, axis=1) == pytest.approx(16)
    assert (stated.translation - true.translation)[:, 0].std() == pytest.approx(0.12, rel=0.15)
    swerves = stated.rotation.as_rotvec(degrees=True)[:, 2]
    assert swerves.std() == pytest.approx(0.6 * np.sqrt(1.6), rel=0.15)


@pytest.mark.parametrize(
    ("motion", "sideways", "upwards"),
    [
        ("wander", 1, 0.27),
        ("level", 1, 0),
        ("lines", 1, 0),
        ("take-off", 0, 0.17),
        ("parked", 0, 0),
    ],
)
def test_each_motion_has_its_mean_speeds(motion: str, sideways: float, upwards: float) -> None:
    steps = np.diff(draw_flight(40, 3, motion=motion).truth, axis=1)
    speeds = np.linalg.norm(steps[..., :2], axis=-1).mean(), np.abs(steps[..., 2]).mean()
    assert speeds == pytest.approx((sideways, upwards), rel=0.15)


def test_a_formation_keeps_its_distances_and_two_groups_have_no_link() -> None:
    formation = draw_flight(5, 4, motion="formation")
    assert (
        np.ptp(measure_distances(formation), axis=2).max() < 1e-9 < np.ptp(formation.truth[0, :, 0])
    )
    links = draw_flight(10, 4, motion="two-groups").links
    assert (links[:6, :6].sum(), links[6:, 6:].sum(), links[:6, 6:].sum()) == (30, 12, 0)


def test_hovering_drones_stay_within_centimetres() -> None:
    flight = draw_flight(5, 5, hover_seconds=100)
    assert 0 < np.abs(flight.truth[:, 30:, :3] - flight.truth[:, 29:30, :3]).max() < 0.2


@pytest.mark.parametrize("lie", TRAIL_LIES)
def test_a_lie_spares_the_honest_links_and_keeps_both_ends_equal(lie: str) -> None:
    true = draw_flight(11, 6)
    false = falsify(true, LIARS, lie, 6)
    np.testing.assert_array_equal(false.ranges[2:, 2:], true.ranges[2:, 2:])
    np.testing.assert_array_equal(false.odometry[2:], true.odometry[2:])
    np.testing.assert_allclose(false.ranges, false.ranges.swapaxes(0, 1))
    changed = np.nanmax(np.abs(false.ranges - true.ranges)) > 0.1
    assert changed == (lie not in ("upside-down", "spoof", "spin"))


@pytest.mark.parametrize(
    ("lie", "moves"),
    [("shift", [0] * 6 + [2.5] * 3), ("scatter", [2] * 9), ("bend", [0.3] * 9)],
)
def test_the_false_ranges_locate_the_honest_drones_elsewhere(lie: str, moves: list[float]) -> None:
    flight = draw_flight(11, 7)
    exact = dataclasses.replace(flight, ranges=measure_distances(flight))
    ranges, paths = falsify(exact, LIARS, lie, 7).ranges, flight.truth[..., :3]

    def miss(step: np.ndarray, agent: int) -> np.ndarray:
        lengths = np.linalg.norm(paths[agent] + step - paths[LIARS], axis=-1)
        return (lengths - ranges[agent, LIARS]).ravel()

    steps = [least_squares(miss, np.full(3, 0.01), args=(agent,)).x for agent in HONEST]
    assert sorted(np.linalg.norm(steps, axis=1)) == pytest.approx(moves, abs=1e-3)


def test_invented_links_have_no_answer() -> None:
    links = falsify(draw_flight(30, 8), LIARS, "invented", 8).links
    assert set(np.argwhere(links & ~links.T)[:, 0]) == set(LIARS)


def test_a_score_ignores_the_frame_but_not_a_mirror_image() -> None:
    truth = draw_flight(4, 9).truth[:, -1]
    frame, stated = to_poses(np.array([[5, 6, 7, 2.0]]))[0], truth.copy()
    stated[0] += [0, 0, 2, 0.1]
    poses = dict(enumerate(frame * to_poses(stated)))
    positions = {agent: pose.translation for agent, pose in poses.items()}
    score = score_map(Map(poses, positions, {}, {}, (), False), truth, range(4))
    assert (score.error, score.worst, score.off) == (
        pytest.approx(0.75**0.5),
        pytest.approx(1.5),
        (0,),
    )
    assert score.residuals[0] == pytest.approx([0, 0, 1.5, 0.1])
    cross = np.array([[1, 0, 0], [-1, 0, 0], [0, 3, 0], [0, -3, 0.0]])
    assert score_places(dict(enumerate(cross * [-1, 1, 1])), cross) == pytest.approx((2**0.5, 2))
    assert score_map(None, truth, range(4)).placed == ()


@pytest.mark.parametrize("options", [{}, {"bias": 0.5}, {"heights": True, "gps": 1.0}], ids=str)
def test_plain_least_squares_is_good_until_drones_lie(options: dict[str, Any]) -> None:
    def measure_error(flight: Flight) -> float:
        reports = {agent: trail.to_report() for agent, trail in enumerate(flight.to_trails())}
        return score_places(fit_plainly(reports, flight), flight.truth[:, -1])[0]

    flight = draw_flight(11, 10, **options)
    assert measure_error(flight) < 0.35
    assert measure_error(falsify(flight, LIARS, "mirror", 10)) > 1


@pytest.mark.parametrize(
    "options", [{"motion": "swim"}, {"gps": 2}, {"bias": -1}, {"seconds": 0}], ids=str
)
def test_a_bad_option_is_named(options: dict[str, Any]) -> None:
    with pytest.raises(InvalidInput, match=next(iter(options))):
        draw_flight(4, 0, **options)
