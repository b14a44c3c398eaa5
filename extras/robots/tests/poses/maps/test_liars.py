"""No f authors blame, turn, bend, back or slow a map by their word alone."""

import itertools

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tests.sw.fusion.builders import shift, turn
from tmesh import Sensor, Sightings, fuse
from tmesh_lab.experiments.poses.worlds import draw_world
from tmesh_robots.poses.maps import gluing

UP = (0, 0, 1)


def draw_places(robots, seed=0):
    return dict(enumerate(np.random.default_rng(seed).uniform(0, 1, (robots, 3)) * [18, 18, 6]))


def look(places, robot, keys):
    """Return sightings with 2 cm of noise. All frames are parallel."""
    rng = np.random.default_rng(robot)
    return {key: rng.normal(places[key] - places[robot], 0.02) for key in keys if key != robot}


def measure_errors(value, places, robots):
    """Return each robot's error in metres, after the best alignment."""
    found, true = (np.array([table[i] for i in robots]) for table in (value.positions, places))
    found, true = found - found.mean(axis=0), true - true.mean(axis=0)
    return np.linalg.norm(Rotation.align_vectors(true, found)[0].apply(found) - true, axis=1)


@pytest.mark.parametrize("liars", [[6], [0], [5, 6]], ids=str)
@pytest.mark.parametrize("victims", [1, 5])
def test_liars_that_restate_private_landmarks_frame_nobody(liars, victims):
    places, rng = draw_places(7), np.random.default_rng(1)
    honest = [robot for robot in range(7) if robot not in liars]
    own = {robot: [f"tree{robot}{k}" for k in range(9)] for robot in honest[:victims]}
    places |= {name: rng.normal(places[robot], 2) for robot in own for name in own[robot]}
    views = [look(places, robot, [*range(7), *own.get(robot, [])]) for robot in range(7)]
    for liar in liars:
        views[liar] |= look(
            places | {liar: np.subtract(places[liar], [0, 0, 5])}, liar, [*places][7:]
        )
    fused = fuse([*map(Sightings, views)])
    assert fused.backed
    assert set(fused.value.suspects) <= set(liars)
    assert set(fused.value.poses) >= set(honest)
    assert measure_errors(fused.value, places, honest).max() < 0.1
    assert all(fused.value.support[name] <= 2 for name in fused.value.landmarks)
    assert len(liars) > 1 or not fused.value.landmarks  # a tie gives no place


@pytest.mark.parametrize("lie", [shift(3), turn(1)], ids=["shift", "turn"])
@pytest.mark.parametrize("corner", [6, 20])
@pytest.mark.parametrize(
    ("robots", "faults", "liars", "victims"),
    [(4, 1, 1, 1), (7, 2, 1, 1), (7, 2, 2, 1), (10, 3, 3, 2), (22, 3, 3, 2)],
)
def test_liars_that_restate_a_corner_do_not_move_the_robots_in_it(
    lie, corner, robots, faults, liars, victims
):
    """All see four landmarks. The victims also see each other, and their corner."""
    places, rng = draw_places(robots), np.random.default_rng(1)
    places |= {name: rng.uniform(0, 18, 3) for name in "abcd"}
    own = [*range(robots - victims, robots), *map(str, range(corner))]
    places |= {key: rng.normal(places[robots - 1], 2) for key in own[victims:]}
    false = places | {key: lie.apply(places[key]) for key in own}
    views = [look(places, i, [*"abcd", *(own if i in own else [])]) for i in range(robots)]
    views[:liars] = [look(false, i, [*"abcd", *own]) for i in range(liars)]
    fused, honest = fuse([*map(Sightings, views)], faults), range(liars, robots)
    value = fused.value.seen_from(liars)
    assert fused.backed
    assert set(value.poses) >= set(honest) - set(value.suspects) == set(honest)
    for key, place in (value.positions | value.landmarks).items():
        if key in honest or value.support[key] > faults:
            assert place == pytest.approx(places[key] - places[liars], abs=0.3)


@pytest.mark.parametrize(
    ("usual", "lesser"),
    [(Sensor(max_range=30), Sensor(max_range=1)), (Sensor(), Sensor(0.005, 0, 0.005, 0))],
    ids=["range", "noise"],
)
def test_liars_that_side_with_a_minority_of_sensors_do_not_shut_out_the_others(usual, lesser):
    places = draw_places(7)
    views = [{j: places[j] - places[i] for j in range(7) if j != i} for i in range(7)]
    fused = fuse([Sightings(views[i], usual if i < 3 else lesser) for i in range(7)])
    assert (len(fused.value.poses), fused.backed, fused.pruned) == (7, True, ())


@pytest.mark.parametrize("lie", ["pose", "landmarks", "own pose"])
@pytest.mark.parametrize(("liars", "faults"), [(1, 1), (1, 2), (2, 2), (1, 6)])
def test_liars_give_no_rotation_to_a_robot_that_honest_ones_cannot_turn(lie, liars, faults):
    """All see robot 3. With six faults, the map is not backed."""
    places = draw_places(7) | {"a": np.array([3, 9, 0]), "b": np.array([12, 2, 5])}
    views = [look(places, robot, range(7)) for robot in range(7)]
    views[3] = look(places, 3, "ab") if lie == "landmarks" else {}
    for liar in range(7 - liars, 7):
        false = shift(*views[liar][3]) * turn(np.pi)
        if lie == "pose":
            views[liar][3] = false
        elif lie == "landmarks":
            views[liar] |= {name: false.apply(views[3][name]) for name in "ab"}
        else:
            views[3] = {liar: shift(*places[liar] - places[3])}
    fused = fuse([*map(Sightings, views)], faults)
    assert fused.backed == (faults <= 2)
    assert (list(fused.value.poses), fused.value.support[3]) == ([0, 1, 2, 4, 5, 6], 6)
    assert measure_errors(fused.value, places, range(7)).max() < 0.1


def test_more_than_f_authors_give_a_blind_robot_its_pose():
    places = draw_places(7)
    views = [look(places, robot, range(7) if robot != 3 else []) for robot in range(7)]
    for robot in range(3):
        views[robot][3] = shift(*views[robot][3]) * turn(1)
    pose = fuse([*map(Sightings, views)]).value.poses[3]
    assert pose.rotation.as_rotvec() == pytest.approx([0, 0, 1], abs=0.01)


def draw_corridor(sensor=None):
    """Return the places and evidence of 40 robots that stand 5 m apart and see 11 m far."""
    rng = np.random.default_rng(0)
    places = {i: np.array([5.0 * i, *rng.normal(0, 0.3, 2)]) for i in range(40)}
    places |= {f"w{k}": np.array([k * 1.67, (-1) ** k * 1.2, k % 3]) for k in range(120)}
    near = [[k for k in places if np.linalg.norm(places[k] - places[i]) < 11] for i in range(40)]
    return places, [Sightings(look(places, i, near[i]), sensor, UP) for i in range(40)]


@pytest.mark.parametrize("sensor", [None, Sensor(max_range=200)], ids=["no range", "long range"])
@pytest.mark.parametrize(("liars", "faults"), [([20], 1), ([20], 13), ([12, 27], 2)], ids=str)
def test_liars_that_see_far_do_not_bend_a_corridor(sensor, liars, faults):
    places, evidence = draw_corridor(sensor)
    honest = [robot for robot in range(40) if robot not in liars]
    for bend in 0.001, 0.002, 0.004:
        for liar in liars:
            arms = {robot: places[robot] - places[liar] for robot in honest}
            lie = {robot: turn(bend * arm[0]).apply(arm) for robot, arm in arms.items()}
            evidence[liar] = Sightings(lie, Sensor(0.025, 0.005, 0.025, 0.3), UP)
        assert measure_errors(fuse(evidence, faults).value, places, honest).max() < 2


def test_one_robot_that_sees_far_still_gets_its_pose_and_its_landmark():
    places = draw_places(7) | {7: np.array([9, 9, 90]), "tower": np.array([300, 0, 40])}
    views = [look(places, robot, range(7)) for robot in range(7)]
    sensor = Sensor(0.02, 0, bearing_degrees=0)
    fused = fuse([Sightings(seen, sensor) for seen in [*views, look(places, 7, places)]])
    assert (len(fused.value.poses), fused.pruned) == (8, ())
    tower = fused.value.seen_from(7).landmarks["tower"]
    assert tower == pytest.approx(places["tower"] - places[7], abs=0.1)


def test_one_long_step_does_not_break_a_chain_of_poses():
    steps = [9 if robot == 4 else 1 for robot in range(11)]
    evidence = [Sightings({robot + 1: shift(step)}) for robot, step in enumerate(steps)]
    value = fuse([*evidence, Sightings({})]).value
    assert (len(value.poses), value.positions[11][0]) == (12, pytest.approx(19, abs=0.01))


def test_liars_among_a_bare_majority_with_up_do_not_tilt_the_map():
    places = draw_places(7)
    ups = [UP, UP, None, None, None, (0, -0.2, 1), (0, -0.2, 1)]
    value = fuse([Sightings(look(places, i, range(7)), up=ups[i]) for i in range(7)]).value
    assert value.poses[0].rotation.magnitude() < 0.01


@pytest.mark.parametrize("cut", [1, 2, 3])
def test_a_map_is_not_backed_if_f_authors_alone_join_its_halves(cut):
    """The halves see each other's poses only through `cut` robots, which could move one half."""
    places, halves = draw_places(16), [range(8), range(8 - cut, 16)]
    views = [{} for _ in places]
    for i, j in itertools.chain(*(itertools.permutations(half, 2) for half in halves)):
        views[i][j] = shift(*places[j] - places[i])
    results = [fuse([*map(Sightings, views)], faults) for faults in range(3)]
    assert [fused.backed for fused in results] == [faults < cut for faults in range(3)]
    assert all(len(fused.value.poses) == 16 for fused in results)


@pytest.mark.parametrize("faults", [0, 1, None])
def test_a_pose_graph_with_false_closures_is_not_backed(faults):
    rng = np.random.default_rng(0)
    views = [{i + 1: shift(1) * turn(0.1)} for i in range(119)] + [{}]
    for first, second in np.sort(rng.permutation(120)[:40].reshape(-1, 2)).tolist():
        views[first][second] = shift(0.5)
    fused = fuse([*map(Sightings, views)], faults)
    assert (fused.contested, fused.backed) == (True, False)


@pytest.mark.parametrize(("robots", "liars"), [(7, 2), (16, 3), (22, 4)])
def test_in_a_backed_map_each_honest_pose_with_a_support_above_f_is_right(robots, liars):
    backed = 0
    for seed, lie in itertools.product(range(6), ("turn", "fold")):
        world = draw_world(robots, seed, "round", liars, lie)
        value = (fused := fuse(world.evidence, liars)).value
        if fused.backed:
            backed += 1
            vouched = [i for i in world.honest if i in value.poses and value.support[i] > liars]
            errors = world.survey.site.measure_errors({i: value.positions[i] for i in vouched})
            assert errors.max(initial=0) < 1
            assert set(value.suspects) <= set(world.colluders)
    assert backed >= 6


@pytest.mark.parametrize("flood", ["private", "in pairs", "poses"])
def test_full_reports_of_liars_cause_little_work(monkeypatch, flood):
    """Work is counted in the solver's unknowns and in the commands of the core."""
    places, rng, sizes = draw_places(22), np.random.default_rng(0), []
    relax = gluing.relax_poses

    def record(poses, cells, *springs):
        sizes.append((len(cells), cells.max()))
        return relax(poses, cells, *springs)

    monkeypatch.setattr(gluing, "relax_poses", record)
    views = [look(places, robot, range(robot % 2, 22, 1 + (robot > 3))) for robot in range(22)]
    usual, (nodes, cells) = fuse([*map(Sightings, views)]), np.max(sizes, axis=0)
    for liar in range(15, 22):
        owner = liar // 2 if flood == "in pairs" else liar
        far = np.random.default_rng(owner).uniform(-5e4, 5e4, (40, 3)) - places[liar]
        views[liar] |= {f"x{owner} {k}": point for k, point in enumerate(far)}
        if flood == "poses":
            junk = RigidTransform.from_rotation(Rotation.random(22, rng=rng))
            views[liar] |= {robot: junk[robot] for robot in range(22) if robot != liar}
    fused = fuse([*map(Sightings, views)])
    assert (np.max(sizes, axis=0) <= (nodes, cells)).all()
    assert sum(fused.operations.values()) < 3 * sum(usual.operations.values())
    assert measure_errors(fused.value, places, range(15)).max() < 0.2
