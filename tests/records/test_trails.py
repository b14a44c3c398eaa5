"""Stored trails, logs, reports and checkpoints give the true poses, and RELAX keeps its bits."""

import functools
import json
import operator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import tmesh
from tests.records.checks.commands import check_keys, read_outputs, run_fuse, run_tmesh, run_to_json
from tests.records.checks.nodes import ask_socket, run_nodes
from tests.records.checks.poses import (
    check_levels,
    check_map,
    check_pose,
    check_position,
    check_socket_track,
    check_tick,
    collapse_reports,
    follow_track,
    fuse_plain,
    read_trails,
    to_transform,
)
from tests.records.checks.records import select
from tests.records.checks.relax import check_relax, check_relax_reply, read_relax
from tests.records.releases import V4, V5, V6, V7, V8, each, inside
from tests.waiting import run_patiently
from tmesh.consensus.streams import TickCertificate
from tmesh.fusion import Value, collapse
from tmesh.fusion.plain import describe_evidence, describe_value, parse_evidence
from tmesh_robots.units import find_units

CALIBRATION = V5.read("calibration")


def check_world(result, world):
    released = V4["worlds"][world]
    assert {key: result[key] for key in released} == released
    check_map(result["value"], V4["truth"][world])


def collapse_stored(name):
    reports = dict(enumerate(map(bytes.fromhex, V4.read("reports")[name])))
    with tmesh.open_core("model") as device:
        return describe_value(collapse(reports, len(reports), 1, device).verdict)


def check_result(result, truth, tracked):
    flags = {"backed": True, "contested": False, "ambiguous": False, "reasons": {}}
    assert {key: result[key] for key in flags} == flags
    assert result["value"]["tracked"] == tracked
    check_map(result["value"], V5["truth"][truth])


def check_track(world, times, fused=None):
    """Fuse a world's trails at each of `times`, and continue from `fused` if it is given."""
    for end in times:
        fields = [{"kind": "trail", "evidence": trail} for trail in read_trails(world, end)]
        tracked = fused is not None
        fused = tmesh.fuse([*map(parse_evidence, fields)], faults=1, previous=fused)
        check_result(describe_value(fused.verdict), f"{world} {end}", tracked)
        check_levels(fused.value, V5["truth"][f"{world} {end}"])


def check_yard(arguments):
    """Fuse the log of the yard, and compare its last map with the truth."""
    # These robots also drive sideways, so their travel does not tell the unit of the table's yaw.
    angles = "--angles radians" if "odometry.csv" in arguments else ""
    document, truth = run_to_json(f"fuse {arguments} {angles}"), V5["truth"]["yard"]
    check_keys("fuse", document)
    last = document["results"][-1]
    assert select(last, V5["last result"]) == V5["last result"]
    if "numbered.csv" in arguments:  # this table calls the anchors 10 to 13
        anchors = {str(number): at for number, at in enumerate(truth["landmarks"].values(), 10)}
        truth = truth | {"landmarks": anchors}
    check_map(last["value"], truth)


# Trails and logs


@each("name", {record: record["defaults"] for record in (V4, V5)})
def test_a_noise_model_keeps_its_defaults(record, name):
    model, released = getattr(tmesh, name)(), record["defaults"][name]
    assert {key: getattr(model, key) for key in released} == released


@pytest.mark.parametrize("world", V4["worlds"])
@inside(V4)
def test_trails_in_the_sockets_form_fuse_to_the_truth(world):
    check_world(fuse_plain(json.loads(Path(f"evidence/{world}.json").read_bytes())), world)


@pytest.mark.parametrize("world", V5["times"])
@inside(V5)
def test_trails_in_the_sockets_form_track_the_truth(world):
    check_track(world, V5["times"][world])


@pytest.mark.long
@pytest.mark.parametrize("world", V6["times"])
@inside(V6)
def test_trails_keep_one_track_within_their_levels(world):
    assert len(follow_track(world, V6["times"][world], V6["truth"])) == 1


@inside(V5)
def test_a_trail_tells_when_its_odometry_jumped():
    *_, last = read_trails("anchors", V5["times"]["anchors"][0])
    trail = parse_evidence({"kind": "trail", "evidence": last})
    assert isinstance(trail, tmesh.Trail)
    assert trail.reset_time == pytest.approx(V5["jump"])


@pytest.mark.parametrize("arguments", V4["files"], ids=lambda words: words.split()[0])
@inside(V4)
def test_released_logs_fuse_to_the_truth(arguments):
    results, released = run_fuse(arguments), V4["files"][arguments]
    assert [result["group"] for result in results] == released["groups"]
    assert {key: results[-1][key] for key in released["last"]} == released["last"]
    truth = V4["truth"][released["truth"]]
    check_map(results[-1]["value"], truth, released["in world"])
    if "--tum ways" in arguments:
        check_keys("fuse", read_outputs("fused.json", "fused.csv"))
        for name, pose in truth["poses"].items():
            (file,) = Path("ways").glob(f"{name}.*")
            time, x, y, z, *vector, scalar = np.loadtxt(file, ndmin=2)[-1]
            assert time == truth["time"]
            check_pose(to_transform([x, y, z, scalar, *vector]), pose)


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(words, id=str(index), marks=[pytest.mark.slow] * (0 < index < 4))
        for index, words in enumerate(V5["files"])
    ],
)
@inside(V5)
def test_the_logs_of_the_yard_fuse_to_the_truth(arguments):
    check_yard(f"{arguments} {V5['noise']}")


@pytest.mark.slow
@pytest.mark.parametrize("arguments", V6["files"], ids=lambda words: words.split()[0])
@inside(V6)
def test_released_logs_fuse_to_the_truth_under_the_released_titles(arguments):
    run_tmesh(f"fuse {arguments} --json fused.json --output fused.csv")
    outputs, released = read_outputs("fused.json", "fused.csv"), V6["files"][arguments]
    check_keys("fuse", outputs)
    assert list(outputs["csv"][0])[: len(V6["titles"])] == V6["titles"]
    last = outputs["json"]["results"][-1]
    assert select(last, released) == released
    check_map(last["value"], V6["truth"][f"mission {last['value']['times']['0']:.0f}"])


@pytest.mark.slow
@pytest.mark.parametrize("axes", V8["axes"])
@inside(V8)
def test_stated_axes_give_the_true_positions(axes):
    output = run_to_json(f"fuse evidence/odometry.csv evidence/ranges.csv --frame 0 --axes {axes}")
    for robot, position in V8["axes"][axes].items():
        check_position(output["results"][-1]["value"]["agents"][robot][:3], position)


@inside(V5)
def test_posed_targets_are_agents_or_landmarks_as_the_flag_says():
    for role in ("agents", "landmarks"):
        (result,) = run_to_json(f"fuse evidence/posed.csv --posed-targets {role}")["results"]
        assert ("echo" in result["value"]["landmarks"]) == (role == "landmarks")


@pytest.mark.long
@inside(V5)
def test_calibration_finds_the_scales_and_the_noise_of_the_released_log():
    document = run_to_json(f"fuse {V5['calibrate']['log']} --angles radians --calibrate")
    check_keys("fuse --calibrate", document)
    for key, (least, most) in V5["calibrate"]["bounds"].items():
        estimate = functools.reduce(operator.getitem, key.split("."), document["calibration"])
        assert least <= estimate <= most, key


@inside(V5)
def test_the_released_calibration_still_fits_its_log():
    check_yard(f"{V5['calibrate']['log']} {CALIBRATION['options']}")
    sensor, drift = tmesh.Sensor(**CALIBRATION["sensor"]), tmesh.Drift(**CALIBRATION["drift"])
    names: dict[str, Any] = {"tmesh": tmesh}
    exec(CALIBRATION["python"], names)
    trails = names["trail"], tmesh.Trail(sensor, drift=drift, step=CALIBRATION["step"], flat=True)
    for trail in trails:
        trail.add_odometry(0, (0, 0, 0))
    assert describe_evidence(trails[0]) == describe_evidence(trails[1])


# Reports and checkpoints


@inside(V4)
def test_the_socket_takes_the_snapshot_of_a_released_client():
    _, *others = json.loads(Path("evidence/anchored.json").read_bytes())
    check_world(fuse_plain([{"report": V4["report of the socket"]}, *others]), "anchored")


@inside(V5)
def test_the_socket_takes_a_snapshot_with_anchors():
    _, *others = read_trails("anchors", 1039)
    result = fuse_plain([{"report": V5["report of the socket"]}, *others])
    check_result(result, "anchors 1039", tracked=False)


@pytest.mark.parametrize("world", V4["worlds"])
@inside(V4)
def test_released_reports_fuse_to_the_truth(world):
    check_world(collapse_stored(world), world)


@inside(V4)
def test_released_sightings_of_one_tags_pose_link_their_authors():
    poses = collapse_stored("tag")["value"]["agents"]
    assert [len(pose) for pose in poses.values()] == [7] * len(V4.read("reports")["tag"])


@pytest.mark.parametrize("world", V5["times"])
@inside(V5)
def test_released_reports_acquire_and_track_the_truth(world):
    checkpoint = b""
    for name in (name for name in V5.read("reports") if name.startswith(world)):
        fused = collapse_reports(V5.read("reports")[name], checkpoint)
        check_result(describe_value(fused.verdict), name, tracked=bool(checkpoint))
        checkpoint = fused.checkpoint


@pytest.mark.parametrize("file", V5["checkpoints"])
@inside(V5)
def test_released_checkpoints_continue_their_tracks(file):
    world, *times = V5["checkpoints"][file]
    verdict = Value.decode(
        bytes.fromhex(
            next(V5.read("values")[n] for n in V5.read("values") if world in n)["encoded"]
        )
    )
    witnesses = len(verdict.result.poses)
    previous = tmesh.Fused(verdict, witnesses, {}, checkpoint=Path(file).read_bytes())
    check_track(world, times, previous)


@each("file", {record: record["checkpoints"] for record in (V6, V7)})
def test_released_checkpoints_continue_their_tracks_under_their_names(record, file, copy):
    world, name, *times = record["checkpoints"][file]
    encoded = next(value["encoded"] for key, value in record.read("values").items() if world in key)
    verdict = Value.decode(bytes.fromhex(encoded))
    previous = tmesh.Fused(
        verdict, len(verdict.result.poses), {}, checkpoint=Path(file).read_bytes()
    )
    assert follow_track(world, times, record["truth"], previous) == {name}


@inside(V8)
def test_the_released_checkpoint_continues_its_track_under_its_name():
    released = V8.read("values")["young track"]
    value = Value.decode(bytes.fromhex(released["encoded"]))
    previous = tmesh.Fused(value, 0, {}, checkpoint=value.checkpoint)
    truth = {f"rovers {time}": poses for time, poses in V8["truth"].items()}
    truth["rovers 1015"] = truth["rovers 1015"] | {"max level": np.inf}  # only the record bounds it
    times = V8["checkpoints"]["young track"]
    assert follow_track("rovers", times, truth, previous) == {released["track"]}


@inside(V5)
def test_released_checkpoints_and_reports_continue_a_track_together():
    in_value = bytes.fromhex(V5.read("values")["mission 1064"]["checkpoint"])
    for checkpoint in (Path("checkpoints/mission.bin").read_bytes(), in_value):
        verdict = collapse_reports(V5.read("reports")["mission 1069"], checkpoint).verdict
        check_result(describe_value(verdict), "mission 1069", tracked=True)
        check_levels(verdict.result, V5["truth"]["mission 1069"])


@pytest.mark.parametrize("name", V6.read("reports"))
@inside(V6)
def test_checkpoints_and_reports_keep_a_tracks_name_and_levels(name):
    in_value = bytes.fromhex(V6.read("values")["mission 1044"]["checkpoint"])
    for checkpoint in {Path("checkpoints/mission.bin").read_bytes(), in_value}:
        fused = collapse_reports(V6.read("reports")[name], checkpoint)
        check_tick(fused, V6["truth"][name])
        assert fused.value.track == V6.read("values")["mission 1044"]["track"]


@inside(V5)
def test_the_released_recording_keeps_its_checkpoints():
    lines = Path("certificates/where.ticks").read_text(encoding="utf-8").split()
    checkpoints = [TickCertificate.decode(bytes.fromhex(line)).verdict.checkpoint for line in lines]
    assert [*map(len, checkpoints)] == V5["checkpoint bytes"]
    verdict = collapse_reports(V5.read("reports")["mission 1069"], checkpoints[-1]).verdict
    check_result(describe_value(verdict), "mission 1069", tracked=True)


# Nodes


@pytest.mark.slow
@inside(V5, V6)
def test_the_socket_tracks_under_its_released_keys(record, folders):
    check_socket_track(folders, record["truth"]["mission 1029"])


@inside(V4)
def test_released_nodes_decide_with_their_stored_trails(folders):
    """The callers abstain, so the maps stem from journals and beliefs."""

    async def work():
        async with run_nodes(folders) as nodes:
            yard = await ask_socket(folders[1], "decide", resource="yard", evidence=None)
            check_keys("socket decide", yard)
            check_world(yard, "air")
            dock = await ask_socket(folders[0], "decide", resource="dock", evidence=None)
            check_map(dock["value"], V4["truth"]["anchored"], absent="0")
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


@inside(V5)
def test_released_nodes_decide_with_their_stored_anchors(folders):
    """The callers abstain, so the maps stem from journals and beliefs."""

    async def work():
        async with run_nodes(folders) as nodes:
            yard = await ask_socket(folders[1], "decide", resource="yard", evidence=None)
            check_result(yard, "anchors 1039", tracked=False)
            dock = await ask_socket(folders[0], "decide", resource="dock", evidence=None)
            check_map(dock["value"], V5["truth"]["anchors 1039"], absent="0")
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


# RELAX


@each("file", {record: record["relax"] for record in (V4, V5)})
def test_relax_keeps_its_bits_with_any_number_of_lanes(file, copy):
    own = {key: size for key, size in V5["own config"].items() if key.startswith("relax")}
    for config in None, tmesh.CoreConfig(**own):
        check_relax(file, config)


@inside(V6)
def test_relax_keeps_its_bits_in_a_batch():
    calls, results = zip(*map(read_relax, V6["relax"]), strict=True)
    with tmesh.open_core("model") as device:
        for reply, released in zip(find_units(device).run_relax_batch(calls), results, strict=True):
            check_relax_reply(reply, released)
