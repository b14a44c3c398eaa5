"""Bags as robots leave them: cut, split, copied together, and written by other releases."""

import contextlib
import gzip
import math
import shutil
import sqlite3
import struct
import zlib
from pathlib import Path

import numpy as np
import pytest
from rosbags import rosbag1
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.bags.recordings import (
    START,
    Message,
    build_message,
    load_types,
    make_pose,
    make_transforms,
    write_bag,
)
from extras.robots.tests.poses.bags.test_bags import FLIGHT, FORMS, check_flight, find_storage, read
from tmesh import InvalidInput, Point, fuse

CUT = "the bag is cut short or damaged"

#: Random numbers do not compress, so a cut through the bytes is a cut through the messages.
WALK = np.random.default_rng(0).uniform(1, 9, (3000, 3))


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write_file(path: str, messages, form: str = "mcap") -> Path:
    """Write a recording's single file to `path`."""
    bag = write_bag(Path("scratch.bag"), messages, form)
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    find_storage(bag).rename(path)
    shutil.rmtree(bag, ignore_errors=True)
    return Path(path)


def walk(first: int = 0, end: int = len(WALK)) -> list[Message]:
    return [make_pose("/a", t, WALK[t]) for t in range(first, end)]


def count_walked(path) -> tuple[int, str]:
    """Check that a bag gives the start of `WALK`. Return its length, and the notes."""
    questions = read(path)
    assert [q.evidence for q in questions] == [[Point(p)] for p in WALK[: len(questions)]]
    return len(questions), "\n".join(questions[0].notes)


def pack_mcap(messages, *, encoding="cdr", checksums=False, closed=True) -> bytes:
    """Write poses by the specification of MCAP, with a chunk for each and without any index."""

    def pack_record(code: int, body: bytes) -> bytes:
        return struct.pack("<BQ", code, len(body)) + body

    def pack_texts(*texts: str) -> bytes:
        return b"".join(struct.pack("<I", len(text)) + text.encode() for text in texts)

    types, name, magic = load_types(encoding == "ros1"), messages[0].type, b"\x89MCAP0\r\n"
    encode = types.serialize_ros1 if encoding == "ros1" else types.serialize_cdr
    data = magic + pack_record(1, pack_texts("", "")) + pack_record(0x80, b"a vendor's record")
    data += pack_record(3, b"\1\0" + pack_texts(name.replace("/msg", ""), "unknown", ""))
    data += pack_record(4, b"\1\0\1\0" + pack_texts("/a", encoding, ""))
    data += pack_record(4, b"\2\0\0\0" + pack_texts("/other", "json", ""))
    data += pack_record(5, struct.pack("<HIQQ", 2, 0, (START + 10) * 10**9, 0) + b"{}")
    for message in messages:
        time = (START + round(message.seconds)) * 10**9
        body = bytes(encode(build_message(types, name, message.fields), name))
        inner = pack_record(5, struct.pack("<HIQQ", 1, 0, time, time) + body)
        head = struct.pack("<QQQI", time, time, len(inner), checksums * zlib.crc32(inner))
        data += pack_record(6, head + pack_texts("") + struct.pack("<Q", len(inner)) + inner)
    return data + closed * (pack_record(15, bytes(4)) + pack_record(2, bytes(20)) + magic)


@pytest.mark.slow_cases(form=["sqlite3 file", "sqlite3 message", "mcap file", "mcap message"])
@pytest.mark.parametrize("form", [*FORMS[1:], "ros1 gzip"])
def test_a_cut_bag_gives_its_intact_part_with_a_note(form: str) -> None:
    file = write_file("cut", walk(), form.removesuffix(" gzip"))
    data = gzip.compress(file.read_bytes(), 1) if "gzip" in form else file.read_bytes()
    size = len(data) * 7 // 10
    file.write_bytes(data[:size])
    if "bz2" in form:  # its blocks have 900 kB
        with pytest.raises(InvalidInput, match=f"^cut: {CUT}; intact messages: 0; copy or record"):
            read(file)
        return
    count, notes = count_walked(file)
    assert len(WALK) // 4 < count
    assert f"cut: {CUT}; intact messages: {count:,}" in notes


@pytest.mark.parametrize("form", ["ros1", "sqlite3", "mcap"])
def test_zeros_that_a_power_loss_leaves_give_no_false_numbers(form: str) -> None:
    file = write_file("cut", walk(0, 200), form)
    data = file.read_bytes()
    size = data.index(WALK[150].tobytes()) + 8  # only x has reached the disk
    file.write_bytes(data[:size] + bytes(len(data) - size + 8192))
    count, notes = count_walked(file)
    assert count == 150 or (form == "sqlite3" and 100 < count < 150)  # which loses a page
    assert CUT in notes


def test_a_database_that_lacks_the_pages_above_its_first_rows_still_gives_those() -> None:
    def encode(message, name: str) -> bytes:
        return bytes(load_types(False).serialize_cdr(message, name)) + b"\1" * 1500

    file = find_storage(write_bag(Path("cut"), walk(0, 1500), encode=encode))
    data = file.read_bytes()[: 100 * 4096]
    file.write_bytes(data)
    assert count_walked(file)[0] == sum(point.tobytes() in data for point in WALK) > 150


@pytest.mark.parametrize("form", ["ros1", "ros1 lz4"])
def test_the_open_chunk_of_a_killed_ros1_recorder_is_read(form: str) -> None:
    file = write_file("run/a.bag.active", walk(0, 50), form)
    with rosbag1.Reader(file) as reader:
        [chunk] = reader.chunks.values()
    data = bytearray(file.read_bytes()[: chunk.datapos + chunk.datasize])
    index, size = data.index(b"index_pos=") + 10, data.index(b"size=") + 5
    data[index : index + 8], data[size : size + 4] = bytes(8), bytes(4)
    data[chunk.datapos - 4 : chunk.datapos] = bytes(4)
    file.write_bytes(data)
    count, notes = count_walked("run")
    assert count == 50
    assert CUT in notes


@pytest.mark.parametrize("encoding", ["cdr", "ros1"])
def test_mcap_needs_no_index_footer_or_definition(encoding: str) -> None:
    write_file("run/run_0.mcap", walk(0, 10))
    for closed in (True, False):
        data = pack_mcap(walk(10, 20), encoding=encoding, closed=closed)
        Path("run/run_1.mcap").write_bytes(data)
        count, notes = count_walked("run")
        assert (count, CUT in notes) == (20, not closed)
    for rest in (b"", b"\x89MC", bytes(4096)):
        Path("run/run_1.mcap").write_bytes(rest)
        count, notes = count_walked("run")
        assert count == 10
        assert "run/run_1.mcap: the bag is cut short before its first message" in notes
        with pytest.raises(InvalidInput, match="before its first message; copy or record it again"):
            read("run/run_1.mcap")


def test_a_chunk_that_fails_its_checksum_is_left_out_alone() -> None:
    data = pack_mcap(walk(0, 3), checksums=True)
    Path("a.mcap").write_bytes(data.replace(WALK[1].tobytes(), WALK[9].tobytes()))
    questions = read("a.mcap")
    assert [q.evidence for q in questions] == [[Point(WALK[0])], [Point(WALK[2])]]
    assert CUT in questions[0].notes[0]


@pytest.mark.parametrize("little_endian", [True, False])
def test_padding_and_byte_order_change_no_message(little_endian: bool) -> None:
    def encode(message, name: str) -> bytes:
        data = load_types(False).serialize_cdr(message, name, little_endian=little_endian)
        return bytes(data) + bytes(12)

    check_flight(write_bag(Path("flight"), FLIGHT, encode=encode))


def test_bad_definitions_and_old_names_of_types_refuse_no_database() -> None:
    file = write_file("flight.db3", FLIGHT, "sqlite3")
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.execute("UPDATE topics SET type = replace(type, '/msg', '')")
        database.execute("UPDATE topics SET offered_qos_profiles = '{{'")
        database.execute("UPDATE message_definitions SET encoding = 'unknown'")
        database.execute("UPDATE message_definitions SET encoded_message_definition = x'ff00'")
        check_flight(file)
        database.execute("DROP TABLE message_definitions")
        database.execute("UPDATE messages SET data = x'0001' WHERE id = 7")
    check_flight(file)
    assert read(file)[0].notes[-1].startswith("unreadable messages: 1; the first is on /uav")


def test_a_folder_names_all_that_is_not_read() -> None:
    bag = write_bag(Path("run"), walk(0, 5), "mcap")
    write_file("run/old/run.mcap", walk(0, 5))
    Path("run/uav2.csv").write_text("time,x,y\n0,1,2\n")
    Path("run/._run.mcap").write_bytes(b"of macOS")
    Path("run/run.mcap.gz").write_bytes(gzip.compress(Path("run/run.mcap").read_bytes()))
    assert "run: not read: 'old', 'run.mcap.gz', 'uav2.csv'" in count_walked(bag)[1]
    Path("run/run.mcap.gz").unlink()
    Path("run/run.mcap").rename("run/RUN_1.MCAP")
    assert "metadata.yaml names files that are missing: 'run.mcap'" in count_walked(bag)[1]


@pytest.mark.parametrize(
    ("pattern", "name"),
    [
        ("all/uav{n}/bag_{part}.mcap", "all/uav{n}"),
        ("all/uav{n}/day/{part}.mcap", "all/uav{n}/day"),
        ("all/uav_{n}_{part}.mcap", "all/uav_{n}_0.mcap"),
        ("all/uav{n}_2024-01-01-10-00-0{part}_{part}.bag", "all/uav{n}_2024-01-01-10-00-00_0.bag"),
    ],
)
def test_each_robots_split_bag_is_one_agent_in_any_folder(pattern: str, name: str) -> None:
    for n, part in np.ndindex(2, 2):
        messages = [make_pose("/pose", t, [n, t, 0]) for t in range(5 * part, 5 * part + 5)]
        write_file(pattern.format(n=n, part=part), messages, "ros1" if ".bag" in name else "mcap")
    questions = read("all")
    assert questions[0].names == [f"{name.format(n=n)}:/pose" for n in range(2)]
    assert [q.evidence for q in questions] == [
        [Point([n, t, 0]) for n in (0, 1)] for t in range(10)
    ]


def test_bags_that_overlap_briefly_are_two_robots_and_others_get_a_note() -> None:
    first = write_file("all/uav_1.mcap", walk(0, 20))
    write_file("all/uav_2.mcap", walk(16, 36))
    assert read("all")[0].names == ["all/uav_1.mcap:/a", "all/uav_2.mcap:/a"]
    assert "so they are one recording" in count_walked([first, write_file("b", walk(20, 22))])[1]


def test_topics_of_the_same_kind_that_are_left_out_are_named() -> None:
    other = Message("/uav3/odom", "nav_msgs/msg/Odometry", 0, {})
    notes = read(write_bag(Path("flight"), [*FLIGHT, other]))[0].notes
    assert "topics of that kind that are not read: /uav3/odom" in notes
    assert len(read("flight", "/uav*")[0].names) == 3


def make_fix(topic: str, altitude: float, status: int = 0, seconds: int = 0) -> Message:
    fields = {"latitude": 47, "longitude": 8, "altitude": altitude, "status": {"status": status}}
    return Message(topic, "sensor_msgs/msg/NavSatFix", seconds, fields)


def test_a_receiver_without_altitudes_silences_nobody() -> None:
    fixes = [make_fix("/a", 400), make_fix("/b", math.nan), make_fix("/c", math.nan, status=-1)]
    bag = write_bag(Path("gps"), [*fixes, make_fix("/a", math.nan, seconds=1)])
    question = read(bag)[0]
    assert question.evidence == [Point([47, 8]), Point([47, 8]), None]
    assert any("altitudes are left out, as there are none on '/b'" in n for n in question.notes)
    assert [q.evidence for q in read(bag, "/a", "/c")] == [[Point([47, 8, 400]), None], [None] * 2]


RNG = np.random.default_rng(7)
BODIES, TAGS, MOUNTS = (
    RigidTransform.from_components(RNG.uniform(-5, 5, (4, 3)), Rotation.random(4, rng=RNG))
    for _ in range(3)
)


def sight_tags(topic: str, seconds: int, frame: str, pose: RigidTransform) -> Message:
    return make_transforms(topic, seconds, frame, {f"t{k}": pose.inv() * TAGS[k] for k in range(4)})


def check_bodies(path, names: list[str]) -> str:
    """Check that each instant's map has the four `BODIES`. Return the notes."""
    questions = read(path)
    for question in questions:
        assert question.names == names
        poses = fuse(question.evidence).value.poses
        for n in range(4):
            found, true = poses[0].inv() * poses[n], BODIES[0].inv() * BODIES[n]
            np.testing.assert_allclose(found.as_matrix(), true.as_matrix(), atol=0.03)
    return "\n".join(questions[0].notes)


def test_the_old_type_of_transforms_is_read() -> None:
    messages = [sight_tags("tf", 0, f"/r{n}", BODIES[n]) for n in range(4)]
    old = [message._replace(type="tf/msg/tfMessage") for message in messages]
    check_bodies(write_bag(Path("old.bag"), old, "ros1"), ["r0", "r1", "r2", "r3"])


def test_robots_with_equal_frames_are_told_apart_by_namespace_or_bag() -> None:
    def record(namespace: str, n: int) -> list[Message]:
        mount = make_transforms(f"{namespace}/tf_static", 0, "base", {"eye": MOUNTS[n]})
        return [mount, sight_tags(f"{namespace}/eye/tags", 0, "eye", BODIES[n] * MOUNTS[n])]

    bag = write_bag(Path("all"), [message for n in range(4) for message in record(f"/r{n}", n)])
    notes = check_bodies(bag, [f"r{n}/base" for n in range(4)])
    assert "several robots have the frames 'base', 'eye'" in notes
    own = [write_bag(Path(f"r{n}"), record("", n)) for n in range(4)]
    check_bodies(own, [f"r{n}:base" for n in range(4)])


def test_robots_that_all_recorded_one_tree_stay_single() -> None:
    messages = [sight_tags("/tf", t, f"r{n}", BODIES[n]) for n in range(4) for t in range(2)]
    bags = [write_bag(Path(f"bag{n}"), messages[n:]) for n in range(2)]
    check_bodies(bags, ["r0", "r1", "r2", "r3"])


def test_bags_may_each_have_the_static_transforms_of_all_robots() -> None:
    mounts = [make_transforms("/tf_static", 0, f"r{n}", {f"eye{n}": MOUNTS[n]}) for n in range(4)]
    views = [sight_tags("/tf", 0, f"eye{n}", BODIES[n] * MOUNTS[n]) for n in range(4)]
    bags = [write_bag(Path(f"bag{n}"), [*mounts, views[n]]) for n in range(4)]
    check_bodies(bags, ["r0", "r1", "r2", "r3"])


def test_topics_that_share_a_parent_frame_are_named() -> None:
    messages = [sight_tags(f"/tags/r{n}", 0, "eye", BODIES[n]) for n in range(2)]
    notes = read(write_bag(Path("bag"), messages))[0].notes
    assert "parent frames with several topics or publishers are one agent each: 'eye'" in notes


def test_static_transforms_hold_at_all_times_and_join_a_robots_frames() -> None:
    far = RigidTransform.from_translation([4e5, 5e6, 0])
    messages = [sight_tags("/tf_static", -900, "r3", BODIES[3])]  # a surveyed mast
    for n in range(3):
        messages.append(make_transforms("/tf_static", -900, f"r{n}", {f"arm{n}": MOUNTS[3]}))
        parts = {f"eye{n}": MOUNTS[n], f"wheel{n}": MOUNTS[0]}
        messages.append(make_transforms("/tf_static", -900, f"arm{n}", parts))
        eye = BODIES[n] * MOUNTS[3] * MOUNTS[n]
        messages += [sight_tags("/tf", t, f"eye{n}", eye) for t in range(3)]
    peer = (BODIES[0] * MOUNTS[3] * MOUNTS[0]).inv() * BODIES[1] * MOUNTS[3] * MOUNTS[1]
    messages.append(make_transforms("/tf", 1, "eye0", {"eye1": peer, "utm": far}))
    bag = write_bag(Path("bag"), [m._replace(seconds=max(m.seconds, 0)) for m in messages])
    notes = check_bodies(bag, ["r0", "r1", "r2", "r3"])
    assert "nobody sights are left out: 'wheel0', 'wheel1', 'wheel2'" in notes
    assert f"the first is eye0 → utm at {START + 1} s: the child is over 50,000 metres" in notes
    assert "the recorder's" not in notes
    questions = read(bag)
    assert len(questions) == 3
    seen, true = questions[1].evidence[0].seen[1], BODIES[0].inv() * BODIES[1]
    np.testing.assert_allclose(seen.as_matrix(), true.as_matrix(), atol=1e-9)
    assert "topics of that kind that are not read: /tf_static" in read(bag, "/tf")[0].notes
