"""Messages and values without a network: their conventions, and each reason for a refusal."""

import math
from typing import Any

import pytest
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from tmesh_robots.poses.ros.settings import BridgeSettings

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.translator import MESSAGE_TYPES, Translator, check_verdict

STAMP = msg.Time(1, 2)
MAP, OWN = msg.Header(STAMP, "map"), msg.Header(STAMP, "robot0/odom")
LEFT_TURN = msg.Quaternion(x=0, y=0, z=math.sqrt(0.5), w=math.sqrt(0.5))


def make_translator(*kinds: str, agent: int = 0, **options: Any) -> Translator:
    return Translator(BridgeSettings({kind: kind for kind in kinds}, **options), agent)


def build_links(*children: str, header: msg.Header = OWN) -> msg.TFMessage:
    transform = msg.Transform(msg.Vector3(0, 0, 0), LEFT_TURN)
    return msg.TFMessage([msg.TransformStamped(header, child, transform) for child in children])


def test_type_hashes_are_those_of_rosbags() -> None:
    pytest.importorskip("rosbags", reason="`make robots` installs rosbags")
    from .peer import FULL_NAMES, STORE

    for message_type, digest in msg.TYPE_HASHES.items():
        assert digest == STORE.hash_rihs01(FULL_NAMES[message_type.__name__])


def test_a_positive_yaw_turns_forward_to_left() -> None:
    stamped, links = msg.QuaternionStamped(MAP, LEFT_TURN), build_links("robot12/odom")
    attitude = make_translator("attitude").read_evidence("attitude", stamped)
    frames = make_translator("frames").read_evidence("frames", links)
    for rotation in (attitude.rotation, frames.links[12]):
        assert rotation.apply([1, 0, 0]) == pytest.approx([0, 1, 0])


def test_a_direction_without_frames_stays_in_the_world_frame() -> None:
    translator = make_translator("direction", allow_unbacked=True)
    evidence = translator.read_evidence("direction", msg.Vector3Stamped(MAP, msg.Vector3(3, 0, -4)))
    verdict = tmesh.fuse([evidence, None, None, None], faults=1).verdict
    result = translator.build_result("direction", verdict, STAMP)
    assert result.header == MAP
    assert vars(result.vector) == pytest.approx({"x": 0.6, "y": 0, "z": -0.8}, abs=1e-3)


@pytest.mark.parametrize(
    ("kind", "message", "reason"),
    [
        ("choice", msg.String(""), "label"),
        ("choice", msg.String("{east: 1}"), "not JSON"),
        ("choice", msg.String('{"east": -1}'), "at least 0"),
        ("point", msg.PointStamped(MAP, msg.Point(0, math.nan, 0)), "holds nan"),
        ("point", msg.PointStamped(OWN, msg.Point(0, 0, 0)), "must be 'map'"),
        ("direction", msg.Vector3Stamped(OWN, msg.Vector3(1, 0, 0)), "decide the frames first"),
        ("attitude", msg.QuaternionStamped(OWN, msg.Quaternion(0, 0, 0, 0)), "length 1"),
        ("attitude", msg.QuaternionStamped(OWN, msg.Quaternion(0, 0, 0, math.nan)), "length 1"),
        ("frames", build_links("robot1/odom", header=MAP), "must be 'robot0/odom'"),
        ("frames", build_links("camera"), "must be like"),
        ("frames", build_links("robot0/odom"), "twice"),
        ("frames", build_links("robot1/odom", "robot1/odom"), "twice"),
    ],
)
def test_bad_evidence_is_refused_with_its_reason(kind: str, message: Any, reason: str) -> None:
    with pytest.raises(tmesh.InvalidInput, match=reason):
        make_translator(*MESSAGE_TYPES).read_evidence(kind, message)


@pytest.mark.parametrize(
    ("evidence", "reason"),
    [
        ([None] * 4, "inconclusive"),
        (["east"] * 4, "kind choice"),
        ([tmesh.Point([1, 2])] * 4, "2 coordinates"),
        ([tmesh.Point([1, 2, 3]), None, None, None], "too few witnesses"),
    ],
)
def test_an_unusable_value_gives_no_point(evidence: list[Any], reason: str) -> None:
    verdict = tmesh.fuse(evidence, faults=1).verdict
    with pytest.raises(tmesh.InvalidInput, match=reason):
        make_translator("point").build_result("point", verdict, STAMP)


def test_a_sparse_swarms_map_is_withheld_for_its_links_unless_allowed() -> None:
    step = RigidTransform.from_translation([3, 0, 0])
    views = [{j: step ** (j - i) for j in (i - 1, i + 1) if 0 <= j < 7} for i in range(7)]
    verdict = tmesh.fuse([*map(tmesh.Sightings, views)], faults=1).verdict
    with pytest.raises(tmesh.InvalidInput, match=r"linked closely enough.*; --allow-unbacked"):
        check_verdict(verdict, "map", BridgeSettings({"where": "map"}))
    check_verdict(verdict, "map", BridgeSettings({"where": "map"}, allow_unbacked=True))
    assert len(verdict.result.poses) == 7


def test_a_robot_outside_the_common_frame_gets_no_result_in_it() -> None:
    links = [tmesh.Frames({other: Rotation.identity()}) for other in (1, 0)]
    frames = tmesh.fuse([*links, None], faults=0).verdict
    wind = tmesh.Direction([1, 0, 0], frames=frames)
    direction = tmesh.fuse([wind, wind, None], faults=0).verdict
    with pytest.raises(tmesh.InvalidInput, match="no frame for this robot"):
        make_translator("frames", agent=2, allow_unbacked=True).build_result(
            "frames", frames, STAMP
        )
    with pytest.raises(tmesh.InvalidInput, match="this bridge lacks"):
        make_translator("direction", allow_unbacked=True).build_result(
            "direction", direction, STAMP
        )
