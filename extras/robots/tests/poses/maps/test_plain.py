"""Sightings as JSON."""

import pytest

from tmesh import InvalidInput, Sensor
from tmesh_robots.poses.maps.plain import parse_sightings


def test_each_key_is_optional():
    evidence = parse_sightings({})
    assert (evidence.seen, evidence.sensor, evidence.extra_metres) == ({}, Sensor(), {})
    assert parse_sightings({"sensor": {"metres": 2}}).sensor == Sensor(2, across_metres=2)


def test_a_pose_is_a_point_and_a_quaternion_with_its_scalar_first():
    (pose,) = parse_sightings({"agents": {"00000007": [1, 2, 3, 0.71, 0, 0, 0.71]}}).seen.values()
    assert pose.apply([1, 0, 0]) == pytest.approx([1, 3, 3])


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ([], "evidence must be a JSON object"),
        ({"agent": {}}, "evidence takes the keys agents, landmarks, sensor"),
        ({"sensor": {"meters": 1}}, "sensor takes the keys metres"),
        ({"extra_metres": {"pad": 1}}, "extra_metres takes the keys agents, landmarks, not 'pad'"),
        ({"landmarks": []}, "landmarks must be a JSON object"),
        ({"agents": {"pad": [1, 2, 3]}}, "'pad' is not the number"),
        ({"agents": {7: [1, 2, 3]}}, "7 is not the number"),
        ({"agents": {"000000007": [1, 2, 3]}}, "'000000007' is not the number"),
        ({"agents": {"7": [1, 2, 3], "07": [1, 2, 3]}}, "'07' is not the number of a further"),
        ({"agents": {"7": "here"}}, "the sighting of agent 7"),
        ({"agents": {"7": [0] * 7}}, "the sighting of agent 7: the quaternion has length 0"),
    ],
)
def test_bad_json_is_named(data, message):
    with pytest.raises(InvalidInput, match=message):
        parse_sightings(data)
