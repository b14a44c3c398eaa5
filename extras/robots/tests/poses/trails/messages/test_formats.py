"""Reports and charts of trails keep their content as bytes and as JSON, and hold their bounds."""

import dataclasses
import json
import math
import struct

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.trails.frontend.test_trail import UNIX, list_calls, record
from tmesh import Drift, InvalidInput, Sensor, Sightings, Trail
from tmesh.consensus.streams.items import REPORT_BYTES
from tmesh.fusion import KINDS, Reason, Value, encode_evidence
from tmesh.fusion.plain import (
    describe_evidence,
    describe_result,
    describe_value,
    open_parser,
    parse_evidence,
)
from tmesh.fusion.reports import decode_report
from tmesh_robots.poses.trails.messages.checkpoint import FLOOR, FRAME, decode_checkpoint
from tmesh_robots.poses.trails.messages.encoded_map import Chart, Fix, ProtectionLevel
from tmesh_robots.poses.trails.sample import record_sample
from tmesh_robots.simulation.flights import draw_flight

COVARIANCE = np.array([[9, 1, 0, 2], [1, 4, 0, 0], [0, 0, 2, 1], [2, 0, 1, 3]]) / 64
TRIANGLE = tuple(COVARIANCE[np.triu_indices(4)].tolist())
TILT = (32767, 9000, 0, 0)

#: Agent 0's odometry frame is turned by 90°, and agent 2's by 180°. Agent 300 has only a place.
CHART = Chart(
    {
        0: ((1000, 0, 500), 2),
        2: ((0, 3000, 0), 1),
        300: ((-7, 8, 9), 1),
        "pad": ((1000, 4000, 0), 3),
    },
    {
        0: Fix(1 << 14, (2000, 0, 0), (32767, 0, 0, 0), TRIANGLE, -1500),
        2: Fix(1 << 15, (0, -1000, 250), TILT, TRIANGLE, 29_000),
    },
    {1: Reason.NO_LINK, 300: Reason.TOO_LITTLE_MOTION},
    suspects=(1,),
    contested=True,
)


def to_value(chart):
    return Value.from_answer(KINDS["trail"], chart, backed=True)


def read(evidence):
    return decode_report(encode_evidence(evidence, 0), 0, 100)[1].reading


@pytest.mark.parametrize(
    "options",
    [{}, {"flat": True}, {"antenna": [1, 2, 3], "step": 0.25, "sensor": Sensor(max_range=30.1)}],
)
@pytest.mark.parametrize("seconds", [0.1, 8, 40])
def test_the_bytes_give_back_each_field(options, seconds):
    trail = record(list_calls(seconds, 3, 0.05), **options)
    trail.add_peer(9)
    decoded = read(trail)
    for name, field in vars(trail.to_report()).items():
        assert np.array_equal(field, getattr(decoded, name)), name
        assert np.shape(field) == np.shape(getattr(decoded, name))


def test_the_bytes_follow_the_documented_layout():
    trail = Trail(Sensor(0.5, 0, 0.25, 1, None, 2, 4, 8, 0.125, 16), drift=Drift(1, 2, 0))
    for t, x, metres in [(0, 0, 1), (1, -0.002, 1.001)]:
        trail.add_odometry(t, (x, 0, 0, 0))
        trail.add_range(t, 258, metres)
    noise = struct.pack(">13f", 0.5, 0, 0.25, 1, 0, 2, 4, 8, 0.125, 16, 1, 2, 0).hex()
    numbers = "00 d00f  00 03  00 00  00 00  00 04  00 00  d00f 02"
    layout = f"81 {noise} 00 00 02 7fff000000000000 01 00 0102 c0 c0 10 {numbers}"
    assert encode_evidence(trail, 0) == bytes.fromhex(layout)


#: Fields of a report with two keyframes and one range, and the tail that states them.
TAILS = [
    ({"drift": Drift(scale=0.5)}, "01 3f000000"),
    (
        {"started": -16, "resumed": 1, "odometer": (2, 3)},
        "02 000000000010 000000000011 000000000002 000000000003",
    ),
    ({"jump": (1, -1, 2, 258)}, "04 00000001 ffffffff 00000002 0102"),
    ({"delays": np.array([[0, -3]])}, "08 01 05"),
    ({"anchors": {"b": (2, 2, 2), "a": (1, 2, 3)}}, "10 02 0161 0162 06 0202 0400 0601"),
    ({"backlog": (b"ab", b"c")}, "20 02 02 6162 01 63"),
    ({"drift": Drift(scale=1), "delays": np.array([[0, 1]])}, "09 3f800000 01 02"),
]


def encode_tail(fields):
    trail = record([*(("add_odometry", t, (t, 0, 0, 0)) for t in (0, 1)), ("add_range", 1, 1, 5)])
    return encode_evidence(dataclasses.replace(trail.to_report(), **fields), 0)


@pytest.mark.parametrize(("fields", "tail"), TAILS)
def test_the_tail_follows_the_documented_layout(fields, tail):
    encoded = encode_tail({}) + bytes.fromhex(tail)
    assert encode_tail(fields) == encoded
    assert encode_evidence(decode_report(encoded, 0, 2)[1].reading, 0) == encoded


@pytest.mark.parametrize(
    ("tail", "message"),
    [
        ("00", "tail"),
        ("40", "tail"),
        ("20 00", "number of excerpts"),
        ("20 21", "number of excerpts"),
        ("20 01 00", "a size"),
        ("20 01 02 61", "an excerpt"),
        ("01 00000000", "stated, but zero"),
        ("01 80000000", "negative"),
        ("01 7fc00000", "scale"),
        ("01 40000000", "scale"),
        ("02" + "00" * 24, "stated, but zero"),
        ("02 80" + "00" * 23, "age"),
        ("02 000000000000 0000000003e9" + "00" * 12, "last gap"),
        ("04" + "00" * 14, "stated, but zero"),
        ("04 3b9aca00" + "00" * 10, "raw newest point"),
        ("08 01 00", "stated, but zero"),
        ("08 03 e2d403", "delay"),
        ("08 02 8200", "padded"),
        ("10 00", "number of anchors"),
        ("10 21", "number of anchors"),
        ("10 02 0161 0161", "ascend"),
        ("10 01 0161 08 808080808004 00 00", "an anchor"),
    ],
)
def test_a_tail_that_is_redundant_or_out_of_bounds_is_refused(tail, message):
    with pytest.raises(InvalidInput, match=message):
        decode_report(encode_tail({}) + bytes.fromhex(tail), 0, 2)


@pytest.mark.parametrize("fields", [{"jump": (0, 0, 1, 0)}, {"anchors": {"a": (0, 0, 1)}}])
def test_a_flat_report_with_a_z_in_its_tail_is_refused(fields):
    with pytest.raises(InvalidInput, match="each z is zero"):
        encode_tail({"flat": True, **fields})


def test_a_report_of_ten_peers_takes_about_a_kilobyte():
    assert 800 < len(encode_evidence(draw_flight(11, 0).to_trail(0), 0)) < 1150


def test_a_full_trail_of_a_fast_drone_fits_a_stream():
    rng, trail = np.random.default_rng(0), Trail(antenna=[1, 1, 1])
    for t in [*np.arange(40.0), 39.7]:
        trail.add_odometry(UNIX + t, (50 * t, 50 * t, 9 * t, t))
        trail.add_height(UNIX + t, rng.uniform(0, 500))
        trail.add_position(UNIX + t, rng.normal(5e6, 100, 3))
        for name in range(16):
            trail.add_range(UNIX + t, f"{name:016}", rng.uniform(0, 500))
            trail.add_sighting(UNIX + t, f"{name:016}", rng.uniform(-300, 300, 3))
    assert len(trail.to_report().sightings) == 16 * 31
    assert len(encode_evidence(trail, 0)) <= REPORT_BYTES


def test_the_new_fields_of_a_sensor_leave_a_map_s_report_alone():
    plain, biased = (Sightings({1: [1, 2, 3]}, Sensor(bias_metres=bias)) for bias in (0, 1))
    assert encode_evidence(plain, 0) == encode_evidence(biased, 0)
    assert describe_evidence(plain) == describe_evidence(biased)


@pytest.mark.parametrize(
    ("name", "index", "number", "message"),
    [
        ("times", -1, 1 << 47, "a time must be"),
        ("times", 1, 0, "between instants"),
        ("points", np.s_[:, 0], 10**9 + 1, "a point must be"),
        ("points", (0, 1), 2 * 10**8, "offset from the newest"),
        ("antennas", (0, 0), 100_001, "the antenna"),
        ("ways", 1, -1, "a way or turn"),
        ("turns", 1, 10**9 + 1, "a way or turn"),
        ("ways", 0, 1, "the first instant"),
        ("ranges", (0, 0), -2, "a range"),
        ("ranges", (0, 0), 10**8 + 1, "a range"),
        ("ranges", (0, 0), 2**60, "out of range"),
        ("ranges", (-1, 0), 5, "must be a peer"),
        ("sightings", (0, 2), -30_001, "delay"),
        ("sightings", (0, 5), 10**8 + 1, "a sighting"),
        ("heights", (0, 1), -(10**8) - 1, "a height"),
        ("positions", (0, 1), 5 * 10**10 + 1, "a position"),
    ],
)
def test_a_number_beyond_its_bound_is_refused(name, index, number, message):
    report = record_sample()[0].to_report()
    getattr(report, name)[index] = number
    with pytest.raises(InvalidInput, match=message):
        read(report)


@pytest.mark.parametrize("noise", [math.nan, math.inf, -0.0, -1])
@pytest.mark.parametrize("field", [0, 4, 8, 12])
def test_bad_noise_is_refused(noise, field):
    encoded = bytearray(encode_evidence(record_sample()[0], 0))
    struct.pack_into(">f", encoded, 1 + 4 * field, noise)
    with pytest.raises(InvalidInput):
        decode_report(bytes(encoded), 0, 5)


def test_a_flat_report_with_a_z_is_refused():
    with pytest.raises(InvalidInput, match="each z is zero"):
        read(dataclasses.replace(record_sample()[0].to_report(), flat=True))


def test_a_chart_survives_its_bytes_and_gives_poses_and_corrections():
    value = Value.decode(to_value(CHART).encoded)
    fused = value.result
    assert (value.answer, value.reasons) == (CHART, {1: "no link", 300: "too little motion"})
    assert (fused.poses.keys(), fused.positions.keys()) == ({0, 2}, {0, 2, 300})
    assert fused.poses[0].apply([1, 0, 0]) == pytest.approx([1, 1, 0.5])
    assert fused.times == {0: -1.5, 2: 29}
    assert fused.corrections[0].apply([5, 0, 0]) == pytest.approx([1, 3, 0.5])
    odometry = RigidTransform.from_components(
        [0, -1, 0.25], Rotation.from_quat(TILT, scalar_first=True)
    )
    carried = fused.corrections[2] * odometry
    assert carried.as_matrix() == pytest.approx(fused.poses[2].as_matrix())
    assert carried.translation == pytest.approx([0, 3, 0])
    assert np.array_equal(fused.covariances[2], COVARIANCE)


def test_another_frame_moves_places_corrections_and_covariances():
    fused = CHART.to_map()
    own = fused.in_odometry_of(0)
    assert own.poses[0].translation == pytest.approx([2, 0, 0])
    assert own.landmarks["pad"] == pytest.approx([6, 0, -0.5])
    assert own.corrections[0].as_matrix() == pytest.approx(np.eye(4))
    assert own.corrections[2].apply([0, -1, 0.25]) == pytest.approx(own.positions[2])
    # Both errors add up. Agent 0's heading also swings agent 2, which lies 3 m ahead and 1 m left.
    swing = np.array([[1, 0, 0, -1], [0, 1, 0, 3], [0, 0, 1, 0], [0, 0, 0, 1]])
    turned = np.array([[4, -1, 0, 0], [-1, 9, 0, -2], [0, 0, 2, 1], [0, -2, 1, 3]]) / 64
    alone = np.diag(turned.diagonal())  # without samples, the axes count as independent
    assert own.covariances[2] == pytest.approx(alone + swing @ alone @ swing.T, abs=0.02)
    assert 0 < np.linalg.eigvalsh(own.covariances[0]).min() <= own.covariances[0].max() < 1e-6
    seen = fused.seen_from(2)
    assert seen.poses[2].as_matrix() == pytest.approx(np.eye(4))
    assert seen.in_odometry_of(0).covariances[2] == pytest.approx(own.covariances[2])
    assert seen.covariances[0] == pytest.approx(fused.relative_covariance(2, 0))
    for move in (fused.in_odometry_of, fused.seen_from):
        with pytest.raises(InvalidInput, match="agent 300 has no pose"):
            move(300)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"reasons": {0: Reason.APART}}, "both a pose and a reason"),
        ({"reasons": {3: Reason.APART, 1: Reason.APART}}, "the next agent with a reason"),
        ({"suspects": (2, 1)}, "suspects must ascend"),
        ({"places": {f"{n:04}": ((0, 0, 0), 1) for n in range(1025)}}, "number of landmarks"),
        ({"places": {0: ((-(1 << 39), 0, 0), 1)}}, "a place must lie"),
        (
            {"fixes": {0: Fix(0, (2 * 10**9, 0, 0), TILT, TRIANGLE, 29_000)}},
            "the odometry must lie",
        ),
        ({"fixes": {0: Fix(0, (0, 0, 0), TILT, (math.nan,) * 10, 0)}}, "must be finite"),
        ({"fixes": {0: Fix(0, (0, 0, 0), TILT, (-1.0,) * 10, 0)}}, "no variance negative"),
    ],
)
def test_a_bad_chart_is_refused(changes, message):
    with pytest.raises(InvalidInput, match=message):
        Value.decode(to_value(dataclasses.replace(CHART, **changes)).encoded)


@pytest.mark.parametrize("fixes", [CHART.fixes, {}])
def test_a_chart_and_its_map_have_the_same_json(fixes):
    value = to_value(dataclasses.replace(CHART, fixes=fixes, tracked=bool(fixes)))
    fields, slow = json.loads(json.dumps(describe_value(value))), describe_result(value)
    assert fields["reasons"] == {"1": "no link", "300": "too little motion"}
    assert fields["value"].keys() == slow.keys()
    assert fields["value"]["tracked"] is slow["tracked"] is bool(fixes)
    for name in ("support", "suspects", "anchored", "landmarks", "covariances", "times"):
        assert fields["value"][name] == slow[name]
    for name in ("agents", "corrections"):
        assert fields["value"][name].keys() == slow[name].keys()
        for agent, numbers in slow[name].items():
            assert fields["value"][name][agent] == pytest.approx(numbers)


def test_an_inconclusive_chart_still_has_its_reasons():
    fields = describe_value(Value.decode(to_value(Chart(reasons={0: Reason.APART})).encoded))
    assert (fields["value"], fields["reasons"]) == (None, {"0": "apart"})


SAMPLES, TRACK, PARENT = bytes(range(4 * 31)), bytes(range(16)).hex(), bytes(range(32, 64)).hex()


def write_value(first=0x12, form=3, levels="00000102 00010000 0304", checkpoint=b"", names=""):
    """Write, as poses/FORMATS.md says, a value in which agent 5 has a fix."""
    place, odometry = "0000000001 0000000002 fffffffffd", "4000 00000004 00000005 00000006"
    fix = f"{odometry} 7fff000000000000 {struct.pack('>10f', *TRIANGLE).hex()} 000000000007"
    agent = f"05 {place} 02 {form:02x} {fix} {SAMPLES.hex()} {levels}"
    size = bytes([len(checkpoint) % 128 + 128, len(checkpoint) // 128]) if checkpoint else b""
    return (
        bytes.fromhex(f"81 01 {first:02x} 00 00  01 {agent}  00 00 00 {names}") + size + checkpoint
    )


def write_checkpoint(version=1, flat=0, last_twin=0.5):
    """Write, as poses/FORMATS.md says, a checkpoint of agent 5 and the landmark "a"."""
    node = struct.pack("<4B7q6i6H", 3, 2, 1, 4, *range(-3, 4), *range(-6, 0), *range(1, 7))
    node += struct.pack("<186b", *range(-93, 93))
    edge = struct.pack("<2HBHq", 0, 1, 2, 1500, -9)
    if version:
        node += struct.pack("<5q", *range(-8, -3))
        node += bytes([1] + 30 * [0]) + struct.pack("<372e", *range(371), last_twin)
        node += struct.pack("<93e2H", *range(93), 1200, 800)
        edge += struct.pack("<31bH", *range(-15, 16), 700)
    head = f"09010000 e803 {flat + 2 * version:02x} 00 01  {('00' + TRACK) * bool(version)}"
    head += "01 01 01  05 0161"
    return bytes.fromhex(head) + 4 * node + edge


@pytest.mark.parametrize("g", range(5))
@pytest.mark.parametrize("checkpoint", [b"", write_checkpoint(0), write_checkpoint(1)], ids=len)
def test_a_value_with_levels_follows_the_documented_layout(g, checkpoint):
    level = ProtectionLevel(0.258, 65.536, 0.772)
    fix = Fix(1 << 14, (4, 5, 6), (32767, 0, 0, 0), TRIANGLE, 7, SAMPLES, level)
    chart = Chart({5: ((1, 2, -3), 2)}, {5: fix}, tracked=True, checkpoint=checkpoint, protected=g)
    encoded = write_value(2 + 4 * bool(checkpoint) + 8 * g, checkpoint=checkpoint)
    value = Value.decode(encoded)
    assert (to_value(chart).encoded, value.encoded, value.answer) == (encoded, encoded, chart)
    assert (value.result.protection, value.result.protected) == ({5: level}, g)


@pytest.mark.parametrize(("first", "parent"), [(0x40, None), (0x42, PARENT)])
def test_a_value_with_a_track_follows_the_documented_layout(first, parent):
    value = Value.decode(encoded := write_value(first, names=TRACK + (parent or "")))
    assert (value.encoded, value.result.track, value.result.parent) == (encoded, TRACK, parent)
    for fields in describe_value(value)["value"], describe_result(value):
        assert (fields["track"], fields["parent"]) == (TRACK, parent)


def test_a_value_of_an_earlier_release_has_no_track():
    result = Value.decode(write_value(first=2, form=2, levels="")).result
    assert (result.tracked, result.track, result.parent) == (True, None, None)


def test_a_fix_of_form_2_has_no_levels():
    value = Value.decode(encoded := write_value(form=2, levels=""))
    assert (value.encoded, list(value.result.poses), value.result.protection) == (encoded, [5], {})


@pytest.mark.parametrize("levels", ["00" * 10, "ff" * 10, "000003e9 fffffffe 0001"])
def test_extreme_levels_keep_their_bytes(levels):
    value = Value.decode(encoded := write_value(levels=levels))
    assert (value.encoded, list(value.result.protection)) == (encoded, [5])


@pytest.mark.parametrize(
    ("encoded", "message"),
    [
        (write_value(first=8 * 5), "the flags"),
        (write_value(first=0x80), "the flags"),
        (write_value(first=0x42, names=TRACK), "the parent"),
        (write_value(form=4), "placed"),
        (write_value(levels=""), "the protection levels"),
        (write_value(first=4, checkpoint=write_checkpoint(version=2)), "the version"),
        (write_value(first=4, checkpoint=write_checkpoint(last_twin=math.nan)), "not finite"),
        (write_value(first=4, checkpoint=write_checkpoint(last_twin=-math.inf)), "not finite"),
        (write_value(first=4, checkpoint=write_checkpoint()[:-31]), "the edges"),
        (write_value(first=4, checkpoint=write_checkpoint(0) + bytes(31)), "31 bytes"),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_bad_levels_and_bad_checkpoints_are_refused(encoded, message):
    with pytest.raises(InvalidInput, match=message):
        Value.decode(encoded)


@pytest.mark.parametrize("flat", [False, True])
@pytest.mark.parametrize("version", [0, 1])
def test_a_checkpoint_follows_the_documented_layout_and_keeps_its_version(version, flat):
    checkpoint = decode_checkpoint(encoded := write_checkpoint(version, flat))
    node, [edge] = checkpoint.nodes[-1], checkpoint.edges
    assert checkpoint.encode() == encoded
    assert (checkpoint.count, checkpoint.misfit) == (265, 1000)
    assert (checkpoint.flat, checkpoint.anchored, checkpoint.backed) == (flat, False, True)
    assert (checkpoint.keys, checkpoint.has_bank) == ([5, "a", FLOOR, FRAME], bool(version))
    assert node[["status", "reason", "suspect", "age"]].item() == (3, 2, 1, 4)
    assert [node["since"], node["time"], *node["point"], *node["odometer"]] == [*range(-3, 4)]
    assert (node["estimate"][0], node["steps"][5], node["offsets"][1, 2]) == (-6, 6, -60)
    assert [*edge["ends"], edge["age"], edge["loss"], edge["time"]] == [0, 1, 2, 1500, -9]
    if version:
        assert (checkpoint.private, checkpoint.track) == (False, TRACK)
        assert [node["started"], *node["mark"]] == [*range(-8, -3)]
        subfilters, twins = node["bank"]
        assert np.flatnonzero(node["silent"]).tolist() == [0]
        assert (subfilters[1, 2], twins[0, 0], twins[5, 30]) == (33, 186, 0.5)
        assert node["peaks"][2, 1] == 63
        assert edge["residuals"].tolist() == [*range(-15, 16)]
        assert (node["surprise"], node["doubt"], edge["excess"]) == (1200, 800, 700)


def test_an_anchored_checkpoint_ends_with_its_displacement():
    encoded = bytearray(write_checkpoint())
    encoded[7] = True
    checkpoint = decode_checkpoint(whole := bytes(encoded) + struct.pack("<124e", *range(124)))
    assert (checkpoint.displacement[3, 1], checkpoint.encode()) == (94, whole)
    for broken in bytes(encoded), whole[:-2] + struct.pack("<e", math.inf):
        with pytest.raises(InvalidInput, match="the displacement"):
            decode_checkpoint(broken)


ROWS = {
    "odometry": [[0, 0, 0, 1, 0], [1, 1, 0, 1, 1, 0, 0, 0]],
    "ranges": [[0, 1, 5], [1, "mast", 6.5]],
    "sightings": [[1, 2, 3, 0, 0]],
    "heights": [[0, 1.5]],
    "positions": [[1, 10, 20, 30]],
    "anchors": [["mast", 5e5, 5e6, 2.5]],
    "peers": [4],
}


def parse(data, lines=parse_evidence):
    return lines({"kind": "trail", "evidence": data})


def test_raw_rows_in_json_give_a_trail_and_its_snapshot_gives_the_same_bytes():
    trail = parse({"sensor": {"bias_metres": 0.5}, "drift": {"degrees": 2}, "step": 0.5, **ROWS})
    report = trail.to_report()
    assert (report.sensor.bias_metres, report.drift.degrees) == (0.5, 2)
    assert (report.targets, report.peers) == ((1, 2, 4, "mast"), {1, 4, "mast"})
    assert report.ranges[[0, 3]].tolist() == [[5000, -1, -1], [-1, -1, 6500]]
    assert report.sightings.tolist() == [[1, 2, 0, 3000, 0, 0]]
    assert (report.heights.tolist(), report.positions[:, 0].tolist()) == ([[0, 1500]], [2])
    assert report.anchors == {"mast": (500_000_000, 5_000_000_000, 2500)}
    again = parse_evidence(json.loads(json.dumps(describe_evidence(trail))))
    assert encode_evidence(again, 0) == encode_evidence(trail, 0)


def test_lines_of_a_stream_append_to_a_trail_and_abstain_without_odometry():
    lines = open_parser()
    with pytest.raises(InvalidInput, match="no earlier line"):
        parse({"append": True}, lines)
    assert parse({"step": 0.5}, lines) is None
    for name, rows in reversed(ROWS.items()):
        last = parse({"append": True, name: rows}, lines)
    assert encode_evidence(last, 0) == encode_evidence(parse({"step": 0.5, **ROWS}), 0)
    assert parse({"odometry": ROWS["odometry"]}, lines).targets == ()


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ([], "must be a JSON object"),
        ({"range": []}, "takes the keys"),
        ({"ranges": {}}, "ranges must be a list"),
        ({"ranges": [[0, 1, 5], [0, 1]]}, r"ranges, entry 2: it must be \[t, target, metres\]"),
        ({"odometry": [[0, 0, 0, 0, "x"]]}, "odometry, entry 1: the pose"),
        ({"peers": [[1]]}, "peers, entry 1"),
        ({"drift": {"meters": 1}}, "drift takes the keys"),
        ({"append": True}, "only a stream's further lines"),
        ({"report": 5}, "not hexadecimal"),
        ({"report": "00"}, "cut short"),
    ],
)
def test_bad_json_is_named(data, message):
    with pytest.raises(InvalidInput, match=message):
        parse(data)
