"""The fit of poses and landmarks: its start, its springs, its steps, and what it prunes."""

import numpy as np
import pytest

from extras.robots.tests.poses.maps.builders import ROUND, list_sightings, make_layout
from tests.sw.fusion.builders import (
    list_marked,
    look,
    make_links,
    move,
    scatter,
    shift,
    stand_at,
    to_poses,
    to_scipy,
    to_transforms,
    turn,
)
from tmesh import Sensor, Sightings
from tmesh_robots.poses.maps import gluing

ORIGIN = (0, 0, 0)
TRIANGLE = [(0, 1), (1, 2), (0, 2)]


@pytest.fixture
def settle(monkeypatch):
    """Return a function that settles a layout without moving it, and lists each step's springs."""

    def run(layout, soft, fall=0.0):
        steps = []

        def record(poses, _, springs, plumbs):
            steps.append((springs, plumbs))
            return poses, fall

        monkeypatch.setattr(gluing, "relax_poses", record)
        layout.settle(soft=soft)
        return steps

    return run


def test_only_placed_authors_locate_a_landmark_and_keep_sightings():
    views = [{"pad": (1, 0, 0)}, {"pad": (0, 5, 0), 0: (0, 1, 0)}, {"pad": (0, 5, 0)}]
    layout = make_layout(views, poses := stand_at(*[ORIGIN] * 3))
    assert layout.poses.positions[:, -1].tolist() == [0, 5, 0]
    layout.kept[0] = False
    layout.set_placed(np.array([True, False, False]))
    layout.set_authors(to_poses(poses))
    assert layout.poses.positions.T.tolist() == [[0, 0, 0]] * 3 + [[1, 0, 0]]
    assert (list_marked(layout.active), list_marked(layout.kept)) == ([0], [])


def test_solved_positions_spread_a_cycles_gap_by_variance_and_keep_the_rotations():
    truth = scatter(3)
    links = make_links(TRIANGLE, truth, {2: shift(-0.8)}, (3, 1, 2), shifting=[0.01, 0.02, 0.05])
    layout = make_layout([{}] * 3, truth)
    layout.solve_positions(links, to_poses(move(truth, {1: shift(0, 2)})))
    errors = layout.poses.positions.T - truth.translation
    assert np.allclose(errors - errors[0], [ORIGIN, (-0.1, 0, 0), (-0.3, 0, 0)], atol=0.01)
    assert to_scipy(layout.poses.rotations).approx_equal(truth.rotation, atol=1e-6).all()


def tilt(y):
    return 0, y, np.sqrt(1 - y * y)


@pytest.mark.parametrize(
    ("ups", "unplaced", "vertical"),
    [
        ([tilt(0.1), tilt(0.3), tilt(0.2), None, None], [], tilt(0.2)),
        ([*map(tilt, (0.1, 0.3, 0.2, 0.5, 0.4))], [], tilt(0.3)),
        ([tilt(0.6), tilt(0.8), None], [], (0, 0.5**0.5, 0.5**0.5)),
        ([tilt(0.1), tilt(0.1), None, None], [], ORIGIN),
        ([tilt(0.1), tilt(0.1), None, None], [3], tilt(0.1)),
        ([tilt(0.1), tilt(0.1), None], [0], ORIGIN),
        ([(0, 0, 1), (0, 1, 0), (1, 0, 0)], [], ORIGIN),
    ],
)
def test_the_vertical_is_the_lower_median_of_the_ups_of_most_placed_authors(
    ups, unplaced, vertical
):
    truth = scatter(len(ups))
    ups = [up and pose.rotation.inv().apply(up) for up, pose in zip(ups, truth, strict=True)]
    layout = make_layout([Sightings({}, up=up) for up in ups], truth, unplaced)
    layout.find_vertical(0)
    assert layout.vertical == pytest.approx(vertical, abs=1e-3)


@pytest.mark.parametrize(
    ("upright", "robots", "found"), [(4, 7, False), (5, 7, True), (3, 3, True)]
)
def test_the_vertical_needs_2f_plus_1_authors_or_all_placed_ones(upright, robots, found):
    views = [Sightings({}, up=(0, 0, 1) if i < upright else None) for i in range(robots)]
    layout = make_layout(views, stand_at(*[ORIGIN] * robots))
    layout.find_vertical(2)
    assert layout.vertical.tolist() == [0, 0, found]


@pytest.mark.parametrize("soft", [True, False])
def test_settling_moves_rough_poses_back_to_their_sightings(soft):
    truth = scatter(4)
    rough = move(truth, {1: shift(0.1, 0, -0.1), 2: turn(0.01, "x")})
    layout = make_layout(look(truth, {"pad": (1, 2, 3)}), rough)
    layout.settle(soft=soft)
    poses = to_transforms(layout.poses)[:4]
    assert layout.kept.all()
    expected = truth[0].inv() * truth
    assert np.allclose((poses[0].inv() * poses).as_matrix(), expected.as_matrix(), atol=0.003)


def see_from_ten_metres(seen, sensor=ROUND, up=None):
    """Return a layout in which robot 0 has one sighting of robot 1, which stands 10 m ahead."""
    views = [Sightings({1: seen}, sensor, up), Sightings({}, sensor)]
    return make_layout(views, stand_at(ORIGIN, (10, 0, 0)))


def test_a_sighting_is_kept_up_to_a_chi_square_of_18(settle):
    for y, kept in ((0.375, True), (0.3751, False)):
        layout = see_from_ten_metres((10.375, y, 0))
        ((springs, _), *_) = settle(layout, soft=False)
        assert (layout.kept.tolist(), springs.along.tolist()) == ([kept], [64] * kept)


@pytest.mark.parametrize(("along", "across"), [(0.1, 0.4), (0.4, 0.1)])
def test_a_spring_pulls_along_the_fitted_ray_and_softens_with_its_misfit(settle, along, across):
    """A sighting lies 0.3 m too far and 2° aside. Its noise follows the fitted distance."""
    seen = np.round(turn(np.radians(2)).apply([10.3, 0, 0]), 4)
    sensor = Sensor(0, along / 10, 0, np.degrees(across / 10))
    ((springs, _),) = settle(see_from_ten_metres(seen, sensor), soft=True)
    gap = seen - [10, 0, 0]
    misfit = 0.3**2 / along**2 + (gap @ gap - 0.3**2) / across**2
    weight = (36 / (36 + misfit)) ** 2
    assert springs.rays.T.tolist() == [[1, 0, 0]]
    assert np.allclose([springs.along, springs.across], weight / np.c_[[along, across]] ** 2, 1e-3)
    # With a precise range, the pull along the ray is nearly that of the range alone.
    gap[0] += (0.3 - gap[0]) * max(1 - (along / across) ** 2, 0)
    assert springs.shifts[:, 0] == pytest.approx(gap, abs=1e-4)


def test_a_ray_is_a_unit_vector_at_any_distance(settle):
    layout = make_layout([{1: (0, 0.001, 0)}, {}], stand_at(ORIGIN, (0, 0.001, 0)))
    assert settle(layout, soft=True)[0][0].rays.T.tolist() == [[0, 1, 0]]


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize(("degrees", "kept"), [(8.4, True), (8.6, False)])
def test_a_seen_orientation_turns_its_target_up_to_a_chi_square_of_18(settle, sign, degrees, kept):
    layout = see_from_ten_metres(shift(10) * turn(np.radians(degrees), "y"))
    layout.poses.rotations[:, 1] *= sign
    ((springs, _), *_) = settle(layout, soft=False)
    assert springs.turns.ravel() == pytest.approx([0, np.radians(degrees), 0] * kept, abs=3e-4)
    assert springs.turning == pytest.approx([1 / np.radians(2) ** 2] * kept)
    assert layout.kept.tolist() == [kept]


@pytest.mark.parametrize(
    ("degrees", "soft", "weight"), [(4.2, False, 1), (4.3, False, 0), (6, True, 1 / 4)]
)
def test_up_turns_a_placed_author_towards_the_vertical(settle, degrees, soft, weight):
    up = turn(np.radians(degrees), "x").apply([0, 0, 1])
    views = [Sightings({}, up=up), Sightings({}), Sightings({}, up=(0, 0, 1))]
    layout = make_layout(views, stand_at(*[ORIGIN] * 3), unplaced=[2])
    layout.vertical = np.array([0, 0, 1.0])
    ((_, plumbs),) = settle(layout, soft)
    assert plumbs.turns[:, 0] == pytest.approx([-np.sin(np.radians(degrees)), 0, 0], abs=1e-4)
    assert plumbs.stiffness == pytest.approx([weight / np.radians(1) ** 2, 0], rel=0.01)


@pytest.mark.parametrize(("soft", "enough"), [(True, 4 / 4), (False, 4 / 256)])
def test_steps_end_once_the_expected_fall_is_small_and_after_eight(settle, soft, enough):
    """Four sightings count. Those of the unplaced author pull nothing."""
    layout = make_layout(look(truth := scatter(3)), truth, unplaced=[2])
    ((springs, _),) = settle(layout, soft, enough)
    assert springs.along == pytest.approx([64] * 4, rel=1e-4)
    assert len(settle(layout, soft, enough * 1.001)) == 8


@pytest.mark.parametrize(("soft", "steps"), [(True, 1), (False, 2)])
def test_hard_steps_go_on_while_the_kept_sightings_change(monkeypatch, soft, steps):
    layout, falls = see_from_ten_metres((12, 0, 0)), []
    reached = to_poses(stand_at(ORIGIN, (12, 0, 0)))
    monkeypatch.setattr(gluing, "relax_poses", lambda *_: falls.append(0) or (reached, 0.0))
    layout.settle(soft=soft)
    assert (len(falls), list_sightings(layout.survey, layout.kept)) == (steps, [(0, 1)])
