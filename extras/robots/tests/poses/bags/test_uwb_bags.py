"""Bags give the true trails, with the frames, clocks and messages of real drivers."""

import re
from dataclasses import make_dataclass
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform

from extras.robots.tests.poses.bags.recordings import (
    START,
    Message,
    make_header,
    make_pose,
    make_transforms,
    write_bag,
)
from extras.robots.tests.poses.bags.test_bag_trails import (
    MOUNT,
    NAMES,
    ODOMETRY,
    PAD,
    ROBOTS,
    TIMES,
    check_log,
    drive,
    join,
    make_odometry,
    make_range,
    make_ranges,
    measure,
    read,
)
from tmesh import InvalidInput
from tmesh.formats import read_log
from tmesh_robots.poses.topics.ranges import RangeRules

RANGES = make_ranges("/uav{a}/uwb", "uav{b}")
SAMPLES = [(n, t) for n in ROBOTS for t in TIMES]


@pytest.fixture
def bag(tmp_path: Path) -> Path:
    return tmp_path / "run"


def change(messages: list[Message], **fields) -> list[Message]:
    return [message._replace(fields=message.fields | fields) for message in messages]


# Frames


@pytest.mark.parametrize(
    ("tree", "prefix", "topic", "frame"),
    [
        ("/uav{}/tf_static", "", "/uav{a}/ranges/uav{b}", "uwb"),
        ("/uav{}/tf", "", "/uav{a}/ranges/uav{b}", "/uwb"),
        ("/tf_static", "uav{}/", "/uav{a}/uwb", "uav{b}/uwb"),
    ],
)
def test_tf_gives_each_robot_its_antenna(bag: Path, tree, prefix, topic, frame) -> None:
    messages = join(make_odometry, "/uav{}/odom", prefix) + make_ranges(topic, frame)
    for n in ROBOTS:
        mount = {f"{prefix.format(n)}uwb": RigidTransform.from_translation([0.3, n / 10, 0])}
        messages.append(make_transforms(tree.format(n), 9, f"{prefix.format(n)}base_link", mount))
    write_bag(bag, messages)
    for antenna, true in [
        (None, [[300, 100 * n, 0] for n in ROBOTS]),
        ([0, 0, 0], [[0, 0, 0]] * 3),
    ]:
        [trails] = read(bag, antenna=antenna).replay([START])
        assert [trail.to_report().antennas[0].tolist() for trail in trails] == true


def test_a_height_counts_from_the_body_and_not_from_its_sensor(bag: Path) -> None:
    mount = make_transforms("/uav0/tf_static", 0, "base_link", {"lidar": MOUNT})
    log = read(write_bag(bag, [*ODOMETRY, mount, make_range("/uav0/height", 1, 2, "lidar")]))
    assert [entry.numbers for entry in log.entries if entry.sort == "height"] == [(1.9,)]


@pytest.mark.parametrize("delay", [0.025, 0.8])
def test_odometry_waits_for_the_transform_to_its_body(bag: Path, delay: float) -> None:
    messages = [*RANGES]
    for (n, t), odometry in zip(SAMPLES, ODOMETRY, strict=True):
        eye = drive(n, t) * MOUNT
        pose = make_pose("", t, eye.translation, eye.rotation.as_quat()).fields
        mount = make_transforms(f"/uav{n}/tf", t, "eye", {"base_link": MOUNT.inv()})
        messages += [
            *change([odometry], child_frame_id="eye", pose=pose),
            mount._replace(seconds=t + delay),
        ]
    check_log(read(write_bag(bag, messages), body_frame="base_link"))


@pytest.mark.parametrize("child", ["odom", "/odom", ""])
def test_the_world_is_neither_a_body_nor_an_antenna(bag: Path, child: str) -> None:
    messages = change(ODOMETRY, child_frame_id=child) + make_ranges("/uav{a}/ranges/uav{b}", "odom")
    messages += [
        make_transforms(f"/uav{n}/tf", t, "odom", {"body": drive(n, t)}) for n, t in SAMPLES
    ]
    assert "antenna" not in check_log(read(write_bag(bag, messages), body_frame="body"))


def test_a_transform_without_a_frame_is_no_agent(bag: Path) -> None:
    messages = [make_transforms("/tf", 0, eye, {"pad": PAD, "": PAD}) for eye in ("", "a", "b")]
    [question] = read_log(write_bag(bag, messages))
    assert question.names == ["a", "b"]
    assert [[*view.seen] for view in question.evidence] == [["pad"], ["pad"]]


def test_the_advice_for_poses_as_odometry_works(bag: Path) -> None:
    poses = [
        make_pose(
            f"/uav{n}/mavros/pose",
            t,
            np.add(drive(n, t).translation, [0, 5e6, 0]),
            drive(n, t).rotation.as_quat(),
        )
        for n, t in SAMPLES
    ]
    with pytest.raises(InvalidInput, match="no robot has odometry") as error:
        read(write_bag(bag, poses + RANGES))
    check_log(read(bag, odometry=re.findall(r"--odometry '(.*)'", str(error.value))))
    with pytest.raises(
        InvalidInput, match=r"cannot read sensor_msgs/msg/Range .* /uav0/mavros/pose"
    ):
        read(bag, odometry=["/{}/uwb"])


# Times


@pytest.mark.parametrize(("step", "start"), [(-0.7, 10), (0.3, 10), (-3600, 2), (86_400, 27)])
def test_the_recorders_times_replace_a_clock_that_steps(bag: Path, step: float, start: int) -> None:
    messages = [*RANGES]
    for (n, t), odometry in zip(SAMPLES, ODOMETRY, strict=True):
        header = make_header(t + step * (n == 2 and t >= start), "odom")
        messages += change([odometry._replace(seconds=t)], header=header)
    assert "the clock steps in '/uav2/odom'" in check_log(read(write_bag(bag, messages)))


def test_a_wild_stamp_costs_only_its_own_message(bag: Path) -> None:
    wild = change([ODOMETRY[0]._replace(seconds=0), ODOMETRY[40]], header=make_header(1e6, "odom"))
    assert "invalid measurements: 2" in check_log(read(write_bag(bag, wild + ODOMETRY + RANGES)))


# Radios' own messages


def test_an_arrays_index_names_the_peer_and_its_lack_of_a_stamp_spoils_no_other(bag: Path) -> None:
    arrays = [
        Message(
            f"/uav{n}/uwb",
            "uwb_msgs/msg/Tag",
            t,
            {"dis_arr": [measure(n, p, t) * (p > n) for p in ROBOTS]},
        )
        for n, t in SAMPLES
    ]
    write_bag(bag, ODOMETRY + arrays)
    for template in ("/{}/uwb", "/uav{}/uwb"):
        check_log(read(bag, ranges=[template], radios=dict(zip("012", NAMES, strict=True))))


def build(**fields):
    return make_dataclass("Custom", fields)(**fields)


@pytest.mark.parametrize(
    ("message", "fields", "rangings"),
    [
        (build(id=1, nodes=[build(id=7, dis=2.5)]), {}, [("", "7", 2.5)]),
        (build(id=1, nodes=[]), {}, []),
        (build(id=1, nodes=[]), {"range": "nodes.dis", "peer": "nodes.id"}, []),
        (build(nodes=[build(id=7, dis_arr=[0, 2.5])]), {"radio": "nodes.id"}, [("7", "1", 2.5)]),
        (build(ranges=[9.0, 2.5], valid=[False, True]), {}, [("", "1", 2.5)]),
        (build(from_id=10, to_id=21, range=2.5), {}, [("10", "21", 2.5)]),
        (build(anchorId=4, tagId=0, range=2500), {"unit": "mm"}, [("0", "4", 2.5)]),
        (build(anchor_ids=["a"], distances_cm=[250]), {}, [("", "a", 2.5)]),
        (build(ranges=[build(header=build(frame_id="a"), range=2.5)]), {}, [("", "a", 2.5)]),
        (build(ids=[], metres=[2.5]), {"range": "metres"}, [("", "0", 2.5)]),
    ],
)
def test_the_usual_fields_name_a_range_and_its_ends(message, fields: dict, rangings: list) -> None:
    assert RangeRules(["/uwb"], fields).read("/uwb", message) == rangings
