"""A swarm's bags give the odometry, ranges and sightings that were recorded, under any layout."""

import contextlib
import functools
import gzip
import itertools
import json
import math
import re
import shlex
import sqlite3
from pathlib import Path

import numpy as np
import pytest
from rosbags.rosbag2 import Reader
from rosbags.typesys import Stores, get_typestore
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.cli.test_fuse_logs import fuse
from extras.robots.tests.poses.bags.recordings import (
    CUSTOM,
    START,
    Message,
    make_header,
    make_transforms,
    name_axes,
    write_bag,
)
from extras.robots.tests.poses.bags.test_bags import find_storage
from tests.public_data import find_data
from tmesh import InvalidInput
from tmesh.formats import ReadOptions, read_trails

ROBOTS, TIMES = range(3), range(30)
NAMES = ["uav0", "uav1", "uav2"]
PAIRS = [*itertools.combinations(ROBOTS, 2)]
MOUNT = RigidTransform.from_components([0.2, 0, 0.1], Rotation.from_euler("xz", [-1.5, 0.4]))
PAD = RigidTransform.from_translation([3, 4, 0])


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@functools.cache
def locate(n: int, t: float) -> RigidTransform:
    """Return the true pose of a robot."""
    turn = (0.2 + 0.1 * n) * t
    point = [7 * (n == 1) + 2 * math.sin(turn), 8 * (n == 2) + 2 * math.sin(0.7 * turn + n), 0]
    return RigidTransform.from_components(point, Rotation.from_euler("z", n + 0.3 * turn))


@functools.cache
def drive(n: int, t: float) -> RigidTransform:
    return locate(n, 0).inv() * locate(n, t)


def measure(a: int, b: int, t: float) -> float:
    return math.dist(locate(a, t).translation, locate(b, t).translation)


def make_odometry(topic: str, n: int, frames: str = "") -> list[Message]:
    messages = []
    for t in TIMES:
        point, turn = drive(n, t).translation, drive(n, t).rotation.as_quat()
        pose = {"pose": {"position": name_axes(point), "orientation": name_axes(turn)}}
        fields = {"header": make_header(t, f"{frames}odom"), "child_frame_id": f"{frames}base_link"}
        messages.append(Message(topic, "nav_msgs/msg/Odometry", t + 0.02, fields | {"pose": pose}))
    return messages


def make_tree(topic: str, n: int, frames: str = "") -> list[Message]:
    """Make odometry on TF, which reaches the body through a footprint."""
    lift = RigidTransform.from_translation([0.1, 0, 0])
    foot, body = f"{frames}base_footprint", f"{frames}base_link"
    moves = (
        make_transforms(topic, t, f"{frames}odom", {foot: drive(n, t) * lift.inv()}) for t in TIMES
    )
    return [make_transforms(f"{topic}_static", 0, foot, {body: lift}), *moves]


def make_range(topic: str, t: float, metres: float, frame: str = "", **bounds) -> Message:
    fields = {"header": make_header(t, frame), "range": metres, **bounds}
    return Message(topic, "sensor_msgs/msg/Range", t + 0.05, fields)


def make_ranges(topic: str, frame: str = "", pairs=PAIRS) -> list[Message]:
    return [
        make_range(topic.format(a=a, b=b), t, measure(a, b, t), frame.format(b=b))
        for a, b in pairs
        for t in TIMES
    ]


def make_nodes() -> list[Message]:
    """Make a radio's own messages. Radio 10 + n rides on robot n, and 0 is a fixed one."""
    messages = []
    for a, t in itertools.product(ROBOTS[:2], TIMES):
        nodes = [{"id": 10 + b, "mm": round(1000 * measure(a, b, t))} for b in ROBOTS[a + 1 :]]
        fields = {"header": make_header(t), "id": 10 + a, "nodes": [*nodes, {"id": 0, "mm": 0}]}
        messages.append(Message("/uwb", "uwb_msgs/msg/Nodes", t, fields))
    return messages


def join(make, *templates: str) -> list[Message]:
    topic, *frames = templates
    return [m for n in ROBOTS for m in make(topic.format(n), n, *(f.format(n) for f in frames))]


ODOMETRY = join(make_odometry, "/uav{}/odom")
RADIOS = {f"1{n}": f"uav{n}" for n in ROBOTS}
FIELDS = {"peer": "nodes.id", "range": "nodes.mm", "radio": "id", "unit": "mm"}
NODES = {"ranges": ["/uwb"], "range_fields": FIELDS, "radios": RADIOS}


def read(path, *topics: str, **options):
    return read_trails(path, ReadOptions(**options), topics)


def check_log(log, names=NAMES) -> str:
    """Check that a log has all odometry and ranges, and no others. Return its notes."""
    assert log.names == names
    for n, (times, poses) in enumerate(log.collect_odometry()):
        assert times.tolist() == [START + t for t in TIMES]
        true = [drive(n, t).as_matrix() for t in TIMES]
        np.testing.assert_allclose(poses.as_matrix(), true, atol=1e-9)
    ranges = {(e.time, e.robot, e.target): e.numbers[0] for e in log.entries if e.sort == "range"}
    true = {(START + t, names[a], names[b]): measure(a, b, t) for a, b in PAIRS for t in TIMES}
    assert ranges == pytest.approx(true, abs=6e-4)
    return "\n".join(log.notes)


LAYOUTS = {
    "the peer in the frame": (ODOMETRY + make_ranges("/uav{a}/uwb", "uav{b}/antenna"), {}),
    "the peer in the topic": (
        ODOMETRY + make_ranges("/uav{a}/range/uav{b}"),
        {"ranges": ["/{}/range/{}"]},
    ),
    "the peer before the owner": (
        ODOMETRY + make_ranges("/uav{b}/seen_by/uav{a}"),
        {"ranges": ["/{}/seen_by/uav0", "/{}/seen_by/uav1"]},
    ),
    "radios": (
        ODOMETRY + make_ranges("/uwb/n1{a}/n1{b}"),
        {"ranges": ["/uwb/n{}/n{}"], "radios": RADIOS},
    ),
    "a radio in the frame": (ODOMETRY + make_ranges("/uav{a}/uwb", "1{b}"), {"radios": RADIOS}),
    "a custom message": (ODOMETRY + make_nodes(), NODES),
    "one tree": (join(make_tree, "/tf", "uav{}/") + make_ranges("/uav{a}/uwb", "uav{b}"), {}),
    "a tree for each": (join(make_tree, "/uav{}/tf") + make_ranges("/uav{a}/uwb", "uav{b}"), {}),
    "other frames": (
        join(make_tree, "/tf", "uav{}.") + make_ranges("/uwb/uav{a}/uav{b}"),
        {"agent_frame": "{}.odom", "body_frame": "{}.base_link", "ranges": ["/uwb/{}/{}"]},
    ),
}


@pytest.mark.slow_cases(form=["ros1"])
@pytest.mark.parametrize("form", ["ros1", "mcap"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_layout_gives_the_recorded_trails(layout: str, form: str) -> None:
    messages, options = LAYOUTS[layout]
    check_log(read(write_bag(Path("run.bag"), messages, form), **options))


def test_the_frames_and_numbers_of_the_live_bridge_need_no_option() -> None:
    messages = join(make_tree, "/tf", "robot{}/") + make_ranges("/robot{a}/uwb", "{b}")
    check_log(read(write_bag(Path("run"), messages)), ["robot0", "robot1", "robot2"])
    options = {"agent_frame": "robot{}/odom", "body_frame": "robot{}/base_link"}
    check_log(read("run", **options), ["0", "1", "2"])


def test_the_topics_of_the_live_bridge_need_no_option() -> None:
    own = "/robot1/tmesh/where"
    messages = join(make_tree, "/tf", "robot{}/") + make_ranges(
        "/robot{a}/tmesh/where/ranges/robot{b}"
    )
    messages += [make_range(f"{own}/height", t, metres) for t, metres in enumerate([1.5, math.inf])]
    fields = {"header": make_header(2), "point": name_axes([4, 5, 6])}
    messages.append(Message(f"{own}/position", "geometry_msgs/msg/PointStamped", 2, fields))
    messages += [make_range(f"{own}/ranges", 3, 7, "mast"), make_range("/robot2/lidar", 4, 2.5)]
    log = read(write_bag(Path("run"), messages))
    others = [e[1:5] for e in log.entries if e.sort != "odometry" and "robot" not in e.target]
    assert others == [
        ("robot1", "height", "", (1.5,)),
        ("robot1", "position", "", (4, 5, 6)),
        ("robot1", "range", "mast", (7,)),
    ]
    assert sum("robot" in entry.target for entry in log.entries) == len(PAIRS) * len(TIMES)
    heights = [e[1:5] for e in read("run", heights=["/{}/lidar"]).entries if e.sort == "height"]
    assert heights == [("robot2", "height", "", (2.5,))]


@pytest.mark.parametrize("make", [make_odometry, make_tree])
def test_robots_with_their_own_bags_are_named_after_those(make) -> None:
    for n in ROBOTS:
        ranges = make_ranges("/uwb", "uav{b}", [pair for pair in PAIRS if pair[0] == n])
        topic = "/tf" if make is make_tree else "/mavros/odom"
        write_bag(Path(f"day/uav{n}/bag"), make(topic, n) + ranges)
    check_log(read("day"))


def test_bags_that_recorded_one_network_repeat_nothing() -> None:
    messages, _ = LAYOUTS["the peer in the frame"]
    check_log(read([write_bag(Path(name), messages[cut:]) for cut, name in enumerate("ab")]))


def test_a_fixed_radio_may_have_the_number_of_a_robot() -> None:
    extra = [make_range("/uwb/n1/n10", 1, 5), make_range("/uwb/n1/n9", 1, 2)]
    bag = write_bag(Path("run"), LAYOUTS["radios"][0] + extra)
    radios = {f"1{n}": str(n) for n in ROBOTS} | {"13": "2"}
    log = read(bag, odometry=["/uav{}/odom"], ranges=["/uwb/n{}/n{}"], radios=radios)
    assert [e[1:5] for e in log.entries if "radio" in e.target] == [("0", "range", "radio 1", (5,))]
    assert any("among fixed radios: 1; the first is of radio 1" in note for note in log.notes)
    assert "--radios names radios that no range has: '13'" in log.notes


def test_invalid_messages_and_sonars_are_left_out_with_notes() -> None:
    bounds = {"min_range": 0.5, "max_range": 20}
    bad = [
        make_range("/uav0/uwb", 0.5 + k, metres, "uav1", **bounds)
        for k, metres in enumerate([0.4, 21, math.inf, -math.inf, math.nan])
    ]
    bad += [make_range("/uav0/uwb", 0.5, 1e9, "uav2"), make_range("/uav0/uwb", 1.5, 1, "uav0")]
    bad += [make_range(f"/uav{n}/sonar", 1, 2, frame) for n, frame in enumerate(["down", "uav1/z"])]
    bad.append(ODOMETRY[0]._replace(seconds=0.5, fields={"header": make_header(0.5, "odom")}))
    stranger = ODOMETRY[5].fields | {"header": make_header(1.5, "uav7/odom")}
    bad.append(ODOMETRY[0]._replace(seconds=1.5, fields=stranger))
    notes = check_log(read(write_bag(Path("run"), LAYOUTS["the peer in the frame"][0] + bad)))
    assert "failed ranges: 5" in notes
    assert "invalid measurements: 4; the first is on /uav0/odom" in notes
    assert "ranges that are not read: /uav0/sonar, /uav1/sonar" in notes


@pytest.mark.parametrize(
    ("topic", "prefix", "options"),
    [
        ("/tmesh/where/evidence", "", {}),
        ("/tf", "tmesh/where/seen/", {}),
        ("/tf", "", {"sightings": ["pad"]}),
    ],
)
def test_a_sighting_reaches_the_body_through_a_static_mount(topic, prefix, options) -> None:
    messages = join(make_odometry, "/uav{}/odom", "uav{}/") + make_ranges("/uav{a}/uwb", "uav{b}")
    messages.append(make_transforms("/tf_static", 9, "uav1/base_link", {"eye": MOUNT}))
    targets = {"pad": PAD} | ({} if options else {"uav2/base_link": locate(2, 4)})
    seen = {prefix + name: (locate(1, 4) * MOUNT).inv() * pose for name, pose in targets.items()}
    messages.append(make_transforms(topic, 4, "eye", seen))
    log = read(write_bag(Path("run"), messages), **options)
    check_log(log)
    found = {e[:4]: e.numbers for e in log.entries if e.sort == "sighting"}
    for name, pose in targets.items():
        point = found.pop((START + 4, "uav1", "sighting", name.partition("/")[0]))
        assert point == pytest.approx((locate(1, 4).inv() * pose).translation)
    assert not found
    if options:
        assert any("moving frames that are not read: 'pad'" in note for note in read("run").notes)


def test_each_robot_has_the_mount_of_its_own_bag() -> None:
    for n in ROBOTS:
        mount = RigidTransform.from_translation([n, 0, 0])
        messages = [make_transforms("/tf_static", 0, "base_link", {"eye": mount})]
        messages.append(make_transforms(f"/uav{n}/tags", 1, "eye", {"pad": PAD}))
        write_bag(Path(f"day/{n}"), messages + make_odometry(f"/uav{n}/odom", n))
    seen = {entry.robot: entry.numbers for entry in read("day").entries if entry.target}
    assert seen == {f"uav{n}": (3 + n, 4, 0) for n in ROBOTS}


def test_a_bag_without_definitions_takes_the_users_files() -> None:
    bag = write_bag(Path("run"), ODOMETRY + make_nodes())
    with contextlib.closing(sqlite3.connect(find_storage(bag), isolation_level=None)) as database:
        database.execute("DROP TABLE message_definitions")
    (folder := Path("src/uwb_msgs/msg")).mkdir(parents=True)
    (folder / "Unused.msg").write_text("}{")
    for name in ("Nodes", "Node"):
        with pytest.raises(InvalidInput, match=f"'uwb_msgs/msg/{name}' is missing; .* with --msg"):
            read(bag, msg=["src"], **NODES)
        (folder / f"{name}.msg").write_text(
            f"# A radio's µ\n{CUSTOM[name]}", "utf-8-sig", newline="\r\n"
        )
    check_log(read(bag, msg=["src"], **NODES))


def test_a_definition_may_be_idl_and_a_types_name_is_never_run() -> None:
    idl = "".join(
        f"{'=' * 80}\nIDL: uwb_msgs/msg/{name}\n"
        f"module uwb_msgs {{ module msg {{ struct {name} {{ {fields} }}; }}; }};\n"
        for name, fields in {
            "Nodes": "std_msgs::msg::Header header; uint8 id; sequence<uwb_msgs::msg::Node> nodes;",
            "Node": "uint8 id; uint32 mm;",
        }.items()
    )
    bag = write_bag(Path("run"), ODOMETRY + make_nodes())
    with contextlib.closing(sqlite3.connect(find_storage(bag), isolation_level=None)) as database:
        database.execute("UPDATE message_definitions SET encoded_message_definition = ?", [idl])
        check_log(read(bag, **NODES))
        for table, column in (("topics", "type"), ("message_definitions", "topic_type")):
            database.execute(f"UPDATE {table} SET {column} = replace({column}, 'Nodes', 'A(B)')")
    with pytest.raises(InvalidInput, match=r"definition of 'uwb_msgs/msg/A\(B\)' is not valid"):
        read(bag, **NODES)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"odometry": ["/{}/vio"]}, "no topic fits --odometry .*; choose among /uav0/odom, "),
        ({"ranges": ["/tof"]}, "no topic fits --ranges '/tof'; choose among /uwb$"),
        (
            {"range_fields": FIELDS},
            "--range-fields needs the topics in --ranges; choose among /uwb",
        ),
        ({"ranges": ["/uwb"]}, "no field 'range', but .* nodes.id, nodes.mm; .* --range-fields"),
        (NODES | {"radios": {"10": "uav7"}}, "'uav7', which is no robot; choose among 'uav0'"),
        (
            NODES | {"range_fields": {"peer": "nodes.id", "range": "nodes.mm"}},
            "nothing in /uwb names the robot .* --range-fields a radio",
        ),
        ({"agent_frame": "{}/odom"}, "no robot has odometry; "),
        ({"ignore": ["x"]}, "--ignore is for tables"),
    ],
)
def test_a_wrong_option_is_refused_with_the_choices(options: dict, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        read(write_bag(Path("run"), ODOMETRY + make_nodes()), **options)


def test_radios_that_are_on_no_robot_get_the_advice_to_name_them() -> None:
    bag = write_bag(Path("run"), ODOMETRY + make_ranges("/uav{a}/uwb/n_1{b}"))
    assert "radios '11', '12'; if they ride on robots, give --radios" in " ".join(
        read_trails(bag, ReadOptions(ranges=["/uav0/uwb/n_{}", "/uav1/uwb/n_{}"])).notes
    )


def test_a_clock_that_is_ahead_by_less_than_a_second_gets_a_note() -> None:
    ahead = [m._replace(seconds=m.seconds - 0.8 * ("uav2" in m.topic)) for m in ODOMETRY]
    notes = read_trails(write_bag(Path("run"), ahead + make_ranges("/uav{a}/uwb", "uav{b}"))).notes
    assert any("the robots' clocks differ" in note for note in notes)


def test_the_advice_for_several_topics_of_odometry_works() -> None:
    messages = join(make_odometry, "/swarm/uav{}/odom") + make_ranges("/uav{a}/uwb", "uav{b}")
    bag = write_bag(Path("run"), messages + make_odometry("/swarm/uav0/camera/odom", 1))
    with pytest.raises(InvalidInput, match="several topics of odometry") as error:
        read(bag)
    check_log(read(bag, odometry=re.findall(r"--odometry '(.*)'", str(error.value))))


def test_the_command_places_a_bags_robots_and_spares_its_files(capsys) -> None:
    write_bag(Path("run"), ODOMETRY + make_nodes())
    options = "--ranges /uwb --range-fields peer=nodes.id,range=nodes.mm,radio=id,unit=mm"
    options += " --radios 10=uav0,11=uav1,12=uav2"
    assert fuse(f"run {options} --frame uav0 --json out.json") == 0
    places = json.loads(Path("out.json").read_text())["results"][0]["value"]["agents"]
    for n, name in enumerate(NAMES):
        true = locate(0, 0).inv() * locate(n, TIMES[-1])
        assert places[name][:3] == pytest.approx(true.translation, abs=0.05)
    Path("log.csv").write_text("time,x,y,yaw\n0,0,0,0\n")
    for arguments, message in {
        f"run {options} --output run/run.db3": "would replace the input",
        f"run {options} --kind map": "--ranges is for trails",
        f"log.csv {options}": "this is no bag; leave out --ranges",
    }.items():
        assert fuse(arguments) != 0
        assert message in capsys.readouterr().err


def read_captured(bag: Path) -> dict[str, np.ndarray]:
    """Return the time, x and y of the topics of poses and odometry in Turku's bag, by `rosbags`."""
    plain = Path("turku.db3")
    plain.write_bytes(gzip.decompress(next(bag.glob("*.db3.gz")).read_bytes()))
    types, rows = get_typestore(Stores.ROS2_GALACTIC), {}
    with Reader(plain) as reader:
        chosen = [each for each in reader.connections if each.topic.endswith(("/pose", "/odom"))]
        for connection, time, data in reader.messages(chosen):
            pose = types.deserialize_cdr(data, connection.msgtype).pose
            point = getattr(pose, "pose", pose).position
            rows.setdefault(connection.topic, []).append([time / 1e9, point.x, point.y])
    return {topic: np.array(each) for topic, each in rows.items()}


@pytest.mark.slow
def test_the_manuals_command_places_the_two_turtlebots_that_drive() -> None:
    bag = find_data("turku-bags/ros2-shortbag")
    manual = (
        (Path(__file__).parents[5] / "extras/robots/docs/logs.md").read_text().replace("\\\n", "")
    )
    [options] = re.findall(r"tmesh fuse shortbag (.*)", manual)
    assert fuse(" ".join([str(bag), *shlex.split(options), "--json out.json"])) == 0
    [result] = json.loads(Path("out.json").read_text())["results"]
    captured = read_captured(bag)
    truth = {f"turtle0{n}": captured[f"/vrpn_client_node/turtlebot{n}_cap/pose"] for n in "1345"}
    drivers = [name for name, way in truth.items() if math.dist(way[0, 1:], way[-1, 1:]) > 1]
    assert [*result["deviations"]] == drivers == ["turtle01", "turtle03"]
    assert np.ptp(captured["/turtle02/odom"][:, 1:], axis=0).max() < 0.01  # it has no marker
    parked = ["turtle02", "turtle04", "turtle05"]
    assert result["reasons"] == dict.fromkeys(parked, "too little motion")

    # The odometry's quaternion is frozen in this bag, so the corrected ways test the headings.
    found, true = [], []
    for name in drivers:
        times, *point = captured[f"/cali/{name}/odom"].T
        numbers = result["value"]["corrections"][name]
        turn = Rotation.from_quat(numbers[3:], scalar_first=True)
        found.append(turn.apply(np.stack([*point, 0 * times], axis=1))[:, :2] + numbers[:2])
        true.append(np.stack([np.interp(times, *truth[name][:, [0, k]].T) for k in (1, 2)], axis=1))
    found, true = ([each @ [1, 1j] for each in ways] for ways in (found, true))
    a, b = (np.concatenate(ways) for ways in (found, true))
    turn = np.exp(1j * np.angle(np.vdot(a - a.mean(), b - b.mean())))
    errors = abs((a - a.mean()) * turn + b.mean() - b)
    places = {n: complex(*result["value"]["agents"][n][:2]) for n in truth}
    ends = {
        n: abs((p - a.mean()) * turn + b.mean() - complex(*truth[n][-1, 1:]))
        for n, p in places.items()
    }
    print(f"ways: median {np.median(errors):.2f} m, most {errors.max():.2f} m")
    print(*(f"{name}: {metres:.2f} m" for name, metres in ends.items()), sep=", ")
    assert errors.max() < 0.25
    assert max(ends.values()) < 0.5
