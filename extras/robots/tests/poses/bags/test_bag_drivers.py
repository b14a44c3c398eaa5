"""Bags give the true trails, whatever the release of ROS, the TF tree, the axes and the sensors."""

import contextlib
import itertools
import math
import sqlite3
from pathlib import Path

import numpy as np
import pytest
from rosbags.rosbag2 import Writer
from rosbags.typesys import Stores, get_types_from_msg, get_typestore
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.bags.recordings import (
    PX4_ODOMETRY,
    START,
    Message,
    build_message,
    make_header,
    make_transforms,
    name_axes,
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
    make_range,
    make_tree,
    measure,
    read,
)
from extras.robots.tests.poses.bags.test_bags import find_storage
from extras.robots.tests.poses.bags.test_uwb_bags import RANGES, SAMPLES, build
from tmesh.formats import read_log
from tmesh_robots.poses.topics.ranges import RangeRules

pytestmark = pytest.mark.usefixtures("scratch_folder")

RUN, IDENTITY = Path("run"), RigidTransform.identity()


@pytest.fixture
def scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def turn(axes: str, angles, point=(0, 0, 0)) -> RigidTransform:
    return RigidTransform.from_components(point, Rotation.from_euler(axes, angles))


def make_odometry(t: float, pose: RigidTransform, odom="odom", body="base_link") -> Message:
    point, quaternion = name_axes(pose.translation), name_axes(pose.rotation.as_quat())
    fields = {"header": make_header(t, odom), "child_frame_id": body}
    fields["pose"] = {"pose": {"position": point, "orientation": quaternion}}
    return Message("/uav/odom", "nav_msgs/msg/Odometry", t, fields)


def list_numbers(log, sort: str) -> np.ndarray:
    return np.array([entry.numbers for entry in log.entries if entry.sort == sort])


def drop_definitions(bag: Path) -> None:
    with contextlib.closing(sqlite3.connect(find_storage(bag), isolation_level=None)) as database:
        database.execute("DROP TABLE message_definitions")


# Releases of ROS 2


NESTED = {"Echo": "sensor_msgs/Range reading\nuint16 peer", "Echoes": "Echo[] echoes\nstring tag"}


@pytest.mark.parametrize("source", ["the bag", "the files", "the bag, and outdated files"])
@pytest.mark.parametrize("release", [Stores.ROS2_HUMBLE, Stores.ROS2_JAZZY])
def test_a_nested_range_is_read_in_the_layout_of_its_release(release, source: str) -> None:
    types = get_typestore(release)
    for name, text in NESTED.items():
        types.register(get_types_from_msg(text, f"radio/msg/{name}"))
        Path(f"{name}.msg").write_text(text)
    if "outdated" in source:
        Path("Echo.msg").write_text("sensor_msgs/Range reading\nuint8 age\nuint8 peer")
    with Writer(RUN, version=9) as writer:
        odometry = [message for message in ODOMETRY if "uav0" in message.topic]
        for n in range(4):  # the last reading of each message rests at its bound
            readings = [{"range": 2.5 + k, "max_range": 2.5 + n} for k in range(n + 1)]
            echoes = [{"reading": each, "peer": 7 + k} for k, each in enumerate(readings)]
            odometry.append(Message("/uav0/uwb", "radio/msg/Echoes", n, {"echoes": echoes}))
        topics = {m[:2]: None for m in odometry}
        topics = {key: writer.add_connection(*key, typestore=types) for key in topics}
        for topic, name, t, fields in sorted(odometry, key=lambda each: each.seconds):
            data = types.serialize_cdr(build_message(types, name, fields), name)
            writer.write(topics[topic, name], round((START + t) * 1e9), data)
    if source == "the files":
        drop_definitions(RUN)
    log = read(RUN, ranges=["/uav0/uwb"], msg=["."] * (source != "the bag"))
    ranges = [(entry.target, *entry.numbers) for entry in log.entries if entry.sort == "range"]
    assert ranges == [(str(7 + k), 2.5 + k) for n in range(4) for k in range(n)]


# TF


def make_moves(parent: str, times=TIMES, motion=drive, topic="/uav{}/tf") -> list[Message]:
    return [
        make_transforms(topic.format(n), t, parent, {"base_link": motion(n, t)})
        for n, t in itertools.product(ROBOTS, times)
    ]


def make_fixed(parent: str, *times: float) -> list[Message]:
    return make_moves(parent, times, lambda n, t: MOUNT, "/uav{}/tf_static")


#: Links of the body beside its odometry.
RIVALS = {
    "an earlier static parent": make_fixed("base_footprint", -1),
    "a static placeholder": make_fixed("odom", -1),
    "a static parent that comes late": make_fixed("base_footprint", 12.5, 29.5),
    "a static parent that is repeated": make_fixed("base_footprint", *np.arange(-0.01, 30)),
    "a dock as the last parent": make_moves("dock", [29.5, 29.6], lambda n, t: MOUNT),
    "two parents in turn": make_moves("base_footprint", np.arange(0.5, 30), lambda n, t: MOUNT),
}


@pytest.mark.parametrize("rival", RIVALS)
def test_odometry_on_tf_counts_beside_another_link_of_the_body(rival: str) -> None:
    notes = check_log(read(write_bag(RUN, RANGES + make_moves("odom") + RIVALS[rival])))
    assert "the frames 'base_link' have several links in TF" in notes


def test_a_static_link_still_serves_if_motion_capture_takes_its_child() -> None:
    captured = make_moves("world", motion=lambda n, t: PAD * drive(n, t))
    check_log(read(write_bag(RUN, RANGES + join(make_tree, "/uav{}/tf") + captured)))


def test_a_gimbal_is_static_then_moves_and_is_locked_again() -> None:
    angles = np.clip(np.array(TIMES) / 10, 1, 2)
    gimbal = [turn("z", angle, [0.1, 0, 0]) for angle in angles]
    messages = [make_odometry(t, drive(0, t)) for t in TIMES]
    for t, mount in enumerate(gimbal):
        if topic := "/tf_static" if t in (0, 21) else "/tf" * (10 < t <= 20):
            messages.append(make_transforms(topic, t, "base_link", {"eye": mount}))
        messages.append(make_transforms("/tags", t, "eye", {"pad": mount.inv() * PAD}))
    points = list_numbers(read(write_bag(RUN, messages)), "sighting")
    np.testing.assert_allclose(points, [PAD.translation] * len(TIMES), atol=1e-9)


def test_a_map_does_not_mount_a_moving_frame_by_its_static_placeholder() -> None:
    messages = [make_transforms("/tf_static", 0, "a", {"b": IDENTITY})]
    messages += [make_transforms("/tf", 0, "a", {"b": MOUNT, "pad": PAD})]
    messages += [make_transforms("/tf", 0, "b", {"pad": MOUNT.inv() * PAD})]
    [question] = read_log(write_bag(RUN, messages))
    assert question.names == ["a", "b"]
    np.testing.assert_allclose(question.evidence[0].seen[1].as_matrix(), MOUNT.as_matrix())


# Peers in arrays


def read_slots(make_slots, **options):
    """Read radios whose `make_slots` lists, for a robot at a time, each peer with its fields."""
    messages = [*ODOMETRY]
    for n, t in SAMPLES:
        slots = [{"distance": measure(n, p, t) * (p > n), **own} for p, own in make_slots(n, t)]
        fields = {"header": make_header(t), "slots": slots}
        messages.append(Message(f"/uav{n}/uwb", "uwb_msgs/msg/Slots", t, fields))
    return read(write_bag(RUN, messages), ranges=["/{}/uwb"], **options)


@pytest.mark.parametrize("first", [0, 1, 700])
def test_a_field_of_known_ids_beats_the_index_and_other_fields(first: int) -> None:
    def make_slots(n: int, t: int) -> list:
        peers = np.roll(ROBOTS, t).tolist()
        return [(p, {"node": first + p, "hop": k, "status": 1}) for k, p in enumerate(peers)]

    log = read_slots(make_slots, radios={str(first + n): NAMES[n] for n in ROBOTS})
    assert "the field 'slots.node' names the peers" in check_log(log)


@pytest.mark.parametrize(
    ("make_fields", "fields", "note"),
    [
        (lambda p, t: {"status": t % 3, "hop": t * p % 2}, {}, "names the peers, from 0"),
        (lambda p, t: {"node": 900 + p}, {}, "if so, give --range-fields peer=slots.node"),
        (lambda p, t: {"node": 3 - p}, {"peer": "index"}, "ranges are read"),
    ],
)
def test_the_index_names_the_peer_if_no_field_holds_known_ids(make_fields, fields, note) -> None:
    options = {"radios": dict(zip("012", NAMES, strict=True)), "range_fields": fields}
    log = read_slots(lambda n, t: [(p, make_fields(p, t)) for p in ROBOTS], **options)
    assert note in check_log(log)


# Axes


def fly(t: float) -> RigidTransform:
    """Return the pose of a drone that leans by up to 30°, with z up."""
    angles = [0.4 * math.sin(1.1 * t), 0.35 * math.sin(0.7 * t + 1), 0.3 * t]
    return turn("xyz", angles, [math.sin(t), t / 3, 4 + math.sin(t / 2)])


def turn_down(pose: RigidTransform) -> RigidTransform:
    """State a pose as aviation does: north, east and down, with the heading from north."""
    (east, north, up), (roll, pitch, yaw) = pose.translation, pose.rotation.as_euler("xyz")
    return turn("xyz", [roll, -pitch, math.pi / 2 - yaw], [north, east, -up])


def check_flight(log) -> None:
    [(_, poses)] = log.collect_odometry()
    np.testing.assert_allclose(poses.as_matrix(), [fly(t).as_matrix() for t in TIMES], atol=1e-9)


@pytest.mark.parametrize(
    ("odom", "body", "is_on_tf"),
    [
        ("odom_ned", "base_link_frd", False),
        ("NED", "base_link", False),
        ("odom", "uav/base_link_frd", False),
        ("uav/odom_ned", "uav/base_link_frd", True),
    ],
)
def test_marked_odometry_and_its_sensors_are_turned_up(odom: str, body: str, is_on_tf) -> None:
    messages = [
        make_transforms("/tf", t, odom, {body: turn_down(fly(t))})
        if is_on_tf
        else make_odometry(t, turn_down(fly(t)), odom, body)
        for t in TIMES
    ]
    right_and_below = RigidTransform.from_translation([0.1, 0.2, 0.3])
    fix = {"header": make_header(2, "map_ned"), "point": name_axes([1, 2, 3])}
    messages += [
        make_transforms("/tf_static", 0, body, {"pod": right_and_below}),
        make_transforms("/uav/tags", -0.1, "pod", {"pad": PAD}),
        make_range("/uav/ranges/mast", 1, 5, "pod"),
        make_range("/uav/height", 1, 2, "pod"),
        Message("/uav/position", "geometry_msgs/msg/PointStamped", 2, fix),
    ]
    check_flight(log := read(write_bag(RUN, messages), ranges=["/uav/ranges/{}"]))
    assert log.antennas == {"uav": (0.1, -0.2, -0.3)}
    for sort, true in {
        "sighting": [3.1, -4.2, -0.3],
        "height": [2.3],
        "position": [2, 1, -3],
    }.items():
        np.testing.assert_allclose(list_numbers(log, sort), [true])
    assert f"odometry in the frame '{odom}' has z down" in " ".join(log.notes)


@pytest.mark.parametrize(
    ("odom", "body"), [("odom_ned", "base_link"), ("odom", "base_link_frd"), ("aligned", "body")]
)
def test_a_frame_with_z_up_stays_beside_one_with_z_down(odom: str, body: str) -> None:
    flip = turn("x", math.pi)
    poses = [turn_down(fly(t)) * flip if odom == "odom_ned" else fly(t) for t in TIMES]
    poses = [pose * flip if "frd" in body else pose for pose in poses]
    messages = [make_odometry(t, pose, odom, body) for t, pose in enumerate(poses)]
    check_flight(read(write_bag(RUN, messages)))


def test_the_name_of_a_frame_alone_does_not_turn_odometry_that_has_z_up() -> None:
    messages = [make_odometry(t, fly(t), "odom_ned", "base_link") for t in TIMES]
    check_flight(log := read(write_bag(RUN, messages)))
    assert "that conversion is undone" in log.notes[-1]


@pytest.mark.parametrize("odom", ["odom", "odom_ned"])
@pytest.mark.parametrize("body", ["base_link", "base_link_frd"])
@pytest.mark.parametrize("axes", ["enu", "ned"])
def test_stated_axes_hold_whatever_the_frames_are_called(odom: str, body: str, axes: str) -> None:
    poses = [turn_down(fly(t)) if axes == "ned" else fly(t) for t in TIMES]
    messages = [make_odometry(t, pose, odom, body) for t, pose in enumerate(poses)]
    check_flight(read(write_bag(RUN, messages), axes=axes))


def test_the_odometry_of_px4_is_turned_up() -> None:
    def make_state(t: float, position, q) -> Message:
        fields = {"pose_frame": 1, "position": position, "q": q}
        return Message("/uav/fmu/out", "px4_msgs/msg/VehicleOdometry", t, fields)

    poses = [turn_down(fly(t)) for t in TIMES]
    messages = [
        make_state(t, pose.translation, pose.rotation.as_quat(scalar_first=True))
        for t, pose in enumerate(poses)
    ]
    messages += [make_state(0.5, [0] * 3, [math.nan, 0, 0, 0]), make_range("/uav/height", 1, 2)]
    drop_definitions(write_bag(RUN, messages))
    Path("VehicleOdometry.msg").write_text(PX4_ODOMETRY)
    check_flight(read(RUN, odometry=["/{}/fmu/out"], msg=["."]))


# Heights


BOUNDS = {"min_range": 0.25, "max_range": 40}

#: A rangefinder under the nose, whose x looks down and a little ahead.
LIDAR = turn("y", 1.4, [0.3, 0, -0.1])


def read_heights(sense, frame: str = "", flight=fly, **bounds) -> np.ndarray:
    messages = [make_odometry(t, PAD * flight(t)) for t in TIMES]
    messages += [make_range("/uav/height", t, sense(flight(t)), frame, **bounds) for t in TIMES]
    messages.append(make_transforms("/tf_static", 0, "base_link", {"lidar": LIDAR}))
    return list_numbers(read(write_bag(RUN, messages)), "height").ravel()


def cast_ray(sensor: RigidTransform, beam=(0, 0, -1)) -> float:
    return -sensor.translation[2] / sensor.rotation.apply(beam)[2]


SENSORS = {
    "a rangefinder": (cast_ray, ""),
    "a rangefinder in TF": (lambda pose: cast_ray(pose * LIDAR, [1, 0, 0]), "lidar"),
    "a barometer": (lambda pose: pose.translation[2], ""),
}


@pytest.mark.parametrize("bounds", [BOUNDS, {}])
@pytest.mark.parametrize("sensor", SENSORS)
def test_heights_are_vertical_whether_or_not_their_sensor_leans(sensor: str, bounds: dict) -> None:
    true = [fly(t).translation[2] for t in TIMES]
    np.testing.assert_allclose(read_heights(*SENSORS[sensor], **bounds), true, atol=1e-5)


@pytest.mark.parametrize(("sensor", "bounds"), [("a rangefinder", BOUNDS), ("a barometer", {})])
def test_the_bounds_decide_if_the_tilt_never_changes(sensor: str, bounds: dict) -> None:
    sense, noise = SENSORS[sensor][0], np.random.default_rng(1)
    heights = read_heights(
        lambda pose: sense(pose) + noise.normal(0, 0.1),
        flight=lambda t: turn("y", 0.5, [t, 0, 4]),
        **bounds,
    )
    assert heights.mean() == pytest.approx(4, abs=0.1)


def test_a_beam_that_leans_too_far_gives_no_height() -> None:
    heights = read_heights(cast_ray, flight=lambda t: turn("x", t / 28, [t, 0, 4]), **BOUNDS)
    assert heights == pytest.approx([4] * sum(t / 28 < math.pi / 4 for t in TIMES))


def test_a_reading_at_its_bound_is_no_measurement() -> None:
    readings = [0.25, 0.5, 39, 40, 41]
    given = iter(readings * 6)
    heights = read_heights(lambda pose: next(given), flight=lambda t: IDENTITY, **BOUNDS)
    assert heights.tolist() == [0.5, 39] * 6
    rangings = RangeRules().read("/uwb", build(ranges=readings, **BOUNDS))
    assert [ranging.metres for ranging in rangings] == [0.5, 39]
