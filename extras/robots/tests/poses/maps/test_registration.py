"""The motion between two frames and its uncertainty, against SciPy and the moments of inertia."""

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from extras.robots.tests.poses.maps.builders import open_core
from tests.sw.fusion.builders import list_marked, scatter, to_scipy, to_transforms, turn
from tmesh_robots.poses.maps.registration import Matches, mark_rigid, register_sets, to_poses

MOTION = scatter(2)[0]
OCTAHEDRON = np.vstack([np.eye(3), -np.eye(3)])
RING = Rotation.from_euler("z", np.arange(8)[:, None] * np.pi / 4).apply([10, 0, 0])


def match(first, second, variances=0.01, peaks=None, sets=0):
    zeros = np.zeros(len(first))
    vectors = np.array([np.reshape(side, (-1, 3)).T for side in (first, second)], float, order="C")
    peaks = variances if peaks is None else peaks
    return Matches(zeros.astype(int) + sets, vectors, zeros + variances, zeros + peaks)


def register(points, directions=None, core=None):
    count = points.sets[-1] + 1
    ends, directions = np.zeros((2, count), int), directions or match([], [])
    return register_sets(1, ends, points, directions, core or open_core())


def test_noisy_points_give_the_weighted_fit_and_the_variances_of_its_worst_axes():
    rng = np.random.default_rng(0)
    second, variances = rng.normal(3, [9, 4, 2], (7, 3)), rng.uniform(0.01, 0.1, 7)
    first, peaks = MOTION.apply(second) + rng.normal(0, 0.05, (7, 3)), rng.uniform(0.1, 0.3, 7)
    links, valid, kept = register(match(first, second, variances, peaks))
    weights = 1 / variances
    centres = np.average([first, second], axis=1, weights=weights)
    best, _, sensitivity = Rotation.align_vectors(
        first - centres[0], second - centres[1], weights, return_sensitivity=True
    )
    assert (valid.tolist(), kept.all()) == ([True], True)
    assert to_scipy(links.rotations).approx_equal(best, atol=5e-4)
    assert np.allclose(links.anchors[:, :, 0], centres, atol=1e-3)
    worst = np.linalg.eigvalsh(sensitivity)[-1] / weights.mean()
    assert links.turn_variances == pytest.approx(worst, rel=0.02)
    assert links.shift_variances == pytest.approx((weights / weights.sum()) ** 2 @ peaks, rel=1e-4)
    assert np.allclose(to_transforms(to_poses(links))[0].apply(centres[1]), centres[0], atol=1e-3)


@pytest.mark.parametrize("length", [0.01, 2, 50])
def test_a_direction_fixes_the_turn_about_the_line_of_two_points(length):
    second, up = np.array([[0, 0, 0], [length, 0, 0]]), np.array([[0, 0, 1.0]])
    variance = (length / 20) ** 2
    points = match(MOTION.apply(second), second, variance)
    assert not register(points)[1].any()
    for noise in (0.001, 0.02):
        links, valid, _ = register(points, match(MOTION.rotation.apply(up), up, noise))
        assert valid.all()
        assert to_scipy(links.rotations).approx_equal(MOTION.rotation, atol=1e-3)
        about_up = variance / (2 * (length / 2) ** 2)
        assert links.turn_variances == pytest.approx(max(noise, about_up), rel=0.01)


def test_perfect_points_keep_the_uncertainty_of_the_cores_rounding():
    """An octahedron's gap is 4/3. The core rounds to 2⁻¹⁵ of its radius."""
    second = 1024 * OCTAHEDRON
    links, valid, kept = register(match(MOTION.apply(second), second, 1e-12))
    assert (valid.all(), kept.all()) == (True, True)
    assert links.turn_variances == pytest.approx((4 * 2**-15 / (4 / 3)) ** 2, rel=1e-3)
    assert links.shift_variances == pytest.approx((1024 * 2**-15) ** 2, rel=1e-3)


@pytest.mark.parametrize(("degrees", "usable"), [(14.9, True), (15.1, False)])
def test_a_motion_must_be_certain_within_15_degrees(degrees, usable):
    points = match(OCTAHEDRON, OCTAHEDRON, 4 * np.radians(degrees) ** 2)
    assert register(points)[1].tolist() == [usable]


@pytest.mark.parametrize(("stretch", "dropped"), [(3, []), (3.001, [0])])
def test_a_distance_may_differ_by_the_tolerance_of_both_points(stretch, dropped):
    points = match([(0, 0, 0), (0, 5 + stretch, 0)], [(1, 1, 1), (4, 1, 5)], 9, [0.125, 0.375])
    assert list_marked(~mark_rigid(points, 1)) == dropped


def test_the_points_with_most_conflicts_are_dropped_from_each_set():
    second = np.vstack([RING, RING])
    first = second.copy()
    first[[1, 7, 8, 12]] *= [[2], [3], [4], [5]]
    kept = mark_rigid(match(first, second, sets=np.arange(16) // 8), 2)
    assert list_marked(~kept) == [1, 7, 8, 12]


@pytest.mark.parametrize(("true", "false", "usable"), [(3, 2, True), (3, 3, False), (4, 3, True)])
def test_one_motion_must_explain_most_points(true, false, usable):
    second = RING[: true + false]
    first = second * np.append(np.ones(true), 3 + np.arange(false))[:, None]
    _, valid, kept = register(match(first, second))
    assert (valid.tolist(), list_marked(kept)) == ([usable], list(range(true)))


@pytest.mark.parametrize("mirrored", range(4))
def test_a_set_gets_three_fits_and_loses_its_worst_point_after_each(mirrored):
    """Points mirrored in the ring's plane keep all distances. An exact set needs one fit."""
    second = np.vstack([RING, RING, *[(0, 0, 1 + k) for k in range(mirrored)]])
    first, core = MOTION.apply(second * [1, 1, -1]), open_core()
    sets = np.minimum(np.arange(len(second)) // 8, 1)
    _, valid, kept = register(match(first, second, sets=sets), core=core)
    assert (valid.tolist(), list_marked(kept)) == ([True, mirrored < 3], list(range(16)))
    assert core.operations["jacobi"] == 1 + min(mirrored + 1, 3)


@pytest.mark.parametrize(("misfit", "explained"), [(17.9, True), (18.1, False)])
def test_a_point_or_a_direction_is_explained_up_to_a_chi_square_of_18(misfit, explained):
    """Both have too little weight to move the fit."""
    second, peaks = np.vstack([RING, (0, 0, 1)]), [0.01] * 8 + [2**2 / misfit]
    _, valid, kept = register(match(second * [1, 1, -1], second, [0.01] * 8 + [1e4], peaks))
    assert (valid.all(), kept[-1]) == (True, explained)
    up = turn(np.pi / 6, "x").apply([[0, 0, 1]])
    direction = match(up, [(0, 0, 1)], 10, np.sum((up - [0, 0, 1]) ** 2) / misfit)
    assert register(match(RING, RING), direction)[1].all() == explained


def test_a_set_is_not_fitted_again_without_points():
    core, contradictory = open_core(), match([(0, 0, 1), (0, 0, -1)], [(0, 0, 1)] * 2, 1e-4)
    _, valid, kept = register(match([(1, 2, 3)], [(0, 0, 0)]), contradictory, core)
    assert (valid.any(), kept.any(), core.operations["jacobi"]) == (False, False, 1)
