"""A landmark's pose links the robots that see it, and a bad orientation costs only itself."""

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tests.sw.fusion.builders import scatter, shift, turn
from tmesh import Sensor, Sightings, fuse, open_core
from tmesh.fusion import collapse, encode_evidence

ROBOTS, TAGS = scatter(3), dict(zip("abcd", scatter(4), strict=True))


def see_tags(robot, names):
    return {name: ROBOTS[robot].inv() * TAGS[name] for name in names}


def measure_error(value, robot):
    error = (ROBOTS[0].inv() * ROBOTS[robot]).inv() * value.poses[robot]
    return max(np.linalg.norm(error.translation), error.rotation.magnitude())


def test_one_common_pose_links_two_robots_and_the_map_has_only_the_landmarks_point():
    evidence = [Sightings(see_tags(robot, "a")) for robot in range(2)]
    fused = fuse(evidence)
    assert measure_error(fused.value, 1) < 0.01
    assert (fused.value.support, fused.pruned) == ({0: 0, 1: 0, "a": 2}, ())
    assert fused.value.landmarks["a"] == pytest.approx(see_tags(0, "a")["a"].translation, abs=0.01)
    reports = {author: encode_evidence(entry, author) for author, entry in enumerate(evidence)}
    assert collapse(reports, 2, 0, open_core("model", "ecpix5-map")).verdict == fused.verdict


def test_the_pose_of_an_agent_that_abstains_links_its_observers():
    evidence = [Sightings({2: ROBOTS[robot].inv() * ROBOTS[2]}) for robot in range(2)]
    value = fuse([*evidence, None]).value
    assert (list(value.poses), list(value.positions)) == ([0, 1], [0, 1, 2])
    assert measure_error(value, 1) < 0.01


@pytest.mark.parametrize("lie", [shift(0), shift(3)], ids=["true", "false"])
def test_near_tags_that_two_robots_share_do_not_displace_the_tag_that_all_see(lie):
    robots, near = scatter(7), scatter(8)
    views = [{"all": robot.inv() * TAGS["a"]} for robot in robots]
    for k in range(8):
        tag = robots[6] * RigidTransform.from_components(near[k].translation / 50, near[k].rotation)
        views[0][str(k)], views[6][str(k)] = robots[0].inv() * lie * tag, robots[6].inv() * tag
    fused = fuse([*map(Sightings, views)])
    assert fused.backed
    error = (robots[1].inv() * robots[6]).inv() * fused.value.seen_from(1).poses[6]
    assert np.degrees(error.rotation.magnitude()) < 6  # three times the noise of the common tag


def test_tags_in_a_row_fix_the_turn_about_their_line():
    row = {str(k): RigidTransform.from_translation([k, 0, 0]) for k in range(12)}
    views = [{name: ROBOTS[robot].inv() * tag for name, tag in row.items()} for robot in range(2)]
    assert measure_error(fuse([*map(Sightings, views)]).value, 1) < 0.01


@pytest.mark.parametrize(("degrees", "linked"), [(5, True), (16, False)])
def test_a_vague_orientation_links_nobody(degrees, linked):
    sensor = Sensor(orientation_degrees=degrees)
    fused = fuse([Sightings(see_tags(robot, "a"), sensor) for robot in range(2)])
    assert (fused.value is not None) == linked


def test_noisy_tags_give_the_accuracy_of_their_orientations():
    rng, errors = np.random.default_rng(0), []
    for _ in range(20):
        views = [see_tags(robot, "a") for robot in range(2)]
        for view in views:
            noise = Rotation.from_rotvec(rng.normal(0, 2, 3), degrees=True)
            view["a"] *= RigidTransform.from_components(rng.normal(0, 0.1, 3), noise)
        pose = fuse([*map(Sightings, views)]).value.poses[1]
        errors.append((pose.rotation.inv() * (ROBOTS[0].inv() * ROBOTS[1]).rotation).magnitude())
    assert np.degrees(np.sqrt(np.mean(np.square(errors)))) < 1.3 * np.sqrt(2 * 3 * 2**2)


def test_a_flipped_tag_is_listed_but_keeps_its_point_and_makes_no_suspect():
    views = [see_tags(robot, "abc") for robot in range(3)]
    views[2] |= {name: views[2][name] * turn(1, "x") * turn(1) for name in "ab"}
    fused = fuse([*map(Sightings, views)])
    assert measure_error(fused.value, 2) < 0.02
    assert (fused.pruned, fused.contested) == (((2, "a"), (2, "b")), False)
    assert [fused.value.support[name] for name in "abc"] == [3] * 3


def test_orientations_that_are_placeholders_spoil_no_link_of_points():
    views = [see_tags(robot, "abcd").items() for robot in range(3)]
    plain = [{k: RigidTransform.from_translation(p.translation) for k, p in view} for view in views]
    value = fuse([*map(Sightings, plain)]).value
    assert max(measure_error(value, robot) for robot in (1, 2)) < 0.02
