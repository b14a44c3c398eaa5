"""Bags in their usual saved forms give the evidence that was recorded, or a true refusal."""

import contextlib
import gzip
import importlib.util
import math
import shutil
import sqlite3
from fnmatch import fnmatch
from pathlib import Path

import numpy as np
import pytest
from rosbags.highlevel import AnyReader
from rosbags.typesys import Stores, get_typestore
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.bags.recordings import (
    START,
    Message,
    make_header,
    make_pose,
    make_transforms,
    name_axes,
    write_bag,
)
from tests.public_data import find_data
from tmesh import Choice, Direction, InvalidInput, NotSupported, Point, fuse
from tmesh.formats import ReadOptions, instants
from tmesh_robots.poses.bags import compression, files
from tmesh_robots.poses.replay import read_log

ROBOTS = ["/uav2/pose", "/uav10/pose"]

#: Each robot states its number and the time, at 10 Hz. Other topics are to be left out.
FLIGHT = [
    *(make_pose(ROBOTS[n], k / 10, [n, k / 10, 0], lag=0.03) for n in (0, 1) for k in range(21)),
    Message("/chatter", "std_msgs/msg/String", 0.5, {"data": "hello"}),
    Message("/own", "own_msgs/msg/Secret", 0.5, {}),
]

FORMS = [
    *("ros1", "ros1 bz2", "ros1 lz4", "sqlite3", "sqlite3 file", "sqlite3 message"),
    *("mcap", "mcap file", "mcap message", "mcap storage"),
]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read(path, *topics: str, **options):
    return read_log(path, ReadOptions(**{"every": 1, **options}), topics)


def check_flight(path) -> None:
    questions = read(path)
    assert [question.group for question in questions] == [
        {"time": f"{START + t}"} for t in range(3)
    ]
    for t, question in enumerate(questions):
        assert question.names == ROBOTS
        assert question.evidence == [Point([0, t, 0]), Point([1, t, 0])]


def find_storage(bag: Path) -> Path:
    return next(file for file in bag.iterdir() if file.suffix != ".yaml") if bag.is_dir() else bag


@pytest.mark.parametrize("form", FORMS)
def test_a_bag_loads_whole_without_metadata_renamed_and_gzipped(form: str) -> None:
    bag = write_bag(Path("flight.bag" if "ros1" in form else "flight"), FLIGHT, form)
    check_flight(str(bag))
    if bag.is_dir():
        check_flight(bag / "metadata.yaml")
        (bag / "metadata.yaml").unlink()
        check_flight(bag)
    file = find_storage(bag).rename("100% #1?.active")
    check_flight(file)
    if "file" not in form:
        Path("packed").write_bytes(gzip.compress(file.read_bytes()))
        check_flight("packed")


def test_a_killed_recorder_loses_no_message_of_its_write_ahead_log() -> None:
    file = find_storage(write_bag(Path("flight"), FLIGHT))
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as database:
        rows = database.execute("SELECT * FROM messages WHERE id > 5").fetchall()
        database.execute("DELETE FROM messages WHERE id > 5")
        database.execute("PRAGMA journal_mode=WAL")
        database.executemany("INSERT INTO messages VALUES (?, ?, ?, ?)", rows)
        shutil.copytree("flight", "killed")
    before = {path: path.read_bytes() for path in Path("killed").iterdir()}
    check_flight("killed")
    assert {path: path.read_bytes() for path in Path("killed").iterdir()} == before


@pytest.mark.parametrize("form", ["ros1", "mcap"])
def test_the_parts_of_a_split_bag_are_one_recording(form: str) -> None:
    Path("all").mkdir()
    for part in (0, 1):
        messages = [message for message in FLIGHT if (message.seconds > 1.2) == part]
        file = find_storage(write_bag(Path(f"part{part}.bag"), messages, form))
        shutil.copy(file, f"all/{part}{file.suffix}")
    check_flight("all")
    check_flight(["part1.bag", "part0.bag"])


def test_robots_with_their_own_bags_may_use_the_same_topic() -> None:
    for n, form in enumerate(["ros1", "mcap"]):
        write_bag(Path(f"{n}.bag"), [make_pose("/pose", t, [n, t, 0]) for t in range(3)], form)
    question = read(["0.bag", "1.bag"])[2]
    assert question.names == ["0.bag:/pose", "1.bag:/pose"]
    assert question.evidence == [Point([0, 2, 0]), Point([1, 2, 0])]


POINT, QUATERNION = name_axes([1, 2, 3]), name_axes([0, 0.6, 0, 0.8])
POSE = {"position": POINT, "orientation": QUATERNION}

#: A message of each type, and the kinds that it holds.
TYPES = {
    "geometry_msgs/msg/Pose": (POSE, "point attitude"),
    "geometry_msgs/msg/PoseStamped": ({"pose": POSE}, "point attitude"),
    "geometry_msgs/msg/PoseWithCovarianceStamped": ({"pose": {"pose": POSE}}, "point attitude"),
    "nav_msgs/msg/Odometry": ({"pose": {"pose": POSE}}, "point attitude"),
    "geometry_msgs/msg/TransformStamped": (
        {"transform": {"translation": POINT, "rotation": QUATERNION}},
        "point attitude",
    ),
    "geometry_msgs/msg/PointStamped": ({"point": POINT}, "point"),
    "sensor_msgs/msg/NavSatFix": ({"latitude": 1, "longitude": 2, "altitude": 3}, "point"),
    "geometry_msgs/msg/QuaternionStamped": ({"quaternion": QUATERNION}, "attitude"),
    "sensor_msgs/msg/Imu": ({"orientation": QUATERNION}, "attitude"),
    "geometry_msgs/msg/Vector3Stamped": ({"vector": POINT}, "direction"),
    "sensor_msgs/msg/MagneticField": ({"magnetic_field": POINT}, "direction"),
    "std_msgs/msg/String": ({"data": '{"east": 3, "west": 1}'}, "choice"),
}


@pytest.mark.parametrize("form", ["ros1", "mcap"])
def test_each_type_of_message_gives_its_kinds(form: str) -> None:
    messages = [Message(f"/{name}", name, 0, fields) for name, (fields, _) in TYPES.items()]
    bag = write_bag(Path("all.bag"), messages, form)
    expected = {"point": Point([1, 2, 3]), "direction": Direction([1, 2, 3])}
    expected["choice"] = Choice({"east": 3, "west": 1})
    for name, (_, kinds) in TYPES.items():
        assert read(bag, name)[0].kind == kinds.split()[0]
        for kind in kinds.split():
            [evidence] = read(bag, name, kind=kind)[0].evidence
            if kind == "attitude":
                assert evidence.rotation.as_quat() == pytest.approx([0, 0.6, 0, 0.8])
            else:
                assert evidence == expected[kind]
    assert len(read(bag, "*", kind="attitude")[0].names) == 7
    with pytest.raises(InvalidInput, match="some topics hold latitudes, and others metres"):
        read(bag, "*", kind="point")


def test_a_robot_abstains_without_a_valid_message_near_the_instant() -> None:
    imu, unknown = "sensor_msgs/msg/Imu", {"orientation_covariance": [-1] + [0] * 8}
    messages = [
        Message("/a", imu, 0, {"orientation": QUATERNION}),
        Message("/b", imu, 0, {"orientation": QUATERNION, **unknown}),
        Message("/c", imu, 0, {}),
        Message("/d", imu, 0, {"orientation": name_axes([math.nan] * 4)}),
        Message("/e", imu, 0.6, {"orientation": QUATERNION}),
    ]
    first, second = read(write_bag(Path("imu"), messages))
    assert [entry is not None for entry in first.evidence] == [True, False, False, False, False]
    assert [entry is not None for entry in second.evidence] == [False, False, False, False, True]
    assert f"evidence: 3; the first is /b at {START} s: the sensor states" in first.notes[-1]
    assert not fuse(second.evidence).backed


def test_fixes_may_lack_an_altitude_and_span_the_date_line() -> None:
    fix = {"latitude": -17, "altitude": math.nan}
    messages = [
        Message(f"/{n}", "sensor_msgs/msg/NavSatFix", 0, {**fix, "longitude": longitude})
        for n, longitude in enumerate([179.9, -179.9, 0, 179.8, -179.8])
    ]
    messages.append(messages[0]._replace(topic="/5", fields={**fix, "status": {"status": -1}}))
    [question] = read(write_bag(Path("gps"), messages))
    assert (question.titles, question.evidence[5]) == (["latitude", "longitude"], None)
    assert abs(fuse(question.evidence).value[1]) > 179


@pytest.mark.parametrize(("lags", "times"), [((500, 500.2), [0]), ((0, 500), [0, 500])])
def test_stamps_give_the_time_if_they_share_a_clock(lags: tuple, times: list[int]) -> None:
    messages = [make_pose(f"/{n}", 0, [1, 2, 3], lag=lag) for n, lag in enumerate(lags)]
    questions = read(write_bag(Path("bag"), messages))
    assert [int(question.group["time"]) - START for question in questions] == times
    assert any("the recorder's" in note for note in questions[0].notes) == (len(times) > 1)


def test_stamps_that_stand_still_or_go_missing_move_no_sample() -> None:
    messages = [make_pose("/a", t, [t, 0, 0], lag=500) for t in range(4)]
    messages[2].fields["header"] = {}
    questions = read(write_bag(Path("missing"), messages))
    assert [(int(q.group["time"]) - START, q.evidence) for q in questions] == [
        (t, [Point([t, 0, 0])]) for t in range(4)
    ]
    for message in messages:
        message.fields["header"] = make_header(0)
    questions = read(write_bag(Path("still"), messages))
    assert [int(q.group["time"]) - START for q in questions] == [500, 501, 502, 503]


def test_one_topic_may_be_a_string() -> None:
    assert read_log(write_bag(Path("bag"), FLIGHT), topics=ROBOTS[0])[0].names == ROBOTS[:1]


def test_different_frames_are_refused_unless_they_are_ignored() -> None:
    messages = [make_pose(f"/{n}", 0, [1, 2, 3]) for n in range(2)]
    messages[1].fields["header"] = make_header(0, "odom")
    bag = write_bag(Path("bag"), messages)
    with pytest.raises(InvalidInput, match="different frames 'map', 'odom'"):
        read_log(bag)
    assert read_log(bag, ReadOptions(ignore=["frame_id"]))[0].evidence == [Point([1, 2, 3])] * 2


def test_labels_that_differ_only_in_case_are_refused() -> None:
    votes = [Message(f"/{n}", "std_msgs/msg/String", 0, {"data": v}) for n, v in enumerate("aA")]
    with pytest.raises(InvalidInput, match="the labels 'A', 'a' differ only in case"):
        read_log(write_bag(Path("bag"), votes))


@pytest.mark.parametrize("form", ["ros1", "sqlite3"])
def test_transforms_give_frames_and_a_map_in_which_a_silent_robot_stays_one(form: str) -> None:
    rng = np.random.default_rng(5)
    poses = RigidTransform.from_components(rng.uniform(-9, 9, (5, 3)), Rotation.random(5, rng=rng))
    world = dict(zip(["a", "b", "c", "d", "pad"], poses, strict=True))
    messages = [
        make_transforms(f"/{n}/tf", t, n, {m: world[n].inv() * world[m] for m in world if m != n})
        for t, observers in enumerate(["abcd", "bcd"])
        for n in observers
    ]
    bag = write_bag(Path("tf.bag"), messages, form)
    for question, origin in zip(read(bag), "ab", strict=True):
        assert (question.kind, question.names) == ("map", [*"abcd"])
        value, into = fuse(question.evidence).value, world[origin].inv()
        assert value.landmarks.keys() == {"pad"}
        assert value.landmarks["pad"] == pytest.approx((into * world["pad"]).translation, abs=0.02)
        assert value.positions[0] == pytest.approx((into * world["a"]).translation, abs=0.02)
    frames = fuse(read(bag, kind="frames")[0].evidence).value
    turn = (world["c"].inv() * world["a"]).rotation
    assert (frames[2] * frames[0].inv()).approx_equal(turn, atol=1e-3)


def test_a_tag_links_two_cameras_and_a_frame_that_is_never_turned_is_a_point() -> None:
    right = RigidTransform.from_components([2, 1, 0], Rotation.from_rotvec([0.1, 0.2, 0.9]))
    tag, cone = RigidTransform.from_translation([1, 1, 3]), np.array([0, 4, 1])
    views = {
        name: {"tag": into * tag, "cone": RigidTransform.from_translation(into.apply(cone))}
        for name, into in (("left", RigidTransform.identity()), ("right", right.inv()))
    }
    messages = [make_transforms("/tf", 0, name, seen) for name, seen in views.items()]
    [question] = read(write_bag(Path("tags"), messages))
    assert "landmarks that no transform turns are points: 'cone'" in question.notes
    value = fuse(question.evidence).value
    np.testing.assert_allclose(value.poses[1].as_matrix(), right.as_matrix(), atol=0.01)
    assert value.landmarks["cone"] == pytest.approx(cone, abs=0.01)


@pytest.mark.parametrize(
    ("topics", "options", "message"),
    [
        (["/uav3/*"], {}, r"matches '/uav3/\*'; choose among /chatter, /uav10/pose, /uav2/pose$"),
        (["/own"], {}, "no topic with evidence matches '/own'"),
        (["/chatter", "/uav*"], {}, "no topic with evidence of the kind point matches '/chatter'"),
        ([], {"kind": "direction"}, "only 'geometry_msgs.*; record Vector3Stamped, MagneticField"),
        ([], {"by": ["time"]}, "--by is for tables"),
        ([], {"every": 0}, "every must be from 0.000001"),
    ],
)
def test_a_wrong_option_is_refused_with_the_choices(topics, options, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        read(write_bag(Path("flight"), FLIGHT), *topics, **options)


def test_folders_and_bags_without_evidence_are_refused() -> None:
    with pytest.raises(InvalidInput, match="this folder has no"):
        read(".")
    with pytest.raises(InvalidInput, match="the bag has no messages"):
        read(write_bag(Path("empty"), []))
    with pytest.raises(InvalidInput, match="the topics hold no transforms"):
        read(write_bag(Path("tf"), [make_transforms("/tf", 0, "a", {})]))
    Path("log.csv").write_text("time,label\n0,a\n")
    with pytest.raises(InvalidInput, match="give either bags or tables"):
        read(["empty", "log.csv"])
    with pytest.raises(InvalidInput, match="leave out --topics"):
        read("log.csv", "/a")


def test_each_limit_of_a_bag_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    tags = {f"tag{n}": RigidTransform.from_translation([70 - n, 0, 0]) for n in range(66)}
    crowd = write_bag(Path("crowd"), [make_transforms("/tf", 0, "a", tags)])
    [question] = read(crowd)
    assert question.evidence[0].seen.keys() == tags.keys() - {"tag0", "tag1"}
    assert "only the nearest 64 of 66 count" in question.notes[-1]
    bag = write_bag(Path("flight"), FLIGHT, "mcap file")
    monkeypatch.setattr(instants, "MAX_SAMPLES", 20)
    for path in (bag, crowd):
        with pytest.raises(InvalidInput, match=r"the limit is 20 samples.*; raise --every"):
            read(path, every=0.1)
    check_flight(bag)
    monkeypatch.setattr(files, "MAX_UNPACKED_BYTES", 1000)
    with pytest.raises(InvalidInput, match="the limit is 1,000 bytes once unpacked; unpack"):
        read(bag)


@pytest.mark.parametrize("form", ["ros1 bz2", "ros1 lz4", "mcap storage"])
def test_a_chunk_may_not_unpack_without_bound(form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    bag = write_bag(Path("flight.bag"), FLIGHT, form)
    monkeypatch.setattr(compression, "MAX_CHUNK_BYTES", 1000)
    with pytest.raises(InvalidInput, match="the limit is 1,000 bytes in an unpacked chunk"):
        read(bag)
    with AnyReader([bag if "ros1" in form else bag.rename("flight")]) as reader:  # has no limit
        assert len(list(reader.messages())) == len(FLIGHT)


def test_a_bag_names_the_extra_that_it_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    bag = write_bag(Path("flight"), FLIGHT)
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    with pytest.raises(NotSupported, match=r"reading a bag needs rosbags: .*\[bags\]"):
        read(bag)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "pattern"),
    [("ros1-test1.bag.gz", "/vrpn*"), ("ros2-shortbag", "/vrpn*"), ("ros2-shortbag", "*/odom")],
)
def test_real_bags_give_each_pose_that_rosbags_decodes(name: str, pattern: str) -> None:
    source, plain = find_data(f"turku-bags/{name}"), Path(name.removesuffix(".gz"))
    for file in source.glob("*.gz") if source.is_dir() else [source]:
        copy = plain / file.stem if source.is_dir() else plain
        copy.parent.mkdir(exist_ok=True)
        copy.write_bytes(gzip.decompress(file.read_bytes()))
    decoded = {}
    with AnyReader([plain], default_typestore=get_typestore(Stores.ROS2_GALACTIC)) as reader:
        chosen = [each for each in reader.connections if fnmatch(each.topic, pattern)]
        for connection, recorded, data in reader.messages(chosen):
            message = reader.deserialize(data, connection.msgtype)
            pose, time = message.pose, message.header.stamp.sec * 10**9
            time += message.header.stamp.nanosec
            if pattern == "*/odom":  # the robots' own clocks disagree
                pose, time = pose.pose, recorded
            p, q, key = pose.position, pose.orientation, (connection.topic, (time + 500) // 1000)
            decoded[key] = (p.x, p.y, p.z), (q.x, q.y, q.z, q.w)

    poses = {}
    logs = [read(source, pattern, every=1e-6, kind=kind) for kind in ("point", "attitude")]
    for points, attitudes in zip(*logs, strict=True):
        time = round(float(points.group["time"]) * 1e6)
        for topic, p, a in zip(points.names, points.evidence, attitudes.evidence, strict=True):
            if p is not None:
                poses[topic, time] = p.coordinates, a.rotation.as_quat()
    assert poses.keys() == decoded.keys()
    assert len(poses) > 1000
    assert all(poses[key][0] == decoded[key][0] for key in poses)
    quaternions = np.array([decoded[key][1] for key in poses])
    units = quaternions / np.linalg.norm(quaternions, axis=1, keepdims=True)
    np.testing.assert_allclose([q for _, q in poses.values()], units, rtol=0, atol=1e-15)
    assert logs[0][0].names == sorted({topic for topic, _ in decoded})
