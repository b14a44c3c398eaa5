"""Maps become TF trees whose root stands still, judged by the truth."""

from typing import Any

import pytest

import tmesh
from tmesh_robots.poses.ros.settings import BridgeSettings

from .world import LANDMARKS, build_pose, find_body, find_odom, measure_gap, read_pose, see_points

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.sightings import Snapshot
from tmesh_robots.poses.ros.transforms import build_transforms
from tmesh_robots.poses.ros.tree import TreeBuilder

ME, ODOM = 1, "robot1/odom"
SURVEYED = {name: LANDMARKS[name] for name in ("mast", "gate", "tree")}


def make_builder(warn: Any = pytest.fail, **options: Any) -> TreeBuilder:
    return TreeBuilder(BridgeSettings({"where": "map"}, **options), ME, "swarm/", 1, warn)


def fuse_map(time: float, *, hidden: str = "", silent: int = -1, invented: Any = ()) -> tmesh.Map:
    views = [{k: p for k, p in see_points(a, time).items() if k != hidden} for a in range(4)]
    for agent, name in invented:
        views[agent][name] = find_body(agent, time).inv().apply([1, 1, 1])
    evidence = [None if a == silent else tmesh.Sightings(view) for a, view in enumerate(views)]
    return tmesh.fuse(evidence, faults=1).value


def take_snapshot(time: float, odom: Any) -> Snapshot:
    body = odom.inv() * find_body(ME, time)
    return Snapshot(time, tmesh.Sightings(see_points(ME, time)), body.as_matrix())


def build_tree(builder: TreeBuilder, time: float, parent: str, **options: Any) -> dict[str, Any]:
    tree = build_transforms(
        builder.build(fuse_map(time, **options), take_snapshot(time, find_odom(ME))), time
    )
    assert all(t.header == msg.Header(msg.Time(int(time), 250_000_000), parent) for t in tree)
    return {t.child_frame_id.removeprefix("swarm/"): read_pose(t) for t in tree}


@pytest.mark.parametrize("silent", [-1, 0], ids=["all robots", "without the map's own frame"])
@pytest.mark.parametrize("landmarks", [SURVEYED, {}], ids=["surveyed", "odometry"])
def test_the_tree_has_every_robot_and_landmark_in_a_fixed_frame(
    landmarks: dict[str, Any], silent: int
) -> None:
    builder = make_builder(landmarks=landmarks)
    root = build_pose([0, 0, 0], [0, 0, 0]) if landmarks else find_odom(ME)
    for time in (3.25, 7.25):
        tree = build_tree(builder, time, "map" if landmarks else ODOM, silent=silent)
        if landmarks:
            assert measure_gap(tree.pop(ODOM), find_odom(ME)) < 0.01
        for agent in range(4):
            pose, truth = root * tree.pop(f"robot{agent}"), find_body(agent, time)
            assert pose.translation == pytest.approx(truth.translation, abs=0.01)
            assert agent == silent or measure_gap(pose, truth) < 0.01
        for name, place in LANDMARKS.items():
            pose = root * tree.pop(f"landmarks/{name}")
            assert pose.translation == pytest.approx(place, abs=0.01)
        assert not tree


def test_odometry_carries_the_world_while_a_surveyed_landmark_is_hidden() -> None:
    warnings = []
    builder = make_builder(warnings.append, landmarks=SURVEYED)
    with pytest.raises(tmesh.InvalidInput, match="2 surveyed landmarks have a support above 1"):
        build_tree(builder, 1.25, "map", hidden="gate")
    build_tree(builder, 2.25, "map")
    tree = build_tree(builder, 6.25, "map", hidden="gate")
    assert measure_gap(tree["robot3"], find_body(3, 6.25)) < 0.01
    assert len(warnings) == 1


def test_only_new_sightings_correct_the_odometry() -> None:
    builder, own = make_builder(landmarks=SURVEYED), take_snapshot(2, find_odom(ME))
    for time in (2, 2.3):  # the robot has gone blind, and the others see it drive on
        correction = build_transforms(builder.build(fuse_map(time), own), time)[-1]
        assert measure_gap(read_pose(correction), find_odom(ME)) < 0.01
    drifted = build_pose([0.5, 0, 0], [0, 0, 0.1]) * find_odom(ME)
    correction = build_transforms(builder.build(fuse_map(3), take_snapshot(3, drifted)), 3)[-1]
    assert measure_gap(read_pose(correction), drifted) < 0.01


def test_a_robot_without_odometry_never_keeps_an_old_pose() -> None:
    builder = make_builder(landmarks=SURVEYED, agent_frame="base_link", body_frame="base_link")
    last = build_transforms(builder.build(fuse_map(2), take_snapshot(2, find_body(ME, 2))), 2)[-1]
    assert last.child_frame_id == "base_link"
    assert measure_gap(read_pose(last), find_body(ME, 2)) < 0.01
    with pytest.raises(tmesh.InvalidInput, match="surveyed landmarks"):
        builder.build(fuse_map(3, hidden="gate"), take_snapshot(3, find_body(ME, 3)))


def test_a_robot_without_a_pose_needs_surveyed_landmarks() -> None:
    tree = build_tree(make_builder(landmarks=SURVEYED), 2.25, "map", silent=ME)
    assert "robot0" in tree
    assert ODOM not in tree
    with pytest.raises(tmesh.InvalidInput, match="no pose for this robot"):
        build_tree(make_builder(), 2.25, ODOM, silent=ME)


def test_a_wrong_survey_is_refused() -> None:
    with pytest.raises(tmesh.InvalidInput, match="mast, gate, tree err by"):
        build_tree(make_builder(landmarks=SURVEYED | {"gate": [14, 1, 0]}), 2.25, "map")


def test_a_landmark_needs_support_and_cannot_pass_for_another_frame() -> None:
    invented = [(3, "ghost"), *((a, name) for a in (0, 2) for name in ("robot2", "pad\0"))]
    tree = build_tree(make_builder(), 2.25, ODOM, invented=invented)
    names = {name.removeprefix("landmarks/") for name in tree if name.startswith("landmarks/")}
    assert names == {*LANDMARKS, "robot2"}
    assert measure_gap(find_odom(ME) * tree["robot2"], find_body(2, 2.25)) < 0.01
